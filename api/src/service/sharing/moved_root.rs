//! Decides what the root of a share becomes when its entry moves to another datasource.
//!
//! Invariant: the share works afterwards only if it did before, and only through a workspace in
//! which its owner finds the new place. Otherwise it keeps its old parent workspace, and works
//! again once the entry returns there. If its whole home moves, it keeps its parent workspace too,
//! whatever rights its owner has at that moment.

use bytes::Bytes;
use skep_metadata::state::lineage;
use skep_metadata::state::rights::{self, Identity};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    Attachments, FormerPlace, LocateAnswer, MovedRoot, UserRecord, WorkspaceRecord, WorkspaceRoot,
};
use skep_placement::ids::{DatasourceId, EntryId};
use skep_ports::error_code::Failure;
use skep_ports::home_name;

use super::roots;
use super::sweep::gives_access;
use crate::service::paths::user_path::UserPath;
use crate::service::people::identity::record_id;
use crate::service::{Service, id_bytes};

/// The kind of move that takes an entry to another datasource.
pub(in crate::service) enum Journey {
    /// A user moves an item to this path. Shares prefer its workspace.
    Item(UserPath),
    /// A home changes its part.
    Spreading,
    /// A leaver's home goes to an heir in another part.
    HandOver,
}

/// An entry that has just left its datasource.
pub(in crate::service) struct MovedEntry<'a> {
    pub(in crate::service) id: EntryId,
    /// The folders that it has been in, and the end of its former shares.
    pub(in crate::service) past: Attachments,
    /// The datasource of its successor.
    pub(in crate::service) datasource: DatasourceId,
    pub(in crate::service) successor: LocateAnswer,
    pub(in crate::service) journey: &'a Journey,
}

impl MovedEntry<'_> {
    /// Returns the new root for a share of the entry.
    ///
    /// Public: it changes nothing, and judges with the rights of the share's owner.
    pub(in crate::service) fn root_in(
        &self,
        service: &Service,
        view: &SystemView,
        share: &WorkspaceRecord,
    ) -> Result<Option<MovedRoot>, Failure> {
        let old = share.roots.iter().find(|root| root.entry == self.id.0.as_slice());
        let old = old.filter(|root| self.past.shares_ended_at < root.shared_at.max(1));
        let (Some(old), Some(owner), Some(successor)) =
            (old, view.user(record_id(&share.owner))?, &self.successor.entry)
        else {
            return Ok(None);
        };
        let was = WorkspaceRoot { above: self.last_folders(), ..old.clone() };
        let mut root = WorkspaceRoot {
            datasource: self.datasource.0,
            entry: successor.entry.clone(),
            above: self.successor.ancestors.clone(),
            shared_at: self.hidden_until(view, old)?,
            ..old.clone()
        };
        match self.journey {
            Journey::Item(target) => {
                let ways = self.ways(view, share, &root, target)?;
                root = self.working_way(service, view, &owner, &was, ways)?.unwrap_or(root);
            }
            Journey::Spreading => {
                // An id of the same lineage does not count, because that share has ended.
                let depth = was.above.iter().position(|it| *it == old.from_root);
                if let Some(folder) = depth.and_then(|depth| self.successor.ancestors.get(depth)) {
                    root.from_root = folder.clone();
                }
            }
            // The hand-over replaces the leaver's home by the heir's, if it keeps the share.
            Journey::HandOver => {}
        }
        Ok(Some(MovedRoot {
            share: share.id.clone(),
            owner: share.owner.clone(),
            root: Some(root),
        }))
    }

    /// Returns the first of `ways` that gives the owner access, if the root did so as it `was`.
    fn working_way(
        &self,
        service: &Service,
        view: &SystemView,
        owner: &UserRecord,
        was: &WorkspaceRoot,
        ways: Vec<WorkspaceRoot>,
    ) -> Result<Option<WorkspaceRoot>, Failure> {
        let who = Identity::of_user(owner)?;
        // The cells of a disabled owner stay open, but nothing can be tried in that owner's name.
        let works = |root: &WorkspaceRoot| -> Result<bool, Failure> {
            Ok(root.above.contains(&root.from_root)
                && (owner.disabled
                    || gives_access(service, view, &who, root, &roots::target(root))?))
        };
        // If a leaver's whole home was moved by hand, a later hand-over decides about the share.
        let is_home = |it: &Bytes| *it != was.from_root && lineage::are_related(it, &was.from_root);
        let has_home_left = self.successor.ancestors.iter().any(is_home)
            && self.successor.names.first() != Some(&home_name(record_id(&owner.id)));
        if (has_home_left && owner.disabled) || !works(was)? {
            return Ok(None);
        }
        for way in ways {
            if works(&way)? {
                return Ok(Some(way));
            }
        }
        Ok(None)
    }

    /// Returns `root` with each workspace that could lead the share's owner to it.
    fn ways(
        &self,
        view: &SystemView,
        share: &WorkspaceRecord,
        root: &WorkspaceRoot,
        target: &UserPath,
    ) -> Result<Vec<WorkspaceRoot>, Failure> {
        let mut workspaces = view.admin_workspaces()?;
        workspaces.sort_by_key(|workspace| target.slug() != Some(workspace.slug.as_str()));
        let (home, mut ways) = (home_name(record_id(&share.owner)), Vec::new());
        let nearby = [root.datasource, view.whole_of(self.datasource)?.0];
        for workspace in &workspaces {
            for top in workspace.roots.iter().filter(|top| nearby.contains(&top.datasource)) {
                let Some(depth) = root.above.iter().position(|it| *it == top.entry) else {
                    continue;
                };
                let from_root = if top.folder_per_user {
                    let is_own = self.successor.names.get(depth) == Some(&home);
                    root.above.get(depth + 1).filter(|_| is_own)
                } else {
                    Some(&top.entry)
                };
                ways.extend(from_root.map(|from_root| WorkspaceRoot {
                    from_workspace: workspace.id.clone(),
                    from_root: from_root.clone(),
                    ..root.clone()
                }));
            }
        }
        Ok(ways)
    }

    /// Returns the stamp at which the entry last left a place where a member may not have seen it.
    /// The new datasource cannot judge the places of the old one.
    fn hidden_until(&self, view: &SystemView, old: &WorkspaceRoot) -> Result<u64, Failure> {
        // An earlier move has judged the places in other datasources.
        let places = self.past.places.iter().skip(self.past.places_elsewhere as usize);
        // The last place of an entry in a home is one that it keeps.
        let kept = usize::from(!matches!(self.journey, Journey::Item(_)));
        let tests_paths = rights::has_rules_on_paths(view)?;
        for place in places.rev().skip(kept).take_while(|place| place.left_at > old.shared_at) {
            if tests_paths || self.may_have_hidden(view, old, folders(place))? {
                return Ok(place.left_at);
            }
        }
        Ok(old.shared_at)
    }

    /// Returns true if a share may have given less below the folders `left` than it did at last.
    fn may_have_hidden(
        &self,
        view: &SystemView,
        old: &WorkspaceRoot,
        mut left: Vec<Bytes>,
    ) -> Result<bool, Failure> {
        for entered in self.last_folders().iter().filter(|it| !left.contains(it)) {
            if rights::is_named(view, entered)? {
                return Ok(true);
            }
        }
        let was_outside = !left.contains(&old.from_root);
        let still_above =
            |id: &Bytes| self.successor.ancestors.iter().any(|it| lineage::are_related(it, id));
        left.retain(|folder| *folder != old.from_root && !still_above(folder));
        Ok(was_outside || rights::restricts_any(view, &left)?)
    }

    fn last_folders(&self) -> Vec<Bytes> {
        self.past.places.last().map(folders).unwrap_or_default()
    }
}

fn folders(place: &FormerPlace) -> Vec<Bytes> {
    place.ancestors.as_chunks().0.iter().copied().map(id_bytes).collect()
}
