//! An in-process test node with real Raft groups, in-memory state and fake chunk storage. Requests
//! are sent directly to its router.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, LazyLock, Mutex};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use axum::Router;
use axum::body::{Body, to_bytes};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt, stream};
use http::{HeaderMap, Request, Response, StatusCode};
use md5::{Digest, Md5};
use ring::rand::SecureRandom;
use serde_json::Value;
use skep_api::app::{App, AppOptions, AppParts};
use skep_api::auth::password::hash_password;
use skep_api::server::routes;
use skep_metadata::level::Level;
use skep_metadata::wire::meta::v1::{
    AuditQuery, AuditRecord, ChunkList, ClusterRecord, Code, Command, DeviceRecord, GroupTotals,
    InitCluster, InstanceId, NewContent, NodeRecord, Profile, Query, StoredChunk, TotalsQuery,
    UserRecord, answer, new_content, query,
};
use skep_placement::chunk::FileHasher;
use skep_placement::ids::{BootNumber, ClusterId, DatasourceId, GroupId, NodeId, RaftId};
use skep_ports::secret::Secret;
use skep_ports::{
    BodyError, ByteStream, ChunkIo, ContentWriteRequest, Proposal, Random, ReadRequest,
    UnnamedContent, WriteError, Written,
};
use skep_raft::consensus::replica::memory::MemoryStores;
use skep_raft::errors::{PeerError, ProposeError};
use skep_raft::handle::{Metadata, Proposed};
use skep_raft::options::{MetadataOptions, NodeIdentity, Peers};
use tempfile::TempDir;
use tokio::sync::watch;
use tokio::time::Instant;
use tonic::transport::Channel;
use tower::ServiceExt;

use self::test_clock::TestClock;

mod counted_rows;
mod peer;
mod port;
mod request;
pub(crate) mod shortcuts;
mod spread;
mod stalling_stores;
pub(crate) mod stand_in_editor;
mod test_clock;

pub(crate) use port::FakePort;
pub(crate) use request::By;

pub(crate) const PASSWORD: &str = "correct horse";
/// The hash of [`PASSWORD`], which is slow to compute.
static PASSWORD_PHC: LazyLock<String> =
    LazyLock::new(|| hash_password(&Secret::new(PASSWORD.to_owned()), [1; 16]).expect("a hash"));
const CLUSTER: ClusterId = ClusterId([7; 16]);
const INLINE: usize = 4_096;
const CHUNK: usize = 64 * 1024;

/// The peer list of a single-node cluster.
struct NoPeers;

impl Peers for NoPeers {
    fn channel(&self, node: NodeId) -> Result<Channel, PeerError> {
        Err(PeerError { node, why: "this node is alone".to_owned() })
    }
}

struct OsRandom;

impl Random for OsRandom {
    fn fill(&self, buffer: &mut [u8]) {
        ring::rand::SystemRandom::new().fill(buffer).expect("the system has randomness");
    }
}

/// A chunk store that keeps chunks in a map, keyed by the counter of their id.
pub(crate) struct FakeChunks {
    metadata: Metadata,
    stored: Arc<Mutex<BTreeMap<u64, Bytes>>>,
    counter: AtomicU64,
    /// The number of contents whose chunks were deleted because they were dropped or rejected.
    pub(crate) discarded: Arc<AtomicU64>,
    /// If set, reads corrupt the first byte of every chunk.
    pub(crate) corrupt_reads: AtomicBool,
    /// The number of reads that have started.
    pub(crate) reads: AtomicU64,
    /// The number of those that were for a client, and so need not verify BLAKE3.
    pub(crate) client_reads: AtomicU64,
    /// The number of writes that have started.
    pub(crate) writes: AtomicU64,
    /// Makes the devices report that they have no room.
    pub(crate) is_full: AtomicBool,
    /// While this is true, reads and checks of uploads block. Each one holds a receiver.
    pub(crate) held: watch::Sender<bool>,
    /// While this is true, commits wait before they are proposed. Each one holds a receiver.
    pub(crate) held_commits: watch::Sender<bool>,
}

/// An uncommitted content. Dropping it deletes its chunks, as on a real node.
struct FakeContent {
    metadata: Metadata,
    datasource: DatasourceId,
    content: Option<NewContent>,
    held: watch::Sender<bool>,
    stored: Arc<Mutex<BTreeMap<u64, Bytes>>>,
    discarded: Arc<AtomicU64>,
}

impl std::fmt::Debug for FakeContent {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.content.fmt(f)
    }
}

impl Drop for FakeContent {
    fn drop(&mut self) {
        let Some(content) = self.content.take() else { return };
        self.discarded.fetch_add(1, Ordering::Relaxed);
        if let Some(new_content::From::Chunks(list)) = content.from {
            let mut stored = self.stored.lock().expect("not poisoned");
            list.chunks
                .iter()
                .for_each(|chunk| drop(stored.remove(&counter(chunk.chunk.as_ref()))));
        }
    }
}

impl UnnamedContent for FakeContent {
    fn commit(
        mut self: Box<Self>,
        proposal: Proposal,
        deadline: Instant,
    ) -> BoxFuture<'static, Result<Proposed, ProposeError>> {
        Box::pin(async move {
            self.held
                .subscribe()
                .wait_for(|held| !held)
                .await
                .map(drop)
                .expect("the sender is alive");
            let content = self.content.take().expect("it is committed once");
            let (metadata, group) = (&self.metadata, GroupId::from(self.datasource));
            let proposal = proposal.with_content(content.clone());
            let answer = proposal.send(|command| metadata.propose(group, command, deadline)).await;
            let is_refused = match &answer {
                Ok(proposed) => proposed.done.replayed,
                Err(error) => matches!(error, ProposeError::Rejected(_)),
            };
            self.content = is_refused.then_some(content);
            answer
        })
    }
}

fn counter(chunk: Option<&InstanceId>) -> u64 {
    chunk.expect("a chunk has an id").counter
}

impl FakeChunks {
    fn new(metadata: Metadata) -> Self {
        Self {
            metadata,
            stored: Arc::default(),
            counter: AtomicU64::new(1),
            discarded: Arc::default(),
            corrupt_reads: AtomicBool::default(),
            reads: AtomicU64::default(),
            client_reads: AtomicU64::default(),
            writes: AtomicU64::default(),
            is_full: AtomicBool::default(),
            held: watch::channel(false).0,
            held_commits: watch::channel(false).0,
        }
    }

    fn cut(&self, whole: &Bytes) -> Vec<StoredChunk> {
        let mut chunks = Vec::new();
        for start in (0..whole.len()).step_by(CHUNK) {
            let piece = whole.slice(start..whole.len().min(start + CHUNK));
            let id = InstanceId {
                node: 1,
                boot: 1,
                counter: self.counter.fetch_add(1, Ordering::Relaxed),
            };
            let (length, blake3) = (
                u32::try_from(piece.len()).expect("a chunk is small"),
                hash(&piece).to_vec().into(),
            );
            self.stored.lock().expect("not poisoned").insert(id.counter, piece);
            chunks.push(StoredChunk {
                chunk: Some(id),
                length,
                instance: Some(id),
                begun: now_micros(),
                code: Some(Code { data: 1, parity: 0 }),
                devices: vec![1],
                blake3,
                ..StoredChunk::default()
            });
        }
        chunks
    }
}

impl ChunkIo for FakeChunks {
    fn room_bytes(&self, _datasource: DatasourceId) -> Option<u64> {
        self.is_full.load(Ordering::Relaxed).then_some(0)
    }

    fn write<'a>(
        &'a self,
        request: ContentWriteRequest,
        mut body: ByteStream,
    ) -> BoxFuture<'a, Result<Written, WriteError>> {
        Box::pin(async move {
            self.writes.fetch_add(1, Ordering::Relaxed);
            let mut whole = Vec::new();
            while let Some(piece) = body.next().await {
                whole.extend_from_slice(&piece?);
            }
            let got = u64::try_from(whole.len()).expect("it fits");
            if let Some(expected) = request.expected_length.filter(|expected| *expected != got) {
                return Err(WriteError::LengthMismatch { expected, got });
            }
            let whole = Bytes::from(whole);
            let blake3 = hash(&whole);
            let md5 = request.want_md5.then(|| Md5::digest(&whole).into());
            let from = if whole.len() <= INLINE && !request.is_part {
                new_content::From::Inlined(whole)
            } else {
                new_content::From::Chunks(ChunkList { chunks: self.cut(&whole) })
            };
            let content = Box::new(FakeContent {
                held: self.held_commits.clone(),
                metadata: self.metadata.clone(),
                datasource: request.datasource,
                content: Some(NewContent { from: Some(from), key_version: 0 }),
                stored: Arc::clone(&self.stored),
                discarded: Arc::clone(&self.discarded),
            });
            Ok(Written { size: got, blake3, md5, content })
        })
    }

    fn check_upload(&self, _: DatasourceId, _: u64) -> BoxFuture<'_, Result<(), WriteError>> {
        let mut held = self.held.subscribe();
        Box::pin(async move {
            held.wait_for(|held| !held).await.expect("the sender is alive");
            Ok(())
        })
    }

    fn read_for_client(&self, request: ReadRequest) -> ByteStream {
        self.client_reads.fetch_add(1, Ordering::Relaxed);
        self.read(request)
    }

    fn read(&self, request: ReadRequest) -> ByteStream {
        self.reads.fetch_add(1, Ordering::Relaxed);
        let mut held = self.held.subscribe();
        let let_go = async move {
            held.wait_for(|held| !held).await.map(|_| ()).expect("the sender is alive");
        };
        Box::pin(stream::once(let_go).flat_map({
            let pieces = self.pieces(request);
            let mut pieces = Some(pieces);
            move |()| stream::iter(pieces.take().unwrap_or_default())
        }))
    }
}

impl FakeChunks {
    fn pieces(&self, request: ReadRequest) -> Vec<Result<Bytes, BodyError>> {
        let (offset, length) = (to_usize(request.offset), to_usize(request.length));
        let first = request.first;
        if first.is_inlined {
            return vec![Ok(first.inlined.slice(offset..offset + length))];
        }
        let mut at = to_usize(first.first_offset);
        let mut pieces = Vec::new();
        for placed in &first.chunks {
            let found = self
                .stored
                .lock()
                .expect("not poisoned")
                .get(&counter(placed.chunk.as_ref()))
                .cloned();
            let Some(chunk) = found else {
                pieces.push(Err(BodyError::Unreadable("a chunk is gone".to_owned())));
                break;
            };
            let (from, to) = (offset.max(at), (offset + length).min(at + chunk.len()));
            if from < to {
                let mut piece = chunk.slice(from - at..to - at).to_vec();
                if self.corrupt_reads.load(Ordering::Relaxed) {
                    piece[0] ^= 1;
                }
                pieces.push(Ok(Bytes::from(piece)));
            }
            at += chunk.len();
        }
        pieces
    }
}

fn to_usize(number: u64) -> usize {
    usize::try_from(number).expect("it fits")
}

fn hash(bytes: &[u8]) -> [u8; 32] {
    let mut hasher = FileHasher::new();
    hasher.update(bytes);
    hasher.hash()
}

pub(crate) fn now_micros() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).expect("the clock is set");
    u64::try_from(since.as_micros()).expect("the time fits in 64 bits")
}

/// A test node that serves all client interfaces.
pub(crate) struct Node {
    pub(crate) app: App,
    pub(crate) chunks: Arc<FakeChunks>,
    pub(crate) metadata: Metadata,
    pub(crate) admin_session: tokio::sync::OnceCell<String>,
    pub(crate) clock: TestClock,
    pub(crate) disk: Arc<crate::administration::full_disk::FakeDisk>,
    pub(crate) stores: stalling_stores::StallingStores,
    router: Router,
    pub(crate) folder: TempDir,
}

/// A response with its complete body.
#[derive(Debug)]
pub(crate) struct TestResponse {
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
}

impl TestResponse {
    pub(crate) fn json(&self) -> Value {
        serde_json::from_slice(&self.body)
            .unwrap_or_else(|error| panic!("{error}: {}", self.text()))
    }

    pub(crate) fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    pub(crate) fn header(&self, name: &str) -> &str {
        self.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }
}

impl Node {
    pub(crate) async fn start() -> Self {
        Self::start_with(AppOptions::default()).await
    }

    pub(crate) async fn start_with(options: AppOptions) -> Self {
        let node = Self::start_unspread(options).await;
        if spread::is_second_pass() {
            node.spread().await;
        }
        node
    }

    /// Starts a node that keeps all homes in one group, in either pass of the tests.
    pub(crate) async fn start_unspread(options: AppOptions) -> Self {
        Self::start_at_level(Level::NEWEST, options).await
    }

    /// Raises the cluster to the newest level, as a start with this release does.
    pub(crate) async fn raise_level(&self) {
        use skep_metadata::wire::meta::v1::{self as meta, cluster_command::What};
        let boot = meta::RegisterBoot {
            node: 1,
            boot: 1,
            version: Level::NEWEST.announce("test"),
            rpc_address: "127.0.0.1:2".to_owned(),
            process: vec![1; 16].into(),
            ..meta::RegisterBoot::default()
        };
        let raise = meta::RaiseLevel { level: Level::NEWEST.0, prepared_nodes: vec![1] };
        for what in [What::RegisterBoot(boot), What::RaiseLevel(raise)] {
            let what = meta::command::What::Cluster(meta::ClusterCommand { what: Some(what) });
            let command = Command { what: Some(what), ..Command::default() };
            let deadline = Instant::now() + Duration::from_secs(60);
            self.metadata.propose(GroupId::SYSTEM, command, deadline).await.expect("it rises");
        }
        self.metadata.wait_until_served().await;
    }

    /// Starts such a node with the state machine of a level.
    pub(crate) async fn start_at_level(level: Level, options: AppOptions) -> Self {
        let folder = TempDir::new().expect("a folder");
        let clock = TestClock::default();
        let disk = Arc::new(crate::administration::full_disk::FakeDisk::default());
        let mut of_metadata = metadata_options(PathBuf::from(folder.path()), &clock);
        of_metadata.free_space = Arc::clone(&disk) as _;
        let stores = stalling_stores::StallingStores::default();
        of_metadata.stores = Arc::new(stores.clone());
        let metadata =
            Metadata::start(of_metadata, Arc::new(NoPeers)).await.expect("the metadata start");
        metadata.init_cluster(init(level)).await.expect("a cluster");
        let chunks = Arc::new(FakeChunks::new(metadata.clone()));
        let parts = AppParts {
            metadata: metadata.clone(),
            chunks: Arc::clone(&chunks) as Arc<dyn ChunkIo>,
            node: Arc::new(FakePort::default()),
            clock: clock.port(),
            random: Arc::new(OsRandom),
        };
        let app = App::new(parts, options);
        let node = Self {
            router: routes(app.clone()),
            app,
            chunks,
            metadata,
            admin_session: tokio::sync::OnceCell::new(),
            clock,
            disk,
            stores,
            folder,
        };
        node.wait_for_groups().await;
        node
    }

    /// Waits until the groups of both datasources serve queries.
    async fn wait_for_groups(&self) {
        let limit = Instant::now() + Duration::from_secs(30);
        for group in [GroupId(1), GroupId(2)] {
            let question = Query { what: Some(query::What::Totals(TotalsQuery {})), reach: None };
            while let Err(error) = self
                .metadata
                .query(group, question.clone(), Instant::now() + Duration::from_secs(2))
                .await
            {
                assert!(Instant::now() < limit, "group {group} does not answer: {error}");
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        }
    }

    /// Returns the counters of the datasource that holds `common-files`.
    pub(crate) async fn totals(&self) -> GroupTotals {
        let question = Query { what: Some(query::What::Totals(TotalsQuery {})), reach: None };
        let answer = self
            .metadata
            .query(GroupId(1), question, Instant::now() + Duration::from_secs(4))
            .await
            .expect("the group answers");
        match answer.what {
            Some(answer::What::Totals(totals)) => totals,
            other => panic!("an answer of another kind: {other:?}"),
        }
    }

    /// Waits until the counters satisfy `wanted`.
    pub(crate) async fn until(&self, wanted: impl Fn(&GroupTotals) -> bool) -> GroupTotals {
        self.eventually("the counters", async || wanted(&self.totals().await)).await;
        self.totals().await
    }

    /// Polls until `holds` returns true, and panics after a timeout.
    pub(crate) async fn eventually(&self, what: &str, holds: impl AsyncFn() -> bool) {
        let limit = Instant::now() + Duration::from_secs(30);
        while !holds().await {
            assert!(Instant::now() < limit, "waited for {what}: {:?}", self.totals().await);
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    pub(crate) async fn stop(self) {
        self.metadata.close().await;
    }

    pub(crate) async fn send(&self, request: Request<Body>) -> TestResponse {
        let worker = spread::may_need_job(&request).then(|| self.start_worker());
        let response = self.router.clone().oneshot(request).await.expect("the routes answer");
        if let Some(worker) = worker {
            worker.stop().await;
        }
        let (parts, body) = response.into_parts();
        let body = to_bytes(body, 1 << 30).await.expect("the body is complete");
        TestResponse { status: parts.status, headers: parts.headers, body }
    }

    /// Sends a request without reading the response body, which may be an endless stream.
    pub(crate) async fn open(&self, request: Request<Body>) -> Response<Body> {
        self.router.clone().oneshot(request).await.expect("the routes answer")
    }

    /// Flushes pending refusals and returns the audit log of a group.
    pub(crate) async fn audit(&self, group: GroupId) -> Vec<AuditRecord> {
        let deadline = Instant::now() + Duration::from_secs(30);
        self.app.refusals().flush(deadline).await;
        let asked = Query {
            what: Some(query::What::Audit(AuditQuery { limit: 1_000, ..AuditQuery::default() })),
            reach: None,
        };
        match self.metadata.query(group, asked, deadline).await.expect("the group answers").what {
            Some(answer::What::Audit(page)) => {
                page.lines.into_iter().filter_map(|line| line.record).collect()
            }
            other => panic!("{other:?}"),
        }
    }

    /// Proposes a command directly, as if another node had sent it.
    pub(crate) async fn propose(&self, group: GroupId, command: Command) {
        let deadline = Instant::now() + Duration::from_secs(30);
        self.metadata.propose(group, command, deadline).await.expect("the command is done");
    }

    /// Sends a WebDAV request as the administrator.
    pub(crate) async fn dav(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: impl Into<Body>,
    ) -> TestResponse {
        By::Login("admin").request(method, path).here().headers(headers).body(body).send(self).await
    }

    /// Sends a REST request with a bearer token.
    pub(crate) async fn rest(
        &self,
        token: &str,
        method: &str,
        path: &str,
        body: &Value,
    ) -> TestResponse {
        By::Token(token).request(method, path).json(body).send(self).await
    }

    /// Returns a new session token for the administrator.
    pub(crate) async fn token(&self) -> String {
        let body = serde_json::json!({
            "AuthInfo": {"type": "credentials", "login": "admin", "password": PASSWORD},
        });
        let answer = self.rest("none", "POST", "/a/frontend/session", &body).await;
        assert_eq!(answer.status, 200, "{}", answer.text());
        answer.json()["JWT"].as_str().expect("a token").to_owned()
    }
}

fn metadata_options(data_dir: PathBuf, clock: &TestClock) -> MetadataOptions {
    let identity =
        NodeIdentity { cluster: CLUSTER, node: NodeId(1), boot: BootNumber(1), data_dir };
    let on_fatal = Arc::new(|why: &str| panic!("the metadata failed: {why}"));
    let mut options =
        MetadataOptions::new(identity, Arc::new(MemoryStores), clock.port(), on_fatal);
    options.system_raft_id = Some(RaftId(1));
    options.first_start = true;
    options.heartbeat = Duration::from_millis(50);
    options.election_timeout_min = Duration::from_millis(250);
    options.election_timeout_max = Duration::from_millis(500);
    options.clock_interval = Duration::from_millis(20);
    options.reconcile_interval = Duration::from_millis(50);
    options.prune_sweep_interval = Duration::from_millis(200);
    options
}

fn init(level: Level) -> InitCluster {
    let id = |byte: u8| Bytes::from(vec![byte; 16]);
    InitCluster {
        cluster: Some(ClusterRecord {
            cluster: Bytes::copy_from_slice(&CLUSTER.0),
            ..ClusterRecord::default()
        }),
        node: Some(NodeRecord {
            id: 1,
            name: "n1".to_owned(),
            zone: "z1".to_owned(),
            api_address: "127.0.0.1:1".to_owned(),
            rpc_address: "127.0.0.1:2".to_owned(),
            boot: 1,
            version: level.announce("test"),
            ..NodeRecord::default()
        }),
        devices: vec![DeviceRecord {
            weight: 1,
            label: "disk".to_owned(),
            ..DeviceRecord::default()
        }],
        admin: Some(UserRecord {
            id: id(1),
            login: "admin".to_owned(),
            password_phc: PASSWORD_PHC.clone(),
            ..UserRecord::default()
        }),
        default_profile: Some(Profile { automatic: true, ..Profile::default() }),
        common_workspace: id(4),
        common_folder: id(44),
        personal_workspace: id(5),
        ..InitCluster::default()
    }
}
