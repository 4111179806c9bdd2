//! The client of the admin service. It connects to the RPC port of a running node and authenticates
//! with the certificate of the configured node.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use futures_util::future::join_all;
use skep_cluster::admin_wire::admin_client::AdminClient;
use skep_cluster::config::Config;
use skep_cluster::identity::require_member;
use skep_cluster::join::client::root_cause;
use skep_cluster::peers::diagnosis::Diagnosis;
use skep_cluster::peers::{channel_to, lookup};
use skep_cluster::tls::verify::Expected;
use skep_cluster::tls::{NodeCredentials, NodeTls, authority_file};
use skep_placement::ids::NodeId;
use skep_raft::errors::RemovedNode;
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use super::errors::CliError;
use super::{ConfigSource, block_on, output};
use crate::backup::lost_data_folder::LostDataFolder;

pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(30);

/// The arguments that select the node to contact.
#[derive(Clone, Debug, Args)]
pub(super) struct TargetNode {
    #[command(flatten)]
    source: ConfigSource,
    /// Contacts the node at this RPC address instead of the configured node.
    #[arg(long, value_name = "HOST:PORT")]
    address: Option<String>,
}

/// A client for a node's admin service.
pub(super) struct Admin {
    calls: AdminClient<Channel>,
    address: String,
    has_valid_certificate: bool,
}

impl TargetNode {
    /// Returns the id of the configured node, whichever node is contacted.
    pub(super) fn configured_id(&self) -> Result<NodeId, CliError> {
        Ok(require_member(&self.source.load()?.node.data_dir)?.node)
    }

    /// Returns true if the configured node is contacted, and has this id or name.
    pub(super) fn is_only_about(&self, node: &str) -> Result<bool, CliError> {
        let is_named = self.source.load()?.node.name == node;
        Ok(self.address.is_none() && (is_named || self.configured_id()?.to_string() == node))
    }

    /// Runs `work` with an admin client, which connects on its first call.
    pub(super) fn with_admin<T>(
        &self,
        work: impl AsyncFnOnce(Admin) -> Result<T, CliError>,
    ) -> Result<T, CliError> {
        let config = self.source.load()?;
        block_on(async { work(Admin::of(&config, self.address.clone())?).await })
    }
}

impl Admin {
    /// Creates a client for the configured node, or for the node at `address`. Must be called
    /// within a runtime.
    pub(super) fn of(config: &Config, address: Option<String>) -> Result<Self, CliError> {
        LostDataFolder::check(config).map_err(CliError::failed)?;
        let identity = require_member(&config.node.data_dir)?;
        let sealing = skep_cluster::encryption::unlock_node(config)?;
        let stored = NodeCredentials::load(&config.node.data_dir, sealing.as_ref())?;
        let valid = authority_file::valid_credentials(config, &stored);
        let tls = Arc::new(NodeTls::new(valid.as_ref().unwrap_or(&stored))?);
        let expected =
            if address.is_some() { Expected::AnyNode } else { Expected::Node(identity.node) };
        let address = address.unwrap_or_else(|| local(config.rpc.listen).to_string());
        let calls = AdminClient::new(channel_to(tls, address.clone(), expected))
            .max_decoding_message_size(64 << 20);
        Ok(Self { calls, address, has_valid_certificate: valid.is_some() })
    }

    /// Makes a call with the default timeout, and turns a failure into a readable error.
    pub(super) async fn ask<T>(
        &self,
        call: impl AsyncFnOnce(&mut AdminClient<Channel>) -> Result<Response<T>, Status>,
    ) -> Result<T, CliError> {
        self.call_with_timeout(CALL_TIMEOUT, call).await
    }

    /// Makes a call with the given timeout.
    pub(super) async fn call_with_timeout<T>(
        &self,
        patience: Duration,
        call: impl AsyncFnOnce(&mut AdminClient<Channel>) -> Result<Response<T>, Status>,
    ) -> Result<T, CliError> {
        begin_lookups(std::slice::from_ref(&self.address)).await;
        let found = lookup::first_answer(&self.address).await;
        found.map_err(|error| CliError::unreachable(error.to_string()))?;
        let mut calls = self.calls.clone();
        match tokio::time::timeout(patience, call(&mut calls)).await {
            Ok(Ok(answer)) => Ok(answer.into_inner()),
            Ok(Err(status)) => {
                let mut error = self.error(&status);
                error.is_removal = RemovedNode::of(&status).is_some();
                Err(error)
            }
            Err(_elapsed) => Err(CliError::unreachable(format!(
                "the node at {} did not answer within {patience:?}",
                self.address
            ))),
        }
    }

    fn error(&self, status: &Status) -> CliError {
        let why = root_cause(status);
        let from_transport = std::error::Error::source(status).is_some();
        match status.code() {
            _ if Diagnosis::is_cause_of(status) => {
                CliError::unreachable(format!("cannot reach the node at {}: {why}", self.address))
            }
            _ if from_transport && !self.has_valid_certificate => CliError::unreachable(format!(
                "cannot reach the node at {} ({why}), and the configured node's certificate is not \
                 valid now: check this machine's clock, and start that node, which renews it",
                self.address
            )),
            Code::Unavailable | Code::Unknown if from_transport => CliError::unreachable(format!(
                "cannot reach the node at {} ({why}): is it running? Start it with `skep node \
                 --config FILE`, or choose another node with --address",
                self.address
            )),
            Code::Unauthenticated | Code::PermissionDenied => {
                CliError::failed(format!("the node at {} denied access: {why}", self.address))
            }
            Code::Unimplemented => CliError::failed(format!(
                "the node at {} runs an older release, which lacks this command: restart it with \
                 the new release, or choose an upgraded node with --address",
                self.address
            )),
            Code::NotFound => CliError::not_found(why),
            _ => CliError::failed(why),
        }
    }
}

/// Looks up all addresses at once, and tells the user which of them are slow.
pub(super) async fn begin_lookups(addresses: &[String]) {
    let lookups = addresses.iter().map(|address| async move {
        if tokio::time::timeout(lookup::SLOW_AFTER, lookup::first_answer(address)).await.is_err() {
            output::note(&Diagnosis::SlowLookup { address: address.clone() }.to_string());
        }
    });
    join_all(lookups).await;
}

/// Returns the address at which a listener is reachable from the same machine.
pub(super) fn local(listen: SocketAddr) -> SocketAddr {
    match listen.ip() {
        IpAddr::V4(address) if address.is_unspecified() => {
            SocketAddr::new(Ipv4Addr::LOCALHOST.into(), listen.port())
        }
        IpAddr::V6(address) if address.is_unspecified() => {
            SocketAddr::new(Ipv6Addr::LOCALHOST.into(), listen.port())
        }
        _ => listen,
    }
}
