//! Undo, restores, copied links, the audit log and desktops, when a home goes to another part.

use serde_json::{Value, json};
use skep_api::service::history::restore::RestorePoint;
use skep_api::service::paths::instant;

use super::{MOVE_ROUTE, PLAN_ROUTE};
use crate::harness::now_micros;
use crate::people_fixtures::{Person, column, text_of};
use crate::sharing::leavers_past::restore;
use crate::sharing::{Office, PLAN, PLANS, changed};

const HOME: &str = "personal-files";
const INHERITED: &str = "personal-files/Files of ana";

fn now() -> RestorePoint {
    RestorePoint { at: now_micros(), into_shares: false }
}

impl Office {
    /// Returns the paths that an undo reports as moved with their home.
    async fn moved_in_undo(&self, who: &Person, since: RestorePoint, more: Value) -> Vec<String> {
        let conflicts = self.report_of_undo(who, since, more).await["Conflicts"].take();
        assert!(column(&conflicts, "/Reason").iter().all(|it| it == "HomeMoved"), "{conflicts}");
        column(&conflicts, "/Path")
    }

    async fn report_of_undo(&self, who: &Person, since: RestorePoint, more: Value) -> Value {
        let request = changed(&json!({"Since": instant::show(since.at)}), &more);
        let queued = self.node.call_as(who, "POST", "/a/skep/undo", request).await;
        let route = format!("/a/skep/undo/{}", text_of(&queued["Id"]));
        let report = async || self.node.call_as(who, "GET", &route, Value::Null).await;
        self.node.eventually("the undo", async || report().await["Status"] == "Finished").await;
        report().await
    }

    /// Lets the operator restore a path, and reads a file in the copy that this makes.
    async fn copied(&self, who: &Person, path: &str, point: RestorePoint, below: &str) -> String {
        let outcome = restore(&self.node, path, &who.login, point).await.expect("it is restored");
        let copy = outcome.destination.filter(|it| it.is_copy).expect("it is a copy").path;
        self.send(who, "GET", &format!("/dav/{copy}{below}").replace(' ', "%20")).await.text()
    }

    async fn hand_over_to(&self, heir: &str) {
        self.administer("POST", "/a/skep/user/ana/hand-over", json!({"Heir": heir})).await;
    }

    async fn sync(&self, who: &Person, folder: &str) {
        let bearer = format!("Bearer {}", who.token);
        let headers =
            [("authorization", bearer.as_str()), ("user-agent", "mirall/3.16.7"), ("depth", "1")];
        let url = format!("/remote.php/webdav/{folder}");
        assert_eq!(self.node.visit("PROPFIND", &url, &headers, "").await.status, 207, "{folder}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn damage_from_before_two_moves_is_reported_and_restored() {
    let office = Office::grown().await;
    let worker = office.node.start_worker();
    let Office { ana, bob, .. } = &office;
    let cell = office.cell(&[(&bob.id, "rw")]).await;
    office.write("personal-files/gone.txt", "gone").await;
    let first = now();
    assert_eq!(office.on_plan(bob, "PUT", &cell).await, 204);
    let nodes = json!({"Nodes": [{"Path": "personal-files/gone.txt"}], "RemovePermanently": true});
    office.call("POST", "/a/tree/delete", nodes).await;
    let until = instant::show(now_micros());
    office.spread_home("ana").await;
    office.write("personal-files/later.txt", "later").await;
    let second = now();
    assert!(office.moved_in_undo(ana, second, json!({})).await.is_empty());
    office.spread_home("ana").await;

    assert_eq!(office.moved_in_undo(ana, first, json!({"Until": until})).await, [HOME]);
    let in_plans = json!({"By": "bob", "Path": PLANS, "DryRun": true});
    assert_eq!(office.moved_in_undo(ana, first, in_plans).await, [PLANS]);
    assert_eq!(office.moved_in_undo(bob, first, json!({})).await, [cell.slug.as_str()]);
    let admin = office.node.admin().await;
    assert!(office.moved_in_undo(&admin, first, json!({})).await.is_empty());

    assert_eq!(office.copied(ana, PLAN, first, "").await, "the plan");
    assert_eq!(office.copied(ana, HOME, first, "/gone.txt").await, "gone");
    assert_eq!(office.copied(ana, HOME, second, "/later.txt").await, "later");
    office.hand_over_to("bob").await;
    assert_eq!(office.copied(bob, INHERITED, first, "/gone.txt").await, "gone");
    worker.stop().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_undo_in_all_homes_reports_the_new_files_that_a_move_has_put_out_of_reach() {
    let office = Office::grown().await;
    let worker = office.node.start_worker();
    let since = now();
    office.write("personal-files/new.txt", "new").await;
    office.write("personal-files/deleted.txt", "deleted").await;
    let deleted = office.send(&office.ana, "DELETE", "/dav/personal-files/deleted.txt").await;
    assert_eq!(deleted.status, 204);
    office.spread_home("ana").await;

    let admin = office.node.admin().await;
    for is_preview in [true, false] {
        let wanted = json!({"By": "ana", "RecycleNew": true, "DryRun": is_preview});
        let report = office.report_of_undo(&admin, since, wanted).await;
        assert_eq!(report["ConflictCount"], 1, "{report}");
    }
    worker.stop().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn links_the_audit_log_and_undo_follow_a_hand_over_and_a_move() {
    let office = Office::spread().await;
    let worker = office.node.start_worker();
    let bob = &office.bob;
    let old_ids = [office.uuid(PLANS).await, office.uuid(PLAN).await];
    let link = format!("/a/skep/path/{}", old_ids[1]);
    assert_eq!(office.send(bob, "GET", &link).await.status, 404);
    let before = now();
    office.hand_over_to("bob").await;
    assert_eq!(office.moved_in_undo(bob, before, json!({})).await, [INHERITED]);
    office.spread_home("bob").await;

    let plan = format!("{INHERITED}/plans/plan.txt");
    assert_eq!(office.send(bob, "GET", &link).await.json()["Path"], plan);
    let eve = office.node.person("eve").await;
    assert_eq!(office.send(&eve, "GET", &link).await.status, 404);
    for (path, old_id) in [format!("{INHERITED}/plans"), plan].iter().zip(old_ids) {
        let stat = format!("/a/tree/stat/{}", path.replace(' ', "%20"));
        let id = text_of(&office.send(bob, "GET", &stat).await.json()["Node"]["Uuid"]);
        assert_ne!(id, old_id);
        let query = json!({"Query": format!("+Item:{id} +Item:{old_id} +UserName:ana")});
        let lines = office.administer("POST", "/a/log/audit", query).await["Logs"].take();
        assert!(column(&lines, "/Action").iter().any(|it| it == "write-file"), "{path}: {lines}");
    }
    worker.stop().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_mass_change_in_a_moved_home_is_announced() {
    let office = Office::grown().await;
    let worker = office.node.start_worker();
    let admin = office.node.admin().await;
    let cy = office.node.person("cy").await;
    let cell = office.cell(&[(&office.bob.id, "rw"), (&cy.id, "rw")]).await;
    for file in 0..20 {
        office.write(&format!("{PLANS}/a/b/{file}"), "text").await;
    }
    office.spread_home("ana").await;
    let folder = format!("/dav/{}/a", cell.slug);
    for file in 0..20 {
        let sent = office.send(&office.bob, "PUT", &format!("{folder}/b/{file}")).await;
        assert_eq!(sent.status, 204);
    }
    assert_eq!(office.send(&cy, "DELETE", &folder).await.status, 204);
    let told_of = async || {
        let inbox = office.node.call_as(&admin, "POST", "/a/activity/stream", json!({})).await;
        column(&inbox["items"], "/actor/id")
    };
    office.node.eventually("both notices", async || told_of().await.len() == 2).await;
    assert!(told_of().await.iter().all(|login| login == "bob" || login == "cy"));
    worker.stop().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_home_that_a_desktop_knows_by_hashed_ids_moves_only_by_force() {
    let office = Office::grown().await;
    let admin = office.node.admin().await;
    let cy = office.node.person("cy").await;
    let dan = office.node.person("dan").await;
    let cell = office.cell(&[(&office.bob.id, "rw"), (&cy.id, "r"), (&dan.id, "r")]).await;
    for login in ["ana", "bob", "cy"] {
        let route = format!("/a/skep/user/{login}/sync-layout");
        office.administer("PUT", &route, json!({"Top": "workspaces"})).await;
    }
    // These desktops have lasting ids: Dan's by its layout, and Ana's in her own workspace.
    office.sync(&dan, "").await;
    office.sync(&office.ana, "").await;
    let request = office.planned_move("ana").await;
    assert!(request["To"].is_string());

    office.sync(&office.bob, "").await;
    office.sync(&cy, &cell.slug).await;
    let plan = office.administer("POST", PLAN_ROUTE, json!({"Datasource": "personal"})).await;
    assert_eq!(plan["Skipped"], json!([{"Login": "ana", "SyncedBy": ["bob", "cy"]}]));
    let moved = column(&plan["Moves"], "/Login");
    assert!(!moved.is_empty() && moved.iter().all(|login| login != "ana"), "{moved:?}");
    assert_eq!(office.node.status_as(&admin, "POST", MOVE_ROUTE, request.clone()).await, 409);

    let forced = json!({"Datasource": "personal", "Login": "ana", "Force": true});
    assert_eq!(office.administer("POST", PLAN_ROUTE, forced).await["Total"], 1);
    office.administer("POST", MOVE_ROUTE, changed(&request, &json!({"Force": true}))).await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_preview_of_a_hand_over_names_the_desktops_with_hashed_ids() {
    let office = Office::spread().await;
    office.cell(&[(&office.bob.id, "rw")]).await;
    let synced_by = async |choice: &str| {
        let route = format!("/a/skep/user/ana/hand-over?{choice}");
        office.administer("GET", &route, Value::Null).await["SyncedBy"].take()
    };
    office.administer("PUT", "/a/skep/user/bob/sync-layout", json!({"Top": "workspaces"})).await;
    assert!(synced_by("heir=bob").await.is_null());
    office.sync(&office.bob, "").await;
    assert_eq!(synced_by("heir=bob").await, json!(["bob"]));
    assert!(synced_by("shares=end").await.is_null());
    office.close().await;
}
