//! Colleagues whose homes are in different parts of a spread datasource.

use futures_util::future::join_all;
use serde_json::{Value, json};
use skep_api::app::AppOptions;
use skep_metadata::keys::LimitsKey;
use skep_metadata::state::read;
use skep_metadata::system_view::JobFilter;
use skep_metadata::wire::meta::v1::{PutWorkspace, WorkspaceCommand, command, workspace_command};
use skep_placement::ids::GroupId;
use tokio::time::{Duration, Instant};

use super::{Office, PLAN, PLANS};
use crate::harness::Node;
use crate::people_fixtures::{Person, column};

impl Office {
    pub(super) async fn spread() -> Self {
        let node = Node::start_unspread(AppOptions::default()).await;
        node.spread().await;
        let office = Self::on(node).await;
        assert_ne!(
            office.node.home_group(&office.ana.id),
            office.node.home_group(&office.bob.id),
            "the homes share a part"
        );
        office
    }

    /// Writes a file of 1,000 bytes, and returns the status.
    async fn put_kilobyte(&self, who: &Person, name: String) -> u16 {
        let path = format!("/dav/personal-files/{name}");
        self.node.status_as(who, "PUT", &path, json!("x".repeat(998))).await
    }

    /// Sets the quota of the datasource, and waits until the parts of both homes enforce it.
    async fn limit_datasource(&self, bytes: u64) {
        let quota = json!({"StorageConfiguration": {"skep:quota_bytes": bytes.to_string()}});
        self.administer("POST", "/a/config/datasource/personal", quota).await;
        for who in [&self.ana, &self.bob] {
            let group = self.node.home_group(&who.id);
            let is_known = async || {
                let deadline = Instant::now() + Duration::from_secs(30);
                let state = self.node.metadata.snapshot(group, deadline).await.expect("a replica");
                let limits = read::get(state.as_ref(), &LimitsKey {}).expect("it can be read");
                limits.unwrap_or_default().stored_bytes_max == bytes
            };
            self.node.eventually("the quota", is_known).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn existing_homes_stay_and_clients_see_no_parts() {
    let office = Office::unspread().await;
    office.node.spread().await;
    let (admin, eva) = (office.node.admin().await, office.node.person("eva").await);
    assert_ne!(office.node.home_group(&eva.id), office.node.home_group(&office.ana.id));
    let cell = office.cell(&[(&eva.id, "r")]).await;
    assert_eq!(office.on_plan(&eva, "GET", &cell).await, 200);
    let listed = office.administer("GET", "/a/config/datasource", Value::Null).await;
    assert_eq!(column(&listed["DataSources"], "/Name"), ["pydiods1", "personal"]);
    assert_eq!(office.send(&admin, "GET", "/a/config/datasource/personal.2").await.status, 404);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_closed_name_moves_with_its_home() {
    let mut office = Office::spread().await;
    let _jobs = office.node.start_worker();
    let Office { node, ana, bob, .. } = &office;
    let cell = office.cell(&[(&bob.id, "r")]).await;
    let stat = node.call_as(ana, "GET", &format!("/a/tree/stat/{PLAN}"), Value::Null).await;
    let action = json!({"Name": "deny", "Value": "1"});
    let row = json!({"RoleID": bob.id, "NodeID": stat["Node"]["Uuid"], "Action": action,
        "EvenOnFile": true});
    office.administer("PUT", "/a/acl", row).await;
    assert_eq!(office.send(ana, "DELETE", &format!("/dav/{PLAN}")).await.status, 204);
    node.skip_seconds(3_700).await;
    office.node.admin_session.take();
    office.bob.token = office.node.session_of("bob").await;
    let Office { node, ana, bob, .. } = &office;
    let old_part = node.home_group(&ana.id);
    let asked = json!({"Datasource": "personal", "Login": ana.login, "Again": true});
    let plan = office.administer("POST", "/a/skep/spread/plan", asked).await;
    let mut request = json!({"Login": ana.login, "To": plan["Moves"][0]["To"]});
    while request["Job"] != "" {
        let mut state = office.administer("POST", "/a/skep/spread/move", request.clone()).await;
        request["Job"] = state["Job"].take();
    }
    assert_ne!(node.home_group(&ana.id), old_part);
    assert_eq!(node.status_as(ana, "PUT", &format!("/dav/{PLAN}"), json!("new")).await, 201);
    assert_eq!(office.on_plan(ana, "GET", &cell).await, 200);
    assert_eq!(office.on_plan(bob, "GET", &cell).await, 404);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_denial_of_the_datasource_holds_in_every_part() {
    let office = Office::spread().await;
    let cell = office.cell(&[(&office.bob.id, "r")]).await;
    assert_eq!(office.on_plan(&office.bob, "GET", &cell).await, 200);
    let action = json!({"Name": "deny", "Value": "1"});
    let row = json!({"RoleID": office.bob.id, "NodeID": "DATASOURCE:personal", "Action": action});
    office.administer("PUT", "/a/acl", row).await;
    assert_eq!(office.on_plan(&office.bob, "GET", &cell).await, 404);
    assert_eq!(office.put_kilobyte(&office.bob, "own".to_owned()).await, 404);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_parts_fill_one_quota_exactly() {
    let office = Office::spread().await;
    office.limit_datasource(10_500).await;
    let mut writes = Vec::new();
    for number in 0..16 {
        let who = if number % 4 == 0 { &office.bob } else { &office.ana };
        writes.push(office.put_kilobyte(who, number.to_string()));
    }
    let mut statuses = join_all(writes).await;
    statuses.sort_unstable();
    assert_eq!(statuses, [vec![201; 10], vec![507; 6]].concat());
    office.limit_datasource(11_500).await;
    assert_eq!(office.put_kilobyte(&office.bob, "last".to_owned()).await, 201);
    assert_eq!(office.put_kilobyte(&office.ana, "last".to_owned()).await, 507);
    office.limit_datasource(0).await;
    assert_eq!(office.put_kilobyte(&office.ana, "last".to_owned()).await, 201);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_part_loses_the_room_that_another_is_given() {
    let office = Office::spread().await;
    office.limit_datasource(10_500).await;
    assert_eq!(office.put_kilobyte(&office.bob, "first".to_owned()).await, 201);
    for number in 0..9 {
        assert_eq!(office.put_kilobyte(&office.ana, number.to_string()).await, 201);
    }
    assert_eq!(office.put_kilobyte(&office.bob, "second".to_owned()).await, 507);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hand_over_takes_shares_and_bins_to_the_part_of_the_heir() {
    let office = Office::spread().await;
    let (worker, eva) = (office.node.start_worker(), office.node.person("eva").await);
    let cell = office.cell(&[(&eva.id, "rw")]).await;
    let link = office.link(PLANS, json!({})).await;
    office.write("personal-files/plans/old.txt", "old").await;
    let deleted = office.send(&eva, "DELETE", &format!("/dav/{}/old.txt", cell.slug)).await;
    assert_eq!(deleted.status, 204);
    let feed = format!("/a/changes?workspace={}", cell.slug);
    let before = office.send(&eva, "GET", &feed).await.json();
    for _ in 0..2 {
        let choice = json!({"Heir": "bob", "KeepLinks": true});
        office.administer("POST", "/a/skep/user/ana/hand-over", choice).await;
    }
    assert_eq!(office.node.names(&office.bob.token, "personal-files").await, ["Files of ana"]);
    assert_eq!(office.on_plan(&eva, "GET", &cell).await, 200);
    let resumed = |position: &Value| format!("{feed}&position={}", position.as_str().unwrap());
    let gone = office.send(&eva, "GET", &resumed(&before["Position"])).await;
    assert_eq!(gone.status, 410, "a position of the former part was accepted");
    let anew = resumed(&gone.json()["Meta"]["position"]);
    assert_eq!(office.send(&eva, "GET", &anew).await.status, 200);
    let page = office.stranger("GET", &link, "").await;
    assert!(page.status == 200 && !page.text().contains("recycle_bin"), "{}", page.text());
    let recycled = json!({"Nodes": [{"Path": format!("{}/recycle_bin/old.txt", cell.slug)}]});
    office.node.call_as(&eva, "POST", "/a/tree/restore", recycled).await;
    let restored = "/dav/personal-files/Files%20of%20ana/plans/old.txt";
    assert_eq!(office.send(&office.bob, "GET", restored).await.text(), "old");
    worker.stop().await;
    assert!(office.node.metadata.recount().await.iter().all(|(_, faults)| faults.is_empty()));
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_job_finishes_a_hand_over_whose_request_has_ended() {
    let office = Office::spread().await;
    let cell = office.cell(&[]).await;
    let token = office.node.admin().await.token;
    let request = http::Request::post("/a/skep/user/ana/hand-over")
        .header("authorization", format!("Bearer {token}"));
    let request = request.body(json!({"Heir": "bob"}).to_string().into()).unwrap();
    let is_queued = async || {
        !office.node.metadata.system_stale().jobs(&JobFilter::default()).unwrap().is_empty()
    };
    tokio::select! {
        _answer = office.node.open(request) => {}
        () = office.node.eventually("the job", is_queued) => {}
    }
    let worker = office.node.start_worker();
    let is_inherited = async || office.on_plan(&office.bob, "GET", &cell).await == 200;
    office.node.eventually("the cell of the heir", is_inherited).await;
    worker.stop().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn moves_and_bookmarks_cross_parts() {
    let office = Office::spread().await;
    let worker = office.node.start_worker();
    office.send(&office.bob, "MKCOL", "/dav/personal-files/team").await;
    let members = [(office.ana.id.as_str(), "rw")];
    let cell = office
        .node
        .create_cell(&office.bob.token, "Team", &["personal-files/team"], &members)
        .await;
    let target = format!("/dav/{}/plan.txt", cell.slug);
    let moved =
        office.send_with("MOVE", &format!("/dav/{PLAN}"), ("destination", &target), "").await;
    assert_eq!(moved.status, 201, "{}", moved.text());
    assert_eq!(office.send(&office.bob, "GET", &target).await.text(), "the plan");
    let mut marks = Vec::new();
    for path in [PLANS, &target["/dav/".len()..]] {
        let id = office.uuid(path).await;
        marks.push(json!({"NodeUuid": id, "Namespace": "bookmark", "JsonValue": "true"}));
    }
    office.call("PUT", "/a/user-meta/update", json!({"MetaDatas": marks})).await;
    let marked = office.call("POST", "/a/user-meta/bookmarks", json!({})).await;
    assert_eq!(column(&marked["Nodes"], "/Path").len(), 2);
    worker.stop().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_refused_move_names_the_recycled_item() {
    let office = Office::spread().await;
    let (worker, bob) = (office.node.start_worker(), &office.bob);
    office.send(bob, "MKCOL", "/dav/personal-files/team").await;
    let members = [(office.ana.id.as_str(), "rw")];
    let team =
        office.node.create_cell(&bob.token, "Team", &["personal-files/team"], &members).await;
    let own = office.cell(&[(&bob.id, "rw")]).await;
    assert_eq!(office.on_plan(bob, "DELETE", &own).await, 204);
    let (source, target) = (format!("/dav/{PLANS}"), format!("/dav/{}/plans", team.slug));
    let said = office.send_with("MOVE", &source, ("destination", &target), "").await.text();
    assert!(said.contains("recycle_bin/plan.txt"), "{said}");
    worker.stop().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_workspace_above_the_homes_shows_all_parts() {
    let office = Office::spread().await;
    let (node, admin) = (&office.node, office.node.admin().await);
    office.put_kilobyte(&office.bob, "own".to_owned()).await;
    let mut all =
        node.metadata.system_stale().workspace_by_slug("personal-files").unwrap().unwrap();
    (all.id, all.slug) = (vec![78; 16].into(), "all".to_owned());
    all.roots[0].folder_per_user = false;
    let put = PutWorkspace { workspace: Some(all), may_overlap: true, changed_at_was: 0 };
    let what = Some(workspace_command::What::PutWorkspace(put));
    node.propose_command(GroupId::SYSTEM, command::What::Workspace(WorkspaceCommand { what }))
        .await;
    node.write("all/loose", "text").await;
    let mut names = vec![office.ana.id.clone(), office.bob.id.clone(), "loose".to_owned()];
    names.sort();
    assert_eq!(node.names(&admin.token, "all").await, names);
    let second = json!({"NodePaths": ["all/*"], "Offset": 1, "Limit": 1});
    let page = office.administer("POST", "/a/tree/stats", second).await;
    assert_eq!(column(&page["Nodes"], "/Path"), [format!("all/{}", names[1])]);
    let archive = office.send(&admin, "GET", "/a/skep/archive?path=all").await.text();
    assert!(archive.contains("the plan") && archive.contains("xxxx"), "a home is missing");
    let plan = format!("all/{}/plans/plan.txt", office.ana.id);
    let by_id = format!("/a/skep/path/{}", office.uuid(PLAN).await);
    assert_eq!(office.administer("GET", &by_id, Value::Null).await["Path"], plan);
    assert_eq!(office.send(&admin, "DELETE", &format!("/dav/{plan}")).await.status, 204);
    let recycled = json!({"Nodes": [{"Path": "personal-files/recycle_bin/plan.txt"}]});
    office.call("POST", "/a/tree/restore", recycled).await;
    assert_eq!(node.read(&plan).await.as_deref(), Ok("the plan"));
    office.close().await;
}
