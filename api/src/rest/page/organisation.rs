//! `/a/skep/organisation`: the name and logo that all pages show.

use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::Organisation;
use utoipa::ToSchema;

use crate::app::Caller;
use crate::error_code::Failure;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};

/// The organisation that runs the cluster. A change keeps the fields that it omits.
#[derive(Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
#[schema(as = skepOrganisation)]
pub(crate) struct OrganisationMessage {
    /// The name, or an empty text for none.
    name: Option<String>,
    /// A PNG, JPEG or WebP picture as a data URL of at most 64 KiB, or an empty text for none.
    logo: Option<String>,
}

impl From<Organisation> for OrganisationMessage {
    fn from(stored: Organisation) -> Self {
        Self { name: Some(stored.name), logo: Some(stored.logo) }
    }
}

pub(super) fn stored(caller: &Caller) -> Result<Organisation, Failure> {
    Ok(caller.view().organisation()?)
}

/// Returns the organisation's name and logo.
#[utoipa::path(
    get, path = "/a/skep/organisation", tag = "page",
    responses((status = 200, body = OrganisationMessage))
)]
pub(crate) async fn get_organisation(request: RestRequest) -> RestResult {
    Ok(answer(OrganisationMessage::from(stored(&request.caller().await?)?)))
}

/// Changes the organisation's name or logo.
#[utoipa::path(
    put, path = "/a/skep/organisation", tag = "page", request_body = OrganisationMessage,
    responses((status = 200, body = OrganisationMessage), (status = 400, body = RestError))
)]
pub(crate) async fn put_organisation(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let (proof, was) = (caller.administer()?, stored(&caller)?);
    let sent: OrganisationMessage = request.json()?;
    let name = sent.name.unwrap_or(was.name).replace(char::is_control, " ").trim().to_owned();
    let wanted = Organisation { name, logo: sent.logo.unwrap_or(was.logo) };
    caller.service().put_organisation(proof, wanted.clone(), caller.context()).await?;
    Ok(answer(OrganisationMessage::from(wanted)))
}
