//! The call that resumes a cell or a link after its item was replaced.

use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::Entry;
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;
use utoipa::ToSchema;

use super::{bad, check_if_match, done};
use crate::app::Caller;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult};
use crate::limits;
use crate::rest::messages::DoneResponse;
use crate::service::paths::place::Place;
use crate::service::people::identity::record_id;
use crate::service::sharing::Share;
use crate::service::sharing::resuming::{offers, resume};

/// A request to resume a share.
#[derive(Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
#[schema(as = skepResumeShareRequest)]
pub(crate) struct ResumeShareRequest {
    /// The cell or link.
    uuid: String,
    /// The ids of the items in the card's `Resumable` that may be shared. Empty for all.
    node_uuids: Vec<String>,
}

/// An item that has the path of a share's deleted one.
#[derive(Clone, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepResumableItem)]
pub(crate) struct ResumableItem {
    /// The node id.
    uuid: String,
    /// The owner's path.
    path: String,
}

/// Lets the owner resume a cell or a link on the item that has the path of its deleted one.
#[utoipa::path(
    post,
    path = "/a/skep/share/resume",
    tag = "sharing",
    request_body = ResumeShareRequest,
    responses((status = 200, body = DoneResponse), (status = "4XX", body = RestError))
)]
pub(crate) async fn resume_share(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    request.check_fields(&ResumeShareRequest::name())?;
    let sent: ResumeShareRequest = request.small_json(limits::JSON_TREE_BYTES)?;
    let chosen: Result<Vec<RecordId>, _> = sent.node_uuids.iter().map(|id| id.parse()).collect();
    let chosen = chosen.map_err(|_malformed| bad("NodeUuids: expected the ids of nodes"))?;
    let share = Share::named(&caller, &sent.uuid, None).await?;
    check_if_match(&request.headers, &share)?;
    resume(&caller, share, &chosen).await?;
    Ok(done("the share was resumed"))
}

pub(super) async fn resumable_items(
    caller: &Caller,
    share: &Share,
    seen: &[Option<(Place, Entry)>],
) -> Result<Vec<ResumableItem>, Failure> {
    let items =
        Box::pin(offers(caller, share, seen)).await?.into_iter().map(|offer| ResumableItem {
            uuid: record_id(&offer.root.entry).to_string(),
            path: offer.path.to_string(),
        });
    Ok(items.collect())
}
