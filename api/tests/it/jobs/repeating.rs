//! Tests the steps and the log of a job, and running it again.

use serde_json::{Value, json};
use skep_api::service::jobs::{parse_job_name, switch_overs};
use skep_metadata::wire::meta::v1::{
    ClaimJob, CreateJob, JobCommand, PruneJobs, ReportJob, command, job_command,
};
use skep_placement::ids::GroupId;

use super::{begin, end_of, stop_job};
use crate::harness::{Node, TestResponse};
use crate::people_fixtures::{column, text_of};

async fn details(node: &Node, job: &str) -> Value {
    let path = format!("/a/skep/jobs/{job}");
    node.call_as(&node.admin().await, "GET", &path, Value::Null).await
}

async fn again(node: &Node, job: &str) -> TestResponse {
    node.rest(&node.token().await, "POST", &format!("/a/skep/jobs/{job}/again"), &json!({})).await
}

async fn assert_refused(node: &Node, job: &str, why: &str) {
    let refused = again(node, job).await;
    assert!(refused.status == 409 && refused.text().contains(why), "{}", refused.text());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failed_job_is_continued_once_as_its_owner() {
    let node = Node::start().await;
    let worker = node.start_worker();
    let alice = node.session_of("alice").await;
    node.write("common-files/a", "alpha").await;
    node.write("common-files/c", "gamma").await;
    let nodes = ["common-files/a", "common-files/b", "common-files/c"];
    let copy = json!({"nodes": nodes, "target": "personal-files", "targetParent": true});
    let first = begin(&node, &alice, "copy", &copy).await;
    assert_eq!(end_of(&node, &alice, &first).await["Status"], "Error");
    let failed = details(&node, &first).await;
    assert_eq!(column(&failed["Steps"], "/Path"), nodes);
    assert_eq!(column(&failed["Steps"], "/Status"), ["Finished", "Error", "Skipped"]);
    assert_eq!((&failed["CanRunAgain"], &failed["Log"][1]["Node"]), (&json!(true), &json!(1)));

    node.write("common-files/b", "beta").await;
    let second = text_of(&again(&node, &first).await.json()["JobUuid"]);
    assert_eq!(end_of(&node, &alice, &second).await["Status"], "Finished");
    assert_eq!(node.names(&alice, "personal-files").await, ["a", "b", "c"]);
    let finished = details(&node, &second).await;
    assert_eq!(finished["Job"]["Label"], "Copying 2 items");
    assert_eq!(column(&finished["Steps"], "/Status"), ["Finished", "Finished"]);
    let log = details(&node, &first).await["Log"].take();
    assert_eq!(column(&log, "/Event"), ["queued", "started", "failed", "repeated"]);
    assert_eq!(column(&log, "/UserName"), ["alice", "", "", "admin"]);
    for job in [first, second] {
        assert_refused(&node, &job, "already run again").await;
    }
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_job_is_not_repeated_while_it_waits_or_without_its_owner() {
    let node = Node::start().await;
    let (admin, alice) = (node.admin().await, node.session_of("alice").await);
    let copy = json!({"nodes": ["common-files/a"], "target": "common-files/b"});
    let job = begin(&node, &alice, "copy", &copy).await;
    assert_refused(&node, &job, "not ended").await;
    stop_job(&node, &admin.token, &job).await;
    let disable = json!({"Attributes": {"locks": "[\"logout\"]"}});
    node.call_as(&admin, "PUT", "/a/user/alice", disable).await;
    assert_refused(&node, &job, "account, password or token").await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_item_that_arrived_just_before_the_stop_is_not_repeated() {
    let node = Node::start().await;
    let token = node.token().await;
    for (kind, target) in [
        ("copy", "common-files/b"),
        ("copy", "personal-files/b"),
        ("move", "common-files/c"),
        ("move", "personal-files/c"),
    ] {
        node.write("common-files/a", "alpha").await;
        let source = node.stat(&token, "common-files/a").await["Uuid"].take();
        let parameters = json!({"nodes": ["common-files/a"], "target": target});
        let name = begin(&node, &token, kind, &parameters).await;
        let id = parse_job_name(&name).unwrap();
        let record = node.metadata.system_stale().job(id).unwrap();
        let worker = node.start_worker();
        assert_eq!(end_of(&node, &token, &name).await["Status"], "Finished");
        worker.stop().await;
        // Reset the job to the position that it saved before it processed the item.
        node.skip_seconds(2).await;
        let position_json = json!({"target": target, "source": source}).to_string();
        let claim = ClaimJob { job: id.0.to_vec().into(), node: 1, lease_seconds: 60 };
        let report = ReportJob {
            job: claim.job.clone(),
            node: 1,
            lease_number: 1,
            lease_seconds: 60,
            position_json,
            ..ReportJob::default()
        };
        for what in [
            job_command::What::Prune(PruneJobs { retention_seconds: 1, limit: 10 }),
            job_command::What::Create(CreateJob { job: record }),
            job_command::What::Claim(claim),
            job_command::What::Report(report),
        ] {
            let what = command::What::Job(JobCommand { what: Some(what) });
            node.propose_command(GroupId::SYSTEM, what).await;
        }
        stop_job(&node, &token, &name).await;
        assert_refused(&node, &name, "already arrived").await;
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_interrupted_copy_does_not_take_a_folder_for_its_own_past() {
    for is_stopped in [false, true] {
        let node = Node::start().await;
        let token = node.token().await;
        node.mkdir("common-files/p").await;
        node.write("common-files/p/a", "good").await;
        let past = format!("common-files@{}/p", crate::harness::shortcuts::now());
        node.write("common-files/p/a", "bad").await;
        let parameters = json!({"nodes": [past], "target": "common-files/p"});
        let mut name = begin(&node, &token, "copy", &parameters).await;
        // Only WebDAV queues jobs that overwrite, so replace the record with such a one.
        let id = parse_job_name(&name).unwrap();
        let mut record = node.metadata.system_stale().job(id).unwrap().unwrap();
        let mut stored: Value = serde_json::from_str(&record.parameters_json).unwrap();
        stored["overwrite"] = json!(true);
        record.parameters_json = stored.to_string();
        stop_job(&node, &token, &name).await;
        node.skip_seconds(2).await;
        let job = record.id.clone();
        let source = node.stat(&token, "common-files/p").await["Uuid"].take();
        let position = json!({"target": "common-files/p", "source": source, "stepwise": true});
        let claim = ClaimJob { job: job.clone(), node: 1, lease_seconds: 60 };
        let report = ReportJob {
            job,
            node: 1,
            lease_number: 1,
            lease_seconds: 60,
            position_json: position.to_string(),
            ..ReportJob::default()
        };
        for what in [
            job_command::What::Prune(PruneJobs { retention_seconds: 1, limit: 10 }),
            job_command::What::Create(CreateJob { job: Some(record) }),
            job_command::What::Claim(claim),
            job_command::What::Report(report),
        ] {
            let what = command::What::Job(JobCommand { what: Some(what) });
            node.propose_command(GroupId::SYSTEM, what).await;
        }
        if is_stopped {
            stop_job(&node, &token, &name).await;
            name = text_of(&again(&node, &name).await.json()["JobUuid"]);
        }
        node.skip_seconds(61).await;
        let worker = node.start_worker();
        assert_eq!(end_of(&node, &token, &name).await["Status"], "Finished");
        assert_eq!(node.read("common-files/p/a").await.as_deref(), Ok("good"));
        worker.stop().await;
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_repeated_job_refuses_entries_that_have_only_taken_the_names() {
    let node = Node::start().await;
    let token = node.token().await;
    let mut jobs = Vec::new();
    for kind in ["copy", "move"] {
        for workspace in ["common-files", "personal-files"] {
            for is_target in [true, false] {
                let number = jobs.len();
                let (from, to) =
                    (format!("common-files/s{number}"), format!("{workspace}/t{number}"));
                node.mkdir(&from).await;
                node.mkdir(&to).await;
                let sent = json!({"nodes": [from], "target": to, "targetParent": true});
                let job = begin(&node, &token, kind, &sent).await;
                stop_job(&node, &token, &job).await;
                let replaced = if is_target { &to } else { &from };
                assert_eq!(
                    node.dav("DELETE", &format!("/dav/{replaced}"), &[], "").await.status,
                    204
                );
                node.mkdir(replaced).await;
                jobs.push((job, from, to));
            }
        }
    }
    let worker = node.start_worker();
    for (job, from, to) in jobs {
        let second = text_of(&again(&node, &job).await.json()["JobUuid"]);
        assert_eq!(end_of(&node, &token, &second).await["Status"], "Error", "{from} to {to}");
        assert!(node.names(&token, &to).await.is_empty(), "{from} has arrived in {to}");
        assert!(node.stat(&token, &from).await["Uuid"].is_string(), "{from} is gone");
    }
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_waiting_job_copies_a_file_that_was_saved_by_rename() {
    let node = Node::start().await;
    let token = node.token().await;
    node.write("common-files/a", "old").await;
    node.write("common-files/part", "new").await;
    let copy = json!({"nodes": ["common-files/a"], "target": "common-files/b"});
    let job = begin(&node, &token, "copy", &copy).await;
    let to = [("destination", "/dav/common-files/a")];
    assert_eq!(node.dav("MOVE", "/dav/common-files/part", &to, "").await.status, 204);
    let worker = node.start_worker();
    assert_eq!(end_of(&node, &token, &job).await["Status"], "Finished");
    assert_eq!(node.dav("GET", "/dav/common-files/b", &[], "").await.text(), "new");
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_fails_if_entries_that_it_had_staged_are_gone() {
    let node = Node::start().await;
    let token = node.token().await;
    node.mkdir("common-files/p").await;
    node.write("common-files/p/a", "alpha").await;
    let parameters = json!({"nodes": ["common-files/p"], "target": "personal-files/p"});
    let name = begin(&node, &token, "copy", &parameters).await;
    let source = node.stat(&token, "common-files/p").await["Uuid"].take();
    let position = json!({
        "target": "personal-files/p", "source": source, "stepwise": true,
        "after": ["a"], "built": 1,
    });
    resume_at(&node, &name, &position).await;
    let worker = node.start_worker();
    let task = end_of(&node, &token, &name).await;
    assert!(task["StatusMessage"].to_string().contains("was lost"), "{task}");
    let id = parse_job_name(&name).expect("it names a job");
    let failed = node.metadata.system_stale().job(id).expect("it is read").expect("it is kept");
    assert!(failed.position_json.contains(r#""after":[]"#), "{}", failed.position_json);
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_move_keeps_its_source_if_a_datasource_was_recovered_meanwhile() {
    let node = Node::start().await;
    let token = node.token().await;
    node.write("common-files/a", "alpha").await;
    let parameters = json!({"nodes": ["common-files/a"], "target": "personal-files/a"});
    let name = begin(&node, &token, "move", &parameters).await;
    // The job has started while these groups had an earlier generation than they have now.
    resume_at(&node, &name, &json!({"generations": {"1": 0, "2": 0}})).await;
    let worker = node.start_worker();
    let task = end_of(&node, &token, &name).await;
    assert!(task["StatusMessage"].to_string().contains("was recovered"), "{task}");
    assert_eq!(node.read("common-files/a").await.as_deref(), Ok("alpha"));
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_waits_for_a_move_that_may_be_switching_over() {
    for (position, must_wait) in [
        (json!({"copy_etag": "1"}), true),
        (json!({"item": "of a later version"}), true),
        (json!({"copy_etag": "1", "taken": true}), false),
        (json!({"copy_etag": "1", "is_withdrawn": true}), false),
    ] {
        let node = Node::start().await;
        let parameters = json!({"nodes": ["common-files/a"], "target": "personal-files/a"});
        let name = begin(&node, &node.token().await, "move", &parameters).await;
        resume_at(&node, &name, &position).await;
        let counts = switch_overs(&node.metadata.system_stale(), 0).expect("the jobs are read");
        assert_eq!(counts.is_none(), must_wait, "{position}");
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_job_refuses_what_it_would_ignore() {
    let node = Node::start().await;
    node.write("common-files/a", "alpha").await;
    let start = async |name: &str, headers: &[(&str, &str)], parameters: Value| {
        let body = json!({"JsonParameters": parameters.to_string()}).to_string();
        node.dav("PUT", &format!("/a/jobs/user/{name}"), headers, body).await.text()
    };
    let parameters = json!({"nodes": ["common-files/a"], "target": "common-files/b"});
    let refused = start("move", &[("if-match", "\"other\"")], parameters).await;
    assert!(refused.contains("conditional headers"), "{refused}");
    let parameters = json!({"node": "common-files", "at": "2026-01-01T00:00:00Z", "dryRun": true});
    let refused = start("restore-instant", &[], parameters).await;
    assert!(refused.contains("dryRun"), "{refused}");
    node.stop().await;
}

/// Makes it look as if a node had saved this position of a job, and then died.
async fn resume_at(node: &Node, name: &str, position: &Value) {
    let job = bytes::Bytes::from(parse_job_name(name).expect("it names a job").0.to_vec());
    let claim = ClaimJob { job: job.clone(), node: 1, lease_seconds: 60 };
    let report = ReportJob {
        job,
        node: 1,
        lease_number: 1,
        lease_seconds: 60,
        position_json: position.to_string(),
        ..ReportJob::default()
    };
    for what in [job_command::What::Claim(claim), job_command::What::Report(report)] {
        let what = command::What::Job(JobCommand { what: Some(what) });
        node.propose_command(GroupId::SYSTEM, what).await;
    }
    node.skip_seconds(61).await;
}
