//! Passes the command line's REST calls to the router.

use axum::body::{Body, to_bytes};
use bytes::Bytes;
use http::{Method, Request, Response};
use skep_ports::error_code::{ErrorCode, Failure};
use tower::ServiceExt;

use crate::app::App;
use crate::auth::rights::{Administer, Authorized, Cluster};
use crate::limits;
use crate::request::context::OperatorCall;

impl App {
    /// Answers a REST call from the command line, with the rights of the account `login` or, if
    /// that is empty, of an administrator. Security policies on calls and sign-ins do not apply,
    /// and the audit log names the operator.
    ///
    /// The method `REHEARSE` checks the `DELETE` of a record of the system group. It gets the same
    /// refusal, or else 405. A node that does not know the method always answers 405.
    ///
    /// # Errors
    /// [`ErrorCode::Forbidden`] unless the proof is an operator's; [`ErrorCode::TooLarge`] if the
    /// answer is too long or breaks off. Other failures are part of the response.
    pub async fn call_as_operator(
        &self,
        proof: Authorized<Administer, Cluster>,
        login: String,
        request: Request<Bytes>,
    ) -> Result<Response<Bytes>, Failure> {
        if !proof.who().is_operator() {
            return Err(Failure::new(ErrorCode::Forbidden, "only operators can act for others"));
        }
        let mut request = request.map(Body::from);
        let is_rehearsal = request.method() == "REHEARSE";
        if is_rehearsal {
            *request.method_mut() = Method::DELETE;
        }
        request.extensions_mut().insert(OperatorCall { login, is_rehearsal });
        let Ok(response) = crate::server::routes(self.clone()).oneshot(request).await;
        let (parts, body) = response.into_parts();
        let body = to_bytes(body, limits::OPERATOR_ANSWER_BYTES).await.map_err(|error| {
            Failure::new(ErrorCode::TooLarge, format!("the answer is incomplete: {error}"))
        })?;
        Ok(Response::from_parts(parts, body))
    }
}
