//! An owner resumes a share that has ended because its file was deleted and written again.

use serde_json::{Value, json};

use super::{Office, PLAN, PLANS, card_path};
use crate::people_fixtures::Person;
use crate::shares::TestShare;

const RESUME: &str = "/a/skep/share/resume";
const DOWNLOAD: &str = "/download";

async fn resume(office: &Office, who: &Person, share: &TestShare) -> u16 {
    office.node.status_as(who, "POST", RESUME, json!({"Uuid": share.uuid})).await
}

async fn offered(office: &Office, who: &Person, share: &TestShare) -> Value {
    office.node.call_as(who, "GET", &card_path(share), Value::Null).await["Resumable"].take()
}

async fn delete(office: &Office, path: &str) {
    office.call("POST", "/a/tree/delete", json!({"Nodes": [{"Path": path}]})).await;
}

/// Deletes the plan, and writes `way` into a file at its path.
async fn replace(office: &Office, way: &str) {
    match way {
        "davfs2" => {
            for (method, body) in [("DELETE", ""), ("PUT", way)] {
                let agent = ("user-agent", "davfs2/1.6.1");
                let answer = office.send_with(method, &format!("/dav/{PLAN}"), agent, body).await;
                assert!(answer.status.is_success(), "{}", answer.text());
            }
            return;
        }
        "permanently" => {
            let wanted = json!({"Nodes": [{"Path": PLAN}], "RemovePermanently": true});
            office.call("POST", "/a/tree/delete", wanted).await;
        }
        "with its folder" => delete(office, PLANS).await,
        _ => delete(office, PLAN).await,
    }
    office.write(PLAN, way).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_share_resumes_at_its_address_and_shows_no_earlier_version() {
    let office = Office::open().await;
    let Office { node, ana, bob } = &office;
    let link = office.link(PLAN, json!({"MaxDownloads": 9})).await;
    let cell = node.create_cell(&ana.token, "Plan", &[PLAN], &[(&bob.id, "r")]).await;
    for way in ["davfs2", "alone", "with its folder", "permanently"] {
        replace(&office, way).await;
        assert_eq!(office.stranger("POST", &link, DOWNLOAD).await.status, 404, "{way}");
        assert_eq!(office.on_plan(bob, "GET", &cell).await, 404, "{way}");
        let items = json!([{"Uuid": office.uuid(PLAN).await, "Path": PLAN}]);
        for share in [&link, &cell] {
            assert_eq!(offered(&office, ana, share).await, items, "{way}");
            assert_eq!(resume(&office, ana, share).await, 200, "{way}");
            assert_eq!(offered(&office, ana, share).await, Value::Null, "{way}");
        }
        assert_eq!(office.stranger("POST", &link, DOWNLOAD).await.text(), way);
        let wanted = json!({"NodePaths": [format!("{}/plan.txt", cell.slug)], "Versions": true});
        let versions = node.call_as(bob, "POST", "/a/tree/stats", wanted).await;
        assert_eq!(versions["Nodes"].as_array().map(Vec::len), Some(1), "{way}");
    }
    assert_eq!(resume(&office, ana, &link).await, 200, "it can be repeated");
    assert_eq!(office.downloads(&link).await, "4");
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_owner_resumes_and_only_what_could_be_shared_anew() {
    const FILE: &str = "common-files/plan.txt";
    let office = Office::open().await;
    let Office { node, ana, .. } = &office;
    let admin = node.admin().await;
    office.write(FILE, "old").await;
    let stale = office.uuid(FILE).await;
    let link = office.link(FILE, json!({})).await;
    let expired = office.link(FILE, json!({"AccessEnd": 1_000})).await;
    let used_up = office.link(FILE, json!({"MaxDownloads": 1})).await;
    assert_eq!(office.stranger("POST", &used_up, DOWNLOAD).await.status, 200);
    delete(&office, FILE).await;
    assert_eq!(resume(&office, ana, &link).await, 409, "the name is free");
    office.write(&format!("{FILE}/inside"), "private").await;
    assert_eq!(resume(&office, ana, &link).await, 409, "a folder has the name");
    delete(&office, FILE).await;
    office.write(FILE, "new").await;
    for (who, share, status) in [(&admin, &link, 403), (ana, &expired, 409), (ana, &used_up, 409)] {
        assert_eq!(offered(&office, who, share).await, Value::Null);
        assert_eq!(resume(&office, who, share).await, status);
    }
    let other = json!({"Uuid": link.uuid, "NodeUuids": [stale]});
    assert_eq!(node.status_as(ana, "POST", RESUME, other).await, 409, "another file was chosen");
    office.deny(ana, FILE).await;
    assert_eq!(resume(&office, ana, &link).await, 409, "the file is hidden from her");
    office.administer("PUT", "/a/skep/share/rules", json!({"ForcePassword": true})).await;
    assert_eq!(resume(&office, ana, &link).await, 403, "the link breaks a rule");
    office.call("DELETE", &card_path(&link), Value::Null).await;
    assert_eq!(resume(&office, ana, &link).await, 404);
    office.close().await;
}
