//! The step in which a home moves to another part, and the rule for all moves between parts: nobody
//! can see or do anything else afterwards, except as `docs/operating/spreading.md` lists.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use super::facts::{Ability, Fact, Facts, lineage};
use super::handed_shares::Watched;
use super::{Played, Player};
use crate::across_protocols::checks::{Fault, Property};
use crate::across_protocols::places::{Area, CELL_FOLDER, Spot};
use crate::across_protocols::protocols::{Protocol, Selector};
use crate::across_protocols::steps::{Actor, Circumstance, User};
use crate::shares::{TestShare, cell_request};

/// The slug of a workspace on the top of all homes.
pub(super) const HOMES: &str = "homes";
const POLICY: &str = "closed-paths";

impl Player<'_> {
    pub(super) async fn move_home(&mut self, user: User, meanwhile: Circumstance) -> Played {
        if self.oracle.holder(user) != user || self.oracle.is_suspended(user) {
            return Ok(false);
        }
        self.check_past().await?;
        // Within the hour, a restricted entry that has left its path would keep the home.
        self.world.node.skip_seconds(3_601).await;
        let usual = self.facts().await;
        if meanwhile == Circumstance::Usual {
            self.change_part(user).await;
        } else {
            self.bring_about(user, meanwhile).await;
            let unusual = self.facts().await;
            self.change_part(user).await;
            self.compare(&unusual, &self.facts().await, meanwhile)?;
            self.end(user, meanwhile).await;
        }
        self.compare(&usual, &self.facts().await, meanwhile)?;
        for (place, version, content) in self.versions_in(Area::Home(user)) {
            let got = self.world.admin(Protocol::Dav).read(&place.to_string(), &version).await;
            Property::Inheritance
                .require(got == [content], || format!("{content:?} at {place} reads as {got:?}"))?;
        }
        self.history_start = self.snapshots.len();
        Ok(true)
    }

    async fn change_part(&self, user: User) {
        let world = self.world;
        let old_part = world.node.home_group(&world.id(user));
        let asked = json!({"Datasource": "personal", "Login": user.login(), "Again": true});
        let plan = world.administer("POST", "/a/skep/spread/plan", asked).await;
        let mut request = json!({"Login": user.login(), "To": plan["Moves"][0]["To"]});
        let homes = self.homes_of(user);
        for &owner in &homes {
            world.unwatch_home(owner).await;
        }
        while request["Job"] != "" {
            let mut state = world.administer("POST", "/a/skep/spread/move", request.clone()).await;
            request["Job"] = state["Job"].take();
        }
        for &owner in &homes {
            world.watch_home(owner, user).await;
        }
        assert_ne!(world.node.home_group(&world.id(user)), old_part, "the home has stayed");
    }

    async fn bring_about(&self, user: User, circumstance: Circumstance) {
        let world = self.world;
        let top = json!({"RootNodes": {"all": {"Path": "personal/"}}, "AllowOverlap": true});
        world.administer("PUT", &format!("/a/workspace/{HOMES}"), top).await;
        match circumstance {
            Circumstance::Usual => {}
            Circumstance::Disabled => world.set_suspended(user, true).await,
            Circumstance::WithoutAccess => world.grant(&user.login(), "personal-files", "").await,
            Circumstance::ReadsAllHomes => world.grant(&user.login(), HOMES, "r").await,
            Circumstance::WritesOnlyFromAbove => {
                world.grant(&user.login(), HOMES, "rw").await;
                world.grant(&user.login(), "personal-files", "r").await;
            }
            Circumstance::PathsClosed => {
                let others = User::ALL
                    .into_iter()
                    .filter(|it| *it != user && self.oracle.holder(*it) == *it);
                let subjects = Vec::from_iter(others.map(|it| format!("user:{}", it.login())));
                let options = json!({"matches": format!(".*/{CELL_FOLDER}/.*")}).to_string();
                let condition = json!({"type": "StringMatchCondition", "jsonOptions": options});
                let rule = json!({
                    "effect": "deny", "subjects": subjects, "resources": ["acl"],
                    "actions": ["read"], "conditions": {"NodeMetaPath": condition},
                });
                let policy = json!({"Uuid": POLICY, "ResourceGroup": "acl", "Policies": [rule]});
                world.administer("PUT", "/a/policy", policy).await;
            }
        }
    }

    async fn end(&self, user: User, circumstance: Circumstance) {
        let world = self.world;
        world.administer("DELETE", &format!("/a/workspace/{HOMES}"), json!({})).await;
        match circumstance {
            Circumstance::Usual | Circumstance::ReadsAllHomes => {}
            Circumstance::Disabled => world.set_suspended(user, false).await,
            Circumstance::WithoutAccess | Circumstance::WritesOnlyFromAbove => {
                world.grant(&user.login(), "personal-files", "rw").await;
            }
            Circumstance::PathsClosed => {
                world.administer("DELETE", &format!("/a/policy/{POLICY}"), json!({})).await;
            }
        }
    }

    /// Requires the same facts after a move, less those that the manual gives up.
    pub(super) fn compare(
        &self,
        before: &Facts,
        after: &Facts,
        meanwhile: Circumstance,
    ) -> Result<(), Fault> {
        let gained = Vec::from_iter(after.difference(before));
        Property::Move.require(gained.is_empty(), || format!("the move gives {gained:?}"))?;
        let mut lost = Vec::from_iter(before.difference(after));
        lost.retain(|fact| !self.may_lose(fact, meanwhile));
        Property::Move.require(lost.is_empty(), || format!("the move takes {lost:?}"))
    }

    fn may_lose(&self, fact: &Fact, meanwhile: Circumstance) -> bool {
        let cell = self.watched.iter().find(|it| fact.is_below(&it.entrance.top));
        if let Ability::SeeVersion { content, .. } = fact.ability
            && (content.is_some_and(|it| self.retention.may_lack(Area::Common, it))
                || (cell.is_some() && self.has_gaps_in_versions()))
        {
            return true;
        }
        let is_restricted = meanwhile == Circumstance::PathsClosed || !self.denials.is_empty();
        is_restricted && fact.is_of_the_past() && cell.is_some_and(|it| self.has_changed_folder(it))
    }

    /// Returns true if a file has had an empty version, or has lost one.
    fn has_gaps_in_versions(&self) -> bool {
        let mut known = BTreeMap::new();
        let mut files = self.snapshots.iter().flat_map(|it| it.files.values());
        files.any(|file| {
            let ids = BTreeSet::from_iter(file.versions.iter().map(|it| &it.id));
            let earlier = known.insert(lineage(&file.uuid), ids.clone()).unwrap_or_default();
            !earlier.is_subset(&ids) || file.versions.iter().any(|it| it.content.is_none())
        })
    }

    /// Returns true if the item of a share has been in several folders.
    fn has_changed_folder(&self, share: &Watched) -> bool {
        let entries = self.snapshots.iter().flat_map(|it| &it.ids);
        let stays = entries.filter(|(_, uuid)| lineage(uuid) == lineage(&share.item));
        BTreeSet::from_iter(stays.map(|(at, _)| at.parent())).len() > 1
    }

    /// Deletes a file through a brief cell on its folder, which thereby gets a bin of its own.
    pub(super) async fn delete_in_cell(&mut self, user: User, at: Spot) -> Played {
        let client = self.world.client(Actor { user, via: Protocol::Rest });
        let place = at.place(user);
        if client.read(&self.world.path(at), &Selector::Current).await.is_empty() {
            return Ok(false);
        }
        let folder = self.world.path(Spot { name: at.name.top(), ..at });
        let request = cell_request("Brief", &[&folder], &[]);
        let answer = client.rest("PUT", "/a/share/cell", &request).await;
        if !answer.status.is_success() {
            return Ok(false);
        }
        let cell = TestShare::of(&answer);
        let is_deleted = client.delete(&format!("{}/{}", cell.slug, place.name())).await;
        client.rest("DELETE", &format!("/a/share/cell/{}", cell.uuid), &json!({})).await;
        if is_deleted {
            self.removed(&place);
        }
        Ok(is_deleted)
    }
}
