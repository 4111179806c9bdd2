//! Asks the editor which files it opens, and at which addresses.
//!
//! Source: Microsoft's "WOPI discovery".

use std::sync::Arc;

use futures_util::FutureExt;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::Url;
use roxmltree::{Document, ParsingOptions};
use skep_metadata::wire::meta::v1::OfficeSettings;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::outside::{OutsideServer, contain, error_line};
use tokio::time::Instant;

use super::{health, limits};
use crate::app::App;
use crate::app::editor_memory::{Discovery, FetchedDiscovery};
use crate::outside_http::{self, Proxy};
use crate::outside_tls::client_config;
use crate::request::xml_piece::{Piece, first_piece};

#[derive(Debug, thiserror::Error)]
enum DiscoveryError {
    #[error("the certificates of Authority are unusable: {0}")]
    Authority(#[from] rustls::Error),
    #[error("{}", outside_http::innermost(.0))]
    Unreachable(#[from] reqwest::Error),
    #[error("it answered with the status {0}; is WOPI switched on there?")]
    Status(u16),
    #[error("its answer is too large or too deeply nested")]
    TooLarge,
    #[error("its answer is no WOPI discovery document that lists a kind of file")]
    Malformed,
    #[error(
        "it sends browsers to {0}, which they refuse inside an https page; give the editor its \
         public https address (in Collabora, set ssl.termination and server_name)"
    )]
    Insecure(String),
}

/// Returns the origin at which browsers reach the editor, if editing is on and works.
pub(crate) async fn origin(app: &App) -> Option<String> {
    let settings = app.service().metadata().system_stale().office().ok()??;
    Some(cached(app, settings).await.ok()?.origin.clone())
}

/// Returns a recent answer of the editor.
pub(super) async fn cached(app: &App, settings: OfficeSettings) -> Result<Arc<Discovery>, Failure> {
    let mut known = app.editor().fetched.lock().await;
    let is_fresh = |it: &FetchedDiscovery| {
        it.settings == settings && it.ended_at.elapsed() < limits::DISCOVERY_KEPT
    };
    let fetched = if let Some(fetched) = known.take().filter(is_fresh) {
        fetched
    } else {
        let result = fetch(app, &settings).await.map(Arc::new);
        FetchedDiscovery { settings, ended_at: Instant::now(), result }
    };
    health::report(app, fetched.result.as_ref().err());
    // The cause names inner addresses, so only administrators see it.
    known.insert(fetched).result.clone().map_err(|_cause| {
        let why = "the office editor does not work at the moment; try again later";
        Failure::new(ErrorCode::Unavailable, why)
    })
}

/// Asks the editor now. The error is a line for administrators.
pub(super) async fn fetch(app: &App, settings: &OfficeSettings) -> Result<Discovery, String> {
    let url = format!("{}/hosting/discovery", settings.editor_url);
    let needs_https = app.options().public_url.as_ref().is_some_and(|it| it.starts_with("https:"));
    let exchange = async {
        let found = parse(&download(&url, &settings.authority).await?)?;
        if needs_https && !found.origin.starts_with("https:") {
            return Err(DiscoveryError::Insecure(found.origin));
        }
        Ok(found)
    };
    let cause = match contain(limits::DISCOVERY_WAIT, exchange.boxed()).await {
        Ok(Ok(discovery)) => return Ok(discovery),
        Ok(Err(error)) => error_line(&error),
        Err(fault) => error_line(&fault),
    };
    OutsideServer::Editor.count_failure();
    Err(format!("{url}: {cause}"))
}

async fn download(url: &str, authority: &str) -> Result<String, DiscoveryError> {
    let client = outside_http::client(client_config(authority)?, Proxy::Never).build()?;
    let response = client.get(url).send().await?;
    if !response.status().is_success() {
        return Err(DiscoveryError::Status(response.status().as_u16()));
    }
    let body = outside_http::body(response, limits::DISCOVERY_BYTES).await?;
    String::from_utf8(body.ok_or(DiscoveryError::TooLarge)?)
        .map_err(|_not_text| DiscoveryError::Malformed)
}

fn parse(text: &str) -> Result<Discovery, DiscoveryError> {
    if is_costly(text) {
        return Err(DiscoveryError::TooLarge);
    }
    let options = ParsingOptions { nodes_limit: limits::DISCOVERY_NODES, ..Default::default() };
    let document = Document::parse_with_options(text, options)
        .map_err(|_not_xml| DiscoveryError::Malformed)?;
    let zones = document.root_element().children().filter(|it| it.has_tag_name("net-zone"));
    // Browsers need the outer addresses, if there is a choice.
    let zone = zones.min_by_key(|zone| match zone.attribute("name") {
        Some("external-https") => 0,
        Some("external-http") => 1,
        _ => 2,
    });
    let mut found = Discovery::default();
    for action in zone.ok_or(DiscoveryError::Malformed)?.descendants() {
        let templates = match action.attribute("name").filter(|_| action.has_tag_name("action")) {
            Some("edit") => &mut found.editing,
            // Collabora has the second for PDF.
            Some("view" | "view_comment") => &mut found.viewing,
            _ => continue,
        };
        let extension = action.attribute("ext").unwrap_or_default().to_ascii_lowercase();
        let template = action.attribute("urlsrc").unwrap_or_default();
        let Some(origin) = origin_of(template.split('<').next().unwrap_or_default()) else {
            continue;
        };
        if (1..=limits::EXTENSION_BYTES).contains(&extension.len())
            && template.len() <= limits::URL_BYTES
            && templates.len() < limits::EXTENSIONS
            && (found.origin.is_empty() || found.origin == origin)
        {
            found.origin = origin;
            templates.entry(extension).or_insert_with(|| template.to_owned());
        }
    }
    if found.origin.is_empty() { Err(DiscoveryError::Malformed) } else { Ok(found) }
}

/// Returns true if the parser could run out of stack or time.
fn is_costly(mut xml: &str) -> bool {
    let mut depth = 0_usize;
    while !xml.is_empty() && depth <= limits::DISCOVERY_NESTING {
        let (kind, length) = first_piece(xml);
        let (piece, rest) = xml.split_at(length);
        xml = rest;
        match kind {
            Piece::StartTag { attributes } if attributes > limits::DISCOVERY_NESTING => {
                return true;
            }
            Piece::StartTag { .. } => depth += usize::from(!piece.ends_with("/>")),
            Piece::EndTag => depth = depth.saturating_sub(1),
            Piece::Text | Piece::Cdata | Piece::Remark => {}
        }
    }
    depth > limits::DISCOVERY_NESTING
}

/// Returns the origin of an HTTP address, if it can be written into a content security policy.
pub(super) fn origin_of(address: &str) -> Option<String> {
    let url = Url::parse(address).ok().filter(|url| matches!(url.scheme(), "http" | "https"))?;
    let origin = url.origin().ascii_serialization();
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._:/[]".contains(&byte);
    origin.bytes().all(is_plain).then_some(origin)
}

/// Fills in the placeholders of a template, such as `<ui=UI_LLCC&>`, and drops the unknown ones.
pub(super) fn address(template: &str, source: &str, language: &str) -> String {
    let source = utf8_percent_encode(source, NON_ALPHANUMERIC).to_string();
    let mut pieces = template.split('<');
    let mut address = pieces.next().unwrap_or_default().to_owned();
    let mut add = |name: &str, value: &str| {
        if !address.ends_with(['?', '&']) {
            address.push(if address.contains('?') { '&' } else { '?' });
        }
        address.extend([name, "=", value]);
    };
    for piece in pieces {
        let (placeholder, _) = piece.split_once('>').unwrap_or_default();
        if let Some((name, "UI_LLCC" | "DC_LLCC")) =
            placeholder.trim_end_matches('&').split_once('=')
        {
            add(name, language);
        }
    }
    // Collabora's templates have no placeholders, and it reads these two names.
    add("lang", language);
    add(if template.contains("<wopisrc=") { "wopisrc" } else { "WOPISrc" }, &source);
    address
}
