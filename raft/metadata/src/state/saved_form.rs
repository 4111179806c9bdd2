//! Describes a workspace, share, role or namespace by the access that it gives, so that the save of
//! a stale form can be recognised even if the client has dropped the form's revision.
//!
//! The names of the settings are hashed into stored keys, so they must not change within a level.

use std::collections::{BTreeMap, BTreeSet};

use prost::Message;
use skep_placement::chunk::FileHasher;
use skep_placement::ids::RecordId;

use crate::command::hex;
use crate::keys::RevocationKey;
use crate::state::limits;
use crate::state::rights::bits;
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::wire::meta::v1::{NamespaceRecord, ResourcePolicy, RoleRecord, WorkspaceRecord};

const SECOND: u64 = 1_000_000;
pub(crate) const DAY: u64 = limits::REVOCATION_SECONDS * SECOND;

/// One state of a record.
#[derive(Debug, Default)]
pub struct SavedForm {
    id: Vec<u8>,
    /// The settings that give access. A higher rank gives more, and a missing setting has rank 0.
    ranks: BTreeMap<String, i128>,
    /// The other fields that a client can change.
    rest: Vec<u8>,
}

impl SavedForm {
    /// Describes a workspace, a link, or a cell with the rights of its members.
    #[must_use]
    pub fn of_workspace(record: &WorkspaceRecord, members: &BTreeMap<RecordId, u32>) -> Self {
        let (link, texts) =
            (record.link.as_ref(), (&record.label, &record.description, &record.attributes));
        let options = (record.quota_bytes, record.quota_entries, record.skip_recycle, record.chat);
        let rest = format!("{texts:?} {options:?} {:?}", link.map(|it| (&it.hash, &it.template)));
        let mut form = Self::new(&record.id, &record.policies, rest.into_bytes());
        form.add_rights("everybody", bits::of_permission(record.default_permission()));
        for (role, rights) in members {
            form.add_rights(&role.to_string(), *rights);
        }
        form.ranks
            .extend(record.roots.iter().map(|root| (format!("root {}", hex(&root.entry)), 1)));
        form.ranks.insert("start".to_owned(), -i128::from(record.access_start / SECOND));
        form.ranks.extend(record.managers.iter().map(|it| (format!("manager {}", hex(it)), 1)));
        form.add_limit("end", record.access_end / SECOND);
        if let Some(link) = link {
            form.add_rights("visitors", link.rights);
            form.add_limit("downloads", link.downloads_max);
            form.ranks.insert("documents".to_owned(), link.shows_documents.into());
            form.ranks.insert("no password".to_owned(), link.password_phc.is_empty().into());
            form.ranks.insert("any visitor".to_owned(), (!link.only_recipients).into());
            form.ranks
                .extend(link.recipients.iter().map(|it| (format!("recipient {}", it.name), 1)));
        }
        form
    }

    /// Describes a role or a team.
    #[must_use]
    pub fn of_role(record: &RoleRecord) -> Self {
        let mut form = Self::new(&record.id, &record.policies, record.label.clone().into_bytes());
        form.ranks.extend(record.auto_applies.iter().map(|it| (format!("profile {it}"), 1)));
        form.ranks.extend(record.duties.iter().map(|it| (format!("duty {it}"), 1)));
        form.ranks.insert("overrides".to_owned(), record.force_override.into());
        form.ranks.extend(record.keep_apart.then(|| ("kept apart".to_owned(), -1)));
        form.ranks.extend(record.sees_everybody.then(|| ("sees everybody".to_owned(), 1)));
        form
    }

    /// Describes a namespace.
    #[must_use]
    pub fn of_namespace(record: &NamespaceRecord) -> Self {
        let rest = (&record.label, record.order, record.indexable, &record.json_definition);
        Self::new(record.name.as_bytes(), &record.policies, format!("{rest:?}").into_bytes())
    }

    /// Returns true if saving this form over `stored` would bring back a recently revoked right and
    /// also change something else. A save that does nothing but bring rights back is deliberate.
    ///
    /// # Errors
    /// The store has failed or is corrupt.
    pub fn looks_stale(
        &self,
        stored: &Self,
        view: &SystemView,
        now: u64,
    ) -> Result<bool, StateError> {
        let (mut revives, mut changes_more) = (false, self.rest != stored.rest);
        changes_more |= !stored.grants_beyond(self).is_empty();
        for grant in self.grants_beyond(stored) {
            let mut revoked_at = None;
            for day in [now.saturating_sub(DAY) / DAY, now / DAY] {
                revoked_at = view.one(&RevocationKey { day, grant })?.or(revoked_at);
            }
            let is_recent = revoked_at.is_some_and(|stamp| now.saturating_sub(stamp) < DAY);
            revives |= is_recent;
            changes_more |= !is_recent;
        }
        Ok(revives && changes_more)
    }

    /// Returns a hash of each setting that gives more access in this form than in `other`.
    pub(crate) fn grants_beyond(&self, other: &Self) -> Vec<[u8; 32]> {
        let names: BTreeSet<&String> = self.ranks.keys().chain(other.ranks.keys()).collect();
        let wider = names.into_iter().filter(|name| self.rank(name) > other.rank(name));
        let hash = |name: &String| {
            let mut hasher = FileHasher::new();
            hasher.update(format!("{} {} {name}", hex(&self.id), self.rank(name)).as_bytes());
            hasher.hash()
        };
        wider.map(hash).collect()
    }

    fn new(id: &[u8], policies: &[ResourcePolicy], rest: Vec<u8>) -> Self {
        let ranked = |row: &ResourcePolicy| {
            (format!("policy {}", hex(&row.encode_to_vec())), if row.allow { 1 } else { -1 })
        };
        Self { id: id.to_vec(), ranks: policies.iter().map(ranked).collect(), rest }
    }

    fn rank(&self, name: &str) -> i128 {
        self.ranks.get(name).copied().unwrap_or(0)
    }

    fn add_rights(&mut self, holder: &str, rights: u32) {
        let rank = (i128::from(rights.count_ones()) << u32::BITS) | i128::from(rights);
        self.ranks.insert(format!("rights of {holder}"), rank);
    }

    /// Adds a setting for which 0 means no limit.
    fn add_limit(&mut self, name: &str, most: u64) {
        self.ranks.insert(name.to_owned(), if most == 0 { i128::MAX } else { most.into() });
    }
}
