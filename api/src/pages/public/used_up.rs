//! Decides what remains of a link's page after its last download.
//!
//! Invariant: a visitor sees only the files that were counted for their session. Every other
//! address answers like an unknown link.

use super::content;
use crate::app::visit::Visit;
use crate::auth::rights::ViewContent;
use crate::service::paths::user_path::UserPath;
use crate::service::sharing::link_ended;
use skep_ports::error_code::Failure;

/// The part of a link that a visitor sees.
#[derive(Clone, Copy)]
pub(super) enum LinkExtent {
    Whole,
    /// Only the requested file, whose download the visitor may repeat.
    CountedFile,
}

/// Fails if the downloads are used up, unless the visitor has spent one on this file.
pub(super) async fn admit(visit: &Visit, below: &UserPath) -> Result<LinkExtent, Failure> {
    let link = &visit.link;
    let context = visit.caller.context();
    // A newcomer was checked on arrival.
    if !visit.has_returned
        || !link.is_limited()
        || visit.caller.service().downloads_of(&link.share, context).await?
            < link.settings.downloads_max
    {
        return Ok(LinkExtent::Whole);
    }
    // No download is left to take, so only a repetition succeeds.
    let repeated = Box::pin(async {
        content::open::<ViewContent>(visit, below).await?.prepare_download(0, 0, context).await
    });
    match repeated.await {
        Ok(()) => Ok(LinkExtent::CountedFile),
        Err(failure) if failure.code.rest_status().is_server_error() => Err(failure),
        Err(_refused) => Err(link_ended()),
    }
}
