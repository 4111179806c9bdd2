//! Tests that an undo and a restore ask before anybody gets a content that they never could read.

use serde_json::json;

use super::undoing::undo;
use crate::access::{Office, now};
use crate::jobs::run;

/// Undoes Ana's changes and restores `path`, both without consent. Checks whether each asks for it.
async fn expect_question(office: &Office, path: &str, since: &str, is_asked: bool) {
    let Office { node, ana, .. } = office;
    let preview = undo(office, ana, json!({"Since": since, "DryRun": true})).await;
    assert_eq!(preview["NeedsConsent"] == true, is_asked, "{path}: {preview}");
    let task = run(node, &ana.token, "restore-instant", &json!({"node": path, "at": since})).await;
    assert_eq!(task.to_string().contains("into-shares"), is_asked, "{path}: {task}");
    assert_eq!(task["Status"] == "Finished", !is_asked, "{path}: {task}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_content_returns_into_other_surroundings_only_with_consent() {
    let office = Office::with(&["common-files/public", "common-files/plain"]).await;
    let Office { node, admin, ana, bob } = &office;
    let worker = node.start_worker();
    office.create(&["common-files/vault"]).await;
    node.create_link(&ana.token, "common-files/public", &["Download"]).await;
    office.set(&bob.id, "deny", "common-files/vault").await;
    let cases = [
        ("plain", "public", true),
        ("vault", "plain", true),
        ("public", "plain", false),
        // The first stay in a folder is forgotten when the second one ends.
        ("plain", "public plain public", true),
    ];
    for (number, (first, moves, is_asked)) in cases.into_iter().enumerate() {
        for damage in ["PUT {}/f.txt redacted 204", "DELETE {}/f.txt 204"] {
            let name = format!("{number}{}", &damage[..3]);
            let mut folder = format!("common-files/{first}/{name}");
            office.create(&[&format!("{folder}/f.txt")]).await;
            // A cell's root leads a restore to the folder, wherever that is.
            let cell = node.create_cell(&admin.token, &name, &[&folder], &[(&ana.id, "rw")]).await;
            let since = now();
            office.play(ana, &damage.replace("{}", &folder)).await;
            for next in moves.split(' ').map(|next| format!("common-files/{next}/{name}")) {
                office.play(admin, &format!("MOVE {folder} {next} 201")).await;
                folder = next;
            }
            let preview = undo(&office, ana, json!({"Since": since, "DryRun": true})).await;
            // A deleted file's bin does not move with its folder.
            if damage.starts_with("PUT") || is_asked {
                assert_eq!(preview["NeedsConsent"] == true, is_asked, "{name}: {preview}");
            }
            let restore = json!({"node": cell.slug, "at": since});
            let task = run(node, &ana.token, "restore-instant", &restore).await;
            let text = office.dav(admin, "GET", &format!("{folder}/f.txt"), "").await.text();
            assert!(!is_asked || text != "first", "{name}: {task}");
        }
    }
    worker.stop().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_content_that_a_policy_has_hidden_returns_only_with_consent() {
    let office = Office::with(&["common-files/a.txt", "common-files/b.txt"]).await;
    let Office { node, admin, ana, .. } = &office;
    let worker = node.start_worker();
    office.create(&["common-files/vault/c.txt"]).await;
    office.rule("read", "NodeMeta:class", "secret").await;
    for (name, is_asked) in [("a.txt", false), ("b.txt", true)] {
        office.classify(name, "secret").await;
        let since = now();
        office.play(ana, &format!("PUT ~/{name} redacted 204")).await;
        if is_asked {
            office.classify(name, "open").await;
        }
        expect_question(&office, &format!("common-files/{name}"), &since, is_asked).await;
    }

    office.rule("read", "NodeMetaPath", "^/vault/").await;
    let since = now();
    office.play(ana, "PUT ~/vault/c.txt redacted 204").await;
    let request = json!({"Since": since, "DryRun": true});
    assert_ne!(undo(&office, ana, request.clone()).await["NeedsConsent"], true);
    office.play(admin, "MOVE ~/vault ~/open 201").await;
    assert_eq!(undo(&office, ana, request).await["NeedsConsent"], true);
    worker.stop().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_uploads_of_a_former_drop_box_return_only_with_consent() {
    let office = Office::with(&["common-files/box/upload.txt"]).await;
    let Office { node, ana, .. } = &office;
    let worker = node.start_worker();
    let mut link = node.create_link(&ana.token, "common-files/box", &["Upload"]).await.card;
    let mut since = String::new();
    for is_opened in [false, true] {
        since = now();
        office.play(ana, "DELETE ~/box/upload.txt 204").await;
        if is_opened {
            link["Permissions"] = json!(["Download"]);
            node.call_as(ana, "PUT", "/a/share/link", json!({"ShareLink": link})).await;
        }
        expect_question(&office, "common-files/box", &since, is_opened).await;
    }
    let done = undo(&office, ana, json!({"Since": since, "IntoShares": true})).await;
    assert_eq!(done["Undeleted"], 1, "{done}");
    worker.stop().await;
    office.node.stop().await;
}
