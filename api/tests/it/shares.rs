//! Creates cells and public links for tests, and visits links as a stranger.

use serde_json::{Map, Value, json};

use crate::harness::{By, Node, TestResponse};

/// Builds the row of one member. `rights` is `r`, `w` or `rw`.
pub(crate) fn member(role: &str, rights: &str) -> Value {
    let actions: Vec<Value> = [('r', "read"), ('w', "write")]
        .into_iter()
        .filter(|(letter, _)| rights.contains(*letter))
        .map(|(_, name)| json!({"Name": name, "Value": "1"}))
        .collect();
    json!({"RoleId": role, "Actions": actions})
}

/// Builds the request for a new cell. Each member is a role id with its rights.
pub(crate) fn cell_request(label: &str, paths: &[&str], members: &[(&str, &str)]) -> Value {
    let roots: Vec<Value> = paths.iter().map(|path| json!({"Path": path})).collect();
    let rows: Map<String, Value> =
        members.iter().map(|(role, rights)| ((*role).to_owned(), member(role, rights))).collect();
    json!({"Room": {"Label": label, "RootNodes": roots, "ACLs": rows}})
}

/// Builds the request for a new link.
pub(crate) fn link_request(path: &str, permissions: &[&str]) -> Value {
    json!({"ShareLink": {"RootNodes": [{"Path": path}], "Permissions": permissions}})
}

/// A cell or link that a test has created.
pub(crate) struct TestShare {
    pub(crate) uuid: String,
    pub(crate) slug: String,
    /// The path of a link's page. Empty for a cell.
    pub(crate) url: String,
    /// The whole answer to the creation.
    pub(crate) card: Value,
}

impl TestShare {
    pub(crate) fn of(answer: &TestResponse) -> Self {
        assert_eq!(answer.status, 200, "{}", answer.text());
        let card = answer.json();
        let text = |name: &str| card[name].as_str().unwrap_or_default().to_owned();
        Self { uuid: text("Uuid"), slug: text("Slug"), url: text("LinkUrl"), card }
    }
}

impl Node {
    pub(crate) async fn create_cell(
        &self,
        token: &str,
        label: &str,
        paths: &[&str],
        members: &[(&str, &str)],
    ) -> TestShare {
        let request = cell_request(label, paths, members);
        TestShare::of(&self.rest(token, "PUT", "/a/share/cell", &request).await)
    }

    pub(crate) async fn create_link(
        &self,
        token: &str,
        path: &str,
        permissions: &[&str],
    ) -> TestShare {
        let request = link_request(path, permissions);
        TestShare::of(&self.rest(token, "PUT", "/a/share/link", &request).await)
    }

    /// Sends a request without credentials, except those in `headers`.
    pub(crate) async fn visit(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> TestResponse {
        let request = By::Stranger.request(method, path).here().headers(headers);
        request.body(body.to_owned()).send(self).await
    }
}
