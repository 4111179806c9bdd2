//! A mounted link gets an empty file first, and then its content.

use serde_json::json;

use super::visitors::cookie;
use crate::harness::{Node, TestResponse};
use crate::shares::TestShare;
use crate::sharing::{Office, PLANS};

const WINDOWS: (&str, &str) = ("user-agent", "Microsoft-WebDAV-MiniRedir/10.0");
const FINDER: (&str, &str) = ("user-agent", "WebDAVFS/3.0");

struct MountedLink {
    office: Office,
    link: TestShare,
}

impl MountedLink {
    async fn on(node: Node, permissions: &[&str]) -> Self {
        let office = Office::on(node).await;
        let link = office.link(PLANS, json!({"Permissions": permissions})).await;
        Self { office, link }
    }

    async fn put(&self, who: (&str, &str), name: &str, text: &str) -> TestResponse {
        let path = format!("{}/dav/{name}", self.link.url);
        let answer = self.office.node.visit("PUT", &path, &[who], text).await;
        assert_eq!(answer.status, 201, "{}", answer.text());
        answer
    }

    async fn as_owner(&self, method: &str, name: &str, body: &str) -> TestResponse {
        self.office.send_with(method, &format!("/dav/{PLANS}/{name}"), FINDER, body).await
    }

    /// Returns the texts of a file and its numbered copies.
    async fn texts(&self, name: &str) -> Vec<String> {
        let mut texts = vec![self.as_owner("GET", name, "").await.text()];
        for number in 2..10 {
            let copy = self.as_owner("GET", &format!("{name}%20({number})"), "").await;
            texts.extend((copy.status == 200).then(|| copy.text()));
        }
        texts
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_visitor_fills_only_their_own_empty_file_and_only_once() {
    let drive = MountedLink::on(Node::start().await, &["Upload"]).await;
    let long = "x".repeat(9_000);
    for (who, text) in [
        (WINDOWS, ""),
        (FINDER, ""),
        (FINDER, ""),
        (FINDER, "second"),
        (WINDOWS, long.as_str()),
        (WINDOWS, "third"),
    ] {
        drive.put(who, "t", text).await;
    }
    assert_eq!(drive.texts("t").await, [long.as_str(), "second", "third"]);

    // These two have the same address and program.
    let same = ("accept", "*/*");
    let one = drive.put(same, "u", "").await;
    let other = drive.put(same, "v", "v").await;
    drive.put(cookie(&other), "u", "").await;
    drive.put(cookie(&one), "u", "one").await;
    drive.put(same, "u", "no cookie").await;
    drive.put(cookie(&one), "u", "again").await;
    drive.put(cookie(&other), "u", "other").await;
    assert_eq!(drive.texts("u").await, ["one", "other", "no cookie", "again"]);
    drive.office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_visitor_who_sees_a_file_is_told_that_it_cannot_be_saved() {
    let drive = MountedLink::on(Node::start().await, &["Upload", "Download"]).await;
    let refused = async |who: (&str, &str), text: &str| {
        let path = format!("{}/dav/t", drive.link.url);
        assert_eq!(drive.office.node.visit("PUT", &path, &[who], text).await.status, 403);
    };
    drive.put(WINDOWS, "t", "").await;
    refused(FINDER, "another's").await;
    drive.put(WINDOWS, "t", "").await;
    drive.put(WINDOWS, "t", "first").await;
    refused(WINDOWS, "second").await;
    refused(WINDOWS, "").await;
    assert_eq!(drive.texts("t").await, ["first"]);

    drive.office.deny(&drive.office.ana, &format!("{PLANS}/t")).await;
    drive.put(WINDOWS, "t", "hidden names are numbered").await;
    drive.office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_empty_file_stays_once_it_is_old_or_the_owner_has_taken_it() {
    let drive = MountedLink::on(Node::start().await, &["Upload"]).await;
    let lock = "<lockinfo xmlns='DAV:'><lockscope><exclusive/></lockscope>\
                <locktype><write/></locktype></lockinfo>";
    for (method, body, kept) in [("PUT", "", ""), ("PUT", "hers", "hers"), ("LOCK", lock, "")] {
        let name = format!("{method}{kept}");
        drive.put(WINDOWS, &name, "").await;
        assert!(drive.as_owner(method, &name, body).await.status.is_success());
        drive.put(WINDOWS, &name, "new").await;
        assert_eq!(drive.texts(&name).await, [kept, "new"], "{name}");
    }
    drive.put(WINDOWS, "denied", "").await;
    drive.office.deny(&drive.office.ana, &format!("{PLANS}/denied")).await;
    drive.put(WINDOWS, "denied", "new").await;
    assert_eq!(drive.texts("denied").await[1..], ["new"]);

    drive.put(WINDOWS, "old", "").await;
    drive.office.node.skip_seconds(90).await;
    drive.put(WINDOWS, "old", "new").await;
    assert_eq!(drive.texts("old").await, ["", "new"]);
    drive.office.close().await;
}
