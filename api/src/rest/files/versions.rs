//! `/n/node/{Uuid}/versions`: lists, restores, describes and deletes the versions of a file.

use axum::extract::{Path, State};
use http::HeaderMap;
use serde::{Deserialize, Serialize};
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::VersionRecord;
use skep_placement::ids::VersionId;
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use super::entry::entry_node;
use crate::app::App;
use crate::auth::rights::{ReadTree, WriteContent};
use crate::exchange::conditions::version_id;
use crate::exchange::digest::hex;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{Context, RestRequest, RestResult, answer, seconds};
use crate::limits;
use crate::rest::messages::TreeNode;
use crate::service::history::forecast::removals;
use crate::service::paths::by_id::preference::Preference;
use crate::service::paths::by_id::preferred_place;
use crate::service::paths::place::Place;
use crate::service::required;

/// The paging options of a version listing.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = restNodeVersionsRequest)]
pub(crate) struct VersionsRequest {
    /// The maximum number of versions, or 0 for all.
    pub limit: u32,
    /// The number of versions to skip, starting with the newest.
    pub offset: u32,
}

/// A page of the versions of a file.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restNodeVersions)]
pub(crate) struct VersionsResponse {
    /// The versions, newest first.
    pub versions: Vec<VersionMessage>,
}

/// One version of a file.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restNodeVersion)]
pub(crate) struct VersionMessage {
    /// The version id.
    pub version_id: String,
    /// The version number, starting at 1.
    pub number: String,
    /// The size in bytes.
    pub size: String,
    /// The BLAKE3 hash of the content, in hexadecimal.
    pub blake3: String,
    /// The MD5 hash of the content in hexadecimal, or empty if the client did not send one.
    pub md5: String,
    /// The login of the author.
    pub owner_name: String,
    /// The creation time, in seconds since the Unix epoch.
    pub created_at: String,
    /// The modification time that the client sent, in seconds since the Unix epoch.
    #[serde(rename = "MTime")]
    pub mtime: String,
    /// A description provided by users.
    pub description: String,
    /// True for the current version.
    pub is_head: bool,
    /// The time at which the policy will remove the version if the file does not change, in seconds
    /// since the Unix epoch. It is 0 for a version that is kept, and absent if it is not known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub removed_at: Option<String>,
}

/// A request to change the description of a version.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = restDescribeVersionRequest)]
pub(crate) struct DescribeRequest {
    /// The new description, or empty to remove it.
    pub description: String,
}

/// The result of restoring, describing or deleting a version.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restVersionChange)]
pub(crate) struct VersionChangeResponse {
    /// Always true, because failures are returned as errors.
    pub success: bool,
    /// The affected version.
    pub version: VersionMessage,
    /// The file after the change.
    pub node: TreeNode,
}

/// Lists the versions of a file.
#[utoipa::path(
    post, path = "/n/node/{Uuid}/versions", tag = "versions", request_body = VersionsRequest,
    operation_id = "list_versions",
    params(("Uuid" = String, Path, description = "the file's id")),
    responses((status = 200, body = VersionsResponse), (status = 404, body = RestError))
)]
pub(crate) async fn list(Path(uuid): Path<String>, request: RestRequest) -> RestResult {
    let message: VersionsRequest = request.json()?;
    let caller = request.caller().await?;
    let place = preferred_place(&caller, &uuid, Preference::History { right: bits::READ }).await?;
    let mut window = VersionWindow {
        offset: message.offset.into(),
        limit: message.limit.into(),
        seen: 0,
        kept: Vec::new(),
    };
    let (mut before, mut size) = (0, caller.service().collected_size());
    loop {
        let proof = caller.authorize::<ReadTree, _>(place.clone())?;
        let page = caller.service().versions(proof, before, &caller.context().continued()).await?;
        let head = required(page.entry, "entry")?.version;
        let are_all = before == 0 && !page.more;
        let removals = are_all.then(|| removals(&caller, &place, &page.versions)).flatten();
        before = page.versions.last().map_or(0, |version| version.number);
        window.extend(page.versions.iter().map(|version| VersionMessage {
            is_head: version.version == head,
            removed_at:
                removals.as_ref().map(|stamps| {
                    stamps.get(&version.number).copied().map_or(0, seconds).to_string()
                }),
            ..message_at(&place, version)
        }))?;
        let bytes =
            |it: &VersionMessage| size_of_val(it) + it.description.len() + it.owner_name.len();
        size.grow_to(window.kept.iter().map(bytes).sum())?;
        if !page.more || before == 0 || window.is_full() {
            break;
        }
    }
    Ok(answer(VersionsResponse { versions: window.kept }))
}

/// Restores a version by creating a new current version with the same content.
#[utoipa::path(
    post,
    path = "/n/node/{Uuid}/versions/{VersionId}/promote",
    tag = "versions",
    params(
        ("Uuid" = String, Path, description = "the file's id"),
        ("VersionId" = String, Path, description = "the version's id")
    ),
    responses((status = 200, body = VersionChangeResponse), (status = 404, body = RestError))
)]
pub(crate) async fn promote(
    Path((uuid, version)): Path<(String, String)>,
    request: RestRequest,
) -> RestResult {
    let caller = request.caller().await?;
    let place =
        preferred_place(&caller, &uuid, Preference::History { right: bits::CHANGE }).await?;
    let proof = caller.authorize::<WriteContent, _>(place.clone())?;
    let condition = crate::exchange::conditions::for_change(&request.headers)?;
    let done = caller
        .service()
        .revert(
            proof,
            version_id(&version)?,
            condition,
            &caller.context().continued().in_one_step(),
        )
        .await?;
    let version = VersionMessage { is_head: true, ..message_of(&done.version) };
    Ok(answer(VersionChangeResponse {
        success: true,
        version,
        node: entry_node(&done.entry, &place, true),
    }))
}

/// Sets the description of a version.
#[utoipa::path(
    patch,
    path = "/n/node/{Uuid}/versions/{VersionId}",
    tag = "versions",
    request_body = DescribeRequest,
    params(
        ("Uuid" = String, Path, description = "the file's id"),
        ("VersionId" = String, Path, description = "the version's id")
    ),
    responses((status = 200, body = VersionChangeResponse), (status = 404, body = RestError))
)]
pub(crate) async fn describe(
    Path((uuid, version)): Path<(String, String)>,
    request: RestRequest,
) -> RestResult {
    let message: DescribeRequest = request.json()?;
    let caller = request.caller().await?;
    let place =
        preferred_place(&caller, &uuid, Preference::History { right: bits::CHANGE }).await?;
    let proof = caller.authorize::<WriteContent, _>(place.clone())?;
    let version = version_id(&version)?;
    let done = caller
        .service()
        .describe_version(proof, version, message.description, &caller.context().continued())
        .await?;
    let is_head = done.version.version == done.entry.version;
    let version = VersionMessage { is_head, ..message_of(&done.version) };
    Ok(answer(VersionChangeResponse {
        success: true,
        version,
        node: entry_node(&done.entry, &place, true),
    }))
}

/// Deletes a version that is not the current one.
#[utoipa::path(
    delete,
    path = "/n/node/{Uuid}/versions/{VersionId}",
    tag = "versions",
    operation_id = "delete_version",
    params(
        ("Uuid" = String, Path, description = "the file's id"),
        ("VersionId" = String, Path, description = "the version's id")
    ),
    responses(
        (status = 200, body = VersionChangeResponse),
        (status = 404, body = RestError),
        (status = 409, body = RestError)
    )
)]
pub(crate) async fn delete(
    State(app): State<App>,
    context: Context,
    headers: HeaderMap,
    Path((uuid, version)): Path<(String, String)>,
) -> RestResult {
    let caller = app.caller(&headers, &context).await?;
    let place =
        preferred_place(&caller, &uuid, Preference::History { right: bits::CHANGE }).await?;
    let proof = caller.authorize::<WriteContent, _>(place.clone())?;
    let done = caller
        .service()
        .delete_version(proof, version_id(&version)?, &caller.context().continued())
        .await?;
    Ok(answer(VersionChangeResponse {
        success: true,
        version: message_of(&done.version),
        node: entry_node(&done.entry, &place, true),
    }))
}

/// Leaves out the author in a public link, whose visitors must not learn logins.
fn message_at(place: &Place, version: &VersionRecord) -> VersionMessage {
    let mut message = message_of(version);
    if place.workspace().link.is_some() {
        message.owner_name.clear();
    }
    message
}

fn message_of(version: &VersionRecord) -> VersionMessage {
    VersionMessage {
        version_id: VersionId::try_from(version.version.as_ref()).unwrap_or_default().to_string(),
        number: version.number.to_string(),
        size: version.size.to_string(),
        blake3: hex(&version.blake3),
        md5: hex(&version.md5),
        owner_name: version.author.as_ref().map(|author| author.login.clone()).unwrap_or_default(),
        created_at: seconds(version.created_at).to_string(),
        mtime: seconds(version.mtime).to_string(),
        description: version.description.clone(),
        is_head: false,
        removed_at: None,
    }
}

/// Collects the requested page of a file's versions, and only counts the others.
pub(in crate::rest) struct VersionWindow<T> {
    pub offset: u64,
    /// The size of the page, or 0 for all versions.
    pub limit: u64,
    pub seen: usize,
    /// The versions of the page. The caller may take them out at any time.
    pub kept: Vec<T>,
}

impl<T> VersionWindow<T> {
    /// Takes the next versions. Fails if the page grows too large for one response.
    pub(in crate::rest) fn extend(
        &mut self,
        versions: impl Iterator<Item = T>,
    ) -> Result<(), Failure> {
        for version in versions {
            if u64::try_from(self.seen).unwrap_or(u64::MAX) >= self.offset && !self.is_full() {
                self.kept.push(version);
            }
            self.seen += 1;
        }
        if self.count() > limits::SORTED_ENTRIES as u64 {
            let why = format!("Limit: ask for at most {} versions at once", limits::SORTED_ENTRIES);
            return Err(Failure::new(ErrorCode::TooLarge, why));
        }
        Ok(())
    }

    fn is_full(&self) -> bool {
        self.limit != 0 && self.count() == self.limit
    }

    /// Returns the number of versions that have been put on the page.
    fn count(&self) -> u64 {
        let after_offset = (self.seen as u64).saturating_sub(self.offset);
        if self.limit == 0 { after_offset } else { after_offset.min(self.limit) }
    }
}

#[cfg(test)]
mod tests {
    use super::VersionWindow;

    #[test]
    fn every_version_can_be_paged_to_and_no_page_is_cut_short() {
        let window = |offset, limit| VersionWindow { offset, limit, seen: 0, kept: Vec::new() };
        let mut late = window(20_000, 2);
        late.extend(0..30_000).expect("the page is small");
        assert_eq!((late.kept, late.seen), (vec![20_000, 20_001], 30_000));
        window(0, 0).extend(0..30_000).expect_err("the page is too large");
    }
}
