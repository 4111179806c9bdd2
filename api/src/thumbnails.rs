//! Makes thumbnails of images on demand, and keeps the most recent ones in memory.
//!
//! Invariant: a node decodes one image at a time, within fixed limits on bytes and pixels. The
//! cache is reached only through an open file, so it never bypasses a check of rights.

use std::collections::VecDeque;
use std::io::Cursor;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use futures_util::TryStreamExt;
use image::{DynamicImage, ImageDecoder, ImageFormat, ImageReader, ImageResult};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::error_code::{ErrorCode, Failure};
use crate::limits;
use crate::request_context::RequestContext;
use crate::service::content::OpenFile;

/// An encoded thumbnail.
#[derive(Clone, Debug)]
pub(crate) struct Thumbnail {
    pub(crate) bytes: Bytes,
    pub(crate) media_type: &'static str,
}

/// The node's thumbnails.
#[derive(Debug)]
pub(crate) struct Thumbnails {
    decoder: Arc<Semaphore>,
    /// Thumbnails by [`etag`], oldest first.
    recent: Mutex<VecDeque<(String, Thumbnail)>>,
}

impl Default for Thumbnails {
    fn default() -> Self {
        Self { decoder: Arc::new(Semaphore::new(1)), recent: Mutex::default() }
    }
}

/// Returns the quoted ETag of a file's thumbnail.
pub(crate) fn etag(file: &OpenFile, pixels: u32) -> String {
    format!("\"{}-{pixels}\"", file.etag())
}

impl Thumbnails {
    /// Returns the image, scaled down to fit a square of `pixels`.
    pub(crate) async fn of(
        &self,
        file: OpenFile,
        pixels: u32,
        context: &RequestContext,
    ) -> Result<Thumbnail, Failure> {
        let (key, size) = (etag(&file, pixels), file.size());
        if let Some(known) = self.cached(&key) {
            return Ok(known);
        }
        let why = "only JPEG, PNG, GIF and plain WebP images of moderate size have thumbnails";
        let unsuitable = Failure::new(ErrorCode::BadRequest, why).at(&file.entry.name);
        if size > limits::THUMBNAIL_SOURCE_BYTES {
            return Err(unsuitable);
        }
        let making = async {
            let turn = Arc::clone(&self.decoder).acquire_owned().await;
            let body = file.read_uncounted(0, size, &context.continued()).await?;
            let source = body.map_ok(|piece| piece.to_vec()).try_concat().await?;
            // The WebP decoder ignores memory limits. Only in the plain lossy form does the
            // picture's size bound what it allocates.
            if source.starts_with(b"RIFF") && source.get(12..16) != Some(b"VP8 ".as_slice()) {
                return Err(unsuitable);
            }
            let scaling = tokio::task::spawn_blocking(move || {
                // The thread keeps the turn, even if the request is cancelled.
                let _turn = turn;
                scale(&source, pixels).ok()
            });
            scaling.await.ok().flatten().ok_or(unsuitable)
        };
        let thumbnail = timeout(limits::THUMBNAIL_WAIT, making).await.map_err(|_elapsed| {
            Failure::new(ErrorCode::TooBusy, "this node is busy with other thumbnails; try again")
        })??;
        self.keep(key, thumbnail.clone());
        Ok(thumbnail)
    }

    fn cached(&self, key: &str) -> Option<Thumbnail> {
        let recent = self.recent.lock().expect("no holder of this lock panics");
        recent.iter().find(|(known, _)| known == key).map(|(_, thumbnail)| thumbnail.clone())
    }

    fn keep(&self, key: String, thumbnail: Thumbnail) {
        let mut recent = self.recent.lock().expect("no holder of this lock panics");
        recent.push_back((key, thumbnail));
        let mut bytes: usize = recent.iter().map(|(_, kept)| kept.bytes.len()).sum();
        while (bytes > limits::THUMBNAILS_KEPT_BYTES || recent.len() > limits::THUMBNAILS_KEPT)
            && let Some((_, oldest)) = recent.pop_front()
        {
            bytes -= oldest.bytes.len();
        }
    }
}

fn scale(source: &[u8], pixels: u32) -> ImageResult<Thumbnail> {
    let mut allowed = image::Limits::default();
    allowed.max_alloc = Some(limits::THUMBNAIL_DECODED_BYTES);
    let mut reader = ImageReader::new(Cursor::new(source)).with_guessed_format()?;
    reader.limits(allowed.clone());
    let mut decoder = reader.into_decoder()?;
    allowed.reserve(decoder.total_bytes())?;
    let orientation = decoder.orientation()?;
    let mut picture = DynamicImage::from_decoder(decoder)?;
    if picture.width().max(picture.height()) > pixels {
        picture = picture.thumbnail(pixels, pixels);
    }
    picture.apply_orientation(orientation);
    let (picture, format): (DynamicImage, _) = if picture.color().has_alpha() {
        (picture.into_rgba8().into(), ImageFormat::Png)
    } else {
        (picture.into_rgb8().into(), ImageFormat::Jpeg)
    };
    let mut encoded = Cursor::new(Vec::new());
    picture.write_to(&mut encoded, format)?;
    Ok(Thumbnail { bytes: encoded.into_inner().into(), media_type: format.to_mime_type() })
}
