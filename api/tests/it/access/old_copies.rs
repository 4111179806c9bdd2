//! Tests the step after the rise to level 6, which closes the copies beside restricted files.

use serde_json::{Value, json};
use skep_api::app::AppOptions;
use skep_metadata::level::Level;

use super::file_rules::ban;
use super::{COMMON, Office, acl_row};
use crate::harness::Node;
use crate::people_fixtures::Person;

const PAY: &str = "common-files/pay.txt";

/// Starts a cluster at level 5, in which Ana has created `pay.txt` and these files beside it.
async fn before_the_upgrade(names: &[&str]) -> Office {
    let office = Office::on(Node::start_at_level(Level::FIVE, AppOptions::default()).await).await;
    office.create(&[PAY]).await;
    for name in names {
        office.create(&[&format!("common-files/{name}")]).await;
    }
    office
}

impl Office {
    async fn upgrade(&self) {
        self.node.raise_level().await;
        self.node.app.close_old_copies().await.expect("the step ends");
    }

    async fn shown_to(&self, who: &Person) -> Vec<String> {
        let mut names = self.names(who, "common-files").await;
        names.sort();
        names
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_upgrade_closes_the_known_copies_once() {
    let copies = [
        "pay (conflicted copy ana.b 2026-11-02 101500).txt",
        "pay (conflicted copy 2026-11-02 101500).txt.bak",
        "pay_conflict-20261102-101500.txt",
        "pay-1.txt",
        "pay (2).txt",
        "pay.txt.part",
        "pay.txt.bak",
        ".pay.txt.swp",
        "#pay.txt#",
    ];
    let others = ["pay (draft).txt", "pay-1.pdf", "pay-2026.txt", "pay.txt.pdf", "payroll.txt"];
    let office = before_the_upgrade(&[copies.as_slice(), others.as_slice()].concat()).await;
    let Office { node, admin, ana, bob } = &office;
    office.set(&bob.id, "deny", PAY).await;
    node.app.close_old_copies().await.expect("nothing is due");
    assert_eq!(office.shown_to(bob).await.len(), copies.len() + others.len());
    office.upgrade().await;
    assert_eq!(office.shown_to(bob).await, others);
    assert_eq!(office.shown_to(ana).await.len(), copies.len() + others.len() + 1);
    let lifted = json!({"RoleID": bob.id, "NodeID": office.id("common-files/pay-1.txt").await});
    node.call_as(admin, "POST", "/a/acl/bulk/delete", lifted).await;
    node.app.close_old_copies().await.expect("nothing is due");
    office.expect(bob, "GET common-files/pay-1.txt 200").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_upgrade_closes_no_file_of_somebody_who_may_not_edit_the_original() {
    let office = before_the_upgrade(&[]).await;
    let Office { node, ana, bob, .. } = &office;
    let reader = node.person("eva").await;
    office.set(&bob.id, "deny", PAY).await;
    office.set(&reader.id, "read", PAY).await;
    office.expect(bob, "PUT common-files/pay-1.txt own 201").await;
    office.expect(ana, "PUT common-files/pay-1.txt edited 204").await;
    office.expect(&reader, "PUT common-files/pay-2.txt own 201").await;
    office.upgrade().await;
    assert_eq!(office.shown_to(bob).await, ["pay-1.txt", "pay-2.txt"]);
    assert_eq!(office.file_warnings().await, ["rule_on_file pay.txt"]);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_repeated_grant_keeps_its_exceptions_and_gives_no_right() {
    let office = before_the_upgrade(&["pay-1.txt"]).await;
    let Office { node, admin, ana, bob } = &office;
    let guest = node.person("eva").await;
    node.call_as(admin, "PUT", "/a/acl", acl_row(&guest.id, "read", COMMON, "")).await;
    for (who, action) in [(ana, "read"), (ana, "write"), (&guest, "read"), (&guest, "write")] {
        office.set(&who.id, action, PAY).await;
    }
    let mut hidden = acl_row("ROOT_GROUP", "read", COMMON, &office.id(PAY).await);
    hidden["Action"]["Value"] = json!("0");
    node.call_as(admin, "PUT", "/a/acl", hidden).await;
    office.upgrade().await;
    office.expect(bob, "GET common-files/pay-1.txt 404").await;
    office.expect(ana, "PUT common-files/pay-1.txt x 204").await;
    office.expect(&guest, "GET common-files/pay-1.txt 200\nPUT common-files/pay-1.txt x 403").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_security_rule_is_repeated_until_it_is_full_and_the_status_warns() {
    let office = before_the_upgrade(&["pay-1.txt", "pay-2.txt", "folder"]).await;
    let Office { node, admin, bob, .. } = &office;
    let mut group = ban("read", &office.id(PAY).await);
    let filler = json!(format!("acl:{}", office.id("common-files/folder").await));
    let resources = group["Policies"][0]["resources"].as_array_mut().expect("a list");
    resources.resize(63, filler);
    group["EvenOnFile"] = Value::Bool(true);
    node.call_as(admin, "PUT", "/a/policy", group).await;
    office.upgrade().await;
    assert_eq!(office.shown_to(bob).await, ["pay-2.txt"]);
    assert_eq!(
        office.file_warnings().await,
        ["copies_left_open pay.txt", "rule_on_file pay-1.txt"]
    );
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_cluster_closes_no_copy() {
    let office = Office::with(&[PAY, "common-files/pay-1.txt"]).await;
    office.set(&office.bob.id, "deny", PAY).await;
    office.node.app.close_old_copies().await.expect("nothing is due");
    office.expect(&office.bob, "GET common-files/pay-1.txt 200").await;
    office.node.stop().await;
}
