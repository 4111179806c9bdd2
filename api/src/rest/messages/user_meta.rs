//! The messages for user metadata: namespaces, values, bookmarks and tags.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::TreeNode;

/// A rule that says who may see or change an object.
#[derive(Clone, Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = serviceResourcePolicy)]
pub(crate) struct PolicyMessage {
    /// The name or id of the object that the rule applies to.
    pub resource: String,
    /// READ, WRITE, EDIT_RULES, OWNER or ANY.
    pub action: String,
    /// `*`, `profile:<name>`, `user:<login or id>` or `role:<id>`.
    pub subject: String,
    /// `allow` or `deny` (the default). A denial takes precedence.
    pub effect: String,
    /// Conditions on the request, as in security policies. Only administrators can set them.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub json_conditions: String,
    /// True for a computed rule, which cannot be removed. This is a Skep extension.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub locked: bool,
}

/// The definition of a metadata namespace.
#[derive(Clone, Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = idmUserMetaNamespace)]
pub(crate) struct NamespaceMessage {
    /// The name. Custom namespaces start with `usermeta-`.
    pub namespace: String,
    /// The display name.
    pub label: String,
    /// The sort position among the namespaces.
    pub order: i32,
    /// Makes entries searchable by value. Existing values are indexed in the background.
    pub indexable: bool,
    /// The type of the values, JSON-encoded as `{"type": …, "data": …}`.
    pub json_definition: String,
    /// The access rules. By default, all users may read and administrators may write.
    pub policies: Vec<PolicyMessage>,
    /// True if the caller may change the namespace.
    pub policies_context_editable: bool,
    /// The revision that was read. If it is outdated, a change is refused. This is a Skep
    /// extension.
    pub revision: String,
}

/// A list of namespaces.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restUserMetaNamespaceCollection)]
pub(crate) struct NamespaceCollection {
    /// The namespaces that the caller may read.
    pub namespaces: Vec<NamespaceMessage>,
}

/// A request to create, update or delete namespaces.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = idmUpdateUserMetaNamespaceRequest)]
pub(crate) struct UpdateNamespacesRequest {
    /// PUT or DELETE.
    pub operation: String,
    /// The namespaces to change. DELETE needs only their names.
    pub namespaces: Vec<NamespaceMessage>,
}

/// A metadata value in a request (`idmUserMeta` in Cells).
#[derive(Clone, Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct SentUserMeta {
    /// The entry's id.
    pub node_uuid: String,
    /// The namespace of the value.
    pub namespace: String,
    /// The JSON-encoded value, or empty to remove it.
    pub json_value: String,
}

/// A metadata value on an entry.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = idmUserMeta)]
pub(crate) struct UserMetaMessage {
    /// The entry's id and the namespace, with a colon between them.
    pub uuid: String,
    /// The entry's id.
    pub node_uuid: String,
    /// The namespace of the value.
    pub namespace: String,
    /// The JSON-encoded value.
    pub json_value: String,
    /// Always empty, because the namespace's policies apply to all of its values.
    pub policies: Vec<PolicyMessage>,
    /// Always false, because policies are changed on the namespace.
    pub policies_context_editable: bool,
    /// The entry that has the value. Present in search results.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resolved_node: Option<TreeNode>,
}

/// A request to set or remove metadata values.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = idmUpdateUserMetaRequest)]
pub(crate) struct UpdateUserMetaRequest {
    /// PUT or DELETE.
    pub operation: String,
    /// The values. Their entries must all be in the same datasource.
    pub meta_datas: Vec<SentUserMeta>,
}

/// The response to a metadata update.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = idmUpdateUserMetaResponse)]
pub(crate) struct UpdateUserMetaResponse {
    /// The values after the update.
    pub meta_datas: Vec<UserMetaMessage>,
}

/// A search for metadata values.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = idmSearchUserMetaRequest)]
pub(crate) struct SearchUserMetaRequest {
    /// The ids of the values to return.
    pub meta_uuids: Vec<String>,
    /// The ids of the entries whose values to return, limited to `Namespace` if that is set.
    pub node_uuids: Vec<String>,
    /// The namespace to search. Without ids, this selects all values of a searchable namespace, or
    /// the caller's own values of a private one.
    pub namespace: String,
    /// Selects only this exact JSON-encoded value. This is a Skep extension.
    pub json_value: String,
    /// The owner of the values. Must be empty or the caller.
    pub resource_subject_owner: String,
}

/// The result of a metadata search.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restUserMetaCollection)]
pub(crate) struct UserMetaCollection {
    /// The matching values.
    pub metadatas: Vec<UserMetaMessage>,
}

/// A request for the caller's bookmarks.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = restUserBookmarksRequest)]
pub(crate) struct BookmarksRequest {
    /// Ignored, because all bookmarks are always returned.
    pub all: bool,
}

/// The tag list of a namespace.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restListUserMetaTagsResponse)]
pub(crate) struct TagsResponse {
    /// The tags, in byte order.
    pub tags: Vec<String>,
}

/// A tag to add.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = restPutUserMetaTagRequest)]
pub(crate) struct PutTagRequest {
    /// The tag, which must not contain a comma.
    pub tag: String,
}

/// The response to adding or removing tags.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restPutUserMetaTagResponse)]
pub(crate) struct TagsChangedResponse {
    /// Always true, because failures are returned as errors.
    pub success: bool,
}

/// A request to read or remove the values of some namespaces.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = restMetaNamespaceRequest)]
pub(crate) struct MetaNamesRequest {
    /// The namespaces. When reading, an empty list selects all.
    pub namespace: Vec<String>,
}

/// A request to set values on one node.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = restMetaCollection)]
pub(crate) struct MetaValuesRequest {
    /// The values to set.
    pub metadatas: Vec<MetaValue>,
}

/// A value with its namespace.
#[derive(Clone, Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = restMetadata)]
pub(crate) struct MetaValue {
    /// The namespace of the value.
    pub namespace: String,
    /// The JSON-encoded value.
    pub json_meta: String,
}
