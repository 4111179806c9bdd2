//! Decides what the root of a share becomes when its entry moves to another datasource.
//!
//! Invariant: the share works afterwards only if it did before, and only through a workspace in
//! which its owner finds the new place. Otherwise it keeps its old parent workspace, and works
//! again once the entry returns there.

use bytes::Bytes;
use skep_metadata::state::lineage;
use skep_metadata::state::rights::{self, Identity, Target};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    Attachments, FormerPlace, LocateAnswer, MovedRoot, WorkspaceRecord, WorkspaceRoot,
};
use skep_placement::ids::{DatasourceId, EntryId};

use super::roots;
use super::sweep::gives_access;
use crate::error_code::Failure;
use crate::service::paths::place::home_name;
use crate::service::paths::user_path::UserPath;
use crate::service::people::identity::record_id;
use crate::service::{Service, id_bytes};

/// An entry that has just left its datasource.
pub(in crate::service) struct MovedEntry {
    pub(in crate::service) id: EntryId,
    /// The folders that it has been in, and the end of its former shares.
    pub(in crate::service) past: Attachments,
    /// The datasource of its successor.
    pub(in crate::service) datasource: DatasourceId,
    pub(in crate::service) successor: LocateAnswer,
    /// The target of the move. Shares prefer its workspace.
    pub(in crate::service) target: UserPath,
}

impl MovedEntry {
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
        let who = Identity::of_user(&owner)?;
        // The cells of a disabled owner stay open, but nothing can be tried in that owner's name.
        let works = |root: &WorkspaceRoot, target: &Target| -> Result<bool, Failure> {
            Ok(root.above.contains(&root.from_root)
                && (owner.disabled || gives_access(service, view, &who, root, target)?))
        };
        let was = WorkspaceRoot {
            above: self.past.places.last().map(folders).unwrap_or_default(),
            ..old.clone()
        };
        let mut root = WorkspaceRoot {
            datasource: self.datasource.0,
            entry: successor.entry.clone(),
            above: self.successor.ancestors.clone(),
            shared_at: self.hidden_until(view, old)?,
            ..old.clone()
        };
        // If the owner's whole home has moved to an heir, the hand-over decides about the share.
        let has_home_moved = root
            .above
            .iter()
            .any(|it| *it != old.from_root && lineage::are_related(it, &old.from_root));
        let is_at_home = self.successor.names.first() == Some(&home_name(record_id(&owner.id)));
        if !(has_home_moved && owner.disabled && !is_at_home) && works(&was, &roots::target(&was))?
        {
            for way in self.ways(view, share, &root)? {
                if works(&way, &roots::target(&way))? {
                    root = way;
                    break;
                }
            }
        }
        Ok(Some(MovedRoot {
            share: share.id.clone(),
            owner: share.owner.clone(),
            root: Some(root),
        }))
    }

    /// Returns `root` with each workspace that could lead the share's owner to it.
    fn ways(
        &self,
        view: &SystemView,
        share: &WorkspaceRecord,
        root: &WorkspaceRoot,
    ) -> Result<Vec<WorkspaceRoot>, Failure> {
        let mut workspaces = view.admin_workspaces()?;
        workspaces.sort_by_key(|workspace| self.target.slug() != Some(workspace.slug.as_str()));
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
        for place in self.past.places.iter().rev().take_while(|place| place.left_at > old.shared_at)
        {
            let mut left = folders(place);
            let was_outside = !left.contains(&old.from_root);
            let still_above =
                |id: &Bytes| self.successor.ancestors.iter().any(|it| lineage::are_related(it, id));
            left.retain(|folder| *folder != old.from_root && !still_above(folder));
            if was_outside || rights::restricts_any(view, &left)? {
                return Ok(place.left_at);
            }
        }
        Ok(old.shared_at)
    }
}

fn folders(place: &FormerPlace) -> Vec<Bytes> {
    place.ancestors.as_chunks().0.iter().copied().map(id_bytes).collect()
}
