//! The server side of a join, which every node offers. It registers the new node, adds it to the
//! system group, signs its certificate and sends it the master key.

use std::fmt;
use std::path::PathBuf;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use bytes::Bytes;
use skep_admission::log_allowance::LogAllowance;
use skep_chunks::clock::System;
use skep_metadata::store::StateError;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{GroupId, NodeId};
use skep_raft::errors::{ProposeError, QueryError};
use skep_raft::handle::Metadata;
use time::OffsetDateTime;
use tokio::sync::Mutex;
use tokio::time::Instant;
use tonic::{Request, Response, Status};

use super::secret::JoinSecret;
use super::token::{LIFETIME_SECONDS, hash};
use super::wire::join_server::{Join, JoinServer};
use super::wire::{IntroduceRequest, Introduction, JoinReply, JoinRequest, KnownNode};
use crate::encryption::{self, AtRest};
use crate::master_key::{MasterKey, SealPurpose};
use crate::tls::authority::{PublicKeyInfo, sha256};
use crate::tls::{Authority, PeerName, TlsError};

const DEADLINE: Duration = Duration::from_secs(20);
const TEXT_BYTES_MAX: usize = 255;
/// The size limit of a join request. It is small because the sender is not yet authenticated.
const REQUEST_BYTES_MAX: usize = 16 << 10;
/// The `used_by` value of a revoked token.
const WITHDRAWN: u64 = u64::MAX;

/// The gRPC service that admits new nodes.
#[derive(Clone)]
pub struct JoinService {
    metadata: Metadata,
    master: MasterKey,
    at_rest: AtRest,
    /// Locked while the file is read, so that a hung disk takes only one thread.
    secret_file: Option<Arc<Mutex<PathBuf>>>,
}

impl fmt::Debug for JoinService {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JoinService")
    }
}

/// Loads the cluster's certificate authority, decrypting its key with the master key.
///
/// # Errors
/// [`AuthorityError`] if the replica holds no cluster yet, or the key is another cluster's.
pub fn open_authority(view: &SystemView, master: &MasterKey) -> Result<Authority, AuthorityError> {
    let cluster = view.cluster()?.ok_or(AuthorityError::NoCluster)?;
    let key = master.open(SealPurpose::AuthorityKey, &cluster.ca_key_sealed)?;
    Ok(Authority::from_parts(&cluster.ca_certificate, &key)?)
}

/// An error while loading the cluster's certificate authority.
#[derive(Debug, thiserror::Error)]
pub enum AuthorityError {
    /// The replica cannot be read.
    #[error(transparent)]
    State(#[from] StateError),
    /// The replica is empty.
    #[error("this node has not received the cluster's metadata yet")]
    NoCluster,
    /// The master key is another cluster's.
    #[error(transparent)]
    Seal(#[from] crate::master_key::OpenSealError),
    /// The authority cannot be read.
    #[error(transparent)]
    Tls(#[from] TlsError),
}

impl JoinService {
    /// Creates the service. It sends `master` to every node that it admits.
    pub fn new(metadata: Metadata, master: MasterKey) -> Self {
        Self { metadata, master, at_rest: AtRest::Plain, secret_file: None }
    }

    /// Tells the nodes that it admits to store their files in this way.
    pub fn with_at_rest(self, at_rest: AtRest) -> Self {
        Self { at_rest, ..self }
    }

    /// Also admits the nodes that have the secret in this file.
    pub fn with_secret_file(self, secret_file: Option<PathBuf>) -> Self {
        Self { secret_file: secret_file.map(|path| Arc::new(Mutex::new(path))), ..self }
    }

    /// Reads the file each time, so that a changed or removed secret stops working at once.
    async fn secret(&self) -> Option<JoinSecret> {
        let path = self.secret_file.clone()?.lock_owned().await;
        let reading = tokio::task::spawn_blocking(move || JoinSecret::load(Some(path.as_path())));
        reading.await.ok()?.ok()?
    }

    /// Wraps the service in a gRPC server that limits the request size.
    pub fn into_server(self) -> JoinServer<Self> {
        JoinServer::new(self).max_decoding_message_size(REQUEST_BYTES_MAX)
    }

    async fn admit(&self, request: &JoinRequest) -> Result<JoinReply, Status> {
        let deadline = Instant::now() + DEADLINE;
        if request.key_for_node != 0 {
            return self.resend_key(request, deadline).await;
        }
        check(request)?;
        let public_key = PublicKeyInfo::of_request(&request.certificate_request)
            .map_err(|error| Status::invalid_argument(error.to_string()))?;
        let token_hash = self.token_hash(request, &public_key, deadline).await?;
        let view = self.metadata.system(deadline).await.map_err(from_query)?;
        let added = self.check_token(&view, token_hash, &public_key)?;
        let encrypted = self.at_rest == AtRest::Encrypted;
        let level = view.level().map_err(from_state)?;
        // A cluster that was restored from an older backup is encrypted before its level has risen.
        let needed = if encrypted { level.max(encryption::LEVEL) } else { level };
        let admitted = needed.admit(&request.version);
        admitted.map_err(|too_old| Status::failed_precondition(too_old.to_string()))?;
        let node = match added {
            Some(node) => node,
            None => {
                refuse_known_name(&view, &request.name)?;
                self.add(request, token_hash, &public_key, deadline).await?
            }
        };
        let system_raft_id = self.place(node, deadline).await?;
        // Read a new view, which includes the commands above.
        let view = self.metadata.system(deadline).await.map_err(from_query)?;
        let authority = open_authority(&view, &self.master)
            .map_err(|error| Status::failed_precondition(error.to_string()))?;
        let name = PeerName { cluster: self.master.cluster(), node };
        let certificate = authority
            .issue(name, &public_key, OffsetDateTime::now_utc())
            .map_err(|error| Status::internal(error.to_string()))?;
        let group = view.group(GroupId::SYSTEM).map_err(from_state)?;
        let cluster = view.cluster().map_err(from_state)?.unwrap_or_default();
        tracing::info!(
            %node,
            name = %request.name,
            zone = %request.zone,
            rpc = %request.rpc_address,
            "a node is joining the cluster"
        );
        Ok(JoinReply {
            cluster: Bytes::copy_from_slice(&self.master.cluster().0),
            node: node.0,
            system_raft_id,
            system_generation: group.map_or(1, |group| group.generation),
            authority_certificate: Bytes::copy_from_slice(authority.certificate()),
            certificate: Bytes::copy_from_slice(&certificate),
            master_key: Bytes::copy_from_slice(self.master.expose()),
            nodes: known(&view, node)?,
            level: view.level().map_err(from_state)?.to_wire(),
            authority_key_sealed: cluster.ca_key_sealed,
            encrypted,
        })
    }

    /// Sends the master key to a member that has lost it. A join token is not enough for that.
    async fn resend_key(
        &self,
        request: &JoinRequest,
        deadline: Instant,
    ) -> Result<JoinReply, Status> {
        if !self.has_join_secret(request).await {
            return Err(Status::permission_denied("only the join secret can fetch a lost key"));
        }
        let node = NodeId(request.key_for_node);
        // The nodes that lack their keys may be the majority, so this cannot insist on a quorum.
        let view = self.metadata.system(deadline).await;
        let view = view.unwrap_or_else(|_no_quorum| self.metadata.system_stale());
        let record = view.node(node).map_err(from_state)?;
        let Some(member) = record.filter(|it| it.state() != meta::NodeState::Removed) else {
            return Err(Status::permission_denied(format!(
                "node {node} is not a member any more; empty its folders to join as a new node"
            )));
        };
        tracing::warn!(%node, name = %member.name, "a node has fetched its lost master key");
        let master_key = Bytes::copy_from_slice(self.master.expose());
        Ok(JoinReply { master_key, ..JoinReply::default() })
    }

    async fn has_join_secret(&self, request: &JoinRequest) -> bool {
        let shared = self.secret().await.map(|it| it.token_secret(self.master.cluster()));
        shared.is_some_and(|shared| hash(shared.as_slice()) == hash(&request.secret))
    }

    /// Returns the hash of the request's token. A holder of the join secret first gets a token for
    /// its key, so that a repeated request finds the same one.
    async fn token_hash(
        &self,
        request: &JoinRequest,
        public_key: &PublicKeyInfo,
        deadline: Instant,
    ) -> Result<[u8; 32], Status> {
        if !self.has_join_secret(request).await {
            return Ok(hash(&request.secret));
        }
        let own = hash(&[&request.secret[..], &public_key.sha256()[..]].concat());
        let view = self.metadata.system(deadline).await.map_err(from_query)?;
        if view.join_token(&own).map_err(from_state)?.is_none() {
            refuse_known_name(&view, &request.name)?;
            let put = meta::PutJoinToken {
                hash: Bytes::copy_from_slice(&own),
                lifetime_seconds: LIFETIME_SECONDS,
            };
            self.propose(meta::cluster_command::What::PutJoinToken(put), deadline).await?;
        }
        Ok(own)
    }

    /// Validates the token, rejecting one that is unknown, revoked, expired or used by another
    /// node. If this is a retry of an interrupted join, returns the node id that was assigned then.
    fn check_token(
        &self,
        view: &SystemView,
        hash: [u8; 32],
        public_key: &PublicKeyInfo,
    ) -> Result<Option<NodeId>, Status> {
        let record = view.join_token(&hash).map_err(from_state)?;
        let record = record.ok_or_else(|| {
            Status::permission_denied(
                "the cluster does not know this join token; create one with `skep join-token`",
            )
        })?;
        if record.used_by == WITHDRAWN {
            return Err(Status::permission_denied("the join token was withdrawn"));
        }
        if record.expires_at <= self.metadata.cluster_time().unwrap_or_else(|| System.now_micros())
        {
            return Err(Status::permission_denied(
                "the join token has expired; create a new one with `skep join-token`",
            ));
        }
        if record.used_by == 0 {
            return Ok(None);
        }
        let node = NodeId(record.used_by);
        let entered = view.node(node).map_err(from_state)?;
        match entered.filter(|entered| entered.public_key_sha256.as_ref() == public_key.sha256()) {
            Some(_same_key) => Ok(Some(node)),
            None => Err(Status::permission_denied(format!(
                "node {node} has already used this token, and a token lets one node join; create \
                 a new one with `skep join-token`"
            ))),
        }
    }

    async fn add(
        &self,
        request: &JoinRequest,
        token_hash: [u8; 32],
        public_key: &PublicKeyInfo,
        deadline: Instant,
    ) -> Result<NodeId, Status> {
        let node = meta::NodeRecord {
            name: request.name.clone(),
            zone: request.zone.clone(),
            api_address: request.api_address.clone(),
            api_scheme: request.api_scheme.clone(),
            rpc_address: request.rpc_address.clone(),
            version: request.version.clone(),
            public_key_sha256: Bytes::copy_from_slice(&public_key.sha256()),
            ..meta::NodeRecord::default()
        };
        let add = meta::AddNode {
            node: Some(node),
            join_token_hash: Bytes::copy_from_slice(&token_hash),
        };
        let done = self.propose(meta::cluster_command::What::AddNode(add), deadline).await?;
        Ok(NodeId(done.number))
    }

    /// Adds the node to the system group as a learner and returns its Raft id. This is idempotent.
    async fn place(&self, node: NodeId, deadline: Instant) -> Result<u64, Status> {
        let place = meta::PlaceMember {
            group: GroupId::SYSTEM.0,
            node: node.0,
            role: meta::MemberRole::Learner.into(),
        };
        Ok(self.propose(meta::cluster_command::What::PlaceMember(place), deadline).await?.number)
    }

    async fn propose(
        &self,
        what: meta::cluster_command::What,
        deadline: Instant,
    ) -> Result<meta::Done, Status> {
        let what = meta::command::What::Cluster(meta::ClusterCommand { what: Some(what) });
        let request_id = uuid::Uuid::from_bytes(System.new_id()).to_string();
        let command = meta::Command { request_id, what: Some(what), ..meta::Command::default() };
        let proposed = self.metadata.propose(GroupId::SYSTEM, command, deadline).await;
        proposed.map(|proposed| proposed.done).map_err(from_propose)
    }
}

#[tonic::async_trait]
impl Join for JoinService {
    async fn introduce(
        &self,
        _request: Request<IntroduceRequest>,
    ) -> Result<Response<Introduction>, Status> {
        let secret = self.secret().await;
        let secret = secret.ok_or_else(|| Status::permission_denied("there is no join secret"))?;
        let cluster = self.metadata.system_stale().cluster().map_err(from_state)?;
        let cluster = cluster.ok_or_else(|| Status::unavailable("the node is starting"))?;
        Ok(Response::new(secret.introduce(self.master.cluster(), sha256(&cluster.ca_certificate))))
    }

    async fn join(&self, request: Request<JoinRequest>) -> Result<Response<JoinReply>, Status> {
        static ALLOWANCE: LazyLock<LogAllowance> = LazyLock::new(LogAllowance::default);
        let request = request.into_inner();
        let answered = self.admit(&request).await;
        if let Err(status) = &answered
            && let Some(omitted_before) = ALLOWANCE.take(Instant::now())
        {
            // The name comes from an unauthenticated peer, so it is shortened and escaped.
            let name: String = request.name.chars().take(TEXT_BYTES_MAX).collect();
            tracing::warn!(?name, omitted_before, "a node could not join: {}", status.message());
        }
        answered.map(Response::new)
    }
}

fn check(request: &JoinRequest) -> Result<(), Status> {
    let texts = [
        ("name", &request.name),
        ("zone", &request.zone),
        ("API address", &request.api_address),
        ("API scheme", &request.api_scheme),
        ("RPC address", &request.rpc_address),
        ("version", &request.version),
    ];
    for (what, text) in texts {
        if text.is_empty() || text.len() > TEXT_BYTES_MAX {
            return Err(Status::invalid_argument(format!(
                "the {what} of the node is missing or longer than {TEXT_BYTES_MAX} bytes"
            )));
        }
        if text.chars().any(char::is_control) {
            return Err(Status::invalid_argument(format!(
                "the {what} of the node contains a control character"
            )));
        }
    }
    if request.version != crate::upgrade::version() {
        tracing::debug!(
            name = %request.name,
            version = %request.version,
            "a node with a different version is joining"
        );
    }
    Ok(())
}

fn refuse_known_name(view: &SystemView, name: &str) -> Result<(), Status> {
    let nodes = view.nodes().map_err(from_state)?;
    match nodes.iter().find(|node| node.name == name && node.state() != meta::NodeState::Removed) {
        Some(node) => Err(Status::already_exists(format!(
            "node {} is already named {name}. If it is dead or has lost its folders, run `skep \
             node replace {name} --yes` on another node (or `skep node remove`), and join again. \
             Otherwise choose a different node.name",
            node.id
        ))),
        None => Ok(()),
    }
}

fn known(view: &SystemView, but: NodeId) -> Result<Vec<KnownNode>, Status> {
    let nodes = view.nodes().map_err(from_state)?.into_iter();
    let reachable =
        nodes.filter(|node| node.id != but.0 && node.state() != meta::NodeState::Removed);
    Ok(reachable.map(|node| KnownNode { node: node.id, rpc_address: node.rpc_address }).collect())
}

fn from_state(error: StateError) -> Status {
    Status::internal(error.to_string())
}

fn from_query(error: QueryError) -> Status {
    Status::unavailable(error.to_string())
}

fn from_propose(error: ProposeError) -> Status {
    match error {
        ProposeError::Rejected(rejection) => Status::permission_denied(rejection.detail),
        ProposeError::Unknown { why } => Status::unavailable(format!(
            "it is not known whether the node was added ({why}); try again with the same token"
        )),
        error => Status::unavailable(error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::{TEXT_BYTES_MAX, check};
    use crate::join::wire::JoinRequest;

    #[test]
    fn names_are_short_and_printable() {
        let request = |name: &str| JoinRequest {
            name: name.to_owned(),
            zone: "z".to_owned(),
            api_address: "a:1".to_owned(),
            api_scheme: "https".to_owned(),
            rpc_address: "a:2".to_owned(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            ..JoinRequest::default()
        };
        check(&request("n1")).unwrap();
        for bad in ["", "n9\nforged", &"n".repeat(TEXT_BYTES_MAX + 1)] {
            assert!(check(&request(bad)).is_err(), "{bad:?}");
        }
    }
}
