//! Turns the path of a request into the resource that rules name.

use super::Person;
use crate::state::rights::Facts;

/// The paths by which people sign in.
const SIGN_IN_PATHS: [&str; 6] =
    ["/a/frontend/session", "/login", LOGIN_ALIAS, "/oidc/", "/oauth2/", "/auth/"];
/// A second address of `/login`, to which the same rules apply.
const LOGIN_ALIAS: &str = "/web/login";
/// The other paths that serve callers who are not signed in.
const PUBLIC_PATHS: [&str; 5] = [
    "/public/",
    "/a/config/discovery",
    "/a/frontend/bootconf",
    "/a/auth/reset-password",
    "/user/reset-password",
];

/// A request as the rules on calls and sign-ins see it.
pub(super) struct Call<'a> {
    pub(super) person: &'a Person,
    pub(super) facts: &'a Facts,
    pub(super) resource: String,
    pub(super) method: &'a str,
    /// True for the calls that an administrator needs to sign in and edit policies. They ignore
    /// time conditions, so that a rule that is harmless today cannot cause a lockout later.
    pub(super) ignores_time: bool,
}

impl<'a> Call<'a> {
    pub(super) fn of(person: &'a Person, facts: &'a Facts) -> Self {
        let (path, method) = (facts.request.path.as_str(), facts.request.method.as_str());
        let signs_in = || is_sign_in_path(path);
        let ignores_time = if person.is_admin() {
            signs_in() || path.starts_with("/a/policy")
        } else {
            // Ignore time conditions for anonymous sign-ins too, because we cannot know whether the
            // caller is an administrator until the password has been checked.
            person.is_stranger() && signs_in()
        };
        let method = if method == "HEAD" { "GET" } else { method };
        Self { person, facts, resource: resource_of(path), method, ignores_time }
    }
}

/// Returns true if people sign in by this path.
#[must_use]
pub fn is_sign_in_path(path: &str) -> bool {
    SIGN_IN_PATHS.iter().any(|start| path.starts_with(start))
}

/// Returns true if the path serves callers who are not signed in. The policies must then be
/// evaluated for [`Person::anonymous`] first.
#[must_use]
pub fn is_open_to_strangers(path: &str) -> bool {
    SIGN_IN_PATHS.iter().chain(&PUBLIC_PATHS).any(|start| path.starts_with(start))
}

/// Names the protocol and the path within it. Repeated and trailing slashes are dropped, because
/// the handlers ignore them too.
fn resource_of(path: &str) -> String {
    let path = match path {
        LOGIN_ALIAS => "/login",
        "/ws/chats" => "/ws/chat",
        "/ws/events" => "/ws/event",
        other => other,
    };
    let path = path.trim_matches('/');
    let (first, rest) = path.split_once('/').unwrap_or((path, ""));
    let (protocol, below) = match first {
        "a" => ("rest:/", rest),
        "n" => ("rest:/", path),
        "dav" => ("dav:/", rest),
        "io" | "data" => ("s3:/", rest),
        "ws" => ("ws:/", rest),
        "public" => ("public:/", rest),
        _ => ("web:/", path),
    };
    let mut resource = String::with_capacity(protocol.len() + path.len());
    resource.push_str(protocol);
    for (place, name) in below.split('/').filter(|name| !name.is_empty()).enumerate() {
        if place > 0 {
            resource.push('/');
        }
        resource.push_str(name);
    }
    resource
}
