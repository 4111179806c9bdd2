//! Tests, stores and shows the settings of the editor.

use std::net::IpAddr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::{ClusterCommand, OfficeSettings, cluster_command, command};
use skep_placement::ids::GroupId;
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use super::{discovery, health, limits};
use crate::app::Caller;

/// The settings that an administrator chooses.
#[derive(Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
pub(crate) struct OfficeSetup {
    /// The editor's address, without `/hosting/discovery`.
    editor_url: String,
    /// The addresses or networks from which the editor calls, such as `10.0.0.0/24`.
    networks: Vec<String>,
    /// The one address under which the editor reaches Skep. If empty, it is `public_url`.
    skep_url: String,
    /// PEM certificates that are trusted for the editor, besides the system's.
    authority: String,
}

/// The extensions of the files that the editor opens.
#[derive(Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct OfficeFormats {
    edited: Vec<String>,
    /// Those that it only shows.
    viewed: Vec<String>,
}

/// The state of office editing.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct OfficeReport {
    /// True if these settings are in use.
    enabled: bool,
    settings: OfficeSetup,
    formats: OfficeFormats,
    /// The origin to which the editor sends browsers, as of this test or the latest set-up.
    browser_origin: String,
    /// The latest call with a valid token that this node did not let in, if it is recent.
    last_refusal: String,
}

impl OfficeFormats {
    /// Returns the formats as of the latest set-up, or `None` while editing is off.
    pub(crate) fn current(caller: &Caller) -> Result<Option<Self>, Failure> {
        Ok(caller.view().office()?.map(|settings| report(caller, settings, true).formats))
    }
}

/// Returns the stored settings, without calling the editor.
pub(crate) fn show(caller: &Caller) -> Result<OfficeReport, Failure> {
    let _proof = caller.administer()?;
    let stored = caller.view().office()?;
    let is_enabled = stored.is_some();
    Ok(report(caller, stored.unwrap_or_default(), is_enabled))
}

/// Calls the editor with these settings or, if they name none, with the stored ones.
pub(crate) async fn test(caller: &Caller, sent: OfficeSetup) -> Result<OfficeReport, Failure> {
    let _proof = caller.administer()?;
    let uses_stored = sent.editor_url.is_empty();
    let settings = if uses_stored { required(caller)? } else { checked(caller, sent)? };
    Ok(report(caller, with_formats(caller, settings).await?, uses_stored))
}

/// Stores the settings if the editor answers.
pub(crate) async fn enable(caller: &Caller, sent: OfficeSetup) -> Result<OfficeReport, Failure> {
    let _proof = caller.administer()?;
    store(caller, with_formats(caller, checked(caller, sent)?).await?).await
}

/// Switches editing off, which also stops the saves of open documents.
pub(crate) async fn disable(caller: &Caller) -> Result<OfficeReport, Failure> {
    store(caller, OfficeSettings::default()).await
}

/// Returns the settings, or fails while editing is off.
pub(super) fn required(caller: &Caller) -> Result<OfficeSettings, Failure> {
    let why = "office editing is off; an administrator can set it up";
    caller.view().office()?.ok_or_else(|| Failure::new(ErrorCode::Conflict, why))
}

async fn store(caller: &Caller, settings: OfficeSettings) -> Result<OfficeReport, Failure> {
    let proof = caller.administer()?;
    let what = Some(cluster_command::What::PutOffice(settings.clone()));
    let what = command::What::Cluster(ClusterCommand { what });
    caller.service().propose(&proof, GroupId::SYSTEM, what, &caller.context().continued()).await?;
    health::set_refusal(caller.app(), None);
    health::report(caller.app(), None);
    let is_enabled = !settings.editor_url.is_empty();
    Ok(report(caller, settings, is_enabled))
}

async fn with_formats(
    caller: &Caller,
    settings: OfficeSettings,
) -> Result<OfficeSettings, Failure> {
    let found = discovery::fetch(caller.app(), &settings).await;
    let found = found.map_err(|why| bad("EditorUrl", &why))?;
    let viewed = found.viewing.into_keys().filter(|it| !found.editing.contains_key(it)).collect();
    Ok(OfficeSettings {
        viewed_extensions: viewed,
        edited_extensions: found.editing.into_keys().collect(),
        browser_origin: found.origin,
        ..settings
    })
}

fn checked(caller: &Caller, sent: OfficeSetup) -> Result<OfficeSettings, Failure> {
    if sent.networks.is_empty() {
        return Err(bad("Networks", "name the addresses from which the editor calls Skep"));
    }
    let network = |text: &String| {
        let text = text.trim();
        let single = || text.parse::<IpAddr>().ok().map(|it| IpNet::from(it.to_canonical()));
        let network = text.parse::<IpNet>().ok().or_else(single);
        let network = network.ok_or_else(|| bad("Networks", "write each like 10.0.0.0/24"))?;
        Ok(network.trunc().to_string())
    };
    let skep_url = match &caller.app().options().public_url {
        Some(public_url) if sent.skep_url.is_empty() => public_url,
        None if sent.skep_url.is_empty() => {
            let why = "name the address at which the editor reaches Skep, or set public_url";
            return Err(bad("SkepUrl", why));
        }
        _ => &sent.skep_url,
    };
    let editor_url = base_url("EditorUrl", &sent.editor_url)?;
    Ok(OfficeSettings {
        editor_url: editor_url.trim_end_matches("/hosting/discovery").to_owned(),
        networks: sent.networks.iter().map(network).collect::<Result<_, Failure>>()?,
        skep_url: base_url("SkepUrl", skep_url)?,
        authority: sent.authority,
        ..OfficeSettings::default()
    })
}

fn base_url(field: &str, text: &str) -> Result<String, Failure> {
    let text = text.trim().trim_end_matches('/');
    let is_plain = |byte: u8| byte.is_ascii_graphic() && !b"?#@".contains(&byte);
    if text.len() > limits::URL_BYTES
        || !text.bytes().all(is_plain)
        || discovery::origin_of(text).is_none()
    {
        return Err(bad(field, "give an address such as https://host:port, without a query"));
    }
    Ok(text.to_owned())
}

fn bad(field: &str, why: &str) -> Failure {
    Failure::new(ErrorCode::BadRequest, format!("{field}: {why}"))
}

fn report(caller: &Caller, stored: OfficeSettings, enabled: bool) -> OfficeReport {
    let OfficeSettings { editor_url, networks, skep_url, authority, .. } = stored;
    OfficeReport {
        enabled,
        settings: OfficeSetup { editor_url, networks, skep_url, authority },
        formats: OfficeFormats {
            edited: stored.edited_extensions,
            viewed: stored.viewed_extensions,
        },
        browser_origin: stored.browser_origin,
        last_refusal: health::refusal(caller.app()).unwrap_or_default(),
    }
}
