//! Typed access to a snapshot of the system group: the cluster map, identities, workspaces and
//! jobs.
//!
//! Invariant: all reads through one view see the same snapshot.

mod account;
mod decoded;
pub(crate) mod indexed;
pub(crate) mod memo;
mod parts;
mod roots;
mod sharing;
mod sign_in;

use std::fmt;
use std::ops::Bound;
use std::sync::Arc;

use skep_placement::cluster_view::ClusterView;
use skep_placement::ids::{DatasourceId, DeviceId, GroupId, NodeId, PgId, PoolId, RecordId};

pub use self::indexed::WorkspacePage;
use crate::keys::{
    AppliedIndexKey, ClusterKey, DatasourceByNameKey, DatasourceKey, DeviceKey, DeviceNonceKey,
    GrantByWorkspaceKey, GrantKey, GroupKey, JobKey, JoinTokenKey, KeyKind, KeyPart, NamespaceKey,
    NodeKey, PgKey, PolicyKey, PoolKey, StampKey, StateKey, TokenByIdKey, TokenByUserKey, TokenKey,
    TrailingName, UserByLoginKey, UserKey, WorkspaceKey,
};
use crate::level::Level;
pub use crate::state::indexes::derived::WorkspaceClass;
use crate::state::rights::cache::RightsCache;
use crate::state::{namespace, policy, read};
use crate::store::{Changes, Direction, Family, MemoryStore, ReadState, StateError, StateStore};
use crate::wire::meta::v1::{
    ClusterRecord, DatasourceRecord, DeviceRecord, GrantRecord, GroupRecord, JobRecord, JobState,
    JoinTokenRecord, NamespaceRecord, NodeRecord, PgRecord, PoolRecord, TokenRecord, UserRecord,
    VersioningPolicyRecord, WorkspaceRecord,
};

/// A snapshot of the system group. It is cheap to clone, and is retained until the last clone is
/// dropped.
#[derive(Clone)]
pub struct SystemView {
    state: Arc<dyn ReadState>,
    rights: Arc<RightsCache>,
    roots: Arc<roots::RootBuckets>,
    pub(crate) decoded: Arc<decoded::DecodedRecords>,
}

impl fmt::Debug for SystemView {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SystemView").field("index", &self.index()).finish_non_exhaustive()
    }
}

/// A filter for listing jobs. Unset fields match every job.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JobFilter {
    /// The user who owns the jobs.
    pub user: Option<RecordId>,
    /// The states to include. An empty list includes all states.
    pub states: Vec<JobState>,
    /// The maximum number of jobs, or 0 for no limit.
    pub limit: usize,
}

/// The getters fail only if the store fails or is corrupt. The node must then stop.
#[expect(clippy::missing_errors_doc, reason = "documented on the impl block")]
impl SystemView {
    /// Wraps a snapshot of the system group's state.
    #[must_use]
    pub fn new(state: Box<dyn ReadState>) -> Self {
        let (rights, roots, decoded) = Default::default();
        Self { state: Arc::from(state), rights, roots, decoded }
    }

    /// Takes over the cached rights of an earlier view of the same replica, if they are unchanged.
    /// Frees that view's other caches, because slow requests can keep many earlier views alive.
    #[must_use]
    pub fn succeeding(self, earlier: &Self) -> Self {
        earlier.state.shrink_cache();
        earlier.decoded.shrink();
        earlier.roots.clear();
        match (self.rights_revision(), earlier.rights_revision()) {
            (Ok(is), Ok(was)) if is == was => Self { rights: Arc::clone(&earlier.rights), ..self },
            _ => {
                earlier.rights.clear();
                self
            }
        }
    }

    pub(crate) fn rights_cache(&self) -> &RightsCache {
        &self.rights
    }

    /// Copies the view into memory, so that the copy does not keep the store open.
    pub fn copy(&self) -> Result<Self, StateError> {
        let mut changes = Changes::new();
        for family in Family::ALL {
            for row in
                self.state.scan(family, Bound::Unbounded, Bound::Unbounded, Direction::Forward)
            {
                let (key, value) = row?;
                // Skip these kinds: they can be large, and no getter reads them.
                let is_needed = ![
                    KeyKind::Audit,
                    KeyKind::Answer,
                    KeyKind::Idempotent,
                    KeyKind::IdempotentExpiry,
                ]
                .iter()
                .any(|kind| key.first() == Some(&kind.number()));
                if is_needed {
                    changes.put(family, key, value);
                }
            }
        }
        let store = MemoryStore::new();
        store.commit(changes)?;
        Ok(Self::new(store.snapshot()))
    }

    pub(crate) fn one<K: StateKey>(&self, key: &K) -> Result<Option<K::Record>, StateError> {
        read::get(&*self.state, key)
    }

    pub(crate) fn all<K: StateKey>(
        &self,
        parts: &[&dyn KeyPart],
    ) -> Result<Vec<K::Record>, StateError> {
        read::rows::<K>(&*self.state, parts, Direction::Forward)
            .map(|row| row.map(|(_, record)| record))
            .collect()
    }

    /// Returns the snapshot.
    pub(crate) fn state(&self) -> &dyn ReadState {
        &*self.state
    }

    /// Returns the index of the last applied log entry that contained commands. Authorization
    /// decisions are tagged with this index.
    pub fn index(&self) -> Result<u64, StateError> {
        self.number(&self.decoded.index, &AppliedIndexKey {})
    }

    /// Returns the level of the cluster.
    pub fn level(&self) -> Result<Level, StateError> {
        memo::read_once(&self.decoded.level, || Level::of(self.state()))
    }

    /// Returns the last stamp assigned.
    pub fn stamp(&self) -> Result<u64, StateError> {
        self.number(&self.decoded.stamp, &StampKey {})
    }

    /// Returns the cluster record, or `None` before the cluster is initialized.
    pub fn cluster(&self) -> Result<Option<ClusterRecord>, StateError> {
        self.one(&ClusterKey {})
    }

    /// Looks up a node by id.
    pub fn node(&self, node: NodeId) -> Result<Option<NodeRecord>, StateError> {
        self.one(&NodeKey { node })
    }

    /// Returns all nodes that ever joined, ordered by id.
    pub fn nodes(&self) -> Result<Vec<NodeRecord>, StateError> {
        self.all::<NodeKey>(&[])
    }

    /// Looks up a device by id.
    pub fn device(&self, device: DeviceId) -> Result<Option<DeviceRecord>, StateError> {
        self.one(&DeviceKey { device })
    }

    /// Looks up the id of the device that was added with a nonce.
    pub fn device_by_nonce(&self, nonce: [u8; 16]) -> Result<Option<DeviceId>, StateError> {
        Ok(self.one(&DeviceNonceKey { nonce })?.map(DeviceId))
    }

    /// Returns all devices ever added, ordered by id.
    pub fn devices(&self) -> Result<Vec<DeviceRecord>, StateError> {
        self.all::<DeviceKey>(&[])
    }

    /// Returns the devices as placement sees them.
    pub fn cluster_view(&self) -> Result<ClusterView, StateError> {
        crate::state::machines::topology::view(&*self.state)
    }

    /// Looks up a group by id.
    pub fn group(&self, group: GroupId) -> Result<Option<GroupRecord>, StateError> {
        self.one(&GroupKey { group })
    }

    /// Returns all groups, starting with the system group.
    pub fn groups(&self) -> Result<Vec<GroupRecord>, StateError> {
        self.all::<GroupKey>(&[])
    }

    /// Returns the greatest generation of any group.
    pub fn newest_generation(&self) -> Result<u64, StateError> {
        memo::read_once(&self.decoded.generation, || {
            Ok(self.groups()?.iter().map(|group| group.generation).max().unwrap_or_default())
        })
    }

    /// Looks up a pool by id.
    pub fn pool(&self, pool: PoolId) -> Result<Option<PoolRecord>, StateError> {
        self.one(&PoolKey { pool })
    }

    /// Returns all pools, ordered by id.
    pub fn pools(&self) -> Result<Vec<PoolRecord>, StateError> {
        self.all::<PoolKey>(&[])
    }

    /// Looks up a placement group by id.
    pub fn pg(&self, pg: PgId) -> Result<Option<PgRecord>, StateError> {
        self.one(&PgKey { pool: pg.pool, index: pg.index })
    }

    /// Returns all placement groups of a pool, ordered by index.
    pub fn pgs(&self, pool: PoolId) -> Result<Vec<PgRecord>, StateError> {
        self.all::<PgKey>(&[&pool])
    }

    /// Looks up a built-in or custom versioning policy by id.
    pub fn policy(&self, id: RecordId) -> Result<Option<VersioningPolicyRecord>, StateError> {
        let built_in = policy::find_built_in(self.level()?, &id.0).cloned();
        if built_in.is_some() { Ok(built_in) } else { self.one(&PolicyKey { policy: id }) }
    }

    /// Returns all versioning policies, starting with the built-in ones.
    pub fn policies(&self) -> Result<Vec<VersioningPolicyRecord>, StateError> {
        let mut policies = policy::built_in_at(self.level()?);
        policies.extend(self.all::<PolicyKey>(&[])?);
        Ok(policies)
    }

    /// Returns a datasource's effective versioning policy. A datasource that never had a policy
    /// keeps all versions. One whose policy was cleared keeps only current versions.
    pub fn policy_of(
        &self,
        datasource: &DatasourceRecord,
    ) -> Result<VersioningPolicyRecord, StateError> {
        match RecordId::try_from(datasource.policy.as_ref()) {
            Ok(id) if policy::follows_history(&id.0) && datasource.history_seconds != 0 => {
                let keep_all_seconds = datasource.history_seconds;
                Ok(VersioningPolicyRecord { keep_all_seconds, ..policy::keep_for_history() })
            }
            Ok(id) => self.policy(id)?.ok_or_else(|| {
                StateError::corrupt(format!(
                    "datasource {} refers to the missing policy {id}",
                    datasource.name
                ))
            }),
            Err(_none) if datasource.current_only => Ok(policy::current_only()),
            Err(_none) => Ok(policy::built_in().into_iter().next().unwrap_or_default()),
        }
    }

    /// Looks up a datasource by id.
    pub fn datasource(
        &self,
        datasource: DatasourceId,
    ) -> Result<Option<DatasourceRecord>, StateError> {
        self.one(&DatasourceKey { datasource })
    }

    /// Looks up a datasource by name.
    pub fn datasource_by_name(&self, name: &str) -> Result<Option<DatasourceRecord>, StateError> {
        match self.one(&DatasourceByNameKey { name: TrailingName(name.to_owned()) })? {
            Some(id) => read::expect(&*self.state, &DatasourceKey { datasource: DatasourceId(id) })
                .map(Some),
            None => Ok(None),
        }
    }

    /// Returns all datasources, ordered by id.
    pub fn datasources(&self) -> Result<Vec<DatasourceRecord>, StateError> {
        self.all::<DatasourceKey>(&[])
    }

    /// Looks up a user by id.
    pub fn user(&self, user: RecordId) -> Result<Option<UserRecord>, StateError> {
        self.one(&UserKey { user })
    }

    /// Looks up a user by login.
    pub fn user_by_login(&self, login: &str) -> Result<Option<UserRecord>, StateError> {
        let find = |login| self.one(&UserByLoginKey { login: TrailingName(login) });
        // Case does not matter, except between logins of the first format that differ only in it.
        let found = match find(login.to_owned())? {
            None => find(crate::state::name::folded_login(login))?,
            exact => exact,
        };
        match found {
            Some(id) => self.indexed_user(&id).map(Some),
            None => Ok(None),
        }
    }

    fn indexed_user(&self, id: &[u8]) -> Result<UserRecord, StateError> {
        read::expect(&*self.state, &UserKey { user: read::stored_id(id, "a user id")? })
    }

    /// Returns up to `limit` users whose login sorts after `after_login`, in byte order. Pass an
    /// empty login for the first page.
    pub fn users(&self, after_login: &str, limit: usize) -> Result<Vec<UserRecord>, StateError> {
        let after = UserByLoginKey { login: TrailingName(after_login.to_owned()) };
        read::rows_after(&*self.state, &[], &after)
            .take(limit)
            .map(|row| self.indexed_user(&row?.1))
            .collect()
    }

    /// Returns a user's grant on a workspace, if any.
    pub fn grant(
        &self,
        user: RecordId,
        workspace: RecordId,
    ) -> Result<Option<GrantRecord>, StateError> {
        self.one(&GrantKey { user, workspace })
    }

    /// Returns all grants of a user.
    pub fn grants_of(&self, user: RecordId) -> Result<Vec<GrantRecord>, StateError> {
        self.all::<GrantKey>(&[&user])
    }

    /// Returns all grants on a workspace.
    pub fn grants_on(&self, workspace: RecordId) -> Result<Vec<GrantRecord>, StateError> {
        let rows =
            read::rows::<GrantByWorkspaceKey>(&*self.state, &[&workspace], Direction::Forward);
        rows.map(|row| {
            row.and_then(|(key, ())| {
                read::expect(&*self.state, &GrantKey { user: key.user, workspace })
            })
        })
        .collect()
    }

    /// Looks up a token by the SHA-256 of its secret. The caller must check whether it has expired.
    pub fn token_by_hash(&self, hash: &[u8]) -> Result<Option<TokenRecord>, StateError> {
        match hash.try_into() {
            Ok(hash) => self.one(&TokenKey { hash }),
            Err(_wrong_length) => Ok(None),
        }
    }

    /// Looks up a token by its id.
    pub fn token(&self, token: RecordId) -> Result<Option<TokenRecord>, StateError> {
        self.token_by_hash(&self.one(&TokenByIdKey { token })?.unwrap_or_default())
    }

    /// Returns all tokens of a user.
    pub fn tokens_of(&self, user: RecordId) -> Result<Vec<TokenRecord>, StateError> {
        let rows = read::rows::<TokenByUserKey>(&*self.state, &[&user], Direction::Forward);
        rows.map(|row| {
            let hash = read::stored_id(&row?.1, "a token's hash")?;
            read::expect(&*self.state, &TokenKey { hash })
        })
        .collect()
    }

    /// Looks up a join token by the SHA-256 of its secret.
    pub fn join_token(&self, hash: &[u8]) -> Result<Option<JoinTokenRecord>, StateError> {
        match hash.try_into() {
            Ok(hash) => self.one(&JoinTokenKey { hash }),
            Err(_wrong_length) => Ok(None),
        }
    }

    /// Looks up a workspace by id.
    pub fn workspace(&self, workspace: RecordId) -> Result<Option<WorkspaceRecord>, StateError> {
        self.one(&WorkspaceKey { workspace })
    }

    /// Looks up a workspace by slug.
    pub fn workspace_by_slug(&self, slug: &str) -> Result<Option<WorkspaceRecord>, StateError> {
        Ok(self.shared_workspace_by_slug(slug)?.map(Arc::unwrap_or_clone))
    }

    /// Returns all workspaces.
    pub fn workspaces(&self) -> Result<Vec<WorkspaceRecord>, StateError> {
        self.all::<WorkspaceKey>(&[])
    }

    /// Looks up a built-in or custom metadata namespace by name.
    pub fn namespace(&self, name: &str) -> Result<Option<NamespaceRecord>, StateError> {
        let stored = self.one(&NamespaceKey { name: TrailingName(name.to_owned()) })?;
        Ok(match namespace::built_in_of(name) {
            Some(built_in) => Some(NamespaceRecord {
                tags: stored.map(|record| record.tags).unwrap_or_default(),
                ..built_in
            }),
            None => stored,
        })
    }

    /// Like [`SystemView::namespace`], without the list of tags, which users can make large.
    pub fn namespace_definition(&self, name: &str) -> Result<Option<NamespaceRecord>, StateError> {
        let found =
            namespace::built_in_of(name).map_or_else(|| self.namespace(name), |it| Ok(Some(it)));
        Ok(found?.map(|record| NamespaceRecord { tags: Vec::new(), ..record }))
    }

    /// Returns all metadata namespaces, starting with the built-in ones.
    pub fn namespaces(&self) -> Result<Vec<NamespaceRecord>, StateError> {
        let mut all = Vec::new();
        for built_in in namespace::built_in() {
            all.extend(self.namespace(&built_in.name)?);
        }
        let stored = self.all::<NamespaceKey>(&[])?;
        all.extend(
            stored.into_iter().filter(|record| namespace::built_in_of(&record.name).is_none()),
        );
        Ok(all)
    }

    /// Looks up a job by id.
    pub fn job(&self, job: RecordId) -> Result<Option<JobRecord>, StateError> {
        self.one(&JobKey { job })
    }

    /// Returns the matching jobs, grouped by state and newest first within each state. Their
    /// parameters and positions can be large and are left out.
    pub fn jobs(&self, filter: &JobFilter) -> Result<Vec<JobRecord>, StateError> {
        self.jobs_in_order(filter, Direction::Backward)
    }

    /// Returns the matching jobs like [`Self::jobs`], but oldest first within each state.
    pub fn oldest_jobs(&self, filter: &JobFilter) -> Result<Vec<JobRecord>, StateError> {
        self.jobs_in_order(filter, Direction::Forward)
    }

    /// Returns a user's jobs that have changed after a stamp, without reading older ended jobs.
    pub fn jobs_changed_after(
        &self,
        user: RecordId,
        stamp: u64,
    ) -> Result<Vec<JobRecord>, StateError> {
        let states = vec![JobState::Queued, JobState::Running];
        let mut jobs = self.jobs(&JobFilter { user: Some(user), states, limit: 0 })?;
        for state in [JobState::Finished, JobState::Failed, JobState::Cancelled] {
            for key in self.job_keys(Some(user), state, Direction::Backward)? {
                let key = key?;
                if key.since.0 <= stamp {
                    break;
                }
                let job = self.job(key.job)?;
                jobs.extend(job.filter(|job| job.user.as_ref() == user.0));
            }
        }
        jobs.retain(|job| job.changed_at > stamp);
        Ok(jobs)
    }

    fn jobs_in_order(
        &self,
        filter: &JobFilter,
        direction: Direction,
    ) -> Result<Vec<JobRecord>, StateError> {
        const ALL: [JobState; 5] = [
            JobState::Running,
            JobState::Queued,
            JobState::Finished,
            JobState::Failed,
            JobState::Cancelled,
        ];
        let states = if filter.states.is_empty() { &ALL[..] } else { &filter.states };
        let limit = if filter.limit == 0 { usize::MAX } else { filter.limit };
        let mut jobs = Vec::new();
        for state in states {
            for key in self.job_keys(filter.user, *state, direction)? {
                if jobs.len() >= limit {
                    return Ok(jobs);
                }
                let job = read::expect(&*self.state, &JobKey { job: key?.job })?;
                if filter.user.is_none_or(|user| job.user.as_ref() == user.0.as_slice()) {
                    jobs.push(JobRecord {
                        parameters_json: String::new(),
                        position_json: String::new(),
                        ..job
                    });
                }
            }
        }
        Ok(jobs)
    }
}
