//! The operator's restores of a leaver's files, and the homes of deleted users.

mod ownerless;

use std::net::Ipv4Addr;

use serde_json::{Value, json};
use skep_api::auth::rights::Authorized;
use skep_api::request::context::RequestContext;
use skep_api::service::history::restore::RestorePoint;
use skep_api::service::history::restore::operator::{OperatorRestore, RestoreOutcome};
use skep_metadata::wire::meta::v1::{
    CreateJob, JobCommand, JobRecord, JobState, command, job_command,
};
use skep_placement::ids::{GroupId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};

use super::{Office, PLAN, PLANS};
use crate::harness::{Node, now_micros};
use crate::people_fixtures::Person;

const HOME: &str = "personal-files";
const INHERITED: &str = "personal-files/Files of ana";
const INHERITED_PLAN: &str = "personal-files/Files of ana/plans/plan.txt";

/// Does what `skep restore` does. A job needs a running worker.
pub(crate) async fn restore(
    node: &Node,
    path: &str,
    login: &str,
    point: RestorePoint,
) -> Result<RestoreOutcome, Failure> {
    let context = RequestContext::new("restore".into(), Ipv4Addr::LOCALHOST.into());
    let view = node.metadata.system(context.deadline()).await?;
    let wanted = OperatorRestore::new(path.parse()?, login, point);
    let proof = Authorized::operator(&view)?;
    let outcome = node.app.service().restore_as_operator(proof, &view, wanted, &context).await?;
    if let Some(job) = outcome.job {
        wait(node, job).await?;
    }
    Ok(outcome)
}

async fn wait(node: &Node, id: RecordId) -> Result<(), Failure> {
    let job = || node.metadata.system_stale().job(id).expect("it can be read").unwrap_or_default();
    let has_ended = async || matches!(job().state(), JobState::Finished | JobState::Failed);
    node.eventually("the end of the job", has_ended).await;
    if job().state() == JobState::Failed {
        return Err(Failure::new(ErrorCode::Conflict, job().message));
    }
    Ok(())
}

fn dav(path: &str) -> String {
    format!("/dav/{}", path.replace(' ', "%20"))
}

impl Office {
    /// Lets Ana delete her plans permanently, and returns the instant before.
    async fn last_day(&self) -> RestorePoint {
        let point = RestorePoint { at: now_micros(), into_shares: false };
        let nodes = json!({"Nodes": [{"Path": PLANS}], "RemovePermanently": true});
        self.call("POST", "/a/tree/delete", nodes).await;
        point
    }

    async fn bequeath(&self, user: &str, heir: &str) -> u16 {
        let path = format!("/a/skep/user/{user}/hand-over");
        self.node.status_as(&self.node.admin().await, "POST", &path, json!({"Heir": heir})).await
    }

    async fn set_locks_of_ana(&self, locks: &str) {
        self.administer("PUT", "/a/user/ana", json!({"Attributes": {"locks": locks}})).await;
    }

    async fn has_plan(&self, who: &Person, path: &str) -> bool {
        self.send(who, "GET", &dav(path)).await.text() == "the plan"
    }

    async fn move_as(&self, who: &Person, from: &str, to: &str) {
        let bearer = format!("Bearer {}", who.token);
        let target = dav(to);
        let headers = [("authorization", bearer.as_str()), ("destination", target.as_str())];
        assert_eq!(self.node.visit("MOVE", &dav(from), &headers, "").await.status, 201, "{from}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_disabled_account_is_restored_despite_its_own_lock() {
    let office = Office::unspread().await;
    let point = office.last_day().await;
    let lock = "<lockinfo xmlns='DAV:'><lockscope><exclusive/></lockscope>\
                <locktype><write/></locktype></lockinfo>";
    let locked = office.send_with("LOCK", "/dav/personal-files/new", ("depth", "0"), lock).await;
    assert_eq!(locked.status, 201);
    office.set_locks_of_ana("[\"logout\"]").await;
    let refused = restore(&office.node, "common-files", "ana", point).await.unwrap_err();
    assert!(refused.detail.contains("leave out --as"), "{refused}");
    let outcome = restore(&office.node, HOME, "ana", point).await.unwrap();
    assert!(outcome.done.made == 1 && outcome.destination.is_none(), "{outcome:?}");
    assert_eq!(office.bequeath("ana", "bob").await, 200);
    assert!(office.has_plan(&office.bob, INHERITED_PLAN).await);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_operator_follows_a_home() {
    let office = Office::unspread().await;
    let worker = office.node.start_worker();
    let point = office.last_day().await;
    let admin = office.node.admin().await;
    assert_eq!(office.bequeath("ana", &admin.login).await, 200);
    let at = skep_api::service::paths::instant::show(point.at);
    let home_of = office.ana.id.parse::<RecordId>().unwrap().0;
    let wanted = json!({"node": INHERITED, "at": at, "home_of": home_of}).to_string();
    let body = json!({"JsonParameters": wanted});
    let sent = office.node.rest(&admin.token, "PUT", "/a/jobs/user/restore-instant", &body).await;
    if let Some(job) = sent.json()["JobUuid"].as_str() {
        let job = skep_api::service::jobs::parse_job_name(job).unwrap();
        assert!(wait(&office.node, job).await.is_err());
    }
    assert!(!office.has_plan(&admin, INHERITED_PLAN).await);
    restore(&office.node, INHERITED, &admin.login, point).await.unwrap();
    assert!(office.has_plan(&admin, INHERITED_PLAN).await);
    worker.stop().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_as_the_leaver_reaches_the_heir_and_can_be_undone() {
    let office = Office::unspread().await;
    let bob = &office.bob;
    let point = office.last_day().await;
    assert_eq!(office.bequeath("ana", "bob").await, 200);
    office.set_locks_of_ana("[]").await;
    for folder in [HOME, INHERITED] {
        assert_eq!(office.send(bob, "MKCOL", &dav(&format!("{folder}/new"))).await.status, 201);
    }
    let before = RestorePoint { at: now_micros(), ..point };
    let there = restore(&office.node, HOME, "ana", point).await.unwrap().destination.unwrap();
    assert_eq!((there.user.as_str(), there.path.as_str()), ("bob", INHERITED));
    assert_eq!(office.node.names(&bob.token, INHERITED).await, ["plans"]);
    office.node.stat(&bob.token, "personal-files/new").await;
    let recycled = office.node.stat(&bob.token, "personal-files/recycle_bin/new").await;
    assert_eq!(recycled["MetaStore"]["pydio:recycle_restore"], format!("\"{INHERITED}/new\""));
    restore(&office.node, INHERITED, "bob", before).await.unwrap();
    assert_eq!(office.node.names(&bob.token, INHERITED).await, ["new"]);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_home_is_found_after_a_deletion_a_rename_and_a_second_hand_over() {
    let office = Office::unspread().await;
    let eva = office.node.person("eva").await;
    office.send(&office.bob, "MKCOL", "/dav/personal-files/old").await;
    let point = office.last_day().await;
    office.administer("DELETE", "/a/user/ana?heir=bob", Value::Null).await;
    office.move_as(&office.bob, INHERITED, "personal-files/old/a").await;
    assert_eq!(office.bequeath("bob", "eva").await, 200);
    let path = "personal-files/Files of bob/old/a/plans/plan.txt";
    restore(&office.node, path, "eva", point).await.unwrap();
    assert!(office.has_plan(&eva, path).await);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_into_an_older_cell_of_the_heir_needs_consent() {
    let office = Office::unspread().await;
    let team = "personal-files/team";
    office.send(&office.bob, "MKCOL", &dav(team)).await;
    office.node.create_cell(&office.bob.token, "Team", &[team], &[]).await;
    let point = RestorePoint { at: now_micros(), into_shares: false };
    assert!(office.send(&office.ana, "PUT", &dav(PLAN)).await.status.is_success());
    assert_eq!(office.bequeath("ana", "bob").await, 200);
    office.move_as(&office.bob, INHERITED, "personal-files/team/a").await;
    let refused = restore(&office.node, HOME, "ana", point).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::IntoShares);
    assert!(refused.detail.contains("former files"), "{refused:?}");
    restore(&office.node, HOME, "ana", RestorePoint { into_shares: true, ..point }).await.unwrap();
    assert!(office.has_plan(&office.bob, "personal-files/team/a/plans/plan.txt").await);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_job_of_a_large_restore_needs_no_account() {
    let office = Office::unspread().await;
    let worker = office.node.start_worker();
    let point = office.last_day().await;
    office.administer("DELETE", "/a/user/ana?heir=bob", Value::Null).await;
    let home_of = office.ana.id.parse::<RecordId>().unwrap().0;
    let job = Some(JobRecord {
        id: vec![7; 16].into(),
        user: vec![0; 16].into(),
        name: "restore-instant".to_owned(),
        parameters_json: json!({"node": HOME, "at": point.at, "home_of": home_of}).to_string(),
        ..JobRecord::default()
    });
    let what = Some(job_command::What::Create(CreateJob { job }));
    office.node.propose_command(GroupId::SYSTEM, command::What::Job(JobCommand { what })).await;
    wait(&office.node, RecordId([7; 16])).await.unwrap();
    assert!(office.has_plan(&office.bob, INHERITED_PLAN).await);
    worker.stop().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_past_in_another_part_is_copied_with_its_denials() {
    let office = Office::spread().await;
    let worker = office.node.start_worker();
    let secret = "personal-files/plans/secret/plan.txt";
    office.write(secret, "the plan").await;
    office.deny(&office.bob, "personal-files/plans/secret").await;
    let point = office.last_day().await;
    assert_eq!(office.bequeath("ana", "bob").await, 200);
    let copy = restore(&office.node, INHERITED, "bob", point).await.unwrap().destination.unwrap();
    assert!(copy.is_copy && copy.path.ends_with(" Files of ana"), "{copy:?}");
    assert!(office.has_plan(&office.bob, &format!("{}/plans/plan.txt", copy.path)).await);
    assert!(!office.has_plan(&office.bob, &format!("{}/plans/secret/plan.txt", copy.path)).await);
    let second = restore(&office.node, HOME, "ana", point).await.unwrap().destination.unwrap();
    assert!(second.path.ends_with(" (2) Files of ana"), "{second:?}");
    assert!(office.has_plan(&office.bob, &format!("{}/plans/plan.txt", second.path)).await);
    let refused = restore(&office.node, secret, "ana", point).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::IntoShares);
    let file = restore(&office.node, PLAN, "ana", point).await.unwrap().destination.unwrap();
    assert!(office.has_plan(&office.bob, &file.path).await);
    worker.stop().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_returning_leaver_gets_a_new_home_with_the_first_upload() {
    let office = Office::unspread().await;
    assert_eq!(office.bequeath("ana", "bob").await, 200);
    office.set_locks_of_ana("[]").await;
    let wanted = json!({"UserLogin": "ana", "Label": "back"});
    let made = office.administer("POST", "/a/auth/token/personal", wanted).await;
    let token = made["AccessToken"].as_str().unwrap();
    let sent = office.node.rest(token, "PUT", "/dav/personal-files/fresh", &Value::Null).await;
    assert_eq!(sent.status, 201);
    office.close().await;
}
