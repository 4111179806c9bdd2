//! Checks the rows of versioned buckets.

use std::collections::BTreeMap;

use skep_placement::ids::{ContentId, EntryId};

use super::InvariantChecker;
use crate::keys::{FormerRowsKey, HoldKey, KeptKey, NullVersionKey, RootRulesKey, SumsKey};
use crate::state::access::reach::Sight;
use crate::state::buckets::object::ObjectName;
use crate::state::buckets::root_rules;
use crate::state::files::path;
use crate::state::object_id;
use crate::store::StateError;
use crate::wire::meta::v1::FolderSums;

impl InvariantChecker<'_> {
    /// Checks the kept versions and their sums, and adds their references on contents.
    pub(super) fn kept_versions(
        &mut self,
        references: &mut BTreeMap<ContentId, u64>,
    ) -> Result<(), StateError> {
        let mut counted: BTreeMap<EntryId, FolderSums> = BTreeMap::new();
        for (key, _) in self.all::<RootRulesKey>()?.into_iter().filter(|(_, it)| it.versioned) {
            counted.entry(key.root).or_default().is_versioned = true;
            let root = path::locate(self.state, key.root)?;
            for folder in root.map(|root| root.chain_with_self()).unwrap_or_default() {
                counted.entry(folder).or_default().versioned_roots += 1;
            }
        }
        for (key, kept) in self.all::<KeptKey>()? {
            let name = ObjectName { root: key.root, key: key.key.0.clone() };
            let current = name.current(self.state)?.filter(|it| !it.current.implicit);
            let is_newest = name.newest_kept(self.state)?.is_some_and(|(newest, _)| newest == key);
            let is_latest = is_newest && current.is_none();
            let is_in_order = root_rules::is_versioned(self.state, key.root)?
                && current.is_none_or(|it| it.current.object_id > key.id.0)
                && is_latest == (kept.superseded_at == 0)
                && (kept.is_marker() || !is_latest);
            self.ensure(is_in_order, || format!("the kept version {key:?} is out of order"));
            let is_named = name.stored_id(self.state, object_id::NULL)? == key.id.0;
            self.ensure(is_named == (kept.is_null || key.id.0 == object_id::NULL), || {
                format!("{key:?} and the key's row disagree on which version is null")
            });
            let Some(version) = kept.file() else { continue };
            *references.entry(ContentId(version.content)).or_default() += 1;
            for folder in name.locate_root(self.state)?.chain_with_self() {
                let sums = counted.entry(folder).or_default();
                sums.kept_bytes = sums.kept_bytes.saturating_add(version.size);
                sums.kept_files += 1;
            }
        }
        for (SumsKey { folder }, stored) in self.all::<SumsKey>()? {
            let sums = counted.remove(&folder).unwrap_or_default();
            let of = |it: FolderSums| {
                (it.is_versioned, it.versioned_roots, it.kept_bytes, it.kept_files)
            };
            self.ensure(of(stored) == of(sums), || {
                format!("the kept sums of {folder} are {stored:?}, recounted {sums:?}")
            });
        }
        for (key, _) in self.all::<FormerRowsKey>()? {
            let name = ObjectName { root: key.root, key: key.key.0.clone() };
            let exists = name.find(&Sight::new(self.state, None), Some(key.id))?.is_some();
            self.ensure(exists, || format!("{key:?} belongs to no version"));
        }
        self.suspensions()?;
        self.holds()
    }

    /// Checks that each row for `null` has its version, and that no locked root is suspended.
    fn suspensions(&mut self) -> Result<(), StateError> {
        for (key, id) in self.all::<NullVersionKey>()? {
            let name = ObjectName { root: key.root, key: key.key.0.clone() };
            let found = name.find(&Sight::new(self.state, None), Some(id))?;
            let exists = found.is_some_and(|it| it.kept.is_null);
            self.ensure(exists, || format!("{key:?} names no version that is null"));
        }
        for (key, rules) in self.all::<RootRulesKey>()? {
            let is_both = rules.is_suspended && rules.lock.is_some();
            self.ensure(!is_both, || format!("{key:?} is both locked and suspended"));
        }
        Ok(())
    }

    /// Checks that every hold has its version, in a locked root.
    fn holds(&mut self) -> Result<(), StateError> {
        for (key, _) in self.all::<HoldKey>()? {
            let name = ObjectName { root: key.root, key: key.key.0.clone() };
            let sight = Sight::new(self.state, None);
            let exists = root_rules::of(self.state, key.root)?.lock.is_some()
                && name.find(&sight, Some(key.id))?.is_some_and(|it| !it.kept.is_marker());
            self.ensure(exists, || format!("{key:?} holds no version"));
        }
        Ok(())
    }
}
