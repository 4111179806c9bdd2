//! Shares the decoded records that every request reads several times: its token, its user and its
//! workspace.
//!
//! Invariant: the cache is never stale, because it belongs to one snapshot.

use std::hash::Hash;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, OnceLock, PoisonError, RwLock, Weak};

use prost::Message;
use skep_placement::ids::{DatasourceId, RecordId};

use super::SystemView;
use super::memo::{Memo, read_once};
use crate::keys::{
    DatasourceKey, StateKey, TokenKey, TrailingName, UserKey, WorkspaceBySlugKey, WorkspaceKey,
};
use crate::level::Level;
use crate::state::read;
use crate::state::rights::gate::{Person, Rules};
use crate::state::rights::lasting::LastingDecisions;
use crate::store::StateError;
use crate::store::cache_map::CacheMap;
use crate::wire::meta::v1::{
    AuditSettings, DatasourceRecord, ScannerSettings, TokenRecord, UserRecord, WorkspaceRecord,
};

/// The maximum number of cached records of one kind.
const RECORDS_MAX: usize = 1_024;

/// The maximum encoded size of a record that the cache keeps alive. A larger one is shared only
/// while it is in use, so that a request which names it many times still has one copy.
const RECORD_BYTES_MAX: usize = 2_048;

/// The records that have been decoded from one snapshot.
#[derive(Default)]
pub(crate) struct DecodedRecords {
    users: RecordCache<RecordId, UserRecord>,
    workspaces: RecordCache<RecordId, WorkspaceRecord>,
    tokens: RecordCache<[u8; 32], TokenRecord>,
    datasources: RecordCache<DatasourceId, DatasourceRecord>,
    /// The ids of existing workspaces, by slug.
    slugs: Memo<String, RecordId>,
    /// The parts that hold home folders, by datasource and user.
    pub(super) homes: Memo<(DatasourceId, RecordId), DatasourceId>,
    pub(crate) people: Memo<RecordId, Arc<Person>>,
    pub(crate) decisions: LastingDecisions,
    pub(crate) rules: OnceLock<Arc<Rules>>,
    pub(crate) rights_revision: OnceLock<u64>,
    pub(crate) audit_settings: OnceLock<AuditSettings>,
    pub(crate) scanner: OnceLock<Option<ScannerSettings>>,
    pub(crate) has_restricted_entries: OnceLock<bool>,
    pub(super) is_indexed: OnceLock<bool>,
    pub(super) generation: OnceLock<u64>,
    pub(super) level: OnceLock<Level>,
    pub(super) index: OnceLock<u64>,
    pub(super) stamp: OnceLock<u64>,
    is_shrunk: AtomicBool,
}

impl DecodedRecords {
    /// Frees the records, and from now on shares them only while they are in use.
    pub(super) fn shrink(&self) {
        self.is_shrunk.store(true, Relaxed);
        *self.users.write().unwrap_or_else(PoisonError::into_inner) = CacheMap::default();
        *self.workspaces.write().unwrap_or_else(PoisonError::into_inner) = CacheMap::default();
        *self.tokens.write().unwrap_or_else(PoisonError::into_inner) = CacheMap::default();
        *self.datasources.write().unwrap_or_else(PoisonError::into_inner) = CacheMap::default();
        self.slugs.close();
        self.homes.close();
        self.people.close();
        self.decisions.close();
    }
}

type RecordCache<Id, Record> = RwLock<CacheMap<Id, CachedRecord<Record>>>;

enum CachedRecord<Record> {
    Small(Arc<Record>),
    Large(Weak<Record>),
}

impl<Record> CachedRecord<Record> {
    fn get(&self) -> Option<Arc<Record>> {
        match self {
            Self::Small(record) => Some(Arc::clone(record)),
            Self::Large(record) => record.upgrade(),
        }
    }
}

/// The getters fail only if the store fails or is corrupt.
#[expect(clippy::missing_errors_doc, reason = "documented on the impl block")]
impl SystemView {
    /// Like [`SystemView::user`], for a caller that does not change the record.
    pub fn shared_user(&self, user: RecordId) -> Result<Option<Arc<UserRecord>>, StateError> {
        self.shared(&self.decoded.users, user, &UserKey { user })
    }

    /// Like [`SystemView::workspace`], for a caller that does not change the record.
    pub fn shared_workspace(
        &self,
        workspace: RecordId,
    ) -> Result<Option<Arc<WorkspaceRecord>>, StateError> {
        self.shared(&self.decoded.workspaces, workspace, &WorkspaceKey { workspace })
    }

    /// Like [`SystemView::workspace_by_slug`], for a caller that does not change the record.
    pub fn shared_workspace_by_slug(
        &self,
        slug: &str,
    ) -> Result<Option<Arc<WorkspaceRecord>>, StateError> {
        if let Some(id) = self.decoded.slugs.get(slug) {
            return self.shared_workspace(id);
        }
        let key = WorkspaceBySlugKey { slug: TrailingName(slug.to_owned()) };
        let Some(id) = self.one(&key)? else { return Ok(None) };
        let id = read::stored_id(&id, "a workspace id")?;
        let missing = || StateError::corrupt(format!("{slug} names no workspace"));
        let found = self.shared_workspace(id)?.ok_or_else(missing)?;
        self.decoded.slugs.insert(key.slug.0, id);
        Ok(Some(found))
    }

    /// Like [`SystemView::datasource`], for a caller that does not change the record.
    pub fn shared_datasource(
        &self,
        datasource: DatasourceId,
    ) -> Result<Option<Arc<DatasourceRecord>>, StateError> {
        self.shared(&self.decoded.datasources, datasource, &DatasourceKey { datasource })
    }

    /// Like [`SystemView::token_by_hash`], for a caller that does not change the record.
    pub fn shared_token(&self, hash: [u8; 32]) -> Result<Option<Arc<TokenRecord>>, StateError> {
        self.shared(&self.decoded.tokens, hash, &TokenKey { hash })
    }

    fn shared<Id: Eq + Hash, K: StateKey>(
        &self,
        cache: &RecordCache<Id, K::Record>,
        id: Id,
        key: &K,
    ) -> Result<Option<Arc<K::Record>>, StateError> {
        let known = cache
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .get(&id)
            .and_then(CachedRecord::get);
        if known.is_some() {
            return Ok(known);
        }
        let Some(record) = self.one(key)?.map(Arc::new) else { return Ok(None) };
        let is_shrunk = self.decoded.is_shrunk.load(Relaxed);
        let cached = if !is_shrunk && record.encoded_len() <= RECORD_BYTES_MAX {
            CachedRecord::Small(Arc::clone(&record))
        } else {
            CachedRecord::Large(Arc::downgrade(&record))
        };
        let mut cache = cache.write().unwrap_or_else(PoisonError::into_inner);
        if cache.len() >= RECORDS_MAX {
            cache.clear();
        }
        cache.insert(id, cached);
        Ok(Some(record))
    }

    /// Returns a stored number, or 0 if there is none.
    pub(super) fn number<K: StateKey<Record = u64>>(
        &self,
        cache: &OnceLock<u64>,
        key: &K,
    ) -> Result<u64, StateError> {
        read_once(cache, || Ok(self.one(key)?.unwrap_or(0)))
    }
}

impl crate::wire::meta::v1::Reach {
    /// Estimates the memory that the reach takes.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        4 * self.encoded_len()
    }
}

impl WorkspaceRecord {
    /// Estimates the memory that the decoded record takes.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        3 * self.encoded_len()
    }
}
