//! The client side of a join. It tries each node in the token in turn, then stores the reply,
//! writing the identity file last.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use hyper_util::rt::TokioIo;
use rustls_pki_types::CertificateDer;
use skep_devices::durable_file::FileError;
use skep_metadata::level::Level;
use skep_placement::ids::{BootNumber, ClusterId, Generation, NodeId, RaftId};
use tonic::transport::Channel;
use tonic::{Code, Status};
use zeroize::Zeroizing;

use super::secret::JoinSecret;
use super::token::JoinToken;
use super::wire::join_client::JoinClient;
use super::wire::{IntroduceRequest, JoinReply, JoinRequest};
use crate::config::Config;
use crate::encryption::AtRest;
use crate::identity::{DataFolder, IdentityError, MembershipStage, StoredIdentity};
use crate::known_nodes;
use crate::master_key::{MasterKey, MasterKeyError};
use crate::peers::{connect, endpoint, lookup};
use crate::tls::authority::{certificate_request, fingerprint};
use crate::tls::credentials::{load_or_create_key, remove_plain_key};
use crate::tls::session::joining_client_config;
use crate::tls::{NodeCredentials, PeerName, TlsError, authority_file, unverified};

const CALL_TIMEOUT: Duration = Duration::from_secs(30);

/// An error while joining a cluster.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    /// The data folder cannot be used.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// A key or certificate cannot be created or read.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The master key cannot be written.
    #[error(transparent)]
    MasterKey(#[from] MasterKeyError),
    /// A file cannot be written.
    #[error(transparent)]
    File(#[from] FileError),
    /// The cluster rejected the request.
    #[error("the cluster refused the join: {0}")]
    Refused(String),
    /// None of the token's addresses responded.
    #[error(
        "cannot reach any node of the cluster (you can retry with the same token until it \
         expires):{}",
        list(.0)
    )]
    NoneAnswered(Vec<String>),
    /// The reply does not match the token, so its sender is not trusted.
    #[error("the cluster's reply does not match the token: {0}")]
    Answer(&'static str),
}

fn list(reasons: &[String]) -> String {
    reasons.iter().map(|reason| format!("\n  {reason}")).collect()
}

/// Joins the configured node to the token's cluster. Does nothing if it has already joined.
///
/// # Errors
/// [`JoinError`]. The call can be retried with the same token.
pub async fn join(config: &Config, token: &JoinToken) -> Result<StoredIdentity, JoinError> {
    let folder = DataFolder::lock(&config.node.data_dir)?;
    if let Some(found) = folder.identity()?.filter(|found| {
        found.membership != MembershipStage::Forming && found.cluster == token.cluster
    }) {
        return Ok(found);
    }
    folder.check_vacant()?;
    check_key_file(&config.node.master_key_file, token.cluster)?;
    let key = load_or_create_key(folder.path())?;
    let request = JoinRequest {
        secret: token.secret.to_vec().into(),
        name: config.node.name.clone(),
        zone: config.node.zone.clone(),
        api_address: advertised(config.api.advertise.as_ref(), config.api.listen),
        api_scheme: config.api_scheme().to_owned(),
        rpc_address: advertised(config.rpc.advertise.as_ref(), config.rpc.listen),
        version: crate::upgrade::version(),
        certificate_request: certificate_request(&key)?.into(),
        key_for_node: 0,
    };
    let reply = ask(token, &request).await?;
    store_reply(config, &folder, token, &reply, Zeroizing::new(key.serialize_der()))
}

/// Fails if the cluster's key could not be stored. This must be known before the cluster is asked,
/// because it would keep a member that never starts.
fn check_key_file(path: &Path, cluster: ClusterId) -> Result<(), MasterKeyError> {
    match MasterKey::load(path) {
        Ok(there) if there.cluster() != cluster => {
            Err(MasterKeyError::Exists { path: path.to_owned() })
        }
        Ok(_) | Err(MasterKeyError::Missing { .. }) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Derives a token from the join secret, with the help of the first seed that has the same one.
pub async fn token_from(secret: &JoinSecret, seeds: &[String]) -> Result<JoinToken, JoinError> {
    let (mut reasons, mut refusal) = (Vec::new(), None);
    for seed in seeds {
        if let Err(error) = lookup::first_answer(seed).await {
            reasons.push(error.to_string());
            continue;
        }
        let mut client = JoinClient::new(channel(unverified::client_config()?, seed));
        match tokio::time::timeout(CALL_TIMEOUT, client.introduce(IntroduceRequest {})).await {
            Ok(Ok(reply)) => match secret.token(reply.get_ref(), std::slice::from_ref(seed)) {
                Some(token) => return Ok(token),
                None => refusal = Some(format!("{seed} has another join secret")),
            },
            Ok(Err(status)) if is_refusal(&status) || status.code() == Code::Unimplemented => {
                refusal = Some(format!("{seed} has no usable rpc.join_secret_file"));
            }
            Ok(Err(status)) => reasons.push(format!("{seed}: {}", root_cause(&status))),
            Err(_elapsed) => reasons.push(format!("{seed}: no answer within {CALL_TIMEOUT:?}")),
        }
    }
    Err(refusal.map_or(JoinError::NoneAnswered(reasons), JoinError::Refused))
}

/// Returns the configured advertised address, or else the listen address.
pub fn advertised(configured: Option<&String>, listen: std::net::SocketAddr) -> String {
    configured.cloned().unwrap_or_else(|| listen.to_string())
}

pub(super) async fn ask(token: &JoinToken, request: &JoinRequest) -> Result<JoinReply, JoinError> {
    let mut reasons = Vec::new();
    for address in &token.addresses {
        if let Err(error) = lookup::first_answer(address).await {
            reasons.push(error.to_string());
            continue;
        }
        let tls = joining_client_config(token.authority_sha256, token.cluster)?;
        let mut client = JoinClient::new(channel(tls, address));
        match tokio::time::timeout(CALL_TIMEOUT, client.join(request.clone())).await {
            Ok(Ok(reply)) => return Ok(reply.into_inner()),
            Ok(Err(status)) if is_refusal(&status) => {
                return Err(JoinError::Refused(status.message().to_owned()));
            }
            Ok(Err(status)) => reasons.push(format!("{address}: {}", root_cause(&status))),
            Err(_elapsed) => reasons.push(format!("{address}: no answer within {CALL_TIMEOUT:?}")),
        }
    }
    Err(JoinError::NoneAnswered(reasons))
}

/// Returns true for a definitive rejection, which any other node would repeat.
fn is_refusal(status: &Status) -> bool {
    matches!(
        status.code(),
        Code::PermissionDenied
            | Code::InvalidArgument
            | Code::AlreadyExists
            | Code::FailedPrecondition
    )
}

/// Returns the message of a status's root cause.
pub fn root_cause(status: &Status) -> String {
    let mut cause: Option<&dyn std::error::Error> = std::error::Error::source(status);
    let mut text = status.message().to_owned();
    while let Some(error) = cause {
        text = error.to_string();
        cause = error.source();
    }
    text
}

fn channel(tls: Arc<rustls::ClientConfig>, address: &str) -> Channel {
    let address = address.to_owned();
    let connector = tower::service_fn(move |_uri: http::Uri| {
        let (tls, address) = (Arc::clone(&tls), address.clone());
        async move {
            connect(tls, &address, "a node of the token's cluster".to_owned())
                .await
                .map(TokioIo::new)
        }
    });
    endpoint().connect_with_connector_lazy(connector)
}

/// Verifies the reply against the token and stores it.
fn store_reply(
    config: &Config,
    folder: &DataFolder,
    token: &JoinToken,
    reply: &JoinReply,
    key: Zeroizing<Vec<u8>>,
) -> Result<StoredIdentity, JoinError> {
    let cluster = ClusterId::try_from(reply.cluster.as_ref())
        .map_err(|_no_id| JoinError::Answer("it has no cluster id"))?;
    if cluster != token.cluster {
        return Err(JoinError::Answer("it comes from a different cluster"));
    }
    let authority = CertificateDer::from(reply.authority_certificate.to_vec());
    if fingerprint(&authority) != token.authority_sha256 {
        return Err(JoinError::Answer("its certificate authority is not the pinned one"));
    }
    let node = NodeId(reply.node);
    let credentials = NodeCredentials {
        authority,
        certificate: CertificateDer::from(reply.certificate.to_vec()),
        key,
    };
    if credentials.name()? != (PeerName { cluster, node }) {
        return Err(JoinError::Answer("its certificate is for a different node"));
    }
    crate::tls::NodeTls::new(&credentials)?;
    let master = MasterKey::from_bytes(cluster, &reply.master_key)?;
    master.store(&config.node.master_key_file)?;
    authority_file::store(folder.path(), &reply.authority_key_sealed)?;
    let disk_key = AtRest::encrypted_if(reply.encrypted).key(&master);
    if disk_key.is_some() {
        store_sealed(folder.path(), &credentials, &master)?;
    } else {
        credentials.store(folder.path(), None)?;
    }
    let nodes: Vec<_> =
        reply.nodes.iter().map(|known| (NodeId(known.node), known.rpc_address.clone())).collect();
    known_nodes::store(folder.path(), &nodes)?;
    let identity = StoredIdentity {
        cluster,
        node,
        system_raft_id: RaftId(reply.system_raft_id),
        system_generation: Generation(reply.system_generation),
        membership: MembershipStage::Joined,
        boot: BootNumber(0),
    };
    folder.write_new(identity, Level::from_wire(reply.level), disk_key.as_ref())?;
    if disk_key.is_some() {
        // Until now, a repeated join needed it.
        remove_plain_key(folder.path())?;
    }
    Ok(identity)
}

/// Stores new credentials in place of those `received`, whose key has been on the disk unencrypted.
fn store_sealed(
    folder: &Path,
    received: &NodeCredentials,
    master: &MasterKey,
) -> Result<(), JoinError> {
    let authority = authority_file::open(folder, &received.authority, master)
        .ok_or(JoinError::Answer("its master key does not open its certificate authority"))?;
    Ok(NodeCredentials::issue(&authority, received.name()?)?.store(folder, Some(master))?)
}
