//! Built-in metadata namespaces and the rules for namespace names. This module does no I/O.

use crate::wire::meta::v1::{NamespaceRecord, ResourcePolicy};

/// The namespace of users' private bookmarks.
pub const BOOKMARK: &str = "bookmark";
/// The namespace of tags, which all users can see.
pub const TAGS: &str = "usermeta-tags";
/// The namespace that shows who has locked a file.
pub const CONTENT_LOCK: &str = "content_lock";
/// The note of a file that an office editor has locked. It is never stored.
pub const EDITOR_LOCK: &str = "skep:editor_lock";
/// The required prefix of custom namespaces.
pub const OWN_PREFIX: &str = "usermeta-";
/// The prefix under which WebDAV properties are stored. They are accessible only through WebDAV,
/// subject to the rights on the entry.
pub const PROPERTY_PREFIX: &str = "dav:";
/// The prefixes of namespaces that only the server may write.
const RESERVED_PREFIXES: [&str; 4] = ["pydio:", "skep:", "ws_", "repository_"];
/// The names of the metadata that the server generates for each entry.
const RESERVED_NAMES: [&str; 5] =
    ["name", "mime", "versionId", "versionDescription", "workspaces_shares"];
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
        conditions_json: String::new(),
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
    use super::{built_in, name_fault};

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
