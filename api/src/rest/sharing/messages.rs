//! The JSON forms of cells and links. Times are seconds since the Unix epoch, and 0 means none.
//!
//! They do not implement `Debug`, because several contain passwords or link hashes.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize};
use utoipa::ToSchema;

use crate::exchange::wire::number;
use crate::rest::messages::{PolicyMessage, SentNode, TreeNode};

/// Reads `null` as an empty list, because clients written in Go send that.
fn or_empty<'de, D, T>(deserializer: D) -> Result<T, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de> + Default,
{
    Ok(Option::<T>::deserialize(deserializer)?.unwrap_or_default())
}

/// Reads a [`number`], or `None` for `null`.
fn optional_number<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<i64>, D::Error> {
    #[derive(Deserialize)]
    struct Present(#[serde(deserialize_with = "number")] i64);
    Ok(Option::<Present>::deserialize(deserializer)?.map(|present| present.0))
}

/// A request to create or change a cell.
#[derive(Clone, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = restPutCellRequest)]
pub(crate) struct PutCellRequest {
    /// The wanted state of the cell.
    pub room: SentCell,
    /// Gives a new cell a new folder in the owner's personal files.
    pub create_empty_root: bool,
    /// Turns the chat on or off. A new cell has one by default.
    pub chat: Option<bool>,
    /// The ids of the members who may change the other members. If absent, they are kept.
    pub managers: Option<Vec<String>>,
}

/// A cell in a request.
#[derive(Clone, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = skepSentCell)]
pub(crate) struct SentCell {
    /// The revision that was read. If it is outdated, the change is refused.
    pub revision: String,
    /// The cell to change. Empty for a new one.
    pub uuid: String,
    /// The display name. If empty, it is kept or derived.
    pub label: String,
    /// A text for the members.
    pub description: String,
    /// The shared items, by `Uuid` or `Path`. If absent, they are kept.
    pub root_nodes: Option<Vec<SentNode>>,
    /// The slug that was read. It cannot be changed.
    pub slug: String,
    /// All members, by role id. If absent, they are kept.
    #[serde(rename = "ACLs")]
    pub acls: Option<BTreeMap<String, SentMember>>,
    /// The time at which access ends, or 0 for never. If absent, it is kept.
    #[serde(deserialize_with = "optional_number")]
    pub access_end: Option<i64>,
    /// The visibility to preview in `/a/skep/share/try`. A save cannot change it.
    pub policies: Option<Vec<PolicyMessage>>,
}

/// A member in a request.
#[derive(Clone, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = skepSentMember)]
pub(crate) struct SentMember {
    /// The id of a user, user group, role or team.
    pub role_id: String,
    /// The rights. A user without any is excluded from the cell.
    #[serde(deserialize_with = "or_empty")]
    pub actions: Vec<MemberAction>,
}

/// One right of a member.
#[derive(Clone, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = skepMemberAction)]
pub(crate) struct MemberAction {
    /// `read` or `write`.
    pub name: String,
    /// Always `1`.
    pub value: String,
}

/// A change of some members of a cell.
#[derive(Clone, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
#[schema(as = skepCellMembersRequest)]
pub(crate) struct CellMembersRequest {
    /// The members to add, or whose rights change.
    #[serde(alias = "add", deserialize_with = "or_empty")]
    pub add: Vec<SentMember>,
    /// The role ids to remove.
    #[serde(alias = "remove", deserialize_with = "or_empty")]
    pub remove: Vec<String>,
}

/// The fields that the cards of cells and links have in common.
#[derive(Clone, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepShareCard)]
pub(crate) struct ShareCard {
    /// The state of the record. A change that sends back an outdated one is refused.
    pub revision: String,
    /// The id of the share's workspace.
    pub uuid: String,
    /// The name of the workspace in paths.
    pub slug: String,
    /// The display name.
    pub label: String,
    /// A text for members or visitors.
    pub description: String,
    /// The shared items. One that the caller cannot open has no path.
    pub root_nodes: Vec<TreeNode>,
    /// For the owner: the items on which `POST /a/skep/share/resume` would resume the share.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub resumable: Vec<super::resuming::ResumableItem>,
    /// The time at which access ends.
    pub access_end: String,
    /// The user whose rights the share passes on.
    pub owner: SharePerson,
    /// The visibility, if the caller may change it.
    pub policies: Vec<PolicyMessage>,
    /// True if the caller may change the visibility.
    pub policies_context_editable: bool,
    /// True if the caller may change the label and the description.
    pub can_edit: bool,
    /// True for the owner and administrators.
    pub can_manage: bool,
}

/// A person on a card.
#[derive(Clone, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepSharePerson)]
pub(crate) struct SharePerson {
    /// The user id.
    pub uuid: String,
    /// The login. Empty if the person is not in the caller's address book.
    pub login: String,
    /// The display name.
    pub label: String,
    /// For an excluded person: true if the person left the cell.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub left: Option<bool>,
}

/// The card of a cell.
#[derive(Clone, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restCell)]
pub(crate) struct CellMessage {
    /// The fields that links have too.
    #[serde(flatten)]
    pub card: ShareCard,
    /// The members and the owner, by role id.
    #[serde(rename = "ACLs")]
    pub acls: BTreeMap<String, CellMember>,
    /// The people who are kept out, if the caller manages the cell.
    pub excluded: Vec<SharePerson>,
    /// True if the cell has a chat.
    pub chat: bool,
    /// The ids of the members who may change the other members.
    pub managers: Vec<String>,
    /// True for the owner, administrators and managers.
    pub can_invite: bool,
    /// The number of people, with those in teams and groups. Absent if there are very many.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub people: Option<usize>,
}

/// A member on a card.
#[derive(Clone, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restCellAcl)]
pub(crate) struct CellMember {
    /// The id of the user, user group, role or team.
    pub role_id: String,
    /// The rights.
    pub actions: Vec<MemberAction>,
    /// The display name.
    pub label: String,
    /// True for a single person.
    pub is_user_role: bool,
    /// True for an external user.
    pub external: bool,
    /// The time at which the member got these rights, in microseconds since the Unix epoch. The
    /// owner has 0.
    pub granted_at: u64,
    /// The public fields of the `idmUser`, for a person.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<serde_json::Value>,
    /// The public fields of the `idmUser`, for a user group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<serde_json::Value>,
    /// The public fields of the `idmRole`, for a role or a team.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<serde_json::Value>,
}

/// The effect that a cell would have.
#[derive(Clone, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepCellPreview)]
pub(crate) struct CellPreviewMessage {
    /// The number of people with access, including the owner.
    pub access: usize,
    /// The number of people who see the card, apart from administrators.
    pub see_card: usize,
    /// The number of shared items.
    pub items: usize,
    /// The members that cannot be added.
    pub refused: Vec<RefusedMemberMessage>,
    /// The teams among the members that the caller does not own.
    pub teams: Vec<crate::service::sharing::teams::ForeignTeam>,
}

/// A member that cannot be added.
#[derive(Clone, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepRefusedMember)]
pub(crate) struct RefusedMemberMessage {
    /// The id that was sent.
    pub role_id: String,
    /// The display name, if the caller may see it.
    pub label: String,
    /// A sentence for the caller.
    pub reason: String,
}

/// A request to create or change a public link.
#[derive(Clone, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = restPutShareLinkRequest)]
pub(crate) struct PutLinkRequest {
    /// The wanted state of the link.
    pub share_link: SentLink,
    /// False removes the password. If absent, `PasswordRequired` decides.
    pub password_enabled: Option<bool>,
    /// The first password.
    pub create_password: String,
    /// A new password, which ends all visitors' sessions.
    pub update_password: String,
    /// An address of the owner's choice, with 12 to 64 characters.
    pub update_custom_hash: String,
}

/// A public link in a request.
#[derive(Clone, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = skepSentLink)]
pub(crate) struct SentLink {
    /// The revision that was read. If it is outdated, the change is refused.
    pub revision: String,
    /// The link to change. Empty for a new one.
    pub uuid: String,
    /// The slug that was read. It cannot be changed.
    pub slug: String,
    /// The address that was read. Only `UpdateCustomHash` changes it.
    pub link_hash: String,
    /// The visibility that was read. A save cannot change it.
    pub policies: Option<Vec<PolicyMessage>>,
    /// The display name. By default it follows the name of the target.
    pub label: String,
    /// A text for the visitors.
    pub description: String,
    /// The one file or folder, by `Uuid` or `Path`.
    #[serde(deserialize_with = "or_empty")]
    pub root_nodes: Vec<SentNode>,
    /// Any of `Preview`, `Download` and `Upload`.
    #[serde(deserialize_with = "or_empty")]
    pub permissions: Vec<String>,
    /// The time at which access starts, or 0 for immediately. If absent, it is kept.
    #[serde(deserialize_with = "optional_number")]
    pub access_start: Option<i64>,
    /// The time at which access ends, or 0 for never. If absent, it is kept.
    #[serde(deserialize_with = "optional_number")]
    pub access_end: Option<i64>,
    /// The number of downloads after which the link ends, or 0 for no limit. If absent, it is kept.
    #[serde(deserialize_with = "optional_number")]
    pub max_downloads: Option<i64>,
    /// The size beyond which the folder takes no uploads. If absent, it is kept.
    pub quota_bytes: Option<serde_json::Value>,
    /// False removes the password. If absent, it is kept, unless the whole card is sent back.
    pub password_required: Option<bool>,
    /// The value is ignored. Its presence shows that the client sends back a card that it has read.
    pub current_downloads: Option<serde_json::Value>,
    /// The layout: `pydio_film_strip` for a grid, `pydio_unique_dl` for files without a preview.
    pub view_template_name: String,
    /// The named recipients. Only the keys are read. If absent, they are kept.
    pub target_users: Option<BTreeMap<String, serde_json::Value>>,
    /// True if only the addresses of the recipients open the link. If absent, it is kept.
    pub restrict_to_target_users: Option<bool>,
    /// True if `Preview` alone also sends office documents to the page's readers. If absent, it is
    /// kept, and false for a new link.
    pub shows_documents: Option<bool>,
}

/// The card of a public link.
#[derive(Clone, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restShareLink)]
pub(crate) struct LinkMessage {
    /// The fields that cells have too.
    #[serde(flatten)]
    pub card: ShareCard,
    /// The secret in the URL. Empty unless the caller manages the link.
    pub link_hash: String,
    /// The URL, relative unless the cluster has a public URL. Empty like the hash.
    pub link_url: String,
    /// Any of `Preview`, `Download` and `Upload`.
    pub permissions: Vec<&'static str>,
    /// True if the link has a password.
    pub password_required: bool,
    /// The time at which access starts.
    pub access_start: String,
    /// The limit on downloads, or 0.
    pub max_downloads: String,
    /// The number of downloads so far.
    pub current_downloads: String,
    /// The size beyond which the folder takes no uploads, or 0.
    pub quota_bytes: String,
    /// The name of the layout.
    pub view_template_name: String,
    /// The recipients by name. Absent unless the caller manages the link.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target_users: Option<BTreeMap<String, RecipientMessage>>,
    /// True if only the addresses of the recipients open the link.
    pub restrict_to_target_users: bool,
    /// True if `Preview` alone also sends office documents to the page's readers.
    pub shows_documents: bool,
    /// The link's id, because a link has no user.
    pub user_login: String,
    /// The link's id, too.
    pub user_uuid: String,
    /// True if the link has expired or is used up.
    pub ended: bool,
    /// A sentence for each sharing rule that the link breaks.
    pub broken_rules: Vec<String>,
}

/// A named recipient of a public link.
#[derive(Clone, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restShareLinkTargetUser)]
pub(crate) struct RecipientMessage {
    /// The name or email address.
    pub display: String,
    /// The number of downloads through this recipient's URL.
    pub download_count: u64,
    /// The recipient's own URL.
    pub link_url: String,
}

/// A request for a page of shares.
#[derive(Clone, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = restListSharedResourcesRequest)]
pub(crate) struct ListSharesRequest {
    /// `ANY`, `LINKS` or `CELLS`.
    pub share_type: String,
    /// For administrators: `user:<login>`, or `*` for everybody. Empty for the caller.
    pub subject: String,
    /// Leaves out the shares that the subject does not own.
    pub owned_by_subject: bool,
    /// Lists instead the cells that the subject may see without being a member.
    pub only_visible: bool,
    /// Lists the shares of this entry instead.
    pub node_uuid: String,
    /// With `NodeUuid`: also lists the shares and public buckets that contain the entry.
    pub with_above: bool,
    /// The number of shares to skip.
    #[serde(deserialize_with = "number")]
    pub offset: i64,
    /// The size of the page, at most 200.
    #[serde(deserialize_with = "number")]
    pub limit: i64,
}

/// A page of shares.
#[derive(Clone, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restListSharedResourcesResponse)]
pub(crate) struct SharesResponse {
    /// One row for each share, newest first.
    pub resources: Vec<SharedResource>,
    /// The number of shares skipped.
    pub offset: usize,
    /// The size of the page.
    pub limit: usize,
    /// The number of shares on all pages.
    pub total: usize,
    /// The subject's public S3 buckets, if there are any. They come with each page of links.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub public_buckets: Vec<super::public_buckets::PublicBucket>,
    /// With `WithAbove`: the ids of the caller's workspaces and cells that contain the entry.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub workspace_uuids: Option<Vec<String>>,
}

/// A share with its first item.
#[derive(Clone, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = ListSharedResourcesResponseSharedResource)]
pub(crate) struct SharedResource {
    /// The item.
    pub node: TreeNode,
    /// The share, if it is a link.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub link: Option<LinkMessage>,
    /// The share, if it is a cell.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cells: Option<Vec<CellMessage>>,
}

/// A request to change the visibility of a share.
#[derive(Clone, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = restUpdateSharePoliciesRequest)]
pub(crate) struct SharePoliciesRequest {
    /// The cell or link.
    pub uuid: String,
    /// The rows that replace all that are not locked.
    #[serde(deserialize_with = "or_empty")]
    pub policies: Vec<PolicyMessage>,
    /// The revision of the share that was read. If it is outdated, the change is refused.
    pub revision: String,
}

/// The visibility of a share.
#[derive(Clone, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restUpdateSharePoliciesResponse)]
pub(crate) struct SharePoliciesResponse {
    /// Always true.
    pub success: bool,
    /// All rows in force.
    pub policies: Vec<PolicyMessage>,
    /// True if the caller may still change them.
    pub policies_context_editable: bool,
}

/// The limits on sharing.
#[derive(Clone, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
#[schema(as = skepSharingRules)]
pub(crate) struct SharingRulesMessage {
    /// Refuses new cells.
    pub no_cells: bool,
    /// Refuses new and changed links.
    pub no_links: bool,
    /// Requires a password on links.
    pub force_password: bool,
    /// The longest lifetime of a link, or 0 for no limit.
    pub link_days_max: u32,
    /// The lifetime of a new link that names no end, or 0.
    pub link_days_default: u32,
    /// The number of external users that one user may create, or 0 for 20.
    pub externals_per_user: u32,
}

/// The fate of the shares of a user who leaves.
#[derive(Clone, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
#[schema(as = skepHandOverRequest)]
pub(crate) struct HandOverRequest {
    /// The login of the user who gets the shares and the personal files.
    pub heir: String,
    /// Ends the shares instead.
    pub end: bool,
    /// Keeps public links open, with the heir's rights. Otherwise they end until the heir
    /// changes their dates.
    pub keep_links: bool,
}
