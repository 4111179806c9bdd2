//! Built-in metadata namespaces, the rules for namespace names, and the evaluation of their access
//! policies. This module does no I/O.
//!
//! Invariant: access is denied by default, and a deny policy overrides any allow policy.

use skep_placement::ids::RecordId;

use crate::wire::meta::v1::{NamespaceRecord, ResourcePolicy, UserRecord};

/// The namespace of users' private bookmarks.
pub const BOOKMARK: &str = "bookmark";
/// The namespace of tags, which all users can see.
pub const TAGS: &str = "usermeta-tags";
/// The namespace that shows who has locked a file.
pub const CONTENT_LOCK: &str = "content_lock";
/// The required prefix of custom namespaces.
pub const OWN_PREFIX: &str = "usermeta-";
/// The prefix under which WebDAV properties are stored. They are accessible only through WebDAV,
/// subject to the rights on the entry.
pub const PROPERTY_PREFIX: &str = "dav:";
/// The prefixes of namespaces that only the server may write.
const RESERVED_PREFIXES: [&str; 4] = ["pydio:", "skep:", "ws_", "repository_"];
/// The names of the metadata that the server generates for each entry.
const RESERVED_NAMES: [&str; 4] = ["name", "mime", "versionId", "versionDescription"];
/// The user attribute that holds the user's profile. Administrators do not need it.
const PROFILE: &str = "profile";
/// The user profiles. Each includes the rights of those before it.
const PROFILES: [&str; 4] = ["anon", "shared", "standard", "admin"];
/// The default profile.
const STANDARD: &str = "standard";
/// The maximum length of a namespace name, in bytes.
pub const NAME_BYTES_MAX: usize = 64;

/// Returns the built-in namespaces. A stored record with the same name contributes only its known
/// tags.
#[must_use]
pub fn built_in() -> Vec<NamespaceRecord> {
    let everybody = |action: &str| ResourcePolicy {
        subject: "*".to_owned(),
        action: action.to_owned(),
        allow: true,
    };
    let namespace = |name: &str, label: &str, definition: &str| NamespaceRecord {
        name: name.to_owned(),
        label: label.to_owned(),
        json_definition: definition.to_owned(),
        policies: vec![everybody("READ"), everybody("WRITE")],
        built_in: true,
        ..NamespaceRecord::default()
    };
    vec![
        NamespaceRecord {
            private_to_user: true,
            ..namespace(BOOKMARK, "Bookmark", r#"{"type":"boolean","hide":true}"#)
        },
        NamespaceRecord {
            indexable: true,
            order: 1,
            ..namespace(TAGS, "Tags", r#"{"type":"tags"}"#)
        },
        NamespaceRecord {
            order: 2,
            ..namespace(CONTENT_LOCK, "Lock", r#"{"type":"string","hide":true}"#)
        },
    ]
}

/// Looks up a built-in namespace by name.
#[must_use]
pub fn built_in_of(name: &str) -> Option<NamespaceRecord> {
    built_in().into_iter().find(|namespace| namespace.name == name)
}

/// Returns true if only the server may write to this namespace.
#[must_use]
pub fn is_reserved(name: &str) -> bool {
    RESERVED_NAMES.contains(&name)
        || RESERVED_PREFIXES.iter().any(|reserved| name.starts_with(reserved))
}

/// The kind of access requested to a namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NamespaceAccess {
    /// Read its notes.
    Read,
    /// Write its notes.
    Write,
}

/// Returns true if the policies allow a user this access.
///
/// A subject is `*`, `profile:<name>`, `user:<id or login>` or `role:<id>`. Each user has one role,
/// whose id is the user id. The `OWNER` action covers all access.
#[must_use]
pub fn allows(policies: &[ResourcePolicy], user: &UserRecord, may: NamespaceAccess) -> bool {
    let meant =
        |policy: &&ResourcePolicy| covers(&policy.action, may) && is_subject(&policy.subject, user);
    let mut meant = policies.iter().filter(meant).peekable();
    meant.peek().is_some() && meant.all(|policy| policy.allow)
}

fn covers(action: &str, may: NamespaceAccess) -> bool {
    match action {
        "ANY" | "OWNER" => true,
        "READ" => may == NamespaceAccess::Read,
        "WRITE" => may == NamespaceAccess::Write,
        _ => false,
    }
}

fn is_subject(subject: &str, user: &UserRecord) -> bool {
    let is_id =
        |text: &str| text.parse::<RecordId>().is_ok_and(|id| user.id.as_ref() == id.0.as_slice());
    match subject.split_once(':') {
        None => subject == "*",
        Some(("profile", profile)) => {
            let place = |name: &str| PROFILES.iter().position(|known| *known == name);
            let own = if user.admin {
                "admin"
            } else {
                user.attributes.get(PROFILE).map_or(STANDARD, String::as_str)
            };
            // An unknown profile matches only itself.
            profile == own
                || place(profile).is_some_and(|wanted| place(own).is_some_and(|own| wanted <= own))
        }
        Some(("user", named)) => named == user.login || is_id(named),
        Some(("role", named)) => is_id(named),
        Some(_) => false,
    }
}

/// Returns the reason why `name` is invalid for a custom namespace, or `None` if it is valid.
#[must_use]
pub fn name_fault(name: &str) -> Option<String> {
    let fits = |byte: u8| {
        byte.is_ascii_lowercase() || byte.is_ascii_digit() || matches!(byte, b'-' | b'_' | b':')
    };
    if name.is_empty() || name.len() > NAME_BYTES_MAX || !name.bytes().all(fits) {
        return Some(format!(
            "{name:?} is not a valid namespace name: use 1 to {NAME_BYTES_MAX} characters from \
             a-z, 0-9, -, _ and :"
        ));
    }
    if is_reserved(name) {
        return Some(format!("{name:?} is reserved for the server"));
    }
    let own = name.strip_prefix(OWN_PREFIX).is_some_and(|rest| !rest.is_empty());
    (!own).then(|| format!("{name:?}: the name of a custom namespace must start with {OWN_PREFIX}"))
}

#[cfg(test)]
mod tests {
    use super::{NamespaceAccess, allows, built_in, name_fault};
    use crate::wire::meta::v1::{ResourcePolicy, UserRecord};

    fn policy(subject: &str, action: &str, allow: bool) -> ResourcePolicy {
        ResourcePolicy { subject: subject.to_owned(), action: action.to_owned(), allow }
    }

    fn user(login: &str, admin: bool, profile: &str) -> UserRecord {
        let mut user = UserRecord {
            id: vec![7; 16].into(),
            login: login.to_owned(),
            admin,
            ..UserRecord::default()
        };
        if !profile.is_empty() {
            user.attributes.insert("profile".to_owned(), profile.to_owned());
        }
        user
    }

    #[test]
    fn policies_deny_by_default_and_a_denial_wins() {
        let ana = user("ana", false, "");
        let may = |policies: &[ResourcePolicy]| {
            (
                allows(policies, &ana, NamespaceAccess::Read),
                allows(policies, &ana, NamespaceAccess::Write),
            )
        };
        assert_eq!(may(&[]), (false, false));
        assert_eq!(may(&[policy("*", "READ", true)]), (true, false));
        assert_eq!(may(&[policy("*", "OWNER", true)]), (true, true));
        assert_eq!(
            may(&[policy("*", "ANY", true), policy("user:ana", "WRITE", false)]),
            (true, false)
        );
        assert_eq!(
            may(&[policy("user:ana", "WRITE", false), policy("*", "ANY", true)]),
            (true, false)
        );
        assert_eq!(
            may(&[policy("*", "EDIT_RULES", true), policy("nobody", "READ", true)]),
            (false, false)
        );
    }

    #[test]
    fn subjects_are_profiles_users_and_their_own_roles() {
        let reads = |subject: &str, who: &UserRecord| {
            allows(&[policy(subject, "READ", true)], who, NamespaceAccess::Read)
        };
        let (ana, admin, guest) =
            (user("ana", false, ""), user("root", true, ""), user("guest", false, "shared"));
        assert!(
            reads("profile:standard", &ana)
                && reads("profile:standard", &admin)
                && !reads("profile:standard", &guest)
        );
        assert!(
            reads("profile:shared", &ana)
                && reads("profile:shared", &guest)
                && !reads("profile:admin", &ana)
        );
        assert!(reads("user:ana", &ana) && !reads("user:ana", &guest));
        for by_id in [
            "user:07070707-0707-0707-0707-070707070707",
            "role:07070707-0707-0707-0707-070707070707",
        ] {
            assert!(reads(by_id, &ana), "{by_id}");
        }
        assert!(!reads("role:08080808-0808-0808-0808-080808080808", &ana));
        assert!(
            !reads("profile:wizard", &admin)
                && reads("profile:wizard", &user("w", false, "wizard"))
        );
    }

    #[test]
    fn names_begin_with_their_prefix_and_are_short() {
        assert_eq!(name_fault("usermeta-colour"), None);
        assert_eq!(name_fault(&format!("usermeta-{}", "x".repeat(55))), None);
        for bad in [
            "",
            "usermeta-",
            "colour",
            "usermeta-Colour",
            "usermeta-a b",
            "pydio:x",
            "skep:x",
            &format!("usermeta-{}", "x".repeat(56)),
        ] {
            assert!(name_fault(bad).is_some(), "{bad}");
        }
    }

    #[test]
    fn only_bookmarks_are_private() {
        let private: Vec<String> = built_in()
            .into_iter()
            .filter(|namespace| namespace.private_to_user)
            .map(|namespace| namespace.name)
            .collect();
        assert_eq!(private, ["bookmark"]);
    }
}
