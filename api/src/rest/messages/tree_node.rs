//! The REST representation of a file, folder or workspace.
//!
//! A response can hold thousands of nodes with mostly identical strings, so these strings are
//! shared instead of copied.

pub(crate) mod json;

use std::borrow::Cow;
use std::ops::{Deref, Range};
use std::sync::Arc;

use serde::ser::SerializeMap;
use serde::{Serialize, Serializer};
use utoipa::ToSchema;

/// A string that is owned by one node, shared between nodes, or static.
#[derive(Clone, Debug)]
pub(crate) enum Text {
    Own(String),
    /// A part of a string, so that several texts need only one allocation.
    Shared(Arc<String>, Range<usize>),
    Known(&'static str),
}

impl Text {
    /// Creates a string that is cheap to clone.
    pub(crate) fn shared(whole: &Arc<String>, part: Range<usize>) -> Self {
        Self::Shared(Arc::clone(whole), part)
    }
}

impl Deref for Text {
    type Target = str;

    fn deref(&self) -> &str {
        match self {
            Self::Own(text) => text,
            Self::Shared(whole, part) => &whole[part.clone()],
            Self::Known(text) => text,
        }
    }
}

impl Default for Text {
    fn default() -> Self {
        Self::Known("")
    }
}

impl From<String> for Text {
    fn from(text: String) -> Self {
        Self::Own(text)
    }
}

impl From<&'static str> for Text {
    fn from(text: &'static str) -> Self {
        Self::Known(text)
    }
}

impl PartialEq for Text {
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl PartialEq<str> for Text {
    fn eq(&self, other: &str) -> bool {
        **self == *other
    }
}

impl PartialEq<&str> for Text {
    fn eq(&self, other: &&str) -> bool {
        **self == **other
    }
}

impl Serialize for Text {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self)
    }
}

/// A map from unique keys to JSON values. It is small, so lookups use a linear search.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct MetaStore(Vec<(Cow<'static, str>, Text)>);

impl MetaStore {
    /// Sets the value of a key, replacing any previous value.
    pub(crate) fn insert(&mut self, key: impl Into<Cow<'static, str>>, value: impl Into<Text>) {
        let (key, value) = (key.into(), value.into());
        match self.0.iter_mut().find(|(had, _)| *had == key) {
            Some((_, was)) => *was = value,
            None => self.0.push((key, value)),
        }
    }

    /// Returns the value of a key.
    #[cfg(test)]
    pub(crate) fn get(&self, key: &str) -> Option<&Text> {
        self.0.iter().find_map(|(had, value)| (had == key).then_some(value))
    }

    /// Returns all values.
    #[cfg(test)]
    pub(crate) fn values(&self) -> impl Iterator<Item = &Text> {
        self.0.iter().map(|(_, value)| value)
    }

    /// Returns the total length of the keys and values.
    pub(crate) fn length_bytes(&self) -> usize {
        self.0.iter().map(|(key, value)| key.len() + value.len()).sum()
    }

    pub(crate) fn with_capacity(count: usize) -> Self {
        Self(Vec::with_capacity(count))
    }
}

impl Serialize for MetaStore {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.0.len()))?;
        for (key, value) in &self.0 {
            map.serialize_entry(key, value)?;
        }
        map.end()
    }
}

/// A file or folder.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = treeNode)]
pub(crate) struct TreeNode {
    /// The node id.
    #[schema(value_type = String)]
    pub uuid: Text,
    /// The path as the caller sees it, `slug/dir/file`. Empty for the virtual root.
    pub path: String,
    /// LEAF or COLLECTION.
    #[serde(rename = "Type")]
    pub kind: &'static str,
    /// The size in bytes. For a folder, this is the total of all descendants.
    pub size: String,
    /// The modification time, in seconds since the Unix epoch.
    #[serde(rename = "MTime")]
    pub mtime: String,
    /// Unix permission bits.
    pub mode: i32,
    /// An entity tag that changes whenever the content does.
    pub etag: String,
    /// Metadata, as JSON-encoded values by key.
    #[schema(value_type = std::collections::BTreeMap<String, String>)]
    pub meta_store: MetaStore,
    /// The workspaces in which the caller sees it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub appears_in: Vec<AppearsIn>,
}

/// A workspace that a node appears in.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = treeWorkspaceRelativePath)]
pub(crate) struct AppearsIn {
    /// The workspace id.
    #[schema(value_type = String)]
    pub ws_uuid: Text,
    /// The display name of the workspace.
    #[schema(value_type = String)]
    pub ws_label: Text,
    /// The node's path within the workspace.
    pub path: String,
    /// The name of the workspace in paths.
    #[schema(value_type = String)]
    pub ws_slug: Text,
    /// ADMIN, ROOM or LINK.
    #[schema(value_type = String)]
    pub ws_scope: Text,
}

#[cfg(test)]
mod tests {
    use super::{MetaStore, Text};

    #[test]
    fn insert_replaces_the_previous_value() {
        let mut meta = MetaStore::default();
        meta.insert("name", "\"noted\"");
        meta.insert("tags".to_owned(), "\"x\"".to_owned());
        meta.insert("name", Text::shared(&"a\"true\"".to_owned().into(), 1..7));
        assert_eq!(
            serde_json::to_string(&meta).expect("a form"),
            r#"{"name":"\"true\"","tags":"\"x\""}"#
        );
    }
}
