//! Adds the steps to a page. All are planned from one state, so the page ends before a step that
//! depends on the effect of an earlier one.

use bytes::Bytes;
use skep_placement::ids::EntryId;

use super::UndoPlanner;
use super::goals::Holdings;
use super::obstacles::ClearedReturn;
use super::scopes::ScopeRoot;
use super::timeline::{FeedPlace, FormerState};
use crate::keys::{ByIdKey, FolderNameKey};
use crate::query::path_bytes;
use crate::query::restore::{PastFolder, PastName};
use crate::state::access::reach::Sight;
use crate::state::files::tree::bytes_of;
use crate::state::files::{entry, path};
use crate::state::past::last_place::LastPlace;
use crate::state::read;
use crate::store::StateError;
use crate::wire::meta::v1::{EntryPath, ReturnEntry, UndoObstacle, UndoPass, UndoPath, UndoStep};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum PageFlow {
    GoOn,
    /// The page ends, and the next one begins with the same change.
    Revisit,
}

impl UndoPlanner<'_> {
    pub(super) fn plan_return(
        &mut self,
        last: &LastPlace,
        former: &FormerState,
    ) -> Result<PageFlow, StateError> {
        let name = (former.place.parent(), former.place.name.clone());
        let is_taken = self.taken.contains(&name);
        let cleared =
            if is_taken { Err(UndoObstacle::NameTaken) } else { self.clear(last, former, 0)? };
        let cleared = match cleared {
            Ok(cleared) => cleared,
            Err(obstacle) => {
                return self.skip(last, Some(&former.place), obstacle).map(|()| PageFlow::GoOn);
            }
        };
        if self.must_wait(last, cleared.root, &cleared.folder.chain)? {
            return Ok(PageFlow::Revisit);
        }
        // Folders return first, so that nothing shows up where they are only passing through.
        if let Some((folder, goal)) =
            cleared.folder.first.as_ref().filter(|_| !self.query.is_preview)
        {
            if !self.page.steps.is_empty() {
                return Ok(PageFlow::Revisit);
            } else if let Some(folder) = LastPlace::of(self.state, *folder)?
                && let Ok(first) = self.clear(&folder, goal, 0)?
            {
                return self.add_return(&folder, goal, first).map(|()| PageFlow::Revisit);
            }
            self.skip(last, Some(&former.place), UndoObstacle::FolderGone)?;
        } else {
            self.taken.insert(name);
            self.add_return(last, former, cleared)?;
        }
        Ok(PageFlow::GoOn)
    }

    pub(super) fn plan_removal(
        &mut self,
        last: &LastPlace,
        root: ScopeRoot,
        since: u64,
    ) -> Result<PageFlow, StateError> {
        if last.above.iter().any(|folder| self.moved.contains(folder)) {
            return Ok(PageFlow::GoOn);
        } else if self.must_wait(last, root, &[])? {
            return Ok(PageFlow::Revisit);
        }
        let mut holdings = self.holdings(last, since)?;
        if !matches!(holdings, Holdings::Foreign(_)) {
            match self.has_ruin(last)? {
                Ok(true) => return Ok(PageFlow::GoOn),
                Ok(false) => {}
                Err(obstacle) => holdings = Holdings::Foreign(obstacle),
            }
        }
        match holdings {
            // A preview also visits the members, and those that return have not left yet.
            Holdings::New(_) | Holdings::Returning if self.query.is_preview => {
                self.add_removal(last, root, 1)?;
            }
            Holdings::New(count) => self.add_removal(last, root, count)?,
            Holdings::Returning => self.skip(last, None, UndoObstacle::HoldsOthersWork)?,
            Holdings::Foreign(obstacle) => self.skip(last, None, obstacle)?,
        }
        Ok(PageFlow::GoOn)
    }

    /// Returns true if a step has another root than the batch, or involves a folder that it moves.
    fn must_wait(
        &self,
        last: &LastPlace,
        root: ScopeRoot,
        to: &[EntryId],
    ) -> Result<bool, StateError> {
        let first = self.page.steps.first().and_then(|step| step.path.as_ref());
        let Some(first) = first.filter(|_| !self.query.is_preview) else { return Ok(false) };
        Ok(first.scope != root.scope
            || first.root_name != self.scopes.name_of(root)?
            || last.above.iter().chain(to).any(|folder| self.moved.contains(folder)))
    }

    fn add_return(
        &mut self,
        last: &LastPlace,
        former: &FormerState,
        cleared: ClearedReturn,
    ) -> Result<(), StateError> {
        let ClearedReturn { root, folder, holder, removed } = cleared;
        if let Some(holder) = holder.as_ref().filter(|_| removed != 0) {
            self.add_removal(holder, root, removed)?;
        }
        if former.is_overwritten {
            self.skip(last, Some(&former.place), UndoObstacle::ChangedLater)?;
        }
        let entry = last.located.entry;
        let into = former.place.parent();
        let name = &former.place.name;
        let place = FeedPlace { chain: folder.chain, name: name.clone() };
        let shown = self.path_of(root, &place)?;
        let trail = Sight::new(self.state, None).along(&[])?;
        let is_bin = former.is_in_bin(self.state)?;
        let folder = &PastFolder {
            entry: into,
            into,
            trail: trail.clone(),
            chain: place.chain,
            names: None,
            is_bin,
        };
        let is_reverted = former.has_other_content(self.state, last)?;
        let shown_at = former.until.saturating_sub(1);
        if is_reverted {
            self.readers.note_content(self.state, folder, last, shown_at)?;
        } else if last.is_deleted() {
            self.readers.note_surroundings(self.state, folder, last, shown_at)?;
        }
        let is_moved = former.is_elsewhere(last);
        if is_moved {
            let is = holder.map(|holder| holder.located.current);
            self.readers
                .note_move(&PastName { folder, name, was: former.was.clone(), is, trail }, last)?;
            self.moved.insert(entry);
        }
        let back = ReturnEntry {
            to: is_moved.then(|| EntryPath::new(bytes_of(into), vec![name.clone()]).exact()),
            of_version: if is_reverted { former.was.version.clone() } else { Bytes::new() },
            mtime: former.was.mtime,
            with_hidden: self.query.with_hidden,
            ..guard_of(last)
        };
        self.page.steps.push(UndoStep {
            path: Some(shown),
            back: Some(back),
            is_undeletion: is_moved && last.is_deleted(),
            ..UndoStep::default()
        });
        Ok(())
    }

    fn add_removal(
        &mut self,
        last: &LastPlace,
        root: ScopeRoot,
        removed: u64,
    ) -> Result<(), StateError> {
        let step = UndoStep {
            path: Some(self.path_of(root, &FeedPlace::of_last(last))?),
            back: Some(guard_of(last)),
            is_undeletion: false,
            removed,
            etag: entry::etag(self.state, &last.located)?,
        };
        self.page.steps.push(step);
        if !self.query.is_preview || self.query.pass() == UndoPass::Returns {
            self.moved.insert(last.located.entry);
        }
        Ok(())
    }

    /// Names a place. As in the feed, folders have the names of the time of the visited change.
    pub(super) fn path_of(
        &mut self,
        root: ScopeRoot,
        place: &FeedPlace,
    ) -> Result<UndoPath, StateError> {
        let mut names = Vec::new();
        for &folder in place.chain.iter().skip_while(|it| **it != root.entry).skip(1) {
            let now = FolderNameKey { folder, index: self.position.index, sub: self.position.sub };
            names.push(
                match read::rows_after(self.state, &[&folder], &now).next().transpose()? {
                    Some((_, name)) => name,
                    None => {
                        read::get(self.state, &ByIdKey { entry: folder })?.unwrap_or_default().name
                    }
                },
            );
        }
        names.extend(place.chain.contains(&root.entry).then(|| place.name.clone()));
        self.path_bytes += path_bytes(&names);
        Ok(UndoPath { scope: root.scope, root_name: self.scopes.name_of(root)?, names })
    }
}

/// Returns a step that changes nothing, and fails if the entry or its place has changed.
fn guard_of(last: &LastPlace) -> ReturnEntry {
    ReturnEntry {
        path: Some(path::of_id(last.located.entry)),
        mtime: last.located.current.mtime,
        guards_places: true,
        ..ReturnEntry::default()
    }
}
