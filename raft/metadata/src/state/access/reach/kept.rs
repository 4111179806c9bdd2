//! Computes the rights on the kept versions and markers of a versioned bucket.
//!
//! Invariant: neither deleting nor rewriting a key reveals its old versions. They need the rights
//! along the entries that the key had then, and along those that it has now or had last.

use bytes::Bytes;

use super::{Sight, Trail};
use crate::keys::ByIdKey;
use crate::state::buckets::object::ObjectName;
use crate::state::files::path;
use crate::state::read;
use crate::store::StateError;
use crate::wire::meta::v1::{BinRole, CurrentRecord, EntryKind, EntryProperty, KeptVersion};

/// Stands for a name that never had an entry, as in the marker of an absent key.
const NO_ENTRY: &[u8] = &[0xff; 16];

impl Sight<'_> {
    pub(crate) fn kept_trail(
        &self,
        name: &ObjectName,
        id: u64,
        kept: &KeptVersion,
    ) -> Result<Trail, StateError> {
        let Some(reach) = self.reach else { return Ok(Trail::UNRESTRICTED) };
        let record = name.record_of(id, kept);
        let mut trail = self.along_key(name, &kept.entries, &record)?;
        let mut present = name.entries_to(&name.deepest(self.state)?.0);
        if present.len() < name.names().count()
            && let Some((_, newest)) = name.newest_kept(self.state)?
        {
            present.extend(newest.entries.into_iter().skip(present.len()));
        }
        present.extend(kept.entries.iter().skip(present.len()).cloned());
        if present != kept.entries {
            trail.rights &= self.along_key(name, &present, &record)?.rights;
        }
        // Rules read the notes of the entry. Once those are gone, each such rule counts as met.
        if read::get(self.state, &ByIdKey { entry: kept.entry() })?.is_none() {
            for rule in &reach.entry_rules {
                let mut tests = rule.tests.iter().filter(|it| it.property() == EntryProperty::Note);
                if tests.any(|test| kept.notes.contains_key(&test.namespace)) {
                    trail.rights &= !rule.denied;
                }
            }
        }
        Ok(trail)
    }

    fn along_key(
        &self,
        name: &ObjectName,
        entries: &[Bytes],
        last: &CurrentRecord,
    ) -> Result<Trail, StateError> {
        let mut trail = self.trail(&name.locate_root(self.state)?)?;
        trail.deleted_path = Some(format!("/{}", path::names_of(self.state, name.root)?.join("/")));
        let folder = CurrentRecord {
            kind: EntryKind::Folder.into(),
            bin_role: BinRole::Ordinary.into(),
            ..CurrentRecord::default()
        };
        let count = name.names().count();
        for (at, step) in name.names().enumerate() {
            let entry = entries.get(at).cloned().unwrap_or_else(|| Bytes::from_static(NO_ENTRY));
            let record = if at + 1 == count { last } else { &folder };
            trail = self.member(&trail, step, &CurrentRecord { entry, ..record.clone() })?;
        }
        Ok(trail)
    }
}
