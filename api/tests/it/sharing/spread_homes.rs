//! Existing homes move to other parts.

mod afterwards;
mod unchanged;

use futures_util::future::{join_all, join3};
use serde_json::{Value, json};
use skep_metadata::wire::meta::v1::{
    CancelJob, ClaimJob, ClosedHome, ClusterCommand, EntryPath, HomeStep, JobCommand, MoveEntry,
    OpenHidden, TreeCommand, command, job_command, part_command, tree_command,
};
use skep_placement::ids::{GroupId, RecordId};

use super::{Office, PLAN, PLANS};
use crate::people_fixtures::{Person, column, text_of};

const PLAN_ROUTE: &str = "/a/skep/spread/plan";
const MOVE_ROUTE: &str = "/a/skep/spread/move";

impl Office {
    /// Opens an office whose two homes are older than the parts.
    async fn grown() -> Self {
        let office = Self::unspread().await;
        office.node.spread().await;
        office
    }

    /// Returns the request that moves a user's home.
    async fn planned_move(&self, login: &str) -> Value {
        let asked = json!({"Datasource": "personal", "Login": login, "Again": true});
        let plan = self.administer("POST", PLAN_ROUTE, asked).await;
        json!({"Login": login, "To": plan["Moves"][0]["To"]})
    }

    async fn spread_home(&self, login: &str) {
        let mut request = self.planned_move(login).await;
        while request["Job"] != "" {
            request["Job"] =
                self.administer("POST", MOVE_ROUTE, request.clone()).await["Job"].take();
        }
    }

    async fn change_job(&self, what: job_command::What) {
        let what = command::What::Job(JobCommand { what: Some(what) });
        self.node.propose_command(GroupId::SYSTEM, what).await;
    }

    /// Closes the home of Ana, which holds `cell`, for a job that no worker runs.
    async fn close_home(&self, cell: &str) -> (ClosedHome, command::What) {
        let request = self.planned_move("ana").await;
        let queued = self.administer("POST", MOVE_ROUTE, request.clone()).await;
        let bytes =
            |id: &str| bytes::Bytes::from(id.parse::<RecordId>().expect("an id").0.to_vec());
        let job = bytes(&text_of(&queued["Job"]));
        let claim = ClaimJob { job: job.clone(), node: 1, lease_seconds: 600 };
        self.change_job(job_command::What::Claim(claim)).await;
        let view = self.node.metadata.system_stale();
        let to =
            view.datasource_by_name(&text_of(&request["To"])).ok().flatten().expect("a part").id;
        let cell = view.workspace_by_slug(cell).ok().flatten().expect("a cell");
        let entry = cell.roots[0].from_root.clone();
        let closed = ClosedHome { user: bytes(&self.ana.id), job, to, entry };
        let home = Some(closed.clone());
        let old_part = self.node.home_group(&self.ana.id);
        let close = part_command::What::CloseHome(HomeStep { part: old_part.0, home, lease: 1 });
        let close = command::What::Cluster(ClusterCommand { what: Some(close.into()) });
        self.node.propose_command(GroupId::SYSTEM, close.clone()).await;
        (closed, close)
    }

    async fn check_counts(&self) {
        let counted = self.node.metadata.recount().await;
        assert!(counted.iter().all(|(_, faults)| faults.is_empty()), "{counted:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_home_keeps_its_versions_bins_shares_and_denials() {
    let office = Office::grown().await;
    let worker = office.node.start_worker();
    let bob = &office.bob;
    let cell = office.cell(&[(&bob.id, "rw")]).await;
    let link = office.link(PLANS, json!({})).await;
    for path in ["plans/secret.txt", "plans/old.txt", "own.txt"] {
        office.write(&format!("personal-files/{path}"), "text").await;
    }
    office.deny(bob, "personal-files/plans/secret.txt").await;
    let in_cell = |name: &str| format!("/dav/{}/{name}", cell.slug);
    assert_eq!(office.node.status_as(bob, "PUT", &in_cell("plan.txt"), json!(2)).await, 204);
    assert_eq!(office.send(bob, "DELETE", &in_cell("old.txt")).await.status, 204);
    assert_eq!(office.send(&office.ana, "DELETE", "/dav/personal-files/own.txt").await.status, 204);
    let versions = async || {
        let route = format!("/n/node/{}/versions", office.uuid(PLAN).await);
        office.node.call_as(bob, "POST", &route, json!({})).await["Versions"].take()
    };
    let before = versions().await;
    assert_eq!(column(&before, "/VersionId").len(), 2);
    let old_part = office.node.home_group(&office.ana.id);

    office.spread_home("ana").await;

    assert_ne!(office.node.home_group(&office.ana.id), old_part);
    assert_eq!(versions().await, before);
    assert_eq!(office.send(bob, "GET", &in_cell("secret.txt")).await.status, 404);
    assert_eq!(office.stranger("GET", &link, "/dav/plan.txt").await.text(), "2");
    for (who, bin, name) in
        [(bob, cell.slug.as_str(), "old.txt"), (&office.ana, "personal-files", "own.txt")]
    {
        let recycled = json!({"Nodes": [{"Path": format!("{bin}/recycle_bin/{name}")}]});
        office.node.call_as(who, "POST", "/a/tree/restore", recycled).await;
        assert_eq!(office.send(who, "GET", &format!("/dav/{bin}/{name}")).await.text(), "text");
    }
    worker.stop().await;
    office.check_counts().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn versions_that_are_copied_together_keep_their_records() {
    let office = Office::grown().await;
    let worker = office.node.start_worker();
    for number in 1..=20 {
        office.save(PLAN, &"x".repeat(number * 500)).await;
    }
    let versions = async || {
        let route = format!("/n/node/{}/versions", office.uuid(PLAN).await);
        office.node.call_as(&office.ana, "POST", &route, json!({})).await["Versions"].take()
    };
    let before = versions().await;
    assert_eq!(column(&before, "/VersionId").len(), 21);

    office.spread_home("ana").await;

    assert_eq!(versions().await, before);
    worker.stop().await;
    office.check_counts().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_write_is_lost_and_no_file_looks_deleted_during_moves() {
    let office = Office::grown().await;
    let worker = office.node.start_worker();
    let cell = office.cell(&[(&office.bob.id, "rw")]).await;
    let link = office.link(PLANS, json!({})).await;
    let is_done = std::sync::atomic::AtomicBool::new(false);
    let moving = async {
        for _ in 0..3 {
            office.spread_home("ana").await;
        }
        is_done.store(true, std::sync::atomic::Ordering::Relaxed);
    };
    let writing = async {
        let mut acknowledged = vec!["plan.txt".to_owned()];
        let ways = [(&office.ana, PLANS), (&office.bob, cell.slug.as_str())];
        for (number, (who, folder)) in ways.iter().cycle().enumerate() {
            if is_done.load(std::sync::atomic::Ordering::Relaxed) {
                break;
            }
            let path = format!("/dav/{folder}/{number}");
            let written = office.node.status_as(who, "PUT", &path, json!(number)).await;
            assert!(matches!(written, 201 | 503), "{path}: {written}");
            acknowledged.extend((written == 201).then(|| number.to_string()));
            // The body of a GET would break off if a share followed its folder just then.
            let status = office.send(who, "HEAD", &format!("/dav/{folder}/plan.txt")).await.status;
            assert!(matches!(status.as_u16(), 200 | 503), "{folder}: {status}");
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
        acknowledged
    };
    let visiting = async {
        while !is_done.load(std::sync::atomic::Ordering::Relaxed) {
            let status = office.stranger("HEAD", &link, "/dav/plan.txt").await.status;
            assert!(matches!(status.as_u16(), 200 | 503), "the link: {status}");
        }
    };
    let ((), mut acknowledged, ()) = join3(moving, writing, visiting).await;
    let mut found = office.node.names(&office.ana.token, PLANS).await;
    acknowledged.sort();
    found.sort();
    assert_eq!(found, acknowledged);
    worker.stop().await;
    office.check_counts().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_closed_home_turns_requests_away_until_its_stopped_job_is_swept() {
    let office = Office::grown().await;
    let cell = office.cell(&[(&office.bob.id, "r")]).await;
    let old_part = office.node.home_group(&office.ana.id);
    let (ClosedHome { job, .. }, close) = office.close_home(&cell.slug).await;

    let own = format!("/dav/{PLAN}");
    for method in ["GET", "DELETE"] {
        assert_eq!(office.send(&office.ana, method, &own).await.status, 503, "{method}");
    }
    assert_eq!(office.on_plan(&office.bob, "GET", &cell).await, 503);
    assert_eq!(office.send(&office.bob, "MKCOL", "/dav/personal-files/own").await.status, 201);
    let admin = office.node.admin().await;
    let hand_over = "/a/skep/user/bob/hand-over";
    assert_eq!(office.node.status_as(&admin, "POST", hand_over, json!({"Heir": "ana"})).await, 503);

    office.change_job(job_command::What::Cancel(CancelJob { job })).await;
    office.administer("POST", MOVE_ROUTE, json!({"Login": "ana", "To": "personal"})).await;
    assert_eq!(office.send(&office.ana, "GET", &own).await.text(), "the plan");
    assert_eq!(office.node.home_group(&office.ana.id), old_part);
    let late = skep_metadata::wire::meta::v1::Command { what: Some(close), ..Default::default() };
    let deadline = tokio::time::Instant::now() + std::time::Duration::from_secs(30);
    assert!(office.node.metadata.propose(GroupId::SYSTEM, late, deadline).await.is_err());
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn several_requests_may_clean_up_after_a_stopped_move_at_once() {
    let office = Office::grown().await;
    for number in 0..40 {
        office.write(&format!("{PLANS}/{number}"), "text").await;
    }
    for _ in 0..6 {
        let mut request = office.planned_move("ana").await;
        request["CloseFirst"] = true.into();
        let job = text_of(&office.administer("POST", MOVE_ROUTE, request.clone()).await["Job"]);
        let view = office.node.metadata.system_stale();
        let to = view.datasource_by_name(&text_of(&request["To"])).ok().flatten().expect("a part");
        let mut applied = office.node.metadata.watch_applied(GroupId(to.id)).expect("a replica");
        let (begun, worker) = (*applied.borrow(), office.node.start_worker());
        let staged = applied.wait_for(|index| *index >= begun + 5);
        let staged = tokio::time::timeout(std::time::Duration::from_secs(60), staged);
        assert!(staged.await.is_ok(), "nothing was staged");
        worker.stop().await;
        let job = job.parse::<RecordId>().expect("an id").0.to_vec().into();
        office.change_job(job_command::What::Cancel(CancelJob { job })).await;
        let stay = json!({"Login": "ana", "To": "personal"});
        join_all((0..8).map(|_| office.administer("POST", MOVE_ROUTE, stay.clone()))).await;
    }
    assert_eq!(office.node.names(&office.ana.token, PLANS).await.len(), 41);
    office.check_counts().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_link_does_not_look_ended_before_it_follows_its_home() {
    let office = Office::grown().await;
    let cell = office.cell(&[(&office.bob.id, "r")]).await;
    let link = office.link(PLANS, json!({})).await;
    let (closed, _) = office.close_home(&cell.slug).await;
    let hidden = bytes::Bytes::from_static(&[7; 16]);
    let from = Some(EntryPath::new(closed.entry, Vec::new()));
    let to = Some(EntryPath::new(hidden.clone(), vec!["source".to_owned()]));
    for what in [
        tree_command::What::OpenHidden(OpenHidden { entry: hidden }),
        tree_command::What::MoveEntry(MoveEntry { from, to, ..MoveEntry::default() }),
    ] {
        let what = command::What::Tree(TreeCommand { what: Some(what) });
        office.node.propose_command(office.node.home_group(&office.ana.id), what).await;
    }
    for path in ["", "/download/plan.txt", "/dav/plan.txt"] {
        assert_eq!(office.stranger("GET", &link, path).await.status, 503, "{path}");
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_plan_makes_the_parts_equal_and_unused_homes_move_too() {
    let office = Office::unspread().await;
    let admin = office.node.admin().await;
    let all = json!({"Datasource": "personal"});
    assert_eq!(office.node.status_as(&admin, "POST", PLAN_ROUTE, all.clone()).await, 409);
    office.node.spread().await;
    let worker = office.node.start_worker();
    let plan = office.administer("POST", PLAN_ROUTE, all.clone()).await;
    let first = &plan["Moves"][0];
    assert_eq!(
        (&plan["Total"], &first["Login"], &first["Files"]),
        (&json!(1), &json!("ana"), &json!(1))
    );
    let without_ana = json!({"Datasource": "personal", "Skip": ["ana"]});
    let plan = office.administer("POST", PLAN_ROUTE, without_ana).await;
    assert_eq!(column(&plan["Moves"], "/Login"), ["bob"]);
    let old_part = office.node.home_group(&office.bob.id);
    let only_bob = json!({"Datasource": "personal", "Login": "bob"});
    assert_eq!(office.administer("POST", PLAN_ROUTE, only_bob.clone()).await["Total"], 1);
    office.spread_home("bob").await;
    assert_eq!(office.administer("POST", PLAN_ROUTE, only_bob).await["Total"], 0);
    assert_ne!(office.node.home_group(&office.bob.id), old_part);
    assert_eq!(office.send(&office.bob, "MKCOL", "/dav/personal-files/own").await.status, 201);
    assert_eq!(office.administer("POST", PLAN_ROUTE, all).await["Total"], 0);
    worker.stop().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_home_stays_while_a_path_must_pass_on_restrictions() {
    let office = Office::grown().await;
    let worker = office.node.start_worker();
    let admin = office.node.admin().await;
    for path in ["plans/inner/secret.txt", "plans/open.txt"] {
        office.write(&format!("personal-files/{path}"), "text").await;
    }
    office.deny(&office.bob, "personal-files/plans/inner/secret.txt").await;
    let delete = async |name: &str| {
        let answer = office.send(&office.ana, "DELETE", &format!("/dav/{PLANS}/{name}")).await;
        assert_eq!(answer.status, 204);
    };
    delete("open.txt").await;
    office.spread_home("ana").await;

    delete("inner").await;
    let old_part = office.node.home_group(&office.ana.id);
    let request = office.planned_move("ana").await;
    let refused = async || office.node.status_as(&admin, "POST", MOVE_ROUTE, request.clone()).await;
    let mut status = refused().await;
    while status == 200 && office.node.home_group(&office.ana.id) == old_part {
        status = refused().await;
    }
    assert_eq!((status, office.node.home_group(&office.ana.id)), (409, old_part));
    office.node.skip_seconds(3_601).await;
    let admin = Person { token: office.node.token().await, ..admin };
    while office.node.home_group(&office.ana.id) == old_part {
        office.node.call_as(&admin, "POST", MOVE_ROUTE, request.clone()).await;
    }
    worker.stop().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rule_on_other_paths_hides_nothing_in_a_moved_bin() {
    let office = Office::grown().await;
    let worker = office.node.start_worker();
    for folder in ["open", "closed"] {
        office.write(&format!("{PLANS}/{folder}/{folder}.txt"), "text").await;
        let path = format!("/dav/{PLANS}/{folder}/{folder}.txt");
        assert_eq!(office.send(&office.ana, "DELETE", &path).await.status, 204);
    }
    let options = json!({"matches": ".*/closed/.*"}).to_string();
    let rule = json!({
        "effect": "deny", "subjects": ["user:ana"], "resources": ["acl"], "actions": ["read"],
        "conditions": {"NodeMetaPath": {"type": "StringMatchCondition", "jsonOptions": options}},
    });
    let policy = json!({"Uuid": "closed", "ResourceGroup": "acl", "Policies": [rule]});
    office.administer("PUT", "/a/policy", policy).await;
    office.spread_home("ana").await;
    let in_bin = office.node.names(&office.ana.token, "personal-files/recycle_bin").await;
    assert_eq!(in_bin, ["open.txt"]);
    worker.stop().await;
    office.close().await;
}
