//! Tests the folders that visitors upload through the form of a link.

use serde_json::json;

use crate::shares::TestShare;
use crate::sharing::{Office, PLANS};

async fn upload(office: &Office, link: &TestShare, sender: &str, path: &str) -> u16 {
    let field = "--b\r\nContent-Disposition: form-data; name=";
    let body = format!(
        "{field}\"sender\"\r\n\r\n{sender}\r\n\
         {field}\"path\"; filename=\"{path}\"\r\n\r\nx\r\n--b--"
    );
    let form = [("content-type", "multipart/form-data; boundary=b")];
    office.node.visit("POST", &format!("{}/upload", link.url), &form, &body).await.status.as_u16()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_folder_arrives_whole_and_stays_inside_the_link() {
    let office = Office::open().await;
    let link = office.link(PLANS, json!({"Permissions": ["Preview", "Upload"]})).await;
    assert_eq!(upload(&office, &link, " Jo  Berg ", "trip/day 1/a.txt").await, 303);
    let file = office.uuid(&format!("{PLANS}/trip/day%201/a.txt")).await;
    let versions = office.call("POST", &format!("/n/node/{file}/versions"), json!({})).await;
    assert_eq!(versions["Versions"][0]["Description"], "Sent by Jo Berg");
    for (path, status) in [("../a", 400), ("a//b", 400), ("/a", 400), ("recycle_bin/a", 403)] {
        assert_eq!(upload(&office, &link, "", path).await, status, "{path}");
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_visitor_of_a_drop_box_gets_a_new_folder() {
    let office = Office::open().await;
    let link = office.link(PLANS, json!({"Permissions": ["Upload"]})).await;
    for (sender, path) in [("Jo/Berg", "a.txt"), ("Jo Berg", "trip/a.txt"), ("", "plan.txt/a")] {
        assert_eq!(upload(&office, &link, sender, path).await, 303, "{path}");
    }
    let names = office.send(&office.ana, "GET", &format!("/a/skep/list/{PLANS}")).await.text();
    assert_eq!(names.matches("\"Jo Berg (").count(), 2, "{names}");
    assert!(names.contains("\"plan.txt ("), "{names}");
    office.close().await;
}
