//! The steps that change rights, free space or move the clock.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::handed_shares::Watched;
use super::{Played, Player};
use crate::across_protocols::checks::Property;
use crate::across_protocols::checks::readers::Entrance;
use crate::across_protocols::oracle::Reader;
use crate::across_protocols::places::{Area, BANNED_NAME, BIN, Place, Spot, View};
use crate::across_protocols::protocols::{Protocol, elements};
use crate::across_protocols::steps::{Actor, Pause, User};
use crate::people_fixtures::new_uuid;
use crate::shares::{TestShare, cell_request, link_request};

impl Player<'_> {
    pub(super) async fn share(&mut self, user: User, at: Spot, member: Option<User>) -> Played {
        let client = self.world.client(Actor { user, via: Protocol::Rest });
        let path = self.world.path(at);
        let answer = if let Some(member) = member {
            let label = format!("Share {}", self.entrances.len());
            let cell = cell_request(&label, &[&path], &[(&self.world.id(member), "r")]);
            client.rest("PUT", "/a/share/cell", &cell).await
        } else {
            client.rest("PUT", "/a/share/link", &link_request(&path, &["Download"])).await
        };
        if !answer.status.is_success() {
            return Ok(false);
        }
        let share = TestShare::of(&answer);
        let id = self.oracle.share(&at.place(user), user, Vec::from_iter(member));
        let entrance = match member {
            Some(member) => Entrance { reader: Reader::User(member), top: share.slug },
            None => Entrance { reader: Reader::Visitor(id), top: share.url },
        };
        self.entrances.push(entrance.clone());
        let item = self.now().ids.get(&at.place(user)).cloned().unwrap_or_default();
        let is_file = at.name.is_file();
        self.watched.push(Watched { id, uuid: share.uuid, item, entrance, is_file });
        Ok(true)
    }

    pub(super) async fn deny(&mut self, place: &Place, whom: User) -> Played {
        let role = self.world.id(whom);
        self.add_denial(place, &role, &[whom]).await
    }

    pub(super) async fn deny_role(&mut self, place: &Place, members: [User; 2]) -> Played {
        let role = new_uuid();
        self.world.administer("PUT", &format!("/a/role/{role}"), json!({"Label": role})).await;
        for user in members {
            let roles = self.roles.entry(user).or_default();
            roles.push(role.clone());
            let roles = Vec::from_iter(roles.iter().map(|id| json!({"Uuid": id})));
            let url = format!("/a/user/roles/{}", user.login());
            self.world.administer("PUT", &url, json!({"Roles": roles})).await;
        }
        self.add_denial(place, &role, &members).await
    }

    pub(super) fn denials_of(&self, user: User) -> BTreeSet<String> {
        self.denials.get(&user).cloned().unwrap_or_default()
    }

    async fn add_denial(&mut self, place: &Place, role: &str, members: &[User]) -> Played {
        let Some(uuid) = self.world.uuid(place).await else { return Ok(false) };
        self.world.deny(role, &uuid).await;
        self.denied(place, &uuid, members);
        Ok(true)
    }

    pub(super) async fn ban_folder(&mut self, place: &Place, whom: User) -> Played {
        let Some(uuid) = self.world.uuid(place).await else { return Ok(false) };
        self.add_rule(whom, &format!("acl:{uuid}"), json!({})).await;
        self.denied(place, &uuid, &[whom]);
        Ok(true)
    }

    pub(super) async fn ban_name(&mut self, whom: User) -> Played {
        let options = json!({"matches": format!("^{BANNED_NAME}")}).to_string();
        let condition = json!({"type": "StringMatchCondition", "jsonOptions": options});
        self.add_rule(whom, "acl", json!({"NodeMetaName": condition})).await;
        self.oracle.ban_name(whom);
        Ok(true)
    }

    async fn add_rule(&self, whom: User, resource: &str, conditions: Value) {
        let rule = json!({
            "effect": "deny",
            "subjects": [format!("user:{}", whom.login())],
            "resources": [resource],
            "actions": ["read", "write", "upload"],
            "conditions": conditions,
        });
        let group = json!({"Uuid": new_uuid(), "ResourceGroup": "acl", "Policies": [rule],
            "EvenOnFile": true});
        self.world.administer("PUT", "/a/policy", group).await;
    }

    /// Records an acknowledged denial.
    fn denied(&mut self, place: &Place, uuid: &str, members: &[User]) {
        for &whom in members {
            self.denials.entry(whom).or_default().insert(uuid.to_owned());
            self.oracle.deny(place, whom);
            for upload in &mut self.uploads {
                upload.opening.deny(place, whom);
            }
        }
    }

    /// Changes an access while the user's desktop client syncs.
    pub(super) async fn set_access(&mut self, user: User, view: View, is_open: bool) -> Played {
        if user == User::Ana && view == View::Cell {
            return Ok(false);
        }
        let desktop = self.world.client(Actor { user, via: Protocol::Desktop });
        let slug = self.world.top(view);
        let is_listed = async || {
            let listed = elements(&desktop.dav("PROPFIND", "", "").await, "href");
            listed.iter().any(|href| href.trim_end_matches('/') == desktop.dav_url(&slug))
        };
        let was_listed = is_listed().await;
        self.world.set_access(user, view, is_open).await;
        self.oracle.set_access(user, view, is_open);
        if was_listed {
            Property::Stub.require(is_listed().await, || format!("{slug} is no longer listed"))?;
            let status = desktop.dav("PROPFIND", &slug, "").await.status.as_u16();
            let expected = if is_open { 207 } else { 403 };
            Property::Stub.require(status == expected, || format!("{slug} answers {status}"))?;
        }
        Ok(true)
    }

    pub(super) async fn suspend(&mut self, user: User, is_suspended: bool) -> Played {
        self.world.set_suspended(user, is_suspended).await;
        self.oracle.set_suspended(user, is_suspended);
        Ok(true)
    }

    pub(super) async fn empty_bins(&mut self) -> Played {
        let roots = Area::all().map(|area| Place::new(area, ""));
        // The cell's bin comes first, because it is deleted into that of its home.
        for root in std::iter::once(View::Cell.root(User::Ana)).chain(roots) {
            self.world.admin(Protocol::Dav).delete(&format!("{root}/{BIN}")).await;
        }
        self.recycled.clear();
        self.retention.empty_bins();
        Ok(true)
    }

    pub(super) async fn prune(&mut self) -> Played {
        let periods = json!([{"IntervalStart": "0", "MaxNumber": 0}]);
        let policy = json!({"KeepPeriods": periods, "KeepAllSeconds": 86_400});
        self.world.administer("POST", "/a/config/versioning/one-day", policy).await;
        for datasource in ["pydiods1", "personal"] {
            let url = format!("/a/config/datasource/{datasource}");
            self.world.administer("POST", &url, json!({"VersioningPolicyName": "one-day"})).await;
        }
        self.retention.set_policy();
        self.world.let_sweep_run().await;
        Ok(true)
    }

    pub(super) async fn purge(&mut self) -> Played {
        // Afterwards the purge would excuse what had been lost before it.
        self.check_past().await?;
        for datasource in ["pydiods1", "personal", "buckets"] {
            self.world.purge(datasource).await;
        }
        self.retention.purge();
        Ok(true)
    }

    pub(super) async fn wait(&mut self, pause: Pause) -> Played {
        self.world.node.skip_seconds(pause.seconds()).await;
        if pause == Pause::TwoDays {
            self.retention.pass_days();
            self.world.let_sweep_run().await;
        }
        Ok(true)
    }
}
