//! Decides whether a share can be transferred to an heir (the user who takes over from a departing
//! owner) without giving its members more rights.
//!
//! A share's members never have more rights than its owner. Invariant: a share qualifies only if
//! the heir has every restriction of the owner that could bind it, in any request and at any past
//! instant that it shows. In case of doubt, the share does not qualify.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use skep_placement::ids::EntryId;

use super::gate::{Person, Rules};
use super::layers::{Evaluation, Layers};
use super::{Principal, bits, cache};
use crate::state::access::reach::judge;
use crate::state::{lineage, people, read};
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::wire::meta::v1::{Layer, UserRecord, WorkspaceRecord, WorkspaceRoot, WorkspaceScope};

/// The known facts about the place of a share's root. The default is nothing.
#[derive(Clone, Debug, Default)]
pub struct Surroundings {
    /// The ids from the top of the tree to the root. It is empty if the root has been deleted.
    pub chain: Vec<EntryId>,
    /// The chains that the root had in the past that the share shows.
    pub former_chains: Vec<Vec<EntryId>>,
    /// The heir's home folder, if the root moves into it. `chain` may contain it already.
    pub heir_home: Option<EntryId>,
    /// Those entries with rules that have been below the root. Set it only if all chains are known.
    /// With `None`, every rule counts.
    pub contained: Option<Vec<Bytes>>,
}

/// The reason why a root would not work for an heir as it did for its owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// The owner is an external user, whom other people's grants limit.
    ExternalOwner,
    /// The owner cannot open the root.
    OwnerLacksAccess,
    /// The heir cannot open the root.
    HeirLacksAccess,
    /// A denial or a grant withholds a right from the owner, but not from the heir.
    Restriction,
    /// A security policy may allow more afterwards.
    Policy,
}

/// The effect of a hand-over on one root of a share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Prospect {
    /// `None` if the root goes on working.
    pub obstacle: Option<Obstacle>,
    /// True if somebody could gain a right unless the share is closed.
    pub must_close: bool,
}

/// The transfer of a user's shares to an heir.
#[derive(Clone, Copy)]
pub struct Succession<'a> {
    view: &'a SystemView,
    owner: &'a UserRecord,
    heir: &'a UserRecord,
}

impl std::fmt::Debug for Succession<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "Succession({} to {})", self.owner.login, self.heir.login)
    }
}

impl<'a> Succession<'a> {
    /// Describes a transfer from `owner` to `heir`.
    #[must_use]
    pub fn new(view: &'a SystemView, owner: &'a UserRecord, heir: &'a UserRecord) -> Self {
        Self { view, owner, heir }
    }

    /// Judges one root of one of the owner's shares.
    ///
    /// # Errors
    /// [`StateError`] if the state cannot be read.
    pub fn prospect(
        &self,
        share: &WorkspaceRecord,
        root: &WorkspaceRoot,
        around: &Surroundings,
    ) -> Result<Prospect, StateError> {
        let closed = |obstacle| Ok(Prospect { obstacle: Some(obstacle), must_close: true });
        if !people::is_internal(self.owner) {
            return closed(Obstacle::ExternalOwner);
        }
        let of_owner = self.layers(self.owner, root)?;
        let of_heir = self.layers(self.heir, root)?;
        // The first layer holds a person's grants and denials.
        let (Some(before), Some(after)) = (of_owner.first(), of_heir.first()) else {
            return closed(Obstacle::OwnerLacksAccess);
        };
        let given = self.rights_given(share)?;
        if self.may_escape_policy(root, around, given)? {
            return closed(Obstacle::Policy);
        }
        let comparison = Comparison::new(root, around, given);
        let is_shut = |layer: &Layer, chain: &[EntryId]| {
            !chain.is_empty() && judge(layer, chain).0 & bits::READ == 0
        };
        let mut binding_heir = of_heir.iter().filter(|it| it.within.is_empty()).chain([after]);
        let obstacle = if is_shut(before, &comparison.chain_before) {
            Obstacle::OwnerLacksAccess
        } else if binding_heir.any(|layer| is_shut(layer, &comparison.chain_after)) {
            Obstacle::HeirLacksAccess
        } else if comparison.may_gain(before, after) {
            return closed(Obstacle::Restriction);
        } else {
            return Ok(Prospect { obstacle: None, must_close: false });
        };
        // The share would come back unannounced, with whatever rights the heir is given later.
        let unlimited = Layer { rights: bits::ALL, at: Vec::new(), ..before.clone() };
        let must_close = comparison.may_gain(before, &unlimited);
        Ok(Prospect { obstacle: Some(obstacle), must_close })
    }

    /// Returns the policy groups that restrict the heir but not the owner, everywhere or through a
    /// grant on one of `workspaces`.
    ///
    /// # Errors
    /// [`StateError`] if the state cannot be read.
    pub fn added_policies(
        &self,
        workspaces: &[WorkspaceRecord],
    ) -> Result<BTreeSet<String>, StateError> {
        let owner = Person::of_user(self.view, self.owner)?;
        let heir = Person::of_user(self.view, self.heir)?;
        let mut groups = Rules::of(self.view)?.bind_only(&heir, &owner);
        for workspace in workspaces {
            let of_owner = cache::grants(self.view, self.owner, workspace)?;
            for grant in cache::grants(self.view, self.heir, workspace)?.iter() {
                let group = &grant.policy_group;
                if !group.is_empty() && of_owner.iter().all(|it| it.policy_group != *group) {
                    groups.insert(group.clone());
                }
            }
        }
        Ok(groups)
    }

    /// Returns true if the heir's grants or denials may take a right from a share's members.
    ///
    /// # Errors
    /// [`StateError`] if the state cannot be read.
    pub fn may_narrow(
        &self,
        share: &WorkspaceRecord,
        root: &WorkspaceRoot,
        around: &Surroundings,
    ) -> Result<bool, StateError> {
        let of_owner = self.layers(self.owner, root)?;
        let of_heir = self.layers(self.heir, root)?;
        let Some((before, after)) = of_owner.first().zip(of_heir.first()) else { return Ok(false) };
        let mut backwards = Comparison::new(root, around, self.rights_given(share)?);
        std::mem::swap(&mut backwards.chain_before, &mut backwards.chain_after);
        Ok(backwards.may_gain(after, before))
    }

    /// Returns the layers by which `user` would limit a share, if all conditions on requests
    /// allowed. There are none if the parent workspace or its root is gone.
    fn layers(&self, user: &UserRecord, root: &WorkspaceRoot) -> Result<Vec<Layer>, StateError> {
        let principal = &Principal::User(user.clone().into());
        let evaluation = Evaluation {
            view: self.view,
            principal,
            scopes: &[],
            facts: None,
            now_micros: 0,
            rules: Rules::of(self.view)?,
            explains: false,
        };
        // Judge a link like a cell, because the owner has been disabled for the hand-over.
        let scope = WorkspaceScope::Room.into();
        let cell = WorkspaceRecord { scope, owner: user.id.clone(), ..WorkspaceRecord::default() };
        let mut layers = Layers::default();
        let exists = evaluation.add_owner_layers(&mut layers, &cell, root)?;
        Ok(if exists { layers.reach.layers } else { Vec::new() })
    }

    /// Returns the rights that a share gives to anybody, or that its editors could give themselves.
    fn rights_given(&self, share: &WorkspaceRecord) -> Result<u32, StateError> {
        // The grants on a bucket do not depend on the author of its policy.
        if share.public_reading.is_some() {
            return Ok(bits::READING);
        }
        if share.policies.iter().any(|row| row.allow && row.action != "READ") {
            return Ok(bits::ALL);
        }
        let grants = self.view.grants_on(read::stored_id(&share.id, "a workspace id")?)?;
        let of_link = share.link.as_ref().map_or(0, |link| link.rights);
        Ok(grants.iter().fold(bits::READING | of_link, |all, grant| all | bits::anywhere(grant)))
    }

    /// Returns true if a root could escape a security policy. The layers do not show that: they
    /// assume that conditions allow, and do not know that the paths of personal files change.
    fn may_escape_policy(
        &self,
        root: &WorkspaceRoot,
        around: &Surroundings,
        given: u32,
    ) -> Result<bool, StateError> {
        let parent = read::stored_id(&root.from_workspace, "a workspace id")?;
        let Some(parent) = self.view.shared_workspace(parent)? else { return Ok(true) };
        let rules = Rules::of(self.view)?;
        let owner = Person::of_user(self.view, self.owner)?;
        let heir = Person::of_user(self.view, self.heir)?;
        let moves = parent.roots.iter().any(|root| root.folder_per_user);
        let grants = cache::grants(self.view, self.owner, &parent)?;
        let has_same_grants = grants == cache::grants(self.view, self.heir, &parent)?;
        let mut groups = grants.iter().map(|it| &it.policy_group).filter(|it| !it.is_empty());
        Ok(groups.any(|group| !has_same_grants || rules.tell_apart(group, &owner, &heir))
            || rules.may_lapse([&owner, &heir], moves, given, |it| around.may_touch(it)))
    }
}

impl Surroundings {
    fn may_contain(&self, entry: &[u8]) -> bool {
        let contained = self.contained.as_ref();
        contained.is_none_or(|all| all.iter().any(|it| lineage::are_related(it, entry)))
    }

    fn may_touch(&self, entry: EntryId) -> bool {
        let mut above = self.chain.iter().chain(self.former_chains.iter().flatten());
        self.may_contain(&entry.0) || above.any(|it| lineage::are_related(&it.0, &entry.0))
    }
}

/// Compares two layers at and below a root.
struct Comparison<'a> {
    around: &'a Surroundings,
    chain_before: Vec<EntryId>,
    chain_after: Vec<EntryId>,
    /// The rights that matter.
    given: u32,
}

impl<'a> Comparison<'a> {
    fn new(root: &WorkspaceRoot, around: &'a Surroundings, given: u32) -> Self {
        let mut chain_before = around.chain.clone();
        chain_before.retain(|entry| Some(*entry) != around.heir_home);
        let mut chain_after = chain_before.clone();
        let home = chain_after.iter().position(|it| lineage::are_related(&it.0, &root.from_root));
        if let Some((depth, heir_home)) = home.zip(around.heir_home) {
            chain_after.insert(depth, heir_home);
        }
        Self { around, chain_before, chain_after, given }
    }

    /// Returns false only if `after` allows no more than `before`. This is an induction: it must
    /// hold at the root, and each row below must preserve it, however the rows are nested.
    fn may_gain(&self, before: &Layer, after: &Layer) -> bool {
        let exceeds = |new: u32, old: u32| new & !old & self.given != 0;
        let present = (judge(before, &self.chain_before).0, judge(after, &self.chain_after).0);
        let former = self.around.former_chains.iter();
        let mut starts: Vec<(u32, u32)> =
            former.map(|chain| (judge(before, chain).0, judge(after, chain).0)).collect();
        starts.push(present);
        // Where neither can open the root, the share shows nothing.
        starts.retain(|start| *start != (0, 0));
        if self.around.contained.is_none() || present == (0, 0) {
            starts.push((before.rights, after.rights));
        }
        let rows = |layer: &Layer| -> BTreeMap<Bytes, u32> {
            let rows = layer.at.iter();
            rows.filter(|row| present == (0, 0) || self.around.may_contain(&row.entry))
                .map(|row| (row.entry.clone(), row.rights))
                .collect()
        };
        let old_rows = rows(before);
        let new_rows = rows(after);
        let opening = old_rows.values().copied().filter(|rights| *rights != 0);
        let least = starts.iter().map(|it| it.0).chain(opening).fold(bits::ALL, |all, it| all & it);
        let most = starts
            .iter()
            .map(|it| it.1)
            .chain(new_rows.values().copied())
            .fold(0, |all, it| all | it);
        // No row below one without rights can give any back, so only its like replaces it.
        let lifts_row = old_rows.iter().any(|(entry, old)| {
            let new = new_rows.get(entry).copied().unwrap_or(most);
            exceeds(new, *old) || (*old == 0 && new != 0)
        });
        let adds_row = new_rows
            .iter()
            .any(|(entry, new)| !old_rows.contains_key(entry) && exceeds(*new, least));
        lifts_row || adds_row || starts.iter().any(|(old, new)| exceeds(*new, *old))
    }
}
