//! Caches the roles, denials and grants of users, so that a decision needs few reads.
//!
//! Invariant: views share a cache only if they have the same revision of rights. Nothing that
//! depends on the request or on a workspace's record is cached.

use std::collections::BTreeSet;
use std::hash::Hash;
use std::sync::{Arc, OnceLock, PoisonError, RwLock};

use bytes::Bytes;
use skep_placement::ids::RecordId;

use super::{DENIALS, Principal, ROOT_GROUP, bits, by_entry};
use crate::keys::OwnedKind;
use crate::keys::indexes::GrantByEntryKey;
use crate::state::files::tree::bytes_of;
use crate::state::indexes::derived::{self, GrantEffect};
use crate::state::{limits, people, read};
use crate::store::StateError;
use crate::store::cache_map::CacheMap;
use crate::system_view::SystemView;
use crate::wire::meta::v1::{GrantRecord, UserRecord, WorkspaceRecord, WorkspaceScope};

/// The cache of one revision of rights.
#[derive(Default)]
pub(crate) struct RightsCache {
    standings: BoundedMap<RecordId, Standing>,
    /// The grants by user and workspace.
    grants: BoundedMap<(RecordId, RecordId), Vec<GrantRecord>>,
    /// The ids of the frozen datasources.
    frozen: OnceLock<Vec<u64>>,
    /// The entries on which a grant or a denial withholds a right.
    restricted: OnceLock<Vec<Bytes>>,
    /// The stand-in for the stored index, while that is incomplete.
    by_entry: OnceLock<BTreeSet<GrantByEntryKey>>,
}

impl RightsCache {
    /// Frees the parts whose size depends on the requests.
    pub(crate) fn clear(&self) {
        self.standings.clear();
        self.grants.clear();
    }
}

/// The roles and denials of a user or visitor.
pub(super) struct Standing {
    /// The roles whose grants count. Later ones override earlier ones.
    pub(super) roles: Vec<RecordId>,
    pub(super) teams: Vec<RecordId>,
    pub(super) denials: Vec<GrantRecord>,
}

impl Standing {
    /// Returns a principal's standing. External users and visitors get the denials of the root
    /// group, but none of its grants.
    pub(super) fn of(view: &SystemView, principal: &Principal) -> Result<Arc<Self>, StateError> {
        match principal {
            Principal::User(user) => Self::of_user(view, user),
            Principal::Visitor(_) => {
                let denials = grants_in(view, [ROOT_GROUP].iter(), DENIALS)?;
                Ok(Arc::new(Self { roles: Vec::new(), teams: Vec::new(), denials }))
            }
        }
    }

    pub(super) fn of_user(view: &SystemView, user: &UserRecord) -> Result<Arc<Self>, StateError> {
        let id = read::stored_id(&user.id, "a user id")?;
        view.rights_cache().standings.get_or_read(id, || {
            let (mut roles, teams) = (view.roles_of(user)?, view.teams_of(id)?);
            let denials = grants_in(view, roles.iter(), DENIALS)?;
            roles.retain(|role| *role != ROOT_GROUP || people::is_internal(user));
            let weight = roles.len() + teams.len() + weight(&denials);
            Ok((Self { roles, teams, denials }, weight))
        })
    }
}

/// Returns the entries on which a grant or a denial withholds a right from anybody.
pub(super) fn restricted_by_grants(view: &SystemView) -> Result<&[Bytes], StateError> {
    if let Some(known) = view.rights_cache().restricted.get() {
        return Ok(known);
    }
    let mut entries = BTreeSet::new();
    for row in by_entry::scan(view, GrantEffect::Withholds, &[])? {
        entries.insert(row?.entry);
    }
    Ok(view.rights_cache().restricted.get_or_init(|| entries.into_iter().map(bytes_of).collect()))
}

/// Builds the index of grants by entry in memory.
pub(super) fn grants_by_entry(view: &SystemView) -> Result<&BTreeSet<GrantByEntryKey>, StateError> {
    if let Some(known) = view.rights_cache().by_entry.get() {
        return Ok(known);
    }
    let mut keys = BTreeSet::new();
    for workspace in view.owned(ROOT_GROUP, OwnedKind::AdminWorkspace)?.into_iter().chain([DENIALS])
    {
        for grant in view.grants_on(workspace)? {
            keys.extend(derived::by_entry(&grant)?);
        }
    }
    Ok(view.rights_cache().by_entry.get_or_init(|| keys))
}

/// Reads the entries on which a grant or a denial can withhold one of `rights` from anybody.
pub(super) fn entries_without(
    view: &SystemView,
    rights: u32,
) -> Result<BTreeSet<Bytes>, StateError> {
    let mut entries = BTreeSet::new();
    for workspace in view.owned(ROOT_GROUP, OwnedKind::AdminWorkspace)?.into_iter().chain([DENIALS])
    {
        for grant in view.grants_on(workspace)? {
            let rows = grant.at.iter().filter(|row| bits::may_withhold(&grant, row, rights));
            entries.extend(rows.map(|row| row.entry.clone()));
        }
    }
    Ok(entries)
}

/// Returns the grants that count for a user in a workspace, in the order of the user's roles.
pub(super) fn grants(
    view: &SystemView,
    user: &UserRecord,
    workspace: &WorkspaceRecord,
) -> Result<Arc<Vec<GrantRecord>>, StateError> {
    let id = read::stored_id(&workspace.id, "a workspace id")?;
    let key = (read::stored_id(&user.id, "a user id")?, id);
    if let Some(known) = view.rights_cache().grants.get(&key) {
        return Ok(known);
    }
    // Creating a cell does not raise the revision, so nothing may be cached for a workspace that
    // does not exist yet.
    if view.workspace(id)?.is_none() {
        return Ok(Arc::default());
    }
    view.rights_cache().grants.get_or_read(key, || {
        let standing = Standing::of_user(view, user)?;
        let teams = standing.teams.iter().filter(|_| workspace.scope() == WorkspaceScope::Room);
        let mut grants = grants_in(view, standing.roles.iter().chain(teams), id)?;
        if workspace.scope() == WorkspaceScope::Room
            && grants.iter().all(|grant| grant.user != user.id)
            && let Some(owner) = people::optional_id(&user.owner)
            && let Some(of_owner) = view.grant(owner, id)?
        {
            limit_to_owner(&mut grants, of_owner);
        }
        let weight = weight(&grants);
        Ok((grants, weight))
    })
}

/// Limits the grants of an external user in a cell to the personal grant of its owner. The owner
/// could otherwise create an account, add it to a team with more rights and sign in to it.
fn limit_to_owner(grants: &mut Vec<GrantRecord>, of_owner: GrantRecord) {
    match bits::of_grant(&of_owner).unwrap_or(0) {
        0 => *grants = vec![of_owner],
        most => {
            for grant in grants {
                grant.rights = bits::of_grant(grant).map(|rights| rights & most);
            }
        }
    }
}

/// Returns true if an administrator has made a datasource read-only.
pub(super) fn is_frozen(view: &SystemView, datasource: u64) -> Result<bool, StateError> {
    let cached = &view.rights_cache().frozen;
    if let Some(frozen) = cached.get() {
        return Ok(frozen.contains(&datasource));
    }
    let frozen = view.datasources()?.into_iter().filter(|record| record.frozen);
    Ok(cached.get_or_init(|| frozen.map(|record| record.id).collect()).contains(&datasource))
}

fn grants_in<'a>(
    view: &SystemView,
    roles: impl Iterator<Item = &'a RecordId>,
    workspace: RecordId,
) -> Result<Vec<GrantRecord>, StateError> {
    roles.filter_map(|role| view.grant(*role, workspace).transpose()).collect()
}

fn weight(grants: &[GrantRecord]) -> usize {
    1 + grants.iter().map(|grant| 1 + grant.at.len()).sum::<usize>()
}

/// A map that tracks the total weight of its values, and is cleared when that weight exceeds the
/// limit.
struct BoundedMap<K, V>(RwLock<(CacheMap<K, Arc<V>>, usize)>);

impl<K, V> Default for BoundedMap<K, V> {
    fn default() -> Self {
        Self(RwLock::default())
    }
}

impl<K: Eq + Hash, V> BoundedMap<K, V> {
    fn get(&self, key: &K) -> Option<Arc<V>> {
        self.0.read().unwrap_or_else(PoisonError::into_inner).0.get(key).cloned()
    }

    fn clear(&self) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = Default::default();
    }

    fn get_or_read(
        &self,
        key: K,
        read: impl FnOnce() -> Result<(V, usize), StateError>,
    ) -> Result<Arc<V>, StateError> {
        if let Some(known) = self.get(&key) {
            return Ok(known);
        }
        let (value, weight) = read()?;
        let value = Arc::new(value);
        let (values, total) = &mut *self.0.write().unwrap_or_else(PoisonError::into_inner);
        *total += weight;
        if *total > limits::RIGHTS_CACHED_MAX {
            values.clear();
            *total = weight;
        }
        values.insert(key, Arc::clone(&value));
        Ok(value)
    }
}
