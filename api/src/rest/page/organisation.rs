//! `/a/skep/organisation`: what all pages and mails show of the organisation.

use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::{Organisation, OrganisationLink};
use skep_ports::error_code::Failure;
use utoipa::ToSchema;

use crate::app::Caller;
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
    /// Up to four links, such as the imprint, for pages and mails.
    #[serde(skip_serializing_if = "Option::is_none")]
    links: Option<Vec<LinkMessage>>,
    /// A colour as `#rrggbb` with a contrast of 3:1 against white, or empty.
    #[serde(skip_serializing_if = "Option::is_none")]
    accent: Option<String>,
    /// The tag of the default language, such as `fr`, or empty for English.
    #[serde(skip_serializing_if = "Option::is_none")]
    language: Option<String>,
}

/// A link of the organisation.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
#[schema(as = skepOrganisationLink)]
pub(crate) struct LinkMessage {
    /// The text of the link.
    label: String,
    /// An address that starts with `https://`, `http://` or `mailto:`.
    url: String,
}

impl OrganisationMessage {
    pub(super) fn of(stored: Organisation) -> Self {
        let links = stored.links.into_iter().map(|it| LinkMessage { label: it.label, url: it.url });
        Self {
            name: Some(stored.name),
            logo: Some(stored.logo),
            links: Some(links.collect()),
            accent: Some(stored.accent),
            language: Some(stored.language),
        }
    }
}

pub(super) fn stored(caller: &Caller) -> Result<Organisation, Failure> {
    Ok(caller.view().organisation()?)
}

/// Returns the organisation's name, logo, links, colour and default language.
#[utoipa::path(
    get, path = "/a/skep/organisation", tag = "page",
    responses((status = 200, body = OrganisationMessage))
)]
pub(crate) async fn get_organisation(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    Ok(answer(OrganisationMessage::of(stored(&caller)?)))
}

/// Changes the organisation's name, logo, links, colour or default language.
#[utoipa::path(
    put, path = "/a/skep/organisation", tag = "page", request_body = OrganisationMessage,
    responses((status = 200, body = OrganisationMessage), (status = 400, body = RestError))
)]
pub(crate) async fn put_organisation(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let (proof, was) = (caller.administer()?, stored(&caller)?);
    let sent: OrganisationMessage = request.json()?;
    let name = sent.name.unwrap_or(was.name).replace(char::is_control, " ").trim().to_owned();
    let link = |sent: LinkMessage| OrganisationLink {
        label: sent.label.trim().to_owned(),
        url: sent.url.trim().to_owned(),
    };
    let wanted = Organisation {
        name,
        logo: sent.logo.unwrap_or(was.logo),
        links: sent.links.map_or(was.links, |links| links.into_iter().map(link).collect()),
        accent: sent.accent.unwrap_or(was.accent),
        language: sent.language.unwrap_or(was.language),
    };
    caller.service().put_organisation(proof, wanted.clone(), caller.context()).await?;
    Ok(answer(OrganisationMessage::of(wanted)))
}
