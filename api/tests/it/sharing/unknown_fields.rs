//! No call that gives or ends access ignores a field that it does not know.

use serde_json::{Value, json};

use super::{Office, PLAN, PLANS, in_days};
use crate::shares::{cell_request, link_request};

/// Each line has a call, a field with its value, and the field that the refusal must suggest.
const REFUSED: &str = r#"
POST /a/auth/token/personal ReadOnly true Scopes
POST /a/auth/token/personal ExpiresIn 1 ExpiresAt
POST /a/auth/token/personal expires_at "9" ExpiresAt
POST /a/auth/token/personal AutoRefreshWindow 60 AutoRefresh
POST /a/auth/token/personal UserUuid "sesame" UserLogin
POST /a/auth/token/s3 Scope ["sesame"] Scopes
POST /a/auth/token/s3 CanWrite false Scopes
POST /a/auth/token/personal Delete false Scopes
POST /a/auth/token/document Ptah "sesame" Path
POST /a/auth/token/revoke Id "sesame" TokenId
PUT /a/user/guest Disabled true Attributes.locks
PUT /a/user/guest Enabled false Attributes.locks
PUT /a/user/guest Locked true Attributes.locks
PUT /a/user/bob IsAdmin false Attributes.profile
PUT /a/user/roles/bob Role ["sesame"] Roles
PUT /a/role/ROOT_GROUP keepApart true KeepApart
PUT /a/share/link ShareLink.CreatePassword "sesame" CreatePassword
PUT /a/share/link create_password "sesame" CreatePassword
PUT /a/share/link ShareLink.MaxDonwloads 3 ShareLink.MaxDownloads
PUT /a/share/link ShareLink.TargetUsers.eva.AccessEnd 9 ShareLink.AccessEnd
PUT /a/share/cell Room.ExpiresAt 9 Room.AccessEnd
PUT /a/share/cell Room.ACLs.x.ReadOnly true Room.ACLs.*.Actions
PUT /a/share/policies Polices ["sesame"] Policies
PUT /a/skep/grant ReadOnly true Permission
PUT /a/workspace/common-files ReadOnly true Attributes.DEFAULT_RIGHTS
PUT /a/user-meta/namespace namespaces ["sesame"] Namespaces
PUT /a/skep/share/rules ForcePasword true ForcePassword
PUT /a/skep/share/rules RequirePassword true ForcePassword
PUT /a/skep/grant UserLogin "bob" Login
POST /a/frontend/session logout true Logout"#;

/// Returns a body with one more field, whose path has dots between its names.
fn with_field(body: &Value, path: &str, value: Value) -> Value {
    let mut body = body.clone();
    *path.split('.').fold(&mut body, |object, name| &mut object[name]) = value;
    body
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unknown_field_is_refused_with_the_one_that_was_meant() {
    let office = Office::open().await;
    let admin = office.node.admin().await;
    let refused = async |method: &str, url: &str, sent: Value, path: &str, meant: &str| {
        let answer = office.node.rest(&admin.token, method, url, &sent).await;
        let expected = format!("{path}: this call has no such field; did you mean {meant}?");
        assert_eq!(answer.json()["Detail"], expected, "{method} {url}");
        assert_eq!(answer.status, 400, "{method} {url}");
    };
    for line in REFUSED.lines().skip(1) {
        let words: Vec<&str> = line.split(' ').collect();
        let [method, url, path, value, meant] = words[..] else { panic!("{line}") };
        let sent = with_field(&json!({}), path, serde_json::from_str(value).expect("JSON"));
        refused(method, url, sent, path, meant).await;
    }
    let sent = json!({"add": [{"RoleId": office.bob.id, "Action": "read"}]});
    refused("PATCH", "/a/skep/share/cell/x/members", sent, "add.Action", "Add.Actions").await;
    for (key, meant) in [("Profile", "Attributes.profile"), ("disabled", "Attributes.locks")] {
        let sent = json!({"Attributes": {key: "shared"}});
        refused("PUT", "/a/user/bob", sent, &format!("Attributes.{key}"), meant).await;
    }
    let sent = json!({"Attributes": r#"{"quota": 1}"#});
    refused("PUT", "/a/workspace/common-files", sent, "Attributes.quota", "Attributes.QUOTA").await;
    refused("DELETE", "/a/skep/sessions?login=bob", Value::Null, "login", "user").await;
    for route in ["/a/skep/sessions", "/a/auth/tokens"] {
        let named = json!({"user": "bob"});
        assert_eq!(
            office.node.status_as(&office.ana, "DELETE", route, named).await,
            400,
            "{route}"
        );
    }
    refused("DELETE", "/a/user/bob?hair=ana", Value::Null, "hair", "heir").await;
    let too_deep = (0..200).fold(json!(1), |inner, _| json!([inner]));
    for (method, url, sent) in [
        ("DELETE", "/a/auth/tokens?user=bob", Value::Null),
        ("POST", "/a/auth/token/personal?ExpiresAt=9", json!({})),
        ("POST", "/a/auth/token/personal", json!({"Deep": too_deep, "ReadOnly": true})),
    ] {
        assert_eq!(office.node.status_as(&admin, method, url, sent).await, 400, "{url}");
    }

    let form = format!("shareType=3&path=/{PLAN}&expiration=2999-01-01");
    let url = "/ocs/v2.php/apps/files_sharing/api/v1/shares";
    let text = office.send_with("POST", url, ("ocs-apirequest", "true"), &form).await.text();
    assert!(text.contains("did you mean expireDate?"), "{text}");
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn answers_empty_values_and_the_fields_of_cells_are_accepted() {
    let office = Office::open().await;
    let fields = json!({
        "PasswordRequired": true, "AccessStart": 1, "AccessEnd": in_days(1), "MaxDownloads": 3,
        "QuotaBytes": 9, "TargetUsers": {"Password": {}}, "RestrictToTargetUsers": true,
    });
    let link = office.link(PLANS, fields).await;
    office.call("PUT", "/a/share/link", json!({"ShareLink": link.card})).await;
    let cell = office.cell(&[(&office.bob.id, "r")]).await;
    office.call("PUT", "/a/share/cell", json!({"Room": cell.card})).await;
    office.call("POST", "/a/auth/token/personal", json!({"Label": "a", "AutoRefresh": 600})).await;
    let listed = office.call("POST", "/a/auth/tokens", json!({})).await;
    for token in listed["Tokens"].as_array().expect("a list") {
        office.call("POST", "/a/auth/token/personal", token.clone()).await;
    }
    let mut bob = office.administer("GET", "/a/user/bob", Value::Null).await;
    bob["LastConnected"] = json!(1);
    bob["Policies"][0]["id"] = json!("7");
    office.administer("PUT", "/a/user/bob", bob).await;
    office.call("POST", "/a/auth/token/document", json!({"Path": PLAN, "ClientID": "x"})).await;

    let empty = json!({"a": null, "b": "", "c": 0, "d": "0", "ReadOnly": false, "e": [{}]});
    for (url, body) in [
        ("/a/share/link", link_request(PLAN, &["Download"])),
        ("/a/share/cell", cell_request("More", &[PLANS], &[])),
    ] {
        office.call("PUT", url, with_field(&body, "Newer", empty.clone())).await;
    }
    office.call("POST", "/a/tree/stats", json!({"NodePaths": [PLAN], "Newer": 1})).await;
    office.close().await;
}
