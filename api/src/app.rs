//! The state that all protocol front ends share: the service, the authenticator and the budgets. It
//! also turns a request's credentials into a [`Caller`].

use std::net::IpAddr;
use std::pin::pin;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use http::HeaderMap;
use ipnet::IpNet;
use skep_admission::Limit;
use skep_admission::budget::{Budget, BudgetPermit};
use skep_admission::fair_queue::FairQueue;
use skep_admission::slots::{Slot, Slots};
use skep_admission::{fair_share, out_of_line};
use skep_metadata::state::rights::Facts;
use skep_metadata::system_view::SystemView;
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::{ChunkIo, Clock, Random};
use skep_raft::handle::Metadata;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use self::editor_memory::EditorMemory;
use self::failed_uploads::FailedUploads;
use self::features::{PasswordUse, WithConnectors, WithThumbnails};
use self::working_memory::WorkingMemory;
use crate::app::peer_assets::PeerAssets;
use crate::app::presence::ChatPresence;
use crate::app::refusals::Refusals;
use crate::auth::authenticator::{
    Authenticator, LinkSession, SignInContext, SignedIn, looks_like_token,
};
use crate::auth::credentials::Credentials;
use crate::auth::signing_keys::SigningKeys;
use crate::auth::{gate, time_bounds};
use crate::limits;
use crate::node_port::NodePort;
use crate::request::account;
use crate::request::context::RequestContext;
use crate::request::upload_buffers::UploadBuffers;
use crate::search::Search;
use crate::service::{Service, ServiceParts};

mod caller;
pub(crate) mod editor_memory;
mod errands;
pub(crate) mod failed_uploads;
pub(crate) mod features;
mod key_pair;
pub(crate) mod peer_assets;
pub(crate) mod presence;
pub mod refusals;
mod sign_in;
pub(crate) mod visit;
mod working_memory;

pub use caller::Caller;
pub(crate) use caller::Proofs;
pub(crate) use key_pair::KeyPair;

/// API settings, which the node fills in from its configuration.
#[derive(Clone, Debug)]
pub struct AppOptions {
    /// The server version reported to clients.
    pub version: String,
    /// The URL at which clients reach the cluster. If `None`, each request's `Host` is used.
    pub public_url: Option<String>,
    /// Proxies whose `X-Forwarded-For` header is trusted.
    pub trusted_proxies: Vec<IpNet>,
    /// The origins of the browser applications that may use WebDAV and REST.
    pub cors_origins: Vec<String>,
    /// The maximum size of one JSON body.
    pub json_body_bytes: usize,
    /// The maximum total size of all buffered JSON bodies.
    pub bodies_bytes: usize,
    /// The memory for large batches.
    pub batches_bytes: usize,
    /// The maximum total size of the messages that wait for the clients of sockets.
    pub socket_messages_bytes: usize,
    /// The maximum memory for the shares that all sockets follow or chat in.
    pub socket_shares_bytes: usize,
    /// The maximum memory for the proofs of rights that all requests hold.
    pub proofs_bytes: usize,
    /// The maximum memory that all requests and sockets hold together.
    pub held_bytes: usize,
    /// If true, `/metrics` requires no authentication.
    pub metrics_public: bool,
    /// The maximum number of change streams, sockets and long polls.
    pub feeds_max: usize,
}

impl Default for AppOptions {
    fn default() -> Self {
        Self {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            public_url: None,
            trusted_proxies: Vec::new(),
            cors_origins: Vec::new(),
            json_body_bytes: limits::JSON_BODY_BYTES,
            socket_messages_bytes: limits::SOCKET_MESSAGES_BYTES,
            socket_shares_bytes: limits::SOCKET_SHARES_BYTES,
            proofs_bytes: limits::PROOFS_BYTES,
            bodies_bytes: limits::BODIES_BYTES,
            batches_bytes: limits::BATCHES_BYTES,
            held_bytes: skep_ports::limits::HELD_BYTES + limits::BODIES_BYTES,
            metrics_public: false,
            feeds_max: limits::FEEDS_OPEN,
        }
    }
}

/// The dependencies that the node provides to the API.
pub struct AppParts {
    /// The handle for all metadata access.
    pub metadata: Metadata,
    /// Reads and writes file contents.
    pub chunks: Arc<dyn ChunkIo>,
    /// Reports readiness, metrics and cluster status.
    pub node: Arc<dyn NodePort>,
    /// Wall-clock time.
    pub clock: Arc<dyn Clock>,
    /// A cryptographically secure random source.
    pub random: Arc<dyn Random>,
}

impl std::fmt::Debug for AppParts {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AppParts").finish_non_exhaustive()
    }
}

/// The state shared by all front ends. Cheap to clone.
#[derive(Clone, Debug)]
pub struct App {
    inner: Arc<AppState>,
}

#[derive(Debug)]
struct AppState {
    service: Service,
    authenticator: Authenticator,
    signing_keys: SigningKeys,
    connectors: <App as WithConnectors>::Connectors,
    options: AppOptions,
    draining: CancellationToken,
    /// Bytes of buffered request bodies, per account.
    bodies: Budget<RecordId>,
    upload_buffers: UploadBuffers,
    /// The visitors of links who have no session yet, per address.
    arrivals: FairQueue<IpAddr>,
    memory: WorkingMemory,
    /// Open change streams, sockets and long polls, per account.
    feeds: Budget<RecordId>,
    /// Sockets that have not authenticated yet, per address.
    anonymous_sockets: Slots,
    metrics: Mutex<Option<(Instant, Bytes)>>,
    refusals: Refusals,
    search: Search,
    thumbnails: <App as WithThumbnails>::Thumbnails,
    peer_assets: PeerAssets,
    chat_presence: ChatPresence,
    editor: EditorMemory,
    failed_uploads: FailedUploads,
}

impl App {
    /// Creates the shared state.
    #[must_use]
    pub fn new(parts: AppParts, options: AppOptions) -> Self {
        let feeds_max = options.feeds_max;
        let AppParts { metadata, chunks, node, clock, random } = parts;
        metadata.shares().limit_memory(options.held_bytes);
        let stamp_clock = time_bounds::stamp_clock(Arc::clone(&clock), metadata.clone());
        let authenticator = Authenticator::new(stamp_clock, random.as_ref());
        let connectors = Self::new_connectors(random.as_ref());
        let failed_uploads = FailedUploads::new(random.as_ref());
        let memory = WorkingMemory::new(&options);
        let parts = ServiceParts { metadata, chunks, node, clock, random };
        let service = Service::from_parts(parts, memory.results.clone(), options.batches_bytes);
        let refusals = Refusals::new(service.clone());
        let thumbnails = Self::new_thumbnails(service.clone());
        let inner = AppState {
            service,
            authenticator,
            signing_keys: SigningKeys::default(),
            connectors,
            draining: CancellationToken::new(),
            bodies: Budget::new(options.bodies_bytes, options.json_body_bytes)
                .with_allowance(limits::BODIES_BYTES_ALLOWANCE)
                .named(Limit::RequestBodies),
            upload_buffers: UploadBuffers::new(
                options.bodies_bytes.saturating_mul(limits::UPLOAD_BUFFERS_FACTOR),
            ),
            arrivals: FairQueue::per_holder(Limit::LinkArrivals),
            memory,
            feeds: Budget::new(feeds_max, limits::FEEDS_MODEST)
                .with_allowance(limits::FEEDS_ALLOWANCE)
                .named(Limit::Feeds),
            anonymous_sockets: Slots::new(
                limits::ANONYMOUS_SOCKETS,
                limits::ANONYMOUS_SOCKETS_MODEST,
            )
            .named(Limit::AnonymousSockets),
            metrics: Mutex::default(),
            options,
            refusals,
            search: Search::default(),
            thumbnails,
            peer_assets: PeerAssets::default(),
            chat_presence: ChatPresence::default(),
            editor: EditorMemory::default(),
            failed_uploads,
        };
        Self { inner: Arc::new(inner) }
    }

    /// Returns the service, which the node's job worker and admin commands also use.
    #[must_use]
    pub fn service(&self) -> &Service {
        &self.inner.service
    }

    /// Returns the authenticator. Admin commands need its hasher to set passwords.
    #[must_use]
    pub fn authenticator(&self) -> &Authenticator {
        &self.inner.authenticator
    }

    /// Returns true if clients reach the cluster over HTTPS, even if a proxy terminates TLS.
    pub(crate) fn is_https(&self, transport_is_secure: bool) -> bool {
        transport_is_secure
            || self.options().public_url.as_ref().is_some_and(|url| url.starts_with("https://"))
    }

    pub(crate) fn connectors(&self) -> &<Self as WithConnectors>::Connectors {
        &self.inner.connectors
    }

    pub(crate) fn options(&self) -> &AppOptions {
        &self.inner.options
    }

    pub(crate) fn draining(&self) -> &CancellationToken {
        &self.inner.draining
    }

    /// Renders the current metrics. The text is cached briefly, because anyone may request it.
    pub(crate) fn metrics(&self) -> Bytes {
        let mut latest = self.inner.metrics.lock().expect("no holder of this lock panics");
        match &*latest {
            Some((made_at, text)) if made_at.elapsed() < limits::METRICS_SHARED => text.clone(),
            _ => {
                let text = Bytes::from(self.service().node().metrics_text());
                *latest = Some((Instant::now(), text.clone()));
                text
            }
        }
    }

    /// Returns the memory budget for unread responses.
    pub(crate) fn responses(&self) -> &Budget<RecordId> {
        &self.inner.memory.responses
    }

    /// Charges the current account for memory that a socket holds for a share.
    pub(crate) fn hold_for_socket(&self, bytes: usize) -> Result<BudgetPermit<RecordId>, Failure> {
        self.inner.memory.socket_shares.try_take(&account::id(), bytes).ok_or_else(|| {
            let why = "your account's sockets follow too much; close some of them";
            Failure::new(ErrorCode::LimitReached, why)
        })
    }

    pub(crate) fn socket_messages(&self) -> &Budget<RecordId> {
        &self.inner.memory.socket_messages
    }

    /// Returns the memory budget for buffered request bodies.
    pub(crate) fn bodies(&self) -> &Budget<RecordId> {
        &self.inner.bodies
    }

    pub(crate) fn upload_buffers(&self) -> &UploadBuffers {
        &self.inner.upload_buffers
    }

    pub(crate) fn arrivals(&self) -> &FairQueue<IpAddr> {
        &self.inner.arrivals
    }

    /// Reserves a slot for a change stream, socket or long poll until the permit is dropped.
    pub(crate) fn open_feed(&self) -> Result<BudgetPermit<RecordId>, Failure> {
        self.inner.feeds.try_take(&account::id(), 1).ok_or_else(|| {
            let why = "too many change streams are open on this node or for your account; try \
                       again later or use another node";
            Failure::new(ErrorCode::TooBusy, why)
        })
    }

    /// Reserves a slot for a socket that has not authenticated yet.
    pub(crate) fn open_anonymous_socket(&self, remote: IpAddr) -> Result<Slot, Failure> {
        self.inner.anonymous_sockets.take(remote).ok_or_else(|| {
            Failure::new(ErrorCode::TooBusy, "too many unauthenticated sockets are open; try again")
        })
    }

    /// Waits until every stream and socket has closed. Called during shutdown.
    pub(crate) async fn feeds_closed(&self) {
        self.inner.feeds.emptied().await;
        self.inner.anonymous_sockets.emptied().await;
    }

    /// Returns the queue of refusals that have yet to be written to the audit log.
    #[must_use]
    pub fn refusals(&self) -> &Refusals {
        &self.inner.refusals
    }

    /// Returns the search index. The node must run it in a task.
    #[must_use]
    pub fn search(&self) -> &Search {
        &self.inner.search
    }

    pub(crate) fn peer_assets(&self) -> &PeerAssets {
        &self.inner.peer_assets
    }

    pub(crate) fn chat_presence(&self) -> &ChatPresence {
        &self.inner.chat_presence
    }

    pub(crate) fn editor(&self) -> &EditorMemory {
        &self.inner.editor
    }

    pub(crate) fn failed_uploads(&self) -> &FailedUploads {
        &self.inner.failed_uploads
    }

    pub(crate) fn thumbnails(&self) -> &<Self as WithThumbnails>::Thumbnails {
        &self.inner.thumbnails
    }

    pub(crate) fn random(&self) -> &dyn Random {
        self.inner.service.random()
    }

    /// Authenticates a request by its `Authorization` header.
    pub(crate) async fn caller(
        &self,
        headers: &HeaderMap,
        context: &RequestContext,
    ) -> Result<Caller, Failure> {
        let credentials = Credentials::from_headers(headers)?;
        // A browser remembers a password, and also sends it with the forms of other sites.
        if matches!(credentials, Credentials::Basic { .. }) {
            crate::auth::same_site::check(headers)?;
        }
        self.caller_by(&credentials, context).await
    }

    /// Authenticates credentials against a freshly read system view.
    pub(crate) async fn caller_by(
        &self,
        credentials: &Credentials,
        context: &RequestContext,
    ) -> Result<Caller, Failure> {
        out_of_line::pinned(pin!(self.authenticate(credentials, context))).await
    }

    async fn authenticate(
        &self,
        credentials: &Credentials,
        context: &RequestContext,
    ) -> Result<Caller, Failure> {
        if let Some(call) = &context.operator {
            return Box::pin(self.operator_caller(call, context)).await;
        }
        if matches!(credentials, Credentials::None) {
            return Err(Failure::new(ErrorCode::Unauthorized, "sign in first"));
        }
        context.asked_as(credentials.login());
        let view = self.service().metadata().system(context.deadline()).await?;
        if let Credentials::Bearer(token) = credentials
            && let Some(session) = LinkSession::of_token(token.expose(), self.service(), &view)?
        {
            // All visitors of a link share one identity, so drop the idempotency key. Otherwise one
            // visitor's request could be mistaken for a retry of another's.
            let who = SignedIn::of_link(session);
            return Box::pin(async { self.caller_for(who, view, &context.once()).await }).await;
        }
        if let Credentials::Basic { login, password } = credentials
            && !looks_like_token(password)
        {
            gate::admit_password(self, &view, login, context)?;
            let (who, view) =
                Box::pin(self.check_password(view, login, password, PasswordUse::Basic, context))
                    .await?;
            return self.caller_for(who.into_basic(&view)?, view, context).await;
        }
        let asking = SignInContext { view: &view, remote: context.remote };
        let who = self.authenticator().sign_in(credentials, asking).await?;
        self.caller_extending(who, view, context).await
    }

    /// Like [`App::caller_for`], but also extends the caller's token if it is a sliding one.
    async fn caller_extending(
        &self,
        who: SignedIn,
        view: SystemView,
        context: &RequestContext,
    ) -> Result<Caller, Failure> {
        let caller = self.caller_for(who, view, context).await?;
        let extended = self.service().extend_if_sliding(caller.who(), caller.view(), context).await;
        if let Err(failure) = extended {
            // The token is still valid, and a later request will extend it.
            tracing::debug!(%failure, "a sliding token was not extended");
        }
        Ok(caller)
    }

    /// Authenticates a login and password in order to open a session.
    pub(crate) async fn caller_by_password(
        &self,
        login: &str,
        password: &skep_ports::secret::Secret,
        context: &RequestContext,
    ) -> Result<Caller, Failure> {
        context.asked_as(login);
        let view = self.service().metadata().system(context.deadline()).await?;
        gate::admit_password(self, &view, login, context)?;
        let (who, view) =
            self.check_password(view, login, password, PasswordUse::SignIn, context).await?;
        self.caller_for(who, view, context).await
    }

    /// Builds the [`Caller`] for a request, after its credentials have been checked against `view`.
    /// From here on, the request is charged to the caller's account.
    pub(crate) async fn caller_for(
        &self,
        who: SignedIn,
        view: SystemView,
        context: &RequestContext,
    ) -> Result<Caller, Failure> {
        out_of_line::pinned(pin!(self.admit_caller(who, view, context))).await
    }

    async fn admit_caller(
        &self,
        who: SignedIn,
        view: SystemView,
        context: &RequestContext,
    ) -> Result<Caller, Failure> {
        context.asked_by(who.actor());
        context.note_token(who.token_hash());
        time_bounds::check_token(self.service(), &view, &who)?;
        if who.identity().link {
            context.note_visitor();
        }
        if who.is_operator() || who.identity().admin {
            fair_share::allow_all_reads();
        }
        if !who.is_operator() {
            let account = view.account_of(who.identity())?;
            account::admit(account).await?;
            fair_share::pause().await;
            // Anybody can visit a link, so a visitor's connection keeps a stranger's limits. Only
            // its time is charged to the link.
            match &context.connection {
                Some(connection) if who.identity().link => connection.visit(account),
                Some(connection) => connection.sign_in(account),
                None => {}
            }
        }
        let now_micros = self.authenticator().now_micros(&view)?;
        let who = who.with_facts(Facts { request: Arc::clone(&context.facts), now_micros });
        // Restart the deadline: time spent hashing a password or pausing must not count against it.
        let mut caller = Caller::new(self.clone(), Arc::new(who), view, context.continued());
        if let Some(request) = &context.sync {
            Box::pin(caller.enter_sync_folder(request)).await?;
        }
        let view = caller.view();
        context.admitted(gate::admit(view, caller.who())?, view.audit_settings()?.reads());
        Ok(caller)
    }
}

/// Returns the address that a request is attributed to, or `0.0.0.0` if it is unknown.
pub(crate) fn remote_or_unspecified(remote: Option<IpAddr>) -> IpAddr {
    remote.unwrap_or(IpAddr::V4(std::net::Ipv4Addr::UNSPECIFIED))
}
