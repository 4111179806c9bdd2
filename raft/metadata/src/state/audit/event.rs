//! Classifies audit lines by protocol, and in the terms that the clients of Pydio Cells know.

use crate::command::hex;
use crate::wire::meta::v1::{AuditChange, AuditRecord};

/// Returns the detail of a line, or its changes as one text.
#[must_use]
pub fn detail(record: &AuditRecord) -> String {
    if record.changes.is_empty() {
        return record.detail.clone();
    }
    let side = |value: fn(&AuditChange) -> &str| {
        let said = record.changes.iter().filter(|it| !value(it).is_empty()).map(|change| {
            let of = if change.object.is_empty() { "" } else { " of " };
            let item = item(change);
            let at = if item.is_empty() { "" } else { " at " };
            format!("{}{of}{}{at}{item} = {}", change.field, change.object, value(change))
        });
        let said = Vec::from_iter(said);
        if said.is_empty() { "nothing".to_owned() } else { said.join(" | ") }
    };
    format!("before: {}; after: {}", side(|it| &it.before), side(|it| &it.after))
}

/// Returns the path of the item that a change is about, its id if it is gone, or an empty text.
#[must_use]
pub fn item(change: &AuditChange) -> String {
    if change.path.is_empty() { hex(&change.entry) } else { change.path.clone() }
}

/// Returns the `MsgId` of a line, or `None` if Cells has no such event. Refused attempts have no
/// id, except for sign-ins, so counting lines by id counts only actions that took place.
#[must_use]
pub fn message_id(record: &AuditRecord) -> Option<u32> {
    let created_or_changed = |created, changed| if record.created { created } else { changed };
    let is_done = record.outcome == "done";
    Some(match record.action.as_str() {
        "sign-in" if is_done => 1,
        "sign-in" if !record.rule.is_empty() => 3,
        // A sign-in with a token records no login name.
        "sign-in" if record.actor.as_ref().is_some_and(|actor| actor.login.is_empty()) => 4,
        "sign-in" | "wrong-code" => 2,
        _ if !is_done => return None,
        "sign-out" => 5,
        "create-folder" | "copy" => 11,
        "read" => 12,
        "list" => 13,
        "move" | "restore" | "set-metadata" | "set-times" | "use-version" | "describe-version"
        | "delete-version" | "set-hold" | "lock" | "unlock" => 14,
        "delete" => 15,
        "put-workspace" => created_or_changed(16, 17),
        "delete-workspace" => 18,
        "recycle" => 19,
        "download" | "preview" | "link-download" => 21,
        "write-file" => 22,
        "put-user" => created_or_changed(41, 43),
        "set-password" | "set-roles" | "add-factor" | "remove-factor" => 43,
        "delete-user" => 44,
        "put-user-group" => created_or_changed(46, 48),
        "delete-user-group" => 49,
        "put-role" => created_or_changed(51, 53),
        "grant" | "set-members" => 53,
        "delete-role" => 54,
        "put-security-policy" => 61,
        "delete-security-policy" => 62,
        "create-cell" => 71,
        "update-cell" => 73,
        "delete-cell" => 74,
        "create-link" => 75,
        "update-link" => 77,
        "delete-link" => 78,
        _ => return None,
    })
}

/// Returns `info` for something that was done, and `error` for a refusal.
#[must_use]
pub fn level(record: &AuditRecord) -> &'static str {
    if record.outcome == "done" && record.action != "wrong-code" { "info" } else { "error" }
}

/// Returns the interface through which the request of a line arrived: `rest`, `webdav`, `s3`,
/// `socket`, `link`, `web` for the pages and the sign-in, or `none` for the command line and the
/// cluster.
#[must_use]
pub fn protocol(record: &AuditRecord) -> &'static str {
    let facts = record.origin.as_ref().and_then(|origin| origin.facts.as_ref());
    let Some(facts) = facts.filter(|facts| facts.path.starts_with('/')) else { return "none" };
    let mut names = facts.path.split('/').skip(1);
    match (names.next(), names.nth(1)) {
        (Some("a" | "n"), _) => "rest",
        (Some("dav"), _) | (Some("public"), Some("dav")) => "webdav",
        // WebDAV clients also probe the server's root.
        (Some(""), _) if !matches!(facts.method.as_str(), "GET" | "HEAD") => "webdav",
        (Some("io"), _) => "s3",
        (Some("ws"), _) => "socket",
        (Some("public"), _) => "link",
        _ => "web",
    }
}

#[cfg(test)]
mod tests {
    use super::protocol;
    use crate::wire::meta::v1::{AuditRecord, Origin, RequestFacts};

    #[test]
    fn the_protocol_follows_from_the_request() {
        for (method, path, expected) in [
            ("POST", "/a/tree/create", "rest"),
            ("POST", "/n/node/x/versions", "rest"),
            ("PUT", "/dav/files/a", "webdav"),
            ("PROPFIND", "/", "webdav"),
            ("GET", "/public/*/dav/a", "webdav"),
            ("GET", "/public/*", "link"),
            ("GET", "/ws/event", "socket"),
            ("POST", "/login", "web"),
            ("GET", "/davit", "web"),
            ("", "", "none"),
        ] {
            let (method, path) = (method.to_owned(), path.to_owned());
            let facts = Some(RequestFacts { method, path, ..RequestFacts::default() });
            let origin = Some(Origin { facts, ..Origin::default() });
            let record = AuditRecord { origin, ..AuditRecord::default() };
            assert_eq!(protocol(&record), expected, "{record:?}");
        }
    }
}
