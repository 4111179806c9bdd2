//! Adds a small office to the demo: user groups, people, a team, a cell (a shared folder) and a
//! public link.
//!
//! Each step is skipped if its result exists, so an interrupted run resumes. The last step creates
//! a link for the user Ana. Once she has a link, later runs skip all steps, so they keep any
//! changes that users have made.

use super::client::{DavClient, RequestFault};
use super::cluster::DemoClusterFile;
use crate::fault::Fault;
use crate::output;
use serde_json::{Value, json};

/// The login, the name and the user group of each colleague.
const COLLEAGUES: [(&str, &str, &str); 3] = [
    ("ana", "Ana Keller", "engineering"),
    ("ben", "Ben Okafor", "engineering"),
    ("carla", "Carla Rossi", "site"),
];
const TEAM: &str = "5d0c1e0a-7b1d-4c55-9a60-0b1d6e000001";
const DRAWINGS: &str = "personal-files/Drawings";
const REPORTS: &str = "personal-files/Reports";

/// Creates the office and tells how to visit it.
pub(crate) fn run(cluster: &DemoClusterFile) -> Result<(), Fault> {
    let (node, password) = (&cluster.addresses()[0], &cluster.admin.password);
    let user = |login: &str| DemoUser { client: DavClient::new(login, password), node };
    match create_office(&user(&cluster.admin.login), &user("ana"), password) {
        Ok(hash) => {
            output::good("ana, ben, carla and the external user erik share \"Harbour bridge\"");
            output::line(&format!("  a link for three downloads: {node}/public/{hash}"));
            output::line("  the people and the link have the administrator's password");
        }
        // Somebody has changed the office since an earlier run, which must not stop the demo.
        Err(fault @ RequestFault::Refused { status: 400..500, .. }) => {
            output::line(&format!("the people were left as they are ({fault})"));
        }
        Err(fault) => return Err(Fault::new(format!("cannot add the people: {fault}"))),
    }
    Ok(())
}

struct DemoUser<'a> {
    client: DavClient,
    node: &'a str,
}

impl DemoUser<'_> {
    fn call(&self, method: &str, path: &str, body: &Value) -> Result<Value, RequestFault> {
        self.client.rest(method, &format!("{}/a/{path}", self.node), body)
    }

    /// Creates something unless it exists.
    fn create(&self, method: &str, path: &str, body: &Value) -> Result<(), RequestFault> {
        match self.call(method, path, body) {
            Ok(_) | Err(RequestFault::Refused { status: 409, .. }) => Ok(()),
            Err(fault) => Err(fault),
        }
    }

    /// Returns Ana's newest share of a kind, or `null`.
    fn share_of_ana(&self, kind: &str) -> Result<Value, RequestFault> {
        let wanted = json!({"Subject": "user:ana", "OwnedBySubject": true, "ShareType": kind});
        match self.call("POST", "share/resources", &wanted) {
            Err(RequestFault::Refused { status: 404, .. }) => Ok(Value::Null),
            found => Ok(found?["Resources"][0].clone()),
        }
    }
}

/// Returns the hash of the link.
fn create_office(
    admin: &DemoUser<'_>,
    ana: &DemoUser<'_>,
    password: &str,
) -> Result<String, RequestFault> {
    if let Some(hash) = admin.share_of_ana("LINKS")?["Link"]["LinkHash"].as_str() {
        return Ok(hash.to_owned());
    }
    for (login, name, group) in COLLEAGUES {
        let wanted = json!({"IsGroup": true, "GroupPath": "/", "GroupLabel": group});
        admin.create("PUT", &format!("user/{group}"), &wanted)?;
        let mut user = new_user(name, password);
        user["GroupPath"] = format!("/{group}").into();
        admin.create("PUT", &format!("user/{login}"), &user)?;
    }
    if admin.share_of_ana("CELLS")?.is_null() {
        create_cell(ana, password)?;
    }
    let link =
        json!({"RootNodes": [{"Path": DRAWINGS}], "Permissions": ["Download"], "MaxDownloads": 3});
    let link =
        ana.call("PUT", "share/link", &json!({"ShareLink": link, "CreatePassword": password}))?;
    Ok(link["LinkHash"].as_str().unwrap_or_default().to_owned())
}

fn new_user(name: &str, password: &str) -> Value {
    json!({"CreateOnly": true, "Password": password, "Attributes": {"displayName": name}})
}

fn create_cell(ana: &DemoUser<'_>, password: &str) -> Result<(), RequestFault> {
    ana.call("PUT", &format!("role/{TEAM}"), &json!({"Label": "Bridge team", "IsTeam": true}))?;
    ana.call("PATCH", &format!("skep/team/{TEAM}/members"), &json!({"Add": ["ben", "carla"]}))?;
    ana.create("PUT", "user/erik", &new_user("Erik Lund", password))?;
    let shown = json!({"Subject": format!("role:{TEAM}"), "Action": "READ", "Effect": "allow"});
    let erik = ana.call("PUT", "user/erik", &json!({"Policies": [shown]}))?;
    for (folder, name, text) in [
        (DRAWINGS, "Piers.csv", "pier,height_m\n1,31.5\n2,38.0\n3,38.0\n4,29.5\n"),
        (DRAWINGS, "North/Deck.md", "# North deck\n\nThe span is 48.5 m.\n"),
        (REPORTS, "Load test.md", "# Load test\n\nThe deck sank by 12 mm and came back.\n"),
    ] {
        let path = format!("{folder}/{name}");
        let file = json!({"Path": path, "Type": "LEAF", "MetaStore": {"Contents": text}});
        ana.create("POST", "tree/create", &json!({"Nodes": [file], "Recursive": true}))?;
    }
    let cell = json!({
        "Label": "Harbour bridge",
        "Description": "Drawings and reports for the team and for our surveyor",
        "RootNodes": [{"Path": DRAWINGS}, {"Path": REPORTS}],
        "ACLs": {
            "team": {"RoleId": TEAM, "Actions": [{"Name": "read"}, {"Name": "write"}]},
            "erik": {"RoleId": erik["Uuid"], "Actions": [{"Name": "read"}]},
        },
    });
    ana.call("PUT", "share/cell", &json!({"Room": cell})).map(|_card| ())
}
