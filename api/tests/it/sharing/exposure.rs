//! Nobody puts a file under a public link without a way to know it.

use serde_json::{Value, json};

use super::{Office, PLAN, PLANS};
use crate::people_fixtures::{Person, text_of};

impl Office {
    async fn is_public(&self, who: &Person, path: &str) -> bool {
        let url = format!("/a/skep/public/{path}");
        self.node.call_as(who, "GET", &url, Value::Null).await["IsPublic"] == true
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writers_learn_that_a_link_covers_a_folder() {
    let office = Office::open().await;
    for folder in ["open/inner", "open/denied", "box", "closed"] {
        office.write(&format!("common-files/{folder}/f"), "text").await;
    }
    office.link("common-files/open", json!({})).await;
    office.link("common-files/closed/f", json!({})).await;
    office.link("common-files/box", json!({"Permissions": ["Upload"]})).await;
    office.deny(&office.bob, "common-files/open/denied").await;
    for (path, expected) in [
        ("", false),
        ("/open", true),
        ("/open/inner", true),
        ("/open/denied", false),
        ("/open/missing", false),
        ("/box", false),
        ("/closed", false),
        ("/closed/f", true),
    ] {
        let is_public = office.is_public(&office.bob, &format!("common-files{path}")).await;
        assert_eq!(is_public, expected, "{path}");
    }

    let link = office.link(PLANS, json!({"MaxDownloads": 1})).await;
    let reader = office.node.person("cy").await;
    let cell = office.cell(&[(&office.bob.id, "rw"), (&reader.id, "r")]).await;
    assert!(office.is_public(&office.bob, &cell.slug).await, "a member who may write");
    assert!(!office.is_public(&reader, &cell.slug).await, "a member who may only read");
    assert_eq!(office.stranger("POST", &link, "/download/plan.txt").await.status, 200);
    assert!(!office.is_public(&office.bob, &cell.slug).await, "the link is used up");
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_transfer_stays_out_of_a_folder_that_took_the_chosen_name() {
    let office = Office::open().await;
    let _jobs = office.node.start_worker();
    let folder = "personal-files/out";
    office.write(&format!("{folder}/f"), "text").await;
    let chosen = office.uuid(folder).await;
    office.call("POST", "/a/tree/delete", json!({"Nodes": [{"Path": folder}]})).await;
    office.write(&format!("{folder}/f"), "text").await;
    let present = office.uuid(folder).await;
    for (id, is_done) in [(chosen, false), (present, true)] {
        let copy =
            json!({"nodes": [PLAN], "target": folder, "targetParent": true, "targetFolderId": id});
        let body = json!({"JsonParameters": copy.to_string()});
        let job = text_of(&office.call("PUT", "/a/jobs/user/copy", body).await["JobUuid"]);
        let has_ended = async || {
            let jobs = office.call("POST", "/a/jobs/user", json!({"JobIDs": [job]})).await;
            jobs["Jobs"][0]["Tasks"][0]["Status"] == if is_done { "Finished" } else { "Error" }
        };
        office.node.eventually("the copy ends as expected", has_ended).await;

        let target = format!("{folder}/moved.txt");
        let step = json!({
            "Type": "MOVE", "Path": PLAN, "Target": target, "TargetFolderUuid": id,
            "Overwrite": true,
        });
        let body = json!({"Operations": [step]});
        let status = office.node.status_as(&office.ana, "POST", "/a/tree/batch", body).await;
        assert_eq!(status == 200, is_done, "{status}");
        let names = office.node.names(&office.ana.token, folder).await;
        assert_eq!(names.len(), if is_done { 3 } else { 1 }, "{names:?}");
    }
    office.close().await;
}
