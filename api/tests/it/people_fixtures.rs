//! Creates users, user groups, roles and teams through the API. The users have personal tokens
//! instead of passwords, because hashing a password is slow.

use std::sync::atomic::{AtomicU64, Ordering};

use serde_json::{Value, json};

use crate::harness::Node;

/// A user who can send requests.
#[derive(Clone, Debug)]
pub(crate) struct Person {
    pub(crate) id: String,
    pub(crate) login: String,
    pub(crate) token: String,
}

/// Returns a UUID that no other call returns.
pub(crate) fn new_uuid() -> String {
    static LAST: AtomicU64 = AtomicU64::new(0);
    format!("aaaaaaaa-0000-4000-8000-{:012x}", LAST.fetch_add(1, Ordering::Relaxed))
}

/// Returns the text of a JSON string.
pub(crate) fn text_of(value: &Value) -> String {
    value.as_str().unwrap_or_else(|| panic!("{value} is not a string")).to_owned()
}

/// Returns the text at a JSON pointer in each item of a list.
pub(crate) fn column(list: &Value, pointer: &str) -> Vec<String> {
    let items = list.as_array().unwrap_or_else(|| panic!("{list} is not a list"));
    items.iter().map(|item| text_of(item.pointer(pointer).unwrap_or(item))).collect()
}

impl Node {
    /// Sends a request that must succeed, and returns its answer.
    pub(crate) async fn call_as(
        &self,
        who: &Person,
        method: &str,
        path: &str,
        body: Value,
    ) -> Value {
        let answer = self.rest(&who.token, method, path, &body).await;
        assert_eq!(answer.status, 200, "{}: {method} {path}: {}", who.login, answer.text());
        answer.json()
    }

    /// Sends a request and returns its status.
    pub(crate) async fn status_as(
        &self,
        who: &Person,
        method: &str,
        path: &str,
        body: Value,
    ) -> u16 {
        self.rest(&who.token, method, path, &body).await.status.as_u16()
    }

    /// Returns the first administrator, always with the same session.
    pub(crate) async fn admin(&self) -> Person {
        Person {
            id: "01010101-0101-0101-0101-010101010101".to_owned(),
            login: "admin".to_owned(),
            token: self.admin_session.get_or_init(|| self.token()).await.clone(),
        }
    }

    /// Creates a standard user.
    pub(crate) async fn person(&self, login: &str) -> Person {
        self.person_with(login, json!({})).await
    }

    /// Creates a user with the given fields.
    pub(crate) async fn person_with(&self, login: &str, fields: Value) -> Person {
        self.person_made_by(&self.admin().await, login, fields).await
    }

    /// Creates an external user on behalf of a standard user.
    pub(crate) async fn external(&self, owner: &Person, login: &str) -> Person {
        self.person_made_by(owner, login, json!({"Attributes": {"profile": "shared"}})).await
    }

    async fn person_made_by(&self, maker: &Person, login: &str, fields: Value) -> Person {
        let path = format!("/a/user/{}", login.replace(' ', "%20"));
        let made = self.call_as(maker, "PUT", &path, fields).await;
        let (admin, wanted) = (self.admin().await, json!({"UserLogin": login, "Label": "test"}));
        let token = self.call_as(&admin, "POST", "/a/auth/token/personal", wanted).await;
        let token = text_of(&token["AccessToken"]);
        Person { id: text_of(&made["Uuid"]), login: login.to_owned(), token }
    }

    /// Returns a user with a new personal token.
    pub(crate) async fn with_new_token(&self, who: &Person) -> Person {
        let wanted = json!({"UserLogin": who.login, "Label": "test"});
        let made =
            self.call_as(&self.admin().await, "POST", "/a/auth/token/personal", wanted).await;
        Person { token: text_of(&made["AccessToken"]), ..who.clone() }
    }

    /// Creates a user group in an existing parent, and returns its id.
    pub(crate) async fn user_group(&self, path: &str) -> String {
        let (parent, name) = path.rsplit_once('/').expect("the path starts with a slash");
        let group = json!({"IsGroup": true, "GroupPath": parent, "GroupLabel": name});
        let made =
            self.call_as(&self.admin().await, "PUT", &format!("/a/user/{name}"), group).await;
        text_of(&made["Uuid"])
    }

    /// Keeps a user group apart, and returns its id.
    pub(crate) async fn keep_apart(&self, path: &str) -> String {
        let (parent, name) = path.rsplit_once('/').expect("the path starts with a slash");
        let group = json!({"IsGroup": true, "GroupPath": parent, "KeepApart": true});
        let url = format!("/a/user/{name}");
        text_of(&self.call_as(&self.admin().await, "PUT", &url, group).await["Uuid"])
    }

    /// Creates a role, and returns its id.
    pub(crate) async fn role(&self, fields: Value) -> String {
        let id = new_uuid();
        self.call_as(&self.admin().await, "PUT", &format!("/a/role/{id}"), fields).await;
        id
    }

    /// Creates a standard user who has a duty, through a role whose id is returned too.
    pub(crate) async fn person_on_duty(&self, login: &str, duty: &str) -> (Person, String) {
        let role = self.role(json!({"Label": duty, "Duties": [duty]})).await;
        (self.person_with(login, json!({"Roles": [{"Uuid": role}]})).await, role)
    }

    /// Replaces the roles and teams of a user.
    pub(crate) async fn set_roles(&self, user: &Person, roles: &[&str]) {
        let roles: Vec<Value> = roles.iter().map(|id| json!({"Uuid": id})).collect();
        let path = format!("/a/user/roles/{}", user.id);
        self.call_as(&self.admin().await, "PUT", &path, json!({"Roles": roles})).await;
    }

    /// Creates a team, and returns its id.
    pub(crate) async fn team(&self, owner: &Person, label: &str, members: &[&Person]) -> String {
        let id = new_uuid();
        let team = json!({"Label": label, "IsTeam": true});
        self.call_as(owner, "PUT", &format!("/a/role/{id}"), team).await;
        let add: Vec<&str> = members.iter().map(|member| member.id.as_str()).collect();
        let path = format!("/a/skep/team/{id}/members");
        self.call_as(owner, "PATCH", &path, json!({"Add": add})).await;
        id
    }
}
