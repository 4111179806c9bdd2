//! Tests that a folder can be restored to a past instant, after any kind of change.

use axum::body::Body;
use serde_json::{Value, json};
use skep_api::service::jobs::parse_job_name;
use skep_metadata::wire::meta::v1::{CreateJob, JobCommand, PruneJobs, command, job_command};
use skep_placement::ids::GroupId;

use crate::harness::Node;
use crate::harness::shortcuts::{now, now_plus};
use crate::jobs::{begin, end_of, run};

async fn move_to(node: &Node, from: &str, to: &str) {
    let destination = format!("/dav/{to}");
    let moved = node
        .dav(
            "MOVE",
            &format!("/dav/{from}"),
            &[("destination", &destination), ("overwrite", "F")],
            Body::empty(),
        )
        .await;
    assert_eq!(moved.status, 201, "{from} to {to}: {}", moved.text());
}

async fn restore(node: &Node, token: &str, path: &str, at: &str) -> Value {
    run(node, token, "restore-instant", &json!({"node": path, "at": at})).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restore_recycles_what_was_in_the_bin_at_the_instant() {
    let node = Node::start().await;
    let worker = node.start_worker();
    let token = node.token().await;
    for path in ["common-files/x", "common-files/y"] {
        node.write(path, "kept").await;
        let deleted = node.dav("DELETE", &format!("/dav/{path}"), &[], Body::empty()).await;
        assert_eq!(deleted.status, 204);
    }
    let then = now();
    node.mkdir("common-files/new").await;
    move_to(&node, "common-files/recycle_bin/x", "common-files/x").await;
    move_to(&node, "common-files/recycle_bin/y", "common-files/new/y").await;
    let task = restore(&node, &token, "common-files", &then).await;
    assert_eq!(task["Status"], "Finished", "{task}");
    assert_eq!(node.names(&token, "common-files").await, ["recycle_bin"]);
    for path in ["common-files/recycle_bin/x", "common-files/recycle_bin/new/y"] {
        assert_eq!(node.read(path).await, Ok("kept".to_owned()), "{path}");
    }
    let noted = node.stat(&token, "common-files/recycle_bin/x").await;
    assert_eq!(noted["MetaStore"]["pydio:recycle_restore"], "\"common-files/x\"");
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restore_undoes_edits_moves_deletions_and_creations() {
    let node = Node::start().await;
    let worker = node.start_worker();
    let token = node.token().await;
    node.mkdir("common-files/d").await;
    node.mkdir("common-files/d/sub").await;
    node.write("common-files/d/changed", "one").await;
    node.write("common-files/d/deleted", "there").await;
    node.write("common-files/d/moved", "m").await;
    node.write("common-files/d/sub/inside", "i").await;
    let moved_id = node.stat(&token, "common-files/d/moved").await["Uuid"].clone();
    let then = now();
    node.write("common-files/d/changed", "two").await;
    assert_eq!(
        node.dav("DELETE", "/dav/common-files/d/deleted", &[], Body::empty()).await.status,
        204
    );
    move_to(&node, "common-files/d/moved", "common-files/d/sub/elsewhere").await;
    node.write("common-files/d/new", "new").await;
    let task = restore(&node, &token, "common-files/d", &then).await;
    assert_eq!(task["Status"], "Finished", "{task}");
    assert_eq!(node.names(&token, "common-files/d").await, ["changed", "deleted", "moved", "sub"]);
    assert_eq!(node.names(&token, "common-files/d/sub").await, ["inside"]);
    for (name, text) in
        [("changed", "one"), ("deleted", "there"), ("moved", "m"), ("sub/inside", "i")]
    {
        assert_eq!(
            node.read(&format!("common-files/d/{name}")).await,
            Ok(text.to_owned()),
            "{name}"
        );
    }
    assert_eq!(
        node.stat(&token, "common-files/d/moved").await["Uuid"],
        moved_id,
        "a moved entry keeps its id"
    );
    assert_eq!(
        restore(&node, &token, "common-files/d", &then).await["Status"],
        "Finished",
        "repeating a restore succeeds"
    );
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restore_undoes_swapped_names_and_changed_kinds() {
    let node = Node::start().await;
    let worker = node.start_worker();
    let token = node.token().await;
    node.mkdir("common-files/s").await;
    node.mkdir("common-files/s/folder").await;
    node.mkdir("common-files/s/z").await;
    for name in ["a", "b", "folder/f", "file", "y", "z/in"] {
        node.write(&format!("common-files/s/{name}"), name).await;
    }
    let then = now();
    move_to(&node, "common-files/s/a", "common-files/s/t").await;
    move_to(&node, "common-files/s/b", "common-files/s/a").await;
    move_to(&node, "common-files/s/t", "common-files/s/b").await;
    for name in ["folder", "file", "y"] {
        assert_eq!(
            node.dav("DELETE", &format!("/dav/common-files/s/{name}"), &[], Body::empty())
                .await
                .status,
            204
        );
    }
    node.write("common-files/s/folder", "a file now").await;
    node.mkdir("common-files/s/file").await;
    move_to(&node, "common-files/s/z", "common-files/s/y").await;
    let task = restore(&node, &token, "common-files/s", &then).await;
    assert_eq!(task["Status"], "Finished", "{task}");
    assert_eq!(node.names(&token, "common-files/s").await, ["a", "b", "file", "folder", "y", "z"]);
    for name in ["a", "b", "folder/f", "file", "y", "z/in"] {
        assert_eq!(
            node.read(&format!("common-files/s/{name}")).await,
            Ok(name.to_owned()),
            "{name}"
        );
    }
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restore_works_below_a_replaced_folder_and_rejects_newer_paths() {
    let node = Node::start().await;
    let worker = node.start_worker();
    let token = node.token().await;
    for folder in ["above", "above/plans"] {
        node.mkdir(&format!("common-files/{folder}")).await;
    }
    node.write("common-files/above/plans/plan", "monday").await;
    let then = now();
    assert_eq!(node.dav("DELETE", "/dav/common-files/above", &[], Body::empty()).await.status, 204);
    let alone = restore(&node, &token, "common-files/above/plans/plan", &then).await;
    assert_eq!(alone["Status"], "Finished", "the folders above are recreated: {alone}");
    assert_eq!(node.read("common-files/above/plans/plan").await, Ok("monday".to_owned()));
    node.write("common-files/above/plans/plan", "tuesday").await;
    node.mkdir("common-files/above/new").await;
    node.write("common-files/above/new/f", "kept").await;
    assert_eq!(
        restore(&node, &token, "common-files/above/plans", &then).await["Status"],
        "Finished"
    );
    assert_eq!(node.read("common-files/above/plans/plan").await, Ok("monday".to_owned()));
    let refused = restore(&node, &token, "common-files/above/new", &then).await;
    assert_eq!(refused["Status"], "Error", "{refused}");
    assert!(
        refused["StatusMessage"].as_str().is_some_and(|why| why.contains("nothing was there")),
        "{refused}"
    );
    assert_eq!(node.read("common-files/above/new/f").await, Ok("kept".to_owned()));
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restore_and_delete_never_remove_a_workspace_root() {
    let node = Node::start().await;
    let worker = node.start_worker();
    let token = node.token().await;
    node.mkdir("common-files/above").await;
    let then = now();
    let roots = json!({"r": {"Path": "pydiods1/common-files/above/board"}});
    let made = json!({
        "Label": "Board",
        "RootNodes": roots,
        "AllowOverlap": true,
        "Attributes": "{\"DEFAULT_RIGHTS\":\"rw\"}",
    });
    let made = node.rest(&token, "PUT", "/a/workspace/board", &made).await;
    assert_eq!(made.status, 200, "{}", made.text());
    node.write("board/minutes", "text").await;
    let restored = restore(&node, &token, "common-files/above", &then).await;
    assert_eq!(restored["Status"], "Error", "{restored}");
    assert!(
        restored["StatusMessage"].as_str().is_some_and(|why| why.contains("\"board\"")),
        "the error names the workspace: {restored}"
    );
    let deleted = node.dav("DELETE", "/dav/common-files/above", &[], Body::empty()).await;
    assert_eq!(deleted.status, 409, "{}", deleted.text());
    node.write("board/minutes", "more").await;
    assert_eq!(node.rest(&token, "DELETE", "/a/workspace/board", &Value::Null).await.status, 200);
    assert_eq!(
        node.dav("DELETE", "/dav/common-files/above", &[], Body::empty()).await.status,
        204,
        "it no longer contains a workspace root"
    );
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_restore_changes_nothing() {
    let node = Node::start().await;
    let worker = node.start_worker();
    let token = node.token().await;
    node.mkdir("common-files/d").await;
    node.write("common-files/d/f", "one").await;
    let uuid =
        node.stat(&token, "common-files/d/f").await["Uuid"].as_str().expect("an id").to_owned();
    let version =
        node.stat(&token, "common-files/d/f").await["Etag"].as_str().expect("a version").to_owned();
    let then = now();
    node.write("common-files/d/f", "two").await;
    node.write("common-files/d/g", "new").await;
    let deleted = node
        .rest(&token, "DELETE", &format!("/n/node/{uuid}/versions/{version}"), &Value::Null)
        .await;
    assert_eq!(deleted.status, 200, "{}", deleted.text());
    let purge = json!({"Datasource": "pydiods1", "Confirm": true});
    assert_eq!(node.rest(&token, "POST", "/a/skep/purge", &purge).await.status, 200);
    let task = restore(&node, &token, "common-files/d/f", &then).await;
    assert_eq!(task["Status"], "Error", "{task}");
    assert!(task["StatusMessage"].as_str().is_some_and(|why| why.contains("Keep all")), "{task}");
    assert_eq!(node.names(&token, "common-files/d").await, ["f", "g"], "nothing was restored");
    let begin = |at: String| {
        json!({
            "JsonParameters": json!({"node": "common-files/d", "at": at}).to_string(),
        })
    };
    for bad in [now_plus(3_600), "soon".to_owned()] {
        let refused =
            node.rest(&token, "PUT", "/a/jobs/user/restore-instant", &begin(bad.clone())).await;
        assert_eq!(refused.status, 400, "{bad}: {}", refused.text());
    }
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restore_recycles_what_was_moved_in() {
    let node = Node::start().await;
    let (worker, token) = (node.start_worker(), node.token().await);
    node.mkdir("common-files/d").await;
    node.write("common-files/only", "copy").await;
    let then = now();
    move_to(&node, "common-files/only", "common-files/d/only").await;
    assert_eq!(restore(&node, &token, "common-files/d", &then).await["Status"], "Finished");
    assert_eq!(node.read("common-files/recycle_bin/only").await, Ok("copy".to_owned()));
    worker.stop().await;
    node.stop().await;
}

/// Creates `count` subfolders in `folder`, in batches.
pub(crate) async fn fill(node: &Node, token: &str, folder: &str, count: usize) {
    for begin in (0..count).step_by(5_000) {
        let made = |number: usize| {
            json!({
                "Type": "CREATE_FOLDER",
                "Path": format!("{folder}/new-{number}"),
            })
        };
        let steps = json!({
            "Operations": (begin..count.min(begin + 5_000)).map(made).collect::<Vec<Value>>(),
        });
        let answer = node.rest(token, "POST", "/a/tree/batch", &steps).await;
        assert_eq!(answer.status, 200, "{}", answer.text());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_restore_takes_steps_and_keeps_all_ids() {
    let node = Node::start().await;
    let (worker, token) = (node.start_worker(), node.token().await);
    let files = ["d/changed", "d/same", "gone/inside", "z"].map(|it| format!("common-files/{it}"));
    for folder in ["common-files/d", "common-files/gone"] {
        node.mkdir(folder).await;
    }
    let mut ids = Vec::new();
    for file in &files {
        node.write(file, "one").await;
        ids.push(node.stat(&token, file).await["Uuid"].take());
    }
    let then = now();
    fill(&node, &token, "common-files/d", 10_001).await;
    node.write("common-files/d/changed", "two").await;
    // This restore takes several steps. The new folder `a` sorts first, so the first step handles
    // it. But `z`, which is moved into it, sorts last and is restored only in a later step.
    node.mkdir("common-files/a").await;
    move_to(&node, "common-files/z", "common-files/a/z").await;
    assert_eq!(node.dav("DELETE", "/dav/common-files/gone", &[], Body::empty()).await.status, 204);
    let task = restore(&node, &token, "common-files", &then).await;
    assert_eq!(task["Status"], "Finished", "{task}");
    assert_eq!(node.names(&token, "common-files").await, ["d", "gone", "recycle_bin", "z"]);
    assert_eq!(node.names(&token, "common-files/d").await, ["changed", "same"]);
    for (file, id) in files.iter().zip(ids) {
        assert_eq!(node.read(file).await, Ok("one".to_owned()), "{file}");
        assert_eq!(node.stat(&token, file).await["Uuid"], id, "{file}");
    }
    node.stat(&token, "common-files/recycle_bin/new-10000").await;
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_job_that_runs_again_keeps_what_was_written_after_it() {
    let node = Node::start().await;
    let token = node.token().await;
    node.mkdir("common-files/d").await;
    node.write("common-files/d/a", "old").await;
    let wanted = json!({"node": "common-files/d", "at": now()});
    node.write("common-files/d/a", "mistake").await;
    let name = begin(&node, &token, "restore-instant", &wanted).await;
    let job = node.metadata.system_stale().job(parse_job_name(&name).unwrap()).unwrap();
    let worker = node.start_worker();
    assert_eq!(end_of(&node, &token, &name).await["Status"], "Finished");
    assert_eq!(node.read("common-files/d/a").await, Ok("old".to_owned()));
    node.write("common-files/d/a", "edited").await;
    node.write("common-files/d/b", "new").await;
    // Reset the job as if its node had died before it reported the result.
    node.skip_seconds(2).await;
    for what in [
        job_command::What::Prune(PruneJobs { retention_seconds: 1, limit: 10 }),
        job_command::What::Create(CreateJob { job }),
    ] {
        let what = command::What::Job(JobCommand { what: Some(what) });
        node.propose_command(GroupId::SYSTEM, what).await;
    }
    assert_eq!(end_of(&node, &token, &name).await["Status"], "Finished");
    assert_eq!(node.read("common-files/d/a").await, Ok("edited".to_owned()));
    assert_eq!(node.read("common-files/d/b").await, Ok("new".to_owned()));
    worker.stop().await;
    node.stop().await;
}
