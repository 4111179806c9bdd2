//! Feeds the web page's readers, which draw a file in the visitor's browser.
//!
//! Invariants:
//! - A reader gets the file itself. So a link without downloads feeds it only the kinds that a
//!   browser shows anyway, unless its owner has chosen otherwise.
//! - Whatever a reader gets counts as one download of the file.

use std::num::NonZeroU32;

use axum::extract::Query;
use axum::response::{IntoResponse, Response};
use http::Uri;
use http::request::Parts;
use serde::Deserialize;
use skep_metadata::state::rights::bits;
use skep_ports::error_code::{ErrorCode, Failure};

use super::content::{self, viewable_type};
use crate::app::visit::{OpenLink, Visit};
use crate::auth::gate;
use crate::auth::rights::ViewContent;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestFailure, answer};
use crate::pages::language;
use crate::rest::page::text::{chosen_encoding, decoded};
use crate::service::content::OpenFile;
use crate::service::paths::user_path::UserPath;
use crate::service::scan_turns::ScanKind;
use crate::thumbnails::{PREVIEW_PIXELS, has_thumbnail};

/// The extensions of the files that a reader draws from their bytes. Archives are missing, because
/// their reader shows only names.
const DRAWN: &str = "docx docm dotx dotm xlsx xlsm xltx xltm pptx pptm ppsx ppsm potx potm \
    odt ods odp ott ots otp avif bmp ico svg";

/// The form in which a reader wants a file.
#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
enum ReadAs {
    Bytes,
    Text,
    /// A picture that the server has drawn.
    Picture,
}

/// The query with which a reader asks for `/view`.
#[derive(Deserialize)]
pub(super) struct ReaderQuery {
    #[serde(rename = "as")]
    form: ReadAs,
    #[serde(default)]
    encoding: String,
    page: Option<NonZeroU32>,
}

impl ReaderQuery {
    /// Returns `None` if the request is not a reader's.
    pub(super) fn of(uri: &Uri) -> Option<Self> {
        Query::<Self>::try_from_uri(uri).ok().map(|query| query.0)
    }
}

/// Returns true if a link lets the readers open a file with this name.
pub(super) fn may_read(link: &OpenLink, name: &str) -> bool {
    viewable_type(name).is_some() || link.allows(bits::DOWNLOAD) || link.settings.shows_documents
}

/// Returns true if a file has a thumbnail that the link gives away without counting.
pub(super) fn shows_thumbnail(link: &OpenLink, name: &str, size: u64) -> bool {
    has_thumbnail(name, size) && may_scale(link, name)
}

/// Returns false if a thumbnail would show more than the link allows. That of a PDF file or a scan
/// is a readable page.
pub(super) fn may_scale(link: &OpenLink, name: &str) -> bool {
    let is_photo = viewable_type(name).is_some_and(|kind| kind.starts_with("image/"));
    is_photo || (may_read(link, name) && !link.is_limited())
}

/// Answers a reader.
pub(super) async fn read(
    visit: &Visit,
    below: &UserPath,
    query: ReaderQuery,
    parts: &Parts,
) -> Result<Response, Failure> {
    if visit.link.is_limited() && !visit.has_returned {
        let why = "this link needs cookies; allow them and open it again";
        return Err(Failure::new(ErrorCode::Forbidden, why));
    }
    let caller = &visit.caller;
    let file = open(visit, below).await?;
    match query.form {
        ReadAs::Bytes if visit.link.allows(bits::DOWNLOAD) || is_drawn(&file.entry.name) => {
            content::send(visit, file, parts).await
        }
        ReadAs::Bytes => Err(content::not_viewable()),
        ReadAs::Text => {
            let (caller, _turn) = caller.in_turn(ScanKind::Text).await?;
            decoded(&caller, file, chosen_encoding(&query.encoding)?).await
        }
        ReadAs::Picture => {
            let mut counted = open(visit, below).await?;
            let page = query.page.map(NonZeroU32::get);
            let picture = content::scaled(visit, file, PREVIEW_PIXELS, page).await?;
            counted.prepare_download(0, 0, caller.context()).await?;
            Ok(picture)
        }
    }
}

/// Refuses a reader in the visitor's language. The log and the audit get the English text.
pub(super) fn refusal(failure: Failure) -> Response {
    let translated = Failure { detail: language::message(&failure), ..failure.clone() };
    RestFailure(failure).into_response().map(|_| answer(RestError::of(&translated)).into_body())
}

async fn open(visit: &Visit, below: &UserPath) -> Result<OpenFile, Failure> {
    let file = content::open::<ViewContent>(visit, below).await?;
    if !may_read(&visit.link, &file.entry.name) {
        return Err(content::not_viewable());
    }
    admit(visit, below, &file.entry.name)?;
    Ok(file)
}

/// Applies the security policies on `/download` to a file that browsers cannot show. Their authors
/// count on that being the page's only way to such a file.
pub(super) fn admit(visit: &Visit, below: &UserPath, name: &str) -> Result<(), Failure> {
    if viewable_type(name).is_some() {
        return Ok(());
    }
    let path = format!("/public/*/download/{}", below.names().join("/"));
    let method = if visit.link.is_limited() { "POST" } else { "GET" };
    let twin = visit.caller.admitted_as(method, path.trim_end_matches('/'))?;
    gate::admit_stranger(twin.app(), twin.context())
}

fn is_drawn(name: &str) -> bool {
    let extension = name.rsplit_once('.').unwrap_or_default().1;
    viewable_type(name).is_some() || DRAWN.split(' ').any(|it| it.eq_ignore_ascii_case(extension))
}
