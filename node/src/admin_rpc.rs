//! The admin service, which `skep status`, `skep user` and similar commands call on the RPC port.
//!
//! Invariant: every caller holds the certificate of a cluster node (the port rejects all others),
//! so it has full administrator rights. Each call is logged with the calling node. This service has
//! no business rules of its own: it calls the use cases (the service layer) of `skep_api`.

mod accounts;
pub(crate) mod backup;
mod debug_chunk;
mod debug_files;
mod nodes;
mod offsite;
pub(crate) mod peer_requests;
mod recovery;
mod rest;
mod restore;
mod storage;
mod upgrade;
mod workspaces;

use std::fmt;
use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use skep_api::app::App;
use skep_api::auth::rights::{Administer, Authorized, Cluster};
use skep_api::node_port::NodePort;
use skep_api::request::context::RequestContext;
use skep_chunks::chunk_io::Chunks;
use skep_chunks::chunk_rpc::ShardTransport;
use skep_chunks::clock::System;
use skep_chunks::cluster_map::ClusterMaps;
use skep_cluster::admin_wire as wire;
use skep_cluster::admin_wire::admin_server::Admin;
use skep_cluster::cluster_actions::ClusterActions;
use skep_cluster::rpc_server::PeerIdentity;
use skep_cluster::status::{DetailsSource, StatusSource};
use skep_cluster::upgrade::Upgrade;
use skep_metadata::system_view::SystemView;
use skep_placement::ids::NodeId;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_raft::handle::Metadata;
use tonic::{Request, Response, Status};

/// The calls with a view that an old cluster may need in order to rise. The API decides which REST
/// calls are among them.
const CALLS_AT_ANY_LEVEL: [&str; 8] = [
    "call_rest",
    "check_stop",
    "create_join_token",
    "debug_chunk",
    "list_datasources",
    "list_unreadable",
    "plan_backup",
    "upgrade",
];

/// The dependencies of the admin service. Another crate gets them from [`AdminParts::of`].
#[derive(Clone)]
pub struct AdminParts {
    /// The id of this node.
    pub node: NodeId,
    /// The handle for all metadata access.
    pub metadata: Metadata,
    /// The service layer of `skep_api`, which implements the use cases.
    pub app: App,
    /// Provides the cluster status.
    pub port: Arc<dyn NodePort>,
    /// Provides the part of the status that only this node knows, such as its load and
    /// certificates.
    pub details: DetailsSource,
    /// Prepares changes to nodes, devices and datasources.
    pub actions: ClusterActions,
    /// The cluster map.
    pub maps: ClusterMaps,
    /// Queries devices for their shards.
    pub transport: Arc<dyn ShardTransport>,
    /// The folder of this node's log.
    pub log_folder: PathBuf,
    /// Reads and stores the chunks of off-site backups.
    pub(crate) chunks: Chunks,
    /// Provides the reports of all replicas.
    pub(crate) status: StatusSource,
    /// Reports, holds and finishes an upgrade.
    pub(crate) upgrade: Upgrade,
}

impl fmt::Debug for AdminParts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "AdminParts(node {})", self.node)
    }
}

/// The gRPC admin service.
///
/// The RPC port listens before start-up is complete, so calls fail with "the node is starting"
/// until [`AdminService::provide`] is called. Group recovery works earlier, because start-up may be
/// unable to finish without it.
#[derive(Clone, Debug)]
pub struct AdminService {
    metadata: Metadata,
    parts: Arc<OnceLock<AdminParts>>,
}

/// The context of one call, with an up-to-date view of the system group.
struct AdminCall {
    context: RequestContext,
    view: SystemView,
}

impl AdminCall {
    /// Returns the proof of operator rights that each use case requires.
    fn proof(&self) -> Result<Authorized<Administer, Cluster>, Status> {
        Authorized::operator(&self.view).map_err(status)
    }
}

impl AdminService {
    /// Creates the service for a node that is still starting.
    pub fn new(metadata: Metadata) -> Self {
        Self { metadata, parts: Arc::default() }
    }

    /// Supplies the dependencies, which enables all calls.
    pub fn provide(&self, parts: AdminParts) {
        if self.parts.set(parts).is_err() {
            tracing::error!("the admin service was initialised twice");
        }
    }

    /// Returns the RPC address that the cluster has on record for the calling node. The caller is
    /// still starting, so there may be no quorum; this reads the local replica, which may be stale.
    fn address_of(&self, caller: Option<&PeerIdentity>) -> Result<wire::OwnAddressReply, Status> {
        let nodes = self.metadata.system_stale().nodes().map_err(|error| status(error.into()))?;
        let own = nodes.into_iter().find(|node| caller.is_some_and(|it| it.node.0 == node.id));
        let own = own.ok_or_else(|| Status::not_found("this node does not know the caller yet"))?;
        Ok(wire::OwnAddressReply { rpc_address: own.rpc_address })
    }

    pub(crate) fn parts(&self) -> Result<&AdminParts, Status> {
        self.parts
            .get()
            .ok_or_else(|| Status::unavailable("the node is starting; try again in a moment"))
    }
}

impl AdminParts {
    /// Authenticates a call and reads an up-to-date view of the system group for it.
    async fn begin<T>(
        &self,
        request: &Request<T>,
        name: &'static str,
    ) -> Result<AdminCall, Status> {
        let context =
            RequestContext::new(admit(request, name)?.into(), IpAddr::V4(Ipv4Addr::LOCALHOST));
        let view = match self.metadata.system(context.deadline()).await {
            Ok(view) => view,
            Err(error) => {
                let old = self.upgrade.old_nodes().await;
                let named = (!old.is_empty()).then(|| Status::failed_precondition(old.join("; ")));
                return Err(named.unwrap_or_else(|| self.without_quorum(error.into())));
            }
        };
        if !CALLS_AT_ANY_LEVEL.contains(&name) {
            self.check_level()?;
        }
        Ok(AdminCall { context, view })
    }

    /// Names the way out when the system group cannot be read.
    fn without_quorum(&self, mut failure: Failure) -> Status {
        // Raft describes a missing quorum with the sets of its members.
        if failure.detail.contains('{') {
            "the metadata cannot be read now: too few nodes answer; try again"
                .clone_into(&mut failure.detail);
        }
        if !self.metadata.is_removed() {
            failure.detail += ". If this lasts, ";
            failure.detail += skep_ports::WarningKind::NoQuorum.next_step().unwrap_or_default();
        }
        status(failure)
    }

    /// Refuses a call while the cluster must still rise.
    fn check_level(&self) -> Result<(), Status> {
        self.metadata.level_refusal().map_or(Ok(()), |why| Err(Status::unavailable(why)))
    }
}

/// Checks that the caller is a node (as the port already did), logs the call and returns a new
/// request id.
fn admit<T>(request: &Request<T>, name: &'static str) -> Result<String, Status> {
    let caller = request
        .extensions()
        .get::<PeerIdentity>()
        .ok_or_else(|| Status::unauthenticated("only cluster nodes can make this call"))?;
    let request_id = uuid::Uuid::from_bytes(System.new_id()).to_string();
    tracing::info!(%request_id, caller = %caller.node, call = name, "admin call received");
    Ok(request_id)
}

/// Converts the failure of a use case into the status that the command line prints.
fn status(failure: Failure) -> Status {
    let message = failure.to_string();
    match failure.code {
        ErrorCode::NotFound => Status::not_found(message),
        ErrorCode::AlreadyExists => Status::already_exists(message),
        ErrorCode::Unavailable => Status::unavailable(message),
        ErrorCode::Internal => Status::internal(message),
        _ => Status::failed_precondition(message),
    }
}

/// Implements the gRPC trait by dispatching to the handlers in the submodules. Diagnostic calls
/// work without a quorum, since they are needed most when there is none.
macro_rules! calls {
    (
        by_view { $($call:ident: $request:ident -> $reply:ident;)* }
        without_quorum { $($local:ident: $local_request:ident -> $local_reply:ident;)* }
    ) => {
        #[tonic::async_trait]
        impl Admin for AdminService {
            $(
                async fn $call(
                    &self,
                    request: Request<wire::$request>,
                ) -> Result<Response<wire::$reply>, Status> {
                    let parts = self.parts()?;
                    let call = parts.begin(&request, stringify!($call)).await?;
                    parts.$call(call, request.into_inner()).await.map(Response::new)
                }
            )*

            $(
                async fn $local(
                    &self,
                    request: Request<wire::$local_request>,
                ) -> Result<Response<wire::$local_reply>, Status> {
                    let parts = self.parts()?;
                    admit(&request, stringify!($local))?;
                    parts.$local(request.into_inner()).await.map(Response::new)
                }
            )*

            // This call is not logged, because every status request sends it to every node.
            async fn list_workers(
                &self,
                _request: Request<wire::ListWorkersRequest>,
            ) -> Result<Response<wire::ListWorkersReply>, Status> {
                let workers = skep_cluster::status::workers::local(&self.metadata);
                let workers = serde_json::json!(workers);
                let details = self.parts.get().map(|parts| parts.details.report(&self.metadata));
                Ok(Response::new(wire::ListWorkersReply {
                    json: workers.to_string(),
                    details_json: details
                        .map(|details| serde_json::json!(details).to_string())
                        .unwrap_or_default(),
                }))
            }

            // This call is not logged, because it is repeated throughout an upgrade.
            async fn folder_level(
                &self,
                request: Request<wire::FolderLevelRequest>,
            ) -> Result<Response<wire::FolderLevelReply>, Status> {
                self.parts()?.folder_level(request.into_inner()).await.map(Response::new)
            }

            async fn own_address(
                &self,
                request: Request<wire::OwnAddressRequest>,
            ) -> Result<Response<wire::OwnAddressReply>, Status> {
                self.address_of(request.extensions().get()).map(Response::new)
            }

            async fn ask_peer(
                &self,
                request: Request<wire::AskPeerRequest>,
            ) -> Result<Response<wire::AskPeerReply>, Status> {
                peer_requests::answer(&self.parts()?.app, request).await.map(Response::new)
            }

            async fn offsite(
                &self,
                request: Request<wire::OffsiteRequest>,
            ) -> Result<Response<wire::OffsiteReply>, Status> {
                let parts = self.parts()?;
                parts.check_level()?;
                parts.offsite(request).await.map(Response::new)
            }

            type ExportGroupStream = backup::Pages;

            async fn export_group(
                &self,
                request: Request<wire::ExportGroupRequest>,
            ) -> Result<Response<backup::Pages>, Status> {
                backup::export_group(&self.metadata, request).await.map(Response::new)
            }

            async fn survey_group(
                &self,
                request: Request<wire::SurveyGroupRequest>,
            ) -> Result<Response<wire::SurveyGroupReply>, Status> {
                recovery::survey_group(&self.metadata, request).await.map(Response::new)
            }

            async fn recover_group(
                &self,
                request: Request<wire::RecoverGroupRequest>,
            ) -> Result<Response<wire::RecoverGroupReply>, Status> {
                recovery::recover_group(self, request).await.map(Response::new)
            }
        }
    };
}

calls! {
    by_view {
        create_join_token: CreateJoinTokenRequest -> CreateJoinTokenReply;
        upgrade: UpgradeRequest -> UpgradeReply;
        check_stop: CheckStopRequest -> CheckStopReply;
        plan_backup: PlanBackupRequest -> PlanBackupReply;
        list_datasources: ListDatasourcesRequest -> ListDatasourcesReply;
        create_datasource: CreateDatasourceRequest -> CreateDatasourceReply;
        change_datasource: ChangeDatasourceRequest -> ChangeDatasourceReply;
        list_unreadable: ListUnreadableRequest -> ListUnreadableReply;
        list_policies: ListPoliciesRequest -> ListPoliciesReply;
        list_workspaces: ListWorkspacesRequest -> ListWorkspacesReply;
        create_workspace: CreateWorkspaceRequest -> CreateWorkspaceReply;
        change_workspace: ChangeWorkspaceRequest -> ChangeWorkspaceReply;
        delete_workspace: DeleteWorkspaceRequest -> DeleteWorkspaceReply;
        grant: GrantRequest -> GrantReply;
        call_rest: CallRestRequest -> CallRestReply;
        list_users: ListUsersRequest -> ListUsersReply;
        create_user: CreateUserRequest -> CreateUserReply;
        change_user: ChangeUserRequest -> ChangeUserReply;
        delete_user: DeleteUserRequest -> DeleteUserReply;
        set_password: SetPasswordRequest -> SetPasswordReply;
        list_tokens: ListTokensRequest -> ListTokensReply;
        create_token: CreateTokenRequest -> CreateTokenReply;
        create_key_pair: CreateTokenRequest -> CreateTokenReply;
        delete_token: DeleteTokenRequest -> DeleteTokenReply;
        restore: RestoreRequest -> RestoreReply;
        job_progress: JobProgressRequest -> JobProgressReply;
        debug_chunk: DebugChunkRequest -> DebugChunkReply;
    }
    without_quorum {
        greet: GreetRequest -> GreetReply;
        status: StatusRequest -> StatusReply;
        offer_folder: OfferFolderRequest -> OfferFolderReply;
        debug_segment: DebugSegmentRequest -> DebugSegmentReply;
        debug_log: DebugLogRequest -> DebugLogReply;
        debug_check: DebugCheckRequest -> DebugCheckReply;
    }
}
