//! Shares show and allow the same after their home has moved. The random test across protocols
//! covers the usual steps, and these tests those that it cannot draw.

use std::time::Duration;

use futures_util::future::join;
use serde_json::{Value, json};
use skep_metadata::wire::meta::v1::{CancelJob, Command, JobCommand, command, job_command};
use skep_placement::ids::{DatasourceId, GroupId, RecordId};
use tokio::time::{Instant, sleep};

use super::MOVE_ROUTE;
use crate::people_fixtures::{Person, column};
use crate::shares::TestShare;
use crate::sharing::{Office, PLAN, PLANS, card_path};

const RESUME: &str = "/a/skep/share/resume";

impl Office {
    async fn permit(&self, login: &str, slug: &str, permission: &str) {
        let grant = json!({"Login": login, "Workspace": slug, "Permission": permission});
        self.administer("PUT", "/a/skep/grant", grant).await;
    }

    async fn show_all_homes(&self) {
        let top = json!({"RootNodes": {"all": {"Path": "personal/"}}, "AllowOverlap": true});
        self.administer("PUT", "/a/workspace/homes", top).await;
    }

    async fn move_entry(&self, who: &Person, from: &str, to: &str) {
        let bearer = format!("Bearer {}", who.token);
        let target = format!("/dav/{to}");
        let headers = [("authorization", bearer.as_str()), ("destination", target.as_str())];
        let moved = self.node.visit("MOVE", &format!("/dav/{from}"), &headers, "").await;
        assert!(moved.status.is_success(), "{}", moved.text());
    }

    /// Stops a move of Ana's home once it has closed the home and `is_due` holds, and repeats it.
    async fn spread_home_interrupted(&self, is_due: impl Fn() -> bool) {
        let Self { node, ana, .. } = self;
        let old_part = node.home_group(&ana.id);
        let mut request = self.planned_move("ana").await;
        let deadline = Instant::now() + Duration::from_secs(60);
        let stopping = async {
            while node.home_group(&ana.id) == old_part && Instant::now() < deadline {
                let part = node.metadata.system_stale().datasource(DatasourceId(old_part.0));
                let closed = part.ok().flatten().expect("a part").closed_homes.pop();
                if let Some(closed) = closed.filter(|_| is_due()) {
                    let what = Some(job_command::What::Cancel(CancelJob { job: closed.job }));
                    let what = Some(command::What::Job(JobCommand { what }));
                    let cancel = Command { what, ..Command::default() };
                    let _may_be_late =
                        node.metadata.propose(GroupId::SYSTEM, cancel, deadline).await;
                    return;
                }
                sleep(Duration::from_millis(1)).await;
            }
        };
        let admin = node.admin().await;
        join(node.status_as(&admin, "POST", MOVE_ROUTE, request.clone()), stopping).await;
        while request["Job"] != "" {
            request["Job"] =
                self.administer("POST", MOVE_ROUTE, request.clone()).await["Job"].take();
        }
        assert_ne!(node.home_group(&ana.id), old_part, "the home has not moved");
    }

    /// Renews the sessions of Bob and the administrator, after the clock has skipped their end.
    async fn signed_in_again(mut self) -> Self {
        self.node.admin_session.take();
        self.bob.token = self.node.session_of("bob").await;
        self
    }

    /// Counts the versions of a file that Bob sees in a cell.
    async fn versions_for_bob(&self, cell: &TestShare, name: &str) -> usize {
        let wanted = json!({"NodePaths": [format!("{}/{name}", cell.slug)], "Versions": true});
        let found = self.node.call_as(&self.bob, "POST", "/a/tree/stats", wanted).await;
        column(&found["Nodes"], "/Etag").len()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_bin_that_has_entered_a_cell_keeps_its_secrets() {
    let office = Office::grown().await;
    let worker = office.node.start_worker();
    let Office { node, ana, bob } = &office;
    let cell = office.cell(&[(&bob.id, "r")]).await;
    office.write("personal-files/own/diary", "private").await;
    let own = node.create_cell(&ana.token, "Own", &["personal-files/own"], &[]).await;
    assert_eq!(office.send(ana, "DELETE", &format!("/dav/{}/diary", own.slug)).await.status, 204);
    office.save(&format!("{}/recycle_bin/put", own.slug), "private").await;
    let made = format!("/dav/{}/recycle_bin/made", own.slug);
    assert_eq!(office.send(ana, "MKCOL", &made).await.status, 201);
    office.save(&format!("{}/recycle_bin/made/put", own.slug), "private").await;
    office.relocate("personal-files/own", &format!("{PLANS}/own")).await;
    let part_of_cell = || {
        let found = node.metadata.system_stale().workspace_by_slug(&cell.slug);
        found.ok().flatten().expect("a cell").roots[0].datasource
    };
    for moves in 0..4 {
        let before = part_of_cell();
        match moves {
            0 => {}
            1 => office.spread_home("ana").await,
            2 => office.spread_home_interrupted(|| true).await,
            _ => office.spread_home_interrupted(|| part_of_cell() != before).await,
        }
        assert_eq!(office.on_plan(bob, "GET", &cell).await, 200, "after {moves} moves");
        for name in ["diary", "put", "made/put"] {
            let read = async |who, top: &str| {
                office.send(who, "GET", &format!("/dav/{top}/own/recycle_bin/{name}")).await.status
            };
            assert_eq!(read(bob, &cell.slug).await, 404, "{name} after {moves} moves");
            assert_eq!(read(ana, PLANS).await, 200, "{name} after {moves} moves");
        }
    }
    worker.stop().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rule_on_paths_hides_only_the_past_of_a_folder_that_has_moved() {
    let office = Office::grown().await;
    let worker = office.node.start_worker();
    let Office { node, ana, bob } = &office;
    let wandering = office.cell(&[(&bob.id, "r")]).await;
    for folder in ["vault", "old/stays", "old/one"] {
        office.write(&format!("personal-files/{folder}/file"), "first").await;
    }
    let members = [(bob.id.as_str(), "r")];
    let staying = node.create_cell(&ana.token, "Stays", &["personal-files/old/stays"], &members);
    let staying = staying.await;
    let single = node.create_cell(&ana.token, "One", &["personal-files/old/one/file"], &members);
    let single = single.await;
    for folder in ["stays", "one"] {
        office.save(&format!("personal-files/old/{folder}/file"), "second").await;
    }
    office.relocate("personal-files/old", "common-files/old").await;
    office.relocate("common-files/old", "personal-files/old").await;
    office.relocate(PLANS, "personal-files/vault/plans").await;
    for text in ["secret", "redacted"] {
        office.save("personal-files/vault/plans/plan.txt", text).await;
    }
    office.relocate("personal-files/vault/plans", PLANS).await;
    let options = json!({"matches": ".*/vault/.*"}).to_string();
    let rule = json!({
        "effect": "deny", "subjects": ["user:bob"], "resources": ["acl"], "actions": ["read"],
        "conditions": {"NodeMetaPath": {"type": "StringMatchCondition", "jsonOptions": options}},
    });
    let policy = json!({"Uuid": "vault", "ResourceGroup": "acl", "Policies": [rule]});
    office.administer("PUT", "/a/policy", policy).await;
    for moves in 0..3 {
        if moves > 0 {
            office.spread_home("ana").await;
        }
        assert_eq!(office.versions_for_bob(&wandering, "plan.txt").await, 1, "{moves} moves");
        for cell in [&staying, &single] {
            assert_eq!(office.versions_for_bob(cell, "file").await, 2, "{moves} moves");
        }
    }
    worker.stop().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_time_outside_a_granted_folder_stays_hidden() {
    let office = Office::grown().await;
    let worker = office.node.start_worker();
    let Office { node, ana, bob } = &office;
    let admin = node.admin().await;
    office.show_all_homes().await;
    office.permit(&admin.login, "homes", "rw").await;
    let [outside, granted] = ["plans", "granted"].map(|name| format!("homes/{}/{name}", ana.id));
    office.write("personal-files/granted/file", "text").await;
    let folder = office.uuid("personal-files/granted").await;
    let homes = node.metadata.system_stale().workspace_by_slug("homes");
    let homes = RecordId::try_from(&homes.ok().flatten().expect("a workspace").id[..]);
    let row = json!({
        "RoleID": ana.id, "WorkspaceID": homes.expect("an id").to_string(), "NodeID": folder,
        "Action": {"Name": "read", "Value": "1"},
    });
    office.administer("PUT", "/a/acl", row).await;
    let inside = format!("{granted}/plans");
    office.move_entry(&admin, &outside, &inside).await;
    let cell = node.create_cell(&ana.token, "Plans", &[&inside], &[(&bob.id, "r")]).await;
    office.move_entry(&admin, &inside, &outside).await;
    office.save(PLAN, "redacted").await;
    office.move_entry(&admin, &outside, &inside).await;
    assert_eq!(office.versions_for_bob(&cell, "plan.txt").await, 1);
    node.skip_seconds(3_601).await;
    let office = office.signed_in_again().await;
    office.spread_home("ana").await;
    assert_eq!(office.versions_for_bob(&cell, "plan.txt").await, 1);
    worker.stop().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_namesake_of_the_shared_folder_stays_outside() {
    let office = Office::grown().await;
    let worker = office.node.start_worker();
    let admin = office.node.admin().await;
    // The new folder takes over the lineage of the restricted one whose name it gets.
    office.deny(&admin, PLANS).await;
    let former = office.uuid(PLANS).await;
    office.relocate(PLANS, "personal-files/aside").await;
    assert_eq!(office.send(&office.ana, "MKCOL", &format!("/dav/{PLANS}")).await.status, 201);
    assert_eq!(office.uuid(PLANS).await[..23], former[..23]);
    let cell = office.cell(&[(&office.bob.id, "r")]).await;
    office.save("personal-files/aside/plan.txt", "redacted").await;
    office.relocate("personal-files/aside/plan.txt", &format!("{PLANS}/new.txt")).await;
    assert_eq!(office.versions_for_bob(&cell, "new.txt").await, 1);
    office.node.skip_seconds(3_601).await;
    let office = office.signed_in_again().await;
    office.spread_home("ana").await;
    assert_eq!(office.versions_for_bob(&cell, "new.txt").await, 1);
    worker.stop().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_share_keeps_its_workspace_and_is_resumed_once_it_has_lost_that() {
    let office = Office::grown().await;
    let worker = office.node.start_worker();
    let Office { node, ana, bob } = &office;
    office.show_all_homes().await;
    office.permit("ana", "homes", "r").await;
    let own = office.cell(&[(&bob.id, "rw")]).await;
    let from_above = office.link(&format!("homes/{}/plans", ana.id), json!({})).await;
    office.permit("ana", "personal-files", "").await;
    office.spread_home("ana").await;
    assert_eq!(office.on_plan(bob, "GET", &own).await, 404);
    assert_eq!(office.stranger("GET", &from_above, "/dav/plan.txt").await.status, 200);

    office.permit("ana", "homes", "").await;
    let resume =
        async || node.status_as(ana, "POST", RESUME, json!({"Uuid": from_above.uuid})).await;
    assert_eq!(resume().await, 409, "she cannot open it anywhere");
    office.permit("ana", "personal-files", "rw").await;
    let in_cell = format!("/dav/{}/plan.txt", own.slug);
    assert_eq!(node.status_as(bob, "PUT", &in_cell, json!(2)).await, 204);
    assert_eq!(office.stranger("GET", &from_above, "/dav/plan.txt").await.status, 404);
    assert_eq!(resume().await, 200);
    assert_eq!(office.stranger("GET", &from_above, "/dav/plan.txt").await.text(), "2");
    worker.stop().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hand_over_keeps_a_workspace_above_the_homes() {
    let office = Office::spread().await;
    let worker = office.node.start_worker();
    office.show_all_homes().await;
    let top = json!({"RootNodes": {"all": {"Path": "personal/"}}, "AllowOverlap": true});
    office.administer("PUT", "/a/workspace/desk", top).await;
    for login in ["ana", "bob"] {
        office.permit(login, "desk", "rw").await;
    }
    let link = office.link(&format!("desk/{}/plans", office.ana.id), json!({})).await;
    let choice = json!({"Heir": "bob", "KeepLinks": true});
    office.administer("POST", "/a/skep/user/ana/hand-over", choice).await;
    assert_eq!(office.stranger("GET", &link, "/dav/plan.txt").await.text(), "the plan");
    worker.stop().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hand_over_to_another_part_keeps_the_versions_in_a_cell() {
    let office = Office::spread().await;
    let worker = office.node.start_worker();
    let Office { node, ana, bob } = &office;
    let mut heir = node.person("heir").await;
    for number in 0..8 {
        office.send(&heir, "MKCOL", "/dav/personal-files/own").await;
        if node.home_group(&heir.id) == node.home_group(&ana.id) {
            heir = node.person(&format!("heir{number}")).await;
        }
    }
    assert_ne!(node.home_group(&heir.id), node.home_group(&ana.id));
    let cell = office.cell(&[(&bob.id, "rw")]).await;
    office.save(PLAN, "2").await;
    office.save(PLAN, "3").await;
    let before = office.versions_for_bob(&cell, "plan.txt").await;
    assert!(before > 1);
    for text in ["1", "2"] {
        office.save(&format!("{PLANS}/left.txt"), text).await;
    }
    office.move_entry(ana, &format!("{PLANS}/left.txt"), "common-files/left.txt").await;
    office.administer("POST", "/a/skep/user/ana/hand-over", json!({"Heir": heir.login})).await;
    assert_eq!(office.versions_for_bob(&cell, "plan.txt").await, before);
    let wanted = json!({"NodePaths": ["common-files/left.txt"], "Versions": true});
    for (reader, count) in [(bob, 2), (&node.person("carl").await, 1)] {
        let found = node.call_as(reader, "POST", "/a/tree/stats", wanted.clone()).await;
        assert_eq!(column(&found["Nodes"], "/Etag").len(), count, "{}", reader.login);
    }
    worker.stop().await;
    office.close().await;
}

/// Release 0.3.0 left shares in the same state if their owner lacked access during the move.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_share_that_knows_only_a_former_home_stays_ended_until_it_is_resumed() {
    let office = Office::grown().await;
    let worker = office.node.start_worker();
    let Office { node, ana, bob } = &office;
    let admin = node.admin().await;
    office.show_all_homes().await;
    office.permit(&admin.login, "homes", "rw").await;
    assert_eq!(office.send(bob, "MKCOL", "/dav/personal-files/own").await.status, 201);
    let cell = office.cell(&[(&bob.id, "r")]).await;
    let [home, away] = [ana, bob].map(|who| format!("homes/{}/plans", who.id));
    office.move_entry(&admin, &home, &away).await;
    office.spread_home("ana").await;
    office.move_entry(&admin, &away, &home).await;
    office.spread_home("ana").await;
    assert_eq!(office.on_plan(bob, "GET", &cell).await, 404);

    let card = office.call("GET", &card_path(&cell), Value::Null).await;
    assert_eq!(column(&card["Resumable"], "/Path"), [PLANS]);
    office.call("POST", RESUME, json!({"Uuid": cell.uuid})).await;
    assert_eq!(office.on_plan(bob, "GET", &cell).await, 200);

    let options = json!({"matches": "^plan.txt$"}).to_string();
    let link = office.link(PLAN, json!({})).await;
    let rule = json!({
        "effect": "deny", "subjects": ["user:ana"], "resources": ["acl"], "actions": ["read"],
        "conditions": {"NodeMetaName": {"type": "StringMatchCondition", "jsonOptions": options}},
    });
    let policy = json!({"Uuid": "names", "ResourceGroup": "acl", "Policies": [rule]});
    office.administer("PUT", "/a/policy", policy).await;
    assert_eq!(node.status_as(ana, "POST", RESUME, json!({"Uuid": link.uuid})).await, 409);
    worker.stop().await;
    office.close().await;
}
