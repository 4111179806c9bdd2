//! Translates between logins and the names of home folders, which are the ids of their users.

use std::collections::{BTreeMap, BTreeSet};

use skep_metadata::state::limits::PAGE_MAX;
use skep_metadata::state::name::folded_login;
use skep_metadata::store::StateError;
use skep_metadata::system_view::SystemView;
use skep_placement::ids::{EntryId, RecordId};

use super::selection::entry_id;

/// The home folders of a backup. The home of a deleted user keeps its stored name.
#[derive(Default)]
pub(super) struct HomeNames {
    /// The folders that hold homes.
    parents: BTreeSet<EntryId>,
    /// Maps the stored name of a home to its user's login.
    logins: BTreeMap<String, String>,
}

impl HomeNames {
    pub(super) fn read(system: &SystemView) -> Result<Self, StateError> {
        let mut homes = Self::default();
        let roots = system.workspaces()?.into_iter().flat_map(|workspace| workspace.roots);
        for root in roots.filter(|root| root.folder_per_user) {
            homes.parents.insert(entry_id(&root.entry)?);
        }
        let mut users = system.users("", PAGE_MAX)?;
        while let Some(last) = users.last() {
            homes.logins.extend(users.iter().filter_map(|user| {
                Some((RecordId::try_from(&user.id[..]).ok()?.to_string(), user.login.clone()))
            }));
            users = system.users(&last.login, PAGE_MAX)?;
        }
        Ok(homes)
    }

    /// Returns the name under which a folder is extracted.
    pub(super) fn shown<'a>(&'a self, parent: EntryId, name: &'a str) -> &'a str {
        self.logins
            .get(name)
            .filter(|_| self.parents.contains(&parent))
            .map_or(name, String::as_str)
    }

    /// Returns the stored name of a login's home, if `parent` holds homes.
    pub(super) fn stored(&self, parent: EntryId, login: &str) -> Option<&str> {
        let named = |wanted: &str| self.logins.iter().find(|(_, known)| known.as_str() == wanted);
        let (name, _) = named(login).or_else(|| named(&folded_login(login)))?;
        self.parents.contains(&parent).then_some(name.as_str())
    }
}
