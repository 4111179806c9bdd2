//! Defines the items that each row of the system group adds to the indexes.
//!
//! Invariant: they depend on that row alone. Stored indexes rely on these rules, so another rule
//! needs a new level and a new backfill.

use std::collections::BTreeSet;

use bytes::Bytes;
use skep_placement::chunk::FileHasher;
use skep_placement::ids::{EntryId, RecordId};

use crate::keys::indexes::{GrantByEntryKey, HolderByNameKey, JobByUserKey, WorkspaceByClassKey};
use crate::keys::{
    Descending, GrantKey, JobByStateKey, JobKey, StateKey, UserGroupKey, UserKey,
    WorkspaceByRootKey, WorkspaceKey,
};
use crate::state::rights::bits;
use crate::state::{people, read};
use crate::store::StateError;
use crate::wire::meta::v1::{GrantRecord, WorkspaceRecord, WorkspaceScope};

/// The kinds of rows that are indexed, in ascending order.
pub(super) const SOURCES: [u8; 6] = [
    UserKey::NUMBER,
    GrantKey::NUMBER,
    WorkspaceKey::NUMBER,
    JobKey::NUMBER,
    UserGroupKey::NUMBER,
    WorkspaceByRootKey::NUMBER,
];

/// One contribution of a row to the indexes.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum IndexItem {
    /// An encoded key with an empty value.
    Key(Bytes),
    /// One more workspace in the class with this number.
    ClassMember(u8),
    /// One more workspace with this root.
    Root(EntryId),
}

/// The effects of a grant's row on its entry. A row can have both. The numbers are stored.
#[derive(Clone, Copy)]
pub(crate) enum GrantEffect {
    Withholds = 1,
    Gives = 2,
}

/// A set of workspaces that can be listed without reading the others. The numbers are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WorkspaceClass {
    /// The admin workspaces in which a user may have rights without a grant.
    OpenByDefault = 1,
    /// The admin workspaces that give each user a folder.
    Homes = 2,
    /// The buckets whose policy lets everybody read.
    PublicBuckets = 3,
    /// The cells and the public links.
    Shares = 4,
    /// The cells.
    Cells = 5,
    /// The public links.
    Links = 6,
}

impl WorkspaceClass {
    const ALL: [Self; 6] = [
        Self::OpenByDefault,
        Self::Homes,
        Self::PublicBuckets,
        Self::Shares,
        Self::Cells,
        Self::Links,
    ];

    pub(crate) fn contains(self, workspace: &WorkspaceRecord) -> bool {
        let scope = workspace.scope();
        let is_share = matches!(scope, WorkspaceScope::Room | WorkspaceScope::Link);
        match self {
            Self::Shares => is_share,
            Self::Cells => scope == WorkspaceScope::Room,
            Self::Links => scope == WorkspaceScope::Link,
            Self::OpenByDefault | Self::Homes | Self::PublicBuckets if is_share => false,
            Self::OpenByDefault => workspace.default_permission != 0 || !workspace.owner.is_empty(),
            Self::Homes => workspace.roots.iter().any(|root| root.folder_per_user),
            Self::PublicBuckets => workspace.public_reading.is_some(),
        }
    }
}

/// Returns the items of a row. An absent row has none.
pub(super) fn items(key: &[u8], value: Option<Bytes>) -> Result<BTreeSet<IndexItem>, StateError> {
    let mut items = BTreeSet::new();
    let Some(value) = value else { return Ok(items) };
    match key.first().copied() {
        Some(UserKey::NUMBER) => {
            let login = read::decode::<UserKey>(key, value)?.login;
            items.insert(by_name(&login, UserKey::from_bytes(key)?.user));
        }
        Some(UserGroupKey::NUMBER) => {
            let name = read::decode::<UserGroupKey>(key, value)?.name;
            items.insert(by_name(&name, UserGroupKey::from_bytes(key)?.group));
        }
        Some(GrantKey::NUMBER) => {
            let keys = by_entry(&read::decode::<GrantKey>(key, value)?)?;
            items.extend(keys.iter().map(|key| IndexItem::Key(key.to_bytes())));
        }
        Some(WorkspaceKey::NUMBER) => {
            let workspace = WorkspaceKey::from_bytes(key)?.workspace;
            let record = read::decode::<WorkspaceKey>(key, value)?;
            let created_at = Descending(record.created_at);
            for class in WorkspaceClass::ALL.into_iter().filter(|class| class.contains(&record)) {
                let key = WorkspaceByClassKey { class: class as u8, created_at, workspace };
                items.extend([IndexItem::Key(key.to_bytes()), IndexItem::ClassMember(key.class)]);
            }
        }
        Some(JobKey::NUMBER) => {
            let record = read::decode::<JobKey>(key, value)?;
            if let Some(user) = people::optional_id(&record.user) {
                let JobByStateKey { state, since, job } =
                    record.by_state(&JobKey::from_bytes(key)?);
                items.insert(IndexItem::Key(JobByUserKey { user, state, since, job }.to_bytes()));
            }
        }
        Some(WorkspaceByRootKey::NUMBER) => {
            items.insert(IndexItem::Root(WorkspaceByRootKey::from_bytes(key)?.entry));
        }
        _ => {}
    }
    Ok(items)
}

/// Returns the keys under which a grant is found by the entries that it names.
pub(crate) fn by_entry(grant: &GrantRecord) -> Result<Vec<GrantByEntryKey>, StateError> {
    let mut keys = Vec::new();
    for row in &grant.at {
        let entry = read::stored_id(&row.entry, "an entry id")?;
        let workspace = read::stored_id(&grant.workspace, "a workspace id")?;
        let role = read::stored_id(&grant.user, "a role id")?;
        let key =
            |effect: GrantEffect| GrantByEntryKey { effect: effect as u8, entry, workspace, role };
        if bits::may_withhold(grant, row, bits::ALL) {
            keys.push(key(GrantEffect::Withholds));
        }
        if row.rights != 0 {
            keys.push(key(GrantEffect::Gives));
        }
    }
    Ok(keys)
}

fn by_name(name: &str, holder: RecordId) -> IndexItem {
    IndexItem::Key(HolderByNameKey { hash: name_hash(name), holder }.to_bytes())
}

/// Returns a hash that is the same for names that differ only in case.
pub(crate) fn name_hash(name: &str) -> [u8; 32] {
    // Later versions of Unicode give more characters a lower case, and all compilers must compute
    // the same rows. Only these settled Latin, Greek, Cyrillic and Han characters count.
    let ranges = ['\0'..='\u{17f}', 'α'..='ρ', 'τ'..='ω', 'а'..='я', '\u{4e00}'..='\u{9fa5}'];
    let is_settled = |it: &char| ranges.iter().any(|range| range.contains(it));
    let settled: String = name.to_lowercase().chars().filter(is_settled).collect();
    let mut hasher = FileHasher::new();
    hasher.update(settled.as_bytes());
    hasher.hash()
}

/// Returns the bytes that stand for a root in its filter.
pub(crate) fn fingerprint(root: EntryId) -> [u8; 2] {
    let [.., high, low] = root.0;
    [high, low]
}
