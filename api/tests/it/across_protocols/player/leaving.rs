//! The steps in which somebody leaves, and in which their past is restored.

use serde_json::{Value, json};
use skep_api::service::paths::instant;

use super::{Played, Player};
use crate::across_protocols::checks::{Fault, Property};
use crate::across_protocols::leavers::OperatorPath;
use crate::across_protocols::places::{Area, Place, Spot, View};
use crate::across_protocols::protocols::{Protocol, Selector};
use crate::across_protocols::snapshot::Snapshot;
use crate::across_protocols::steps::{Actor, Content, Departure, User};
use crate::people_fixtures::text_of;

const LOCK: &str = "<lockinfo xmlns='DAV:'><lockscope><exclusive/></lockscope>\
                    <locktype><write/></locktype></lockinfo>";

impl Player<'_> {
    pub(super) async fn leave(&mut self, departure: Departure) -> Played {
        let Departure { user, heir, keeps_links, is_deleted } = departure;
        if heir.is_some_and(|heir| self.oracle.is_suspended(heir)) {
            return Ok(false);
        }
        let new_heir = heir.filter(|_| self.oracle.holder(user) == user);
        let before = self.before(departure).await?;
        if heir.is_some() {
            self.lock_a_file(user).await;
        }
        let homes = self.homes_of(user);
        for &owner in &homes {
            self.world.unwatch_home(owner).await;
        }
        let answer = self.send_departure(departure).await;
        self.oracle.set_suspended(user, true);
        if heir.is_none() || !keeps_links {
            self.oracle.end_shares_of(user, heir.is_some());
        }
        if let Some(heir) = new_heir {
            self.open_cells_to(heir, user);
            self.oracle.hand_over(user, heir, &self.in_bins_of(user));
            self.world.leavers.borrow_mut().hand_over(user, heir, self.world.node.clock.micros());
        }
        if is_deleted {
            self.world.leavers.borrow_mut().delete(user, text_of(&answer["Uuid"]));
        }
        for &owner in &homes {
            self.world.watch_home(owner, self.oracle.holder(owner)).await;
        }
        self.check_shares(departure, &before, &answer).await?;
        Box::pin(self.check_changed_part(departure, before, &answer)).await?;
        self.check_nothing_is_lost(departure, &answer).await?;
        Ok(true)
    }

    /// Returns the users whose homes a user has, their own included.
    pub(super) fn homes_of(&self, user: User) -> Vec<User> {
        User::ALL.into_iter().filter(|it| self.oracle.holder(*it) == user).collect()
    }

    async fn send_departure(&self, departure: Departure) -> Value {
        let Departure { user, heir, keeps_links, is_deleted } = departure;
        let name = self.world.leavers.borrow().name(user);
        let heir = heir.map(User::login);
        if is_deleted {
            let choice = heir.map(|heir| format!("heir={heir}&keep_links={keeps_links}"));
            let url = format!("/a/user/{name}?{}", choice.as_deref().unwrap_or("shares=end"));
            return self.world.administer("DELETE", &url, json!({})).await;
        }
        let choice = match heir {
            Some(heir) => json!({"Heir": heir, "KeepLinks": keeps_links}),
            None => json!({"End": true}),
        };
        self.world.administer("POST", &format!("/a/skep/user/{name}/hand-over"), choice).await
    }

    /// Leaves a document open, which must stop neither the hand-over nor a restore after it.
    async fn lock_a_file(&self, user: User) {
        let found = self.oracle.tree().into_keys().find(|at| at.area == Area::Home(user));
        let Some(file) = found else { return };
        let path = format!("{}/{}", self.world.top(View::Home), file.names.join("/"));
        self.world.client(Actor { user, via: Protocol::Dav }).dav("LOCK", &path, LOCK).await;
    }

    fn in_bins_of(&self, user: User) -> Vec<Content> {
        let is_held = |area| matches!(area, Area::Home(owner) if self.oracle.holder(owner) == user);
        let files = self.now().files.iter().filter(|(at, _)| at.is_in_bin() && is_held(at.area));
        files.flat_map(|(_, file)| &file.versions).filter_map(|it| it.content).collect()
    }

    /// Checks that all versions remain, and that the heir or the administrator can get at them.
    async fn check_nothing_is_lost(
        &self,
        departure: Departure,
        answer: &Value,
    ) -> Result<(), Fault> {
        let Departure { user, heir, is_deleted, .. } = departure;
        let area = Area::Home(user);
        let reader = heir.and_then(|_| self.oracle.unrestricted_holder(user));
        let versions = self.versions_in(area);
        let protocols = Protocol::ALL.into_iter().cycle();
        for ((place, version, content), via) in versions.iter().zip(protocols) {
            // S3 and sync clients are shown no bins.
            let via = if place.is_in_bin() { Protocol::Dav } else { via };
            let got = if let Some(reader) = reader {
                let top = self.world.top(View::Inherited(user));
                let path = format!("{top}/{}", place.names.join("/"));
                self.world.client(Actor { user: reader, via }).read(&path, version).await
            } else {
                self.world.admin(via).read(&place.to_string(), version).await
            };
            Property::Inheritance.require(got == [*content], || {
                format!("{content:?} at {place} reads as {got:?} for {reader:?}")
            })?;
        }
        let id = self.world.id(user);
        let is_ownerless = is_deleted && heir.is_none();
        let listed = self.world.administer("GET", "/a/skep/ownerless-homes", json!({})).await;
        for homes in [&listed["Homes"], &answer["Homes"]] {
            Property::Inheritance
                .require(homes.to_string().contains(&id) == is_ownerless, || {
                    format!("the homes without an owner are {homes}")
                })?;
        }
        Ok(())
    }

    /// Returns the versions in an area, except those that a policy may take at any moment.
    pub(super) fn versions_in(&self, area: Area) -> Vec<(&Place, Selector, Content)> {
        let mut all = Vec::new();
        for (place, file) in self.now().files.iter().filter(|(at, _)| at.area == area) {
            for (index, version) in file.versions.iter().enumerate() {
                let Some(content) = version.content else { continue };
                if index == 0 {
                    all.push((place, Selector::Current, content));
                } else if !self.retention.may_lack(area, content) {
                    all.push((place, Selector::Version(version.id.clone()), content));
                }
            }
        }
        all
    }

    /// The oracle is told nothing, so any change of the tree is a fault.
    pub(super) async fn restore_as_heir(&self, leaver: User) -> Played {
        let home = |snapshot: &Snapshot| {
            Vec::from_iter(
                snapshot.tree().into_iter().filter(|(at, _)| at.area == Area::Home(leaver)),
            )
        };
        let Some(then) = self.snapshots.iter().rfind(|it| home(it).len() > home(self.now()).len())
        else {
            return Ok(false);
        };
        let node = self.world.top(View::Inherited(leaver));
        let wanted = json!({"node": node, "at": instant::show(then.instant), "intoShares": true});
        let by = Actor { user: self.oracle.holder(leaver), via: Protocol::Rest };
        self.world.client(by).job("restore-instant", &wanted).await;
        Ok(true)
    }

    pub(super) async fn recover(&mut self, user: User, at: Spot, as_heir: bool) -> Played {
        let place = at.place(user);
        let Some(content) = self.oracle.last_deleted(&place) else { return Ok(false) };
        let then = self.snapshots.iter().rfind(|it| it.tree().get(&place) == Some(&content));
        let Some(then) = then.filter(|_| self.oracle.current(&place).is_none()) else {
            return Ok(false);
        };
        let through = self.oracle.unrestricted_holder(user).filter(|_| as_heir).unwrap_or(user);
        let path = OperatorPath::new(self.world, user, through, &place.names);
        let said = path.restore(self.world, then.instant).await;
        Property::Restore.require(said.as_deref() == Ok(""), || format!("{place}: {said:?}"))?;
        self.oracle.undelete(&place);
        self.recycled.remove(&content);
        Ok(true)
    }
}
