//! Refuses the consensus calls of nodes that do not support the cluster's level, or the oldest one
//! that this release serves.
//!
//! Such a node was put back to a copy from before the upgrade, or was left out of an upgrade with
//! all nodes stopped.
//! Invariant: it cannot read, propose, copy a state or win an election.

use std::future::{Ready, ready};
use std::task::{Context, Poll};

use futures_util::future::Either;
use http::header::USER_AGENT;
use http::{Request, Response};
use skep_raft::handle::Metadata;
use tonic::Status;
use tonic::body::Body;
use tonic::server::NamedService;
use tower::Service;

/// A service that first checks the caller's version text, which starts its user agent.
#[derive(Clone, Debug)]
pub struct LevelGuard<S> {
    service: S,
    metadata: Metadata,
}

impl<S> LevelGuard<S> {
    /// Wraps a service.
    pub fn new(service: S, metadata: &Metadata) -> Self {
        Self { service, metadata: metadata.clone() }
    }
}

impl<S: NamedService> NamedService for LevelGuard<S> {
    const NAME: &'static str = S::NAME;
}

impl<S: Service<Request<Body>, Response = Response<Body>>> Service<Request<Body>>
    for LevelGuard<S>
{
    type Response = Response<Body>;
    type Error = S::Error;
    type Future = Either<S::Future, Ready<Result<Response<Body>, S::Error>>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.service.poll_ready(context)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let agent = request.headers().get(USER_AGENT).and_then(|value| value.to_str().ok());
        let version = agent.and_then(|agent| agent.split(' ').next()).unwrap_or_default();
        match self.metadata.level().admit_peer(version) {
            Ok(()) => Either::Left(self.service.call(request)),
            Err(too_old) => {
                let refusal = Status::failed_precondition(too_old.to_string());
                Either::Right(ready(Ok(refusal.into_http())))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use skep_metadata::level::Level;

    #[test]
    fn a_peer_must_support_the_oldest_level_that_is_served() {
        let too_old = Level(Level::OLDEST_SERVED.0 - 1).announce("test");
        let previous = Level::OLDEST_SERVED.announce("test");
        Level::ONE.admit_peer(&too_old).unwrap_err();
        Level::ONE.admit_peer(&previous).unwrap();
        Level::NEWEST.admit_peer(&previous).unwrap_err();
    }
}
