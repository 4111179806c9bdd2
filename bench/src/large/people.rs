//! The other people of a kept cluster, with their shares, workspaces, denials and jobs.

use http::Method;
use serde_json::{Value, json};

use super::caller::{PatientCaller, signed_in};
use crate::cluster::{BenchCluster, PASSWORD};
use crate::fault::Fault;
use crate::protocol::Operation;

pub(super) const PER_TEAM: u64 = 5;
/// The members of a team who have a grant and a denial in its workspace.
const GRANTEES: usize = 2;

/// Creates a team. Repeating this after an interruption adds a few more shares and denials.
pub(super) async fn add_team(cluster: &BenchCluster, team: u64) -> Result<(), Fault> {
    let mut admin = PatientCaller::new(&cluster.side(), team);
    let logins: Vec<String> = (0..PER_TEAM).map(|it| format!("person-{team}-{it}")).collect();
    let mut ids = Vec::new();
    for login in &logins {
        ids.push(add_user(&mut admin, login).await?);
    }
    let slug = format!("team-{team}");
    let body = json!({"Label": slug, "RootNodes": {"root": {"Path": format!("pydiods1/{slug}")}}});
    let workspace = admin.json(Method::PUT, &format!("/a/workspace/{slug}"), &body).await?;
    for (place, login) in logins.iter().enumerate() {
        let colleague = &ids[(place + 1) % ids.len()];
        let mut person = PatientCaller::new(&signed_in(cluster, login).await?, team);
        let folders = ["shared", "old"].map(|name| format!("@personal-files/{name}"));
        person.perform(&Operation::CreateFolders(folders.to_vec())).await?;
        let roots = json!([{"Path": "personal-files/shared"}]);
        add_cell(&mut person, &roots, colleague).await?;
        let link = json!({"ShareLink": {"RootNodes": roots, "Permissions": ["Download"]}});
        person.json(Method::PUT, "/a/share/link", &link).await?;
        // A deletion leaves a finished job.
        person.perform(&Operation::Delete("@personal-files/old".to_owned())).await?;
        if place < GRANTEES {
            add_rules(&mut admin, &mut person, &ids[place], &workspace).await?;
        }
    }
    Ok(())
}

/// Creates or updates a user, and returns the id.
pub(super) async fn add_user(admin: &mut PatientCaller, login: &str) -> Result<String, Fault> {
    let body = json!({"Password": PASSWORD});
    id_of(&admin.json(Method::PUT, &format!("/a/user/{login}"), &body).await?)
}

/// Shares a folder with one of the people, and takes it back.
pub(super) async fn change_rights(admin: &mut PatientCaller) -> Result<(), Fault> {
    let member = id_of(&admin.json(Method::GET, "/a/user/person-0-4", &Value::Null).await?)?;
    admin.perform(&Operation::CreateFolders(vec!["@personal-files/shared".to_owned()])).await?;
    let cell = add_cell(admin, &json!([{"Path": "personal-files/shared"}]), &member).await?;
    admin.json(Method::DELETE, &format!("/a/share/cell/{cell}"), &Value::Null).await.map(drop)
}

async fn add_cell(owner: &mut PatientCaller, roots: &Value, member: &str) -> Result<String, Fault> {
    let room = json!({
        "Label": format!("cell {:x}", rand::random::<u64>()),
        "RootNodes": roots,
        "ACLs": {member: {"Actions": [{"Name": "read"}]}},
    });
    id_of(&owner.json(Method::PUT, "/a/share/cell", &json!({"Room": room})).await?)
}

/// Opens a workspace to a user, who creates a folder there and is then denied it.
async fn add_rules(
    admin: &mut PatientCaller,
    person: &mut PatientCaller,
    user: &str,
    workspace: &Value,
) -> Result<(), Fault> {
    let action = |name: &str| json!({"Name": name, "Value": "1"});
    for right in ["read", "write"] {
        let row =
            json!({"RoleID": user, "Action": action(right), "WorkspaceID": workspace["UUID"]});
        admin.json(Method::PUT, "/a/acl", &row).await?;
    }
    // An interrupted run may have denied any fixed name already.
    let slug = workspace["Slug"].as_str().unwrap_or_default();
    let path = format!("{slug}/{:x}", rand::random::<u64>());
    let folder = json!({"Nodes": [{"Path": path, "Type": "COLLECTION"}]});
    let created = person.json(Method::POST, "/a/tree/create", &folder).await?;
    let closed = id_of(&created["Children"][0])?;
    let row = json!({"RoleID": user, "Action": action("deny"), "NodeID": closed});
    admin.json(Method::PUT, "/a/acl", &row).await.map(drop)
}

pub(super) fn id_of(record: &Value) -> Result<String, Fault> {
    let id = record["Uuid"].as_str().map(str::to_owned);
    id.ok_or_else(|| Fault::new(format!("an answer has no Uuid: {record}")))
}
