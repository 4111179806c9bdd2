//! Tests that a new rule which withholds reading names a folder, and that stored ones are listed.

use std::time::Duration;

use serde_json::{Value, json};
use skep_api::service::file_rule_warnings;

use super::{COMMON, Office};

impl Office {
    /// Returns the lines of the status about rules on files, each as its kind and its path.
    pub(super) async fn file_warnings(&self) -> Vec<String> {
        let metadata = &self.node.metadata;
        let wait = Duration::from_secs(60);
        let warnings = file_rule_warnings(metadata, &metadata.system_stale(), wait).await;
        let line = |warning: &skep_ports::Warning| {
            let path = warning.text.split_once(" /").map_or("", |(_, rest)| rest);
            let name = path.split(" in the datasource").next().and_then(|it| it.rsplit('/').next());
            format!("{} {}", warning.kind.name(), name.unwrap_or_default())
        };
        warnings.iter().map(line).collect()
    }

    /// Builds Bob's rows such as `write=0 read=1`, without `EvenOnFile`.
    async fn rows_for_bob(&self, path: &str, rows: &str) -> Value {
        let actions = rows.split(' ').filter_map(|row| row.split_once('='));
        let mut actions: Vec<Value> =
            actions.map(|(name, value)| json!({"Name": name, "Value": value})).collect();
        let mut row =
            json!({"RoleID": self.bob.id, "WorkspaceID": COMMON, "NodeID": self.id(path).await});
        if actions.len() == 1 {
            row["Action"] = actions.remove(0);
        } else {
            row["Actions"] = actions.into();
        }
        row
    }
}

/// Builds a policy group with one rule that denies an action on an entry to Bob.
pub(super) fn ban(action: &str, id: &str) -> Value {
    json!({"Uuid": "ban", "ResourceGroup": "acl", "Policies": [{
        "effect": "deny", "subjects": ["user:bob"], "resources": [format!("acl:{id}")],
        "actions": [action],
    }]})
}

const PAY: &str = "common-files/hr/pay.txt";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_row_that_withholds_reading_needs_a_folder() {
    let office = Office::with(&[PAY]).await;
    let Office { node, admin, bob, .. } = &office;
    let lift = async || {
        node.call_as(admin, "POST", "/a/acl/bulk/delete", json!({"RoleID": bob.id})).await;
    };
    for (rows, step) in [
        ("deny=1", "move the file"),
        ("read=0", "move the file"),
        ("write=0", "move the file"),
        ("write=0 read=0", "move the file"),
        ("read=1 policy=no-external-access-acl-policy", "move the file"),
        ("write=1", "send read first"),
    ] {
        let mut row = office.rows_for_bob(PAY, rows).await;
        let refused = node.rest(&admin.token, "PUT", "/a/acl", &row).await;
        assert_eq!(refused.status, 400, "{rows}");
        assert!(refused.text().contains(step), "{rows}: {}", refused.text());
        office.expect(bob, &format!("GET {PAY} 200")).await;
        row["EvenOnFile"] = json!(true);
        node.call_as(admin, "PUT", "/a/acl", row).await;
        assert_eq!(office.file_warnings().await, ["rule_on_file pay.txt"], "{rows}");
        // A script may send a stored rule again.
        node.call_as(admin, "PUT", "/a/acl", office.rows_for_bob(PAY, rows).await).await;
        lift().await;
        let on_folder = office.rows_for_bob("common-files/hr", rows).await;
        node.call_as(admin, "PUT", "/a/acl", on_folder).await;
        assert!(office.file_warnings().await.is_empty(), "{rows}");
        lift().await;
    }
    for rows in ["read=1", "write=1", "write=0", "write=0 read=1"] {
        node.call_as(admin, "PUT", "/a/acl", office.rows_for_bob(PAY, rows).await).await;
    }
    assert!(office.file_warnings().await.is_empty());
    office.expect(bob, &format!("GET {PAY} 200\nPUT {PAY} x 403")).await;
    for rows in ["read=0", "policy=no-external-access-acl-policy"] {
        let row = office.rows_for_bob(PAY, rows).await;
        assert_eq!(node.status_as(admin, "PUT", "/a/acl", row).await, 400, "{rows}");
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_security_rule_that_withholds_reading_needs_a_folder() {
    let office = Office::with(&[PAY]).await;
    let Office { node, admin, ana, bob } = &office;
    let file = office.id(PAY).await;
    let cell = node.create_cell(&ana.token, "Pay", &[PAY], &[]).await;
    node.call_as(admin, "PUT", "/a/policy", ban("write", &file)).await;
    assert!(office.file_warnings().await.is_empty());
    for (action, id) in
        [("read", &file), ("download", &file), ("<.+>", &file), ("read", &cell.uuid)]
    {
        let refused = node.rest(&admin.token, "PUT", "/a/policy", &ban(action, id)).await;
        assert_eq!(refused.status, 400, "{action}");
        assert!(refused.text().contains("move the file"), "{}", refused.text());
    }
    let mut forced = ban("read", &file);
    forced["EvenOnFile"] = json!(true);
    let stored = node.call_as(admin, "PUT", "/a/policy", forced).await;
    node.call_as(admin, "PUT", "/a/policy", stored).await;
    office.expect(bob, &format!("GET {PAY} 404")).await;
    assert_eq!(office.file_warnings().await, ["rule_on_file pay.txt"]);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_status_follows_an_heir_until_its_folder_is_closed() {
    let office = Office::with(&[PAY, "common-files/closed"]).await;
    let Office { ana, bob, .. } = &office;
    office.set(&bob.id, "deny", PAY).await;
    office.expect(ana, &format!("DELETE {PAY} 204")).await;
    assert!(office.file_warnings().await.is_empty());
    office.expect(ana, &format!("PUT {PAY} second 201")).await;
    assert_eq!(office.file_warnings().await, ["rule_on_file pay.txt"]);
    office.set(&bob.id, "deny", "common-files/closed").await;
    office.expect(ana, &format!("MOVE {PAY} common-files/closed/pay.txt 201")).await;
    assert!(office.file_warnings().await.is_empty());
    office.node.stop().await;
}
