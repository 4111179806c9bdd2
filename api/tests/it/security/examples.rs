//! Tests that no grant gets the made-up values of an example policy group unawares.

use bytes::Bytes;
use serde_json::{Value, json};
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::{
    GrantRecord, IdentityCommand, PutGrants, command, identity_command,
};
use skep_placement::ids::{GroupId, RecordId};

use super::Office;
use crate::access::COMMON;

const UNTIL: &str = "no-access-after-acl-policy";

fn limit(role: &str, policy: &str) -> Value {
    let actions = json!([{"Name": "read", "Value": "1"}, {"Name": "policy", "Value": policy}]);
    json!({"RoleID": role, "WorkspaceID": COMMON, "Actions": actions})
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_grant_gets_an_example_only_once_its_values_were_stored() {
    let office = Office::start().await;
    let groups = office.call("POST /a/policy", &json!({})).await["PolicyGroups"].take();
    for group in groups.as_array().unwrap().iter().filter(|it| it["ResourceGroup"] == "acl") {
        let uuid = group["Uuid"].as_str().unwrap();
        let row = limit(&office.bob.id, uuid);
        if uuid != "no-external-access-acl-policy" {
            let refused = office.attempt("PUT /a/acl", &row).await;
            assert_eq!(refused.status, 400, "{uuid}");
            assert!(refused.text().contains("skep policy put"), "{}", refused.text());
            office.store(group).await;
        }
        office.call("PUT /a/acl", &row).await;
    }
    office.call("PUT /a/acl", &limit(&office.bob.id, UNTIL)).await;
    let reset = format!("DELETE /a/policy/{UNTIL}?force=true");
    let refused = office.attempt(&reset, &Value::Null).await;
    assert!(refused.status == 409 && refused.text().contains("2031"), "{}", refused.text());
    office.call("POST /a/acl/bulk/delete", &json!({"RoleID": office.bob.id})).await;
    office.call(&reset, &Value::Null).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stored_grant_keeps_its_example_and_can_be_changed() {
    let office = Office::start().await;
    let id = |text: &str| Bytes::copy_from_slice(&text.parse::<RecordId>().unwrap().0);
    let grant = GrantRecord {
        user: id(&office.bob.id),
        workspace: id(COMMON),
        rights: Some(bits::ALL),
        policy_group: UNTIL.to_owned(),
        ..GrantRecord::default()
    };
    let put = PutGrants { put: vec![grant], ..PutGrants::default() };
    let what = Some(identity_command::What::PutGrants(put));
    let what = command::What::Identity(IdentityCommand { what });
    office.node.propose_command(GroupId::SYSTEM, what).await;
    office.call("PUT /a/acl", &limit(&office.bob.id, UNTIL)).await;
    office.node.stop().await;
}
