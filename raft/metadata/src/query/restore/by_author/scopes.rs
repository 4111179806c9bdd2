//! Finds the workspace through which the caller may change or see an entry. One pass over the feed
//! thus serves all workspaces, and an entry counts once however many of them show it.

use std::borrow::Cow;
use std::collections::BTreeMap;

use skep_placement::ids::EntryId;

use super::timeline::{FeedPlace, FormerState};
use crate::keys::{ByIdKey, Descending, StampKey, VersionKey};
use crate::query::look_up;
use crate::state::access::reach::{self, Sight};
use crate::state::past::last_place::LastPlace;
use crate::state::read;
use crate::state::rights::bits;
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{CurrentRecord, Reach, UndoObstacle, UndoQuery};

/// A root within a scope.
#[derive(Clone, Copy)]
pub(super) struct ScopeRoot {
    pub(super) scope: u32,
    pub(super) entry: EntryId,
    is_nested: bool,
    is_unrestricted: bool,
    is_share: bool,
}

impl ScopeRoot {
    /// Returns true if the scope is the top of its datasource, which every part has.
    pub(super) fn spans_parts(self) -> bool {
        self.is_nested || self.entry == EntryId::ROOT
    }
}

pub(super) struct UndoScopes<'a> {
    state: &'a dyn ReadState,
    by_entry: BTreeMap<EntryId, Vec<ScopeRoot>>,
    reaches: BTreeMap<u32, Cow<'a, Reach>>,
}

impl<'a> UndoScopes<'a> {
    pub(super) fn resolve(
        state: &'a dyn ReadState,
        query: &'a UndoQuery,
    ) -> Result<Self, StateError> {
        let stamp = read::get(state, &StampKey {})?.unwrap_or(0);
        let mut scopes = Self { state, by_entry: BTreeMap::new(), reaches: BTreeMap::new() };
        for (scope, sent) in (0_u32..).zip(&query.scopes) {
            let Ok(root) = look_up(&Sight::new(state, None), sent.root.as_ref())? else { continue };
            if let Some(reach) = reach::in_force(state, sent.reach.as_ref(), stamp)? {
                scopes.reaches.insert(scope, reach);
            }
            scopes.by_entry.entry(root.entry).or_default().push(ScopeRoot {
                scope,
                entry: root.entry,
                is_nested: sent.has_roots,
                is_unrestricted: sent.is_unrestricted,
                is_share: sent.reach.as_ref().is_some_and(|it| !it.share_root.is_empty()),
            });
        }
        Ok(scopes)
    }

    /// Returns the ids of the scopes' roots.
    pub(super) fn entries(&self) -> Vec<EntryId> {
        self.by_entry.keys().copied().collect()
    }

    fn sight(&self, root: ScopeRoot) -> Sight<'_> {
        Sight::new(self.state, self.reaches.get(&root.scope).map(|reach| &**reach))
    }

    /// Returns the roots in a chain: the caller's workspaces before shares, and inner ones first.
    pub(super) fn along(&self, chain: &[EntryId]) -> Vec<ScopeRoot> {
        let mut roots = Vec::new();
        for (depth, id) in chain.iter().enumerate().rev() {
            for root in self.by_entry.get(id).into_iter().flatten() {
                let entry = chain.get(depth + usize::from(root.is_nested));
                roots.extend(entry.map(|&entry| ScopeRoot { entry, ..*root }));
            }
        }
        roots.sort_by_key(|root| (root.is_unrestricted, root.is_share));
        roots
    }

    /// Returns the name of a home or space, and an empty string for any other root.
    pub(super) fn name_of(&self, root: ScopeRoot) -> Result<String, StateError> {
        if !root.is_nested {
            return Ok(String::new());
        }
        Ok(read::expect(self.state, &ByIdKey { entry: root.entry })?.name)
    }

    pub(super) fn may_remove(&self, root: ScopeRoot, last: &LastPlace) -> Result<bool, StateError> {
        Ok(self.sight(root).last_trail(last.located.entry)?.allows(bits::READ | bits::REMOVE))
    }

    pub(super) fn for_removal(&self, last: &LastPlace) -> Result<Option<ScopeRoot>, StateError> {
        for root in self.along(&last.above) {
            if self.may_remove(root, last)? {
                return Ok(Some(root));
            }
        }
        Ok(None)
    }

    /// Returns a root that holds both ends of a return, and allows it. `to` leads to its folder.
    pub(super) fn for_return(
        &self,
        last: &LastPlace,
        former: &FormerState,
        to: &[EntryId],
    ) -> Result<Result<ScopeRoot, UndoObstacle>, StateError> {
        let entry = last.located.entry;
        let mut chain = last.above.clone();
        chain.extend((!former.is_elsewhere(last)).then_some(entry));
        let mut obstacle = UndoObstacle::MovedBetweenWorkspaces;
        for root in self.along(&chain) {
            let holds = |chain: &[EntryId]| root.entry == entry || chain.contains(&root.entry);
            if holds(to) && (root.is_unrestricted || holds(&former.place.chain)) {
                if self.may_return(root, last, former, to)? {
                    return Ok(Ok(root));
                }
                obstacle = UndoObstacle::Refused;
            }
        }
        Ok(Err(obstacle))
    }

    fn may_return(
        &self,
        root: ScopeRoot,
        last: &LastPlace,
        former: &FormerState,
        to: &[EntryId],
    ) -> Result<bool, StateError> {
        let sight = self.sight(root);
        if sight.reach.is_none() {
            return Ok(true);
        }
        let entry = last.located.entry;
        let is_moved = former.is_elsewhere(last);
        let is_reverted = former.has_other_content(self.state, last)?;
        let mut needs = bits::READ | if is_moved { bits::REMOVE } else { bits::CHANGE };
        if is_reverted {
            needs |= bits::CHANGE;
            let key = VersionKey { entry, number: Descending(former.was.version_number) };
            if let Some(version) = read::get(self.state, &key)?
                && !sight.shows_version(entry, &version)?
            {
                return Ok(false);
            }
        }
        let reading = if is_reverted || last.unlinked_at != 0 { bits::READING } else { bits::READ };
        let then =
            self.rights_at(root, &former.place, &former.was, former.until.saturating_sub(1))?;
        Ok(then & reading == reading
            && sight.last_trail(entry)?.allows(needs | reading)
            && (!is_moved || sight.along(to)?.allows(bits::READ | bits::ADD)))
    }

    /// Returns the caller's rights on an entry at the place that it had at a stamp.
    pub(super) fn rights_at(
        &self,
        root: ScopeRoot,
        place: &FeedPlace,
        record: &CurrentRecord,
        at: u64,
    ) -> Result<u32, StateError> {
        let sight = self.sight(root);
        if at < sight.since() || sight.was_closed(at) || !place.is_in_tree() {
            return Ok(0);
        }
        Ok(sight.former_member(&sight.along(&place.chain)?, &place.name, record, at)?.rights)
    }

    /// Chooses a place that the caller may read, unless the entry has since been hidden.
    pub(super) fn for_report<'p>(
        &self,
        last: &LastPlace,
        places: &[&'p FeedPlace],
        at: u64,
    ) -> Result<Option<(ScopeRoot, &'p FeedPlace)>, StateError> {
        let entry = last.located.entry;
        let has_left = last.above.first() != Some(&EntryId::ROOT);
        let mut found = Vec::new();
        for &place in places {
            for root in self.along(&[place.chain.as_slice(), &[entry]].concat()) {
                let is_shown = has_left || self.sight(root).last_trail(entry)?.allows(bits::READ);
                if is_shown
                    && self.rights_at(root, place, &last.located.current, at)? & bits::READ != 0
                {
                    found.push((root, place));
                }
            }
        }
        Ok(found.into_iter().min_by_key(|(root, _)| root.is_unrestricted))
    }
}
