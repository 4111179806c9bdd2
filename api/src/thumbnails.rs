//! Makes thumbnails of files on demand, spread over the nodes of the cluster.
//!
//! Each thumbnail belongs to one live node, chosen by rendezvous hashing. That node makes it and
//! keeps it in memory. If that node fails, the gateway makes the thumbnail itself.
//!
//! Invariant: a client gets a thumbnail only after it has opened the image file with its own
//! rights, so the cache never bypasses a check of rights.

mod converters;
mod source;

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use bytes::Bytes;
use skep_admission::Limit;
use skep_admission::fair_share::PeerCall;
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::peer_requests::{LiveNodes, PeerRequest, ThumbnailJob, ThumbnailKey};
use skep_raft::workers::WorkerName;
use tokio::time::timeout;

use self::converters::Converters;
use crate::app::App;
use crate::app::features::WithThumbnails;
use crate::byte_cache::ByteCache;
use crate::converter::renderer::Renderer;
use crate::converter::tiff::DrawnPage;
use crate::request::context::RequestContext;
use crate::search::extension_of;
use crate::service::Service;
use crate::service::content::OpenFile;
use crate::{limits, metrics};

/// The size of the thumbnail that stands in for a picture which browsers cannot show.
pub(crate) const PREVIEW_PIXELS: u32 = 2_048;

/// An encoded thumbnail.
#[derive(Clone, Debug)]
pub(crate) struct Thumbnail {
    pub(crate) bytes: Bytes,
    pub(crate) media_type: &'static str,
    /// The number of a TIFF file's pages, if one of them was asked for.
    pub(crate) pages: Option<u32>,
}

/// The node's thumbnails.
#[derive(Debug)]
pub(crate) struct Thumbnails {
    service: Service,
    converters: Converters,
    /// The thumbnails that this node has made. An unsuitable file has an empty one.
    made: ByteCache<ThumbnailKey>,
}

/// Returns the quoted ETag of a file's thumbnail.
pub(crate) fn etag(file: &OpenFile, pixels: u32) -> String {
    format!("\"{}-{pixels}\"", file.etag())
}

/// Predicts whether a file has a thumbnail, without reading it.
pub(crate) fn has_thumbnail(name: &str, size: u64) -> bool {
    let is_drawn = match extension_of(name).as_str() {
        "jpg" | "jpeg" | "png" | "gif" | "webp" | "tif" | "tiff" => true,
        other => Renderer::of_extension(other).is_some_and(|renderer| renderer.program().is_ok()),
    };
    is_drawn && size > 0 && !is_too_large(name, size)
}

/// Returns true for the name of a picture that browsers cannot show.
pub(crate) fn needs_rendering(name: &str) -> bool {
    matches!(extension_of(name).as_str(), "tif" | "tiff" | "heic" | "heif")
}

fn is_too_large(name: &str, size: u64) -> bool {
    size > limits::THUMBNAIL_SOURCE_BYTES
        && Renderer::of_extension(&extension_of(name)) != Some(Renderer::Video)
}

impl WithThumbnails for App {
    type Thumbnails = Thumbnails;

    fn new_thumbnails(service: Service) -> Thumbnails {
        let converters = Converters::at_most(service.node().converters_max());
        Thumbnails { service, converters, made: ByteCache::new(limits::THUMBNAILS_KEPT_BYTES) }
    }
}

impl Thumbnails {
    /// Returns the image, scaled down to fit a square of `pixels`.
    pub(crate) async fn of(
        &self,
        file: OpenFile,
        pixels: u32,
        context: &RequestContext,
    ) -> Result<Thumbnail, Failure> {
        self.of_page(file, pixels, None, context).await
    }

    /// Like [`Self::of`], for a page that is counted from 1. Only TIFF files have a second.
    pub(crate) async fn of_page(
        &self,
        file: OpenFile,
        pixels: u32,
        page: Option<u32>,
        context: &RequestContext,
    ) -> Result<Thumbnail, Failure> {
        let why = "this file is damaged, too large, or of a kind that the server cannot draw";
        let unsuitable = Failure::new(ErrorCode::BadRequest, why).at(&file.entry.name);
        if file.size() == 0 || is_too_large(&file.entry.name, file.size()) {
            return Err(unsuitable);
        }
        file.check_verdict().await?;
        let datasource = file.place().datasource().0;
        let job = ThumbnailJob {
            key: ThumbnailKey { datasource, content: file.version.content, pixels, page },
            source_bytes: file.size().min(limits::THUMBNAIL_SOURCE_BYTES),
            omitted_bytes: file.size().saturating_sub(limits::THUMBNAIL_SOURCE_BYTES),
            requester: crate::request::account::id().0,
        };
        // The timeout also cancels the call to another node, and with it the work there.
        let bytes =
            timeout(limits::THUMBNAIL_WAIT, self.order(&job)).await.map_err(|_elapsed| {
                Failure::overloaded(
                    Limit::Thumbnails,
                    "too many thumbnails are being made; try again",
                )
            })??;
        let DrawnPage { pages, picture: bytes } = DrawnPage::of(&bytes);
        if let Some(last) = pages.filter(|last| *last > 0 && page > pages) {
            let why = format!("page: the last page of this file is {last}");
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        let format = image::guess_format(&bytes).ok().ok_or(unsuitable)?;
        file.audit_read(context);
        Ok(Thumbnail { bytes, media_type: format.to_mime_type(), pages })
    }

    async fn order(&self, job: &ThumbnailJob) -> Result<Bytes, Failure> {
        let port = self.service.node();
        let LiveNodes { own, others } = port.live_nodes();
        let hasher = BuildHasherDefault::<DefaultHasher>::new();
        let nodes = others.into_iter().chain([own]);
        let maker = nodes.max_by_key(|node| hasher.hash_one((node.0, job.key))).unwrap_or(own);
        if maker != own && job.key.page.is_none() {
            let _turn = PeerCall::Thumbnail.turn().await;
            if let Some(made) = port.ask_peer(maker, PeerRequest::Thumbnail(job.clone())).await {
                return Ok(made);
            }
        }
        self.make(job).await
    }

    /// Carries out a job on this node. The result is empty if the file is unsuitable.
    pub(crate) async fn make(&self, job: &ThumbnailJob) -> Result<Bytes, Failure> {
        if let Some(known) = self.made.get(&job.key) {
            return Ok(known);
        }
        let worker = self.service.metadata().worker(WorkerName::Thumbnails);
        if worker.is_paused() {
            // Avoid 503: clients would keep retrying, and a pause can last for days.
            let why = "an administrator has paused the making of thumbnails";
            return Err(Failure::new(ErrorCode::Conflict, why));
        }
        let queued = worker.enqueue();
        let _urgency = skep_admission::fair_share::Urgency::begin();
        let _turn = self.converters.wait(RecordId(job.requester)).await;
        if let Some(made_meanwhile) = self.made.get(&job.key) {
            return Ok(made_meanwhile);
        }
        worker.admit(1).await;
        drop(queued);
        let _busy = worker.busy();
        let made = source::scale(&self.service, job).await.inspect_err(|failure| {
            // Missing programs or memory are the administrator's choice, not the worker's fault.
            if failure.code != ErrorCode::Conflict {
                worker.failed(failure);
            }
        })?;
        worker.done(1);
        metrics::thumbnail_made();
        self.made.keep(job.key, &made);
        Ok(made)
    }
}
