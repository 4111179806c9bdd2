//! Reads a file, and hands it to the converter that its content calls for.

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use skep_convert::{Conversion, TiffPage};
use skep_metadata::wire::meta::v1::ContentQuery;
use skep_placement::ids::DatasourceId;
use skep_ports::ByteStream;
use skep_ports::error_code::Failure;
use skep_ports::peer_requests::ThumbnailJob;

use crate::converter::renderer::{Renderer, SIGNATURE_BYTES};
use crate::converter::tiff::DrawnPage;
use crate::converter::{ConverterTask, Rendering, TiffDrawing};
use crate::service::Service;

/// Returns the thumbnail, which is empty if the file is unsuitable.
pub(super) async fn scale(service: &Service, job: &ThumbnailJob) -> Result<Bytes, Failure> {
    let mut rest = read(service, job).await?;
    let mut start = Vec::new();
    while start.len() < SIGNATURE_BYTES {
        let Some(piece) = rest.try_next().await? else { break };
        start.extend_from_slice(&piece);
    }
    let renderer = Renderer::of_content(&start);
    let is_tiff = TiffPage::is_tiff(&start);
    let source: ByteStream = Box::pin(stream::iter([Ok(Bytes::from(start))]).chain(rest));
    let pixels = job.key.pixels;
    let omitted_bytes = job.omitted_bytes;
    if omitted_bytes > 0 && renderer != Some(Renderer::Video) {
        return Ok(Bytes::new());
    }
    if is_tiff {
        return scale_tiff(service, job, source).await;
    }
    if job.key.page.is_some_and(|page| page > 1) {
        return Ok(Bytes::new());
    }
    let Some(renderer) = renderer else {
        return service
            .node()
            .convert(ConverterTask::Convert(Conversion::Thumbnail(pixels)), source)
            .await;
    };
    let program = renderer.program()?.to_owned();
    let task = ConverterTask::Render(Rendering { renderer, program, pixels, omitted_bytes });
    service.node().convert(task, source).await
}

/// Tries Skep's own decoder first, which needs no program and keeps the colour profile.
async fn scale_tiff(
    service: &Service,
    job: &ThumbnailJob,
    source: ByteStream,
) -> Result<Bytes, Failure> {
    let page = job.key.page.unwrap_or(1);
    let task = |program| ConverterTask::Tiff(TiffDrawing { page, pixels: job.key.pixels, program });
    let mut result = service.node().convert(task(None), source).await?;
    let drawn = DrawnPage::of(&result);
    if drawn.picture.is_empty() && drawn.pages.is_none_or(|pages| page <= pages) {
        let program = Renderer::Tiff.program()?.to_owned();
        let source = read(service, job).await?;
        result = service.node().convert(task(Some(program)), source).await?;
    }
    Ok(if job.key.page.is_some() { result } else { DrawnPage::of(&result).picture })
}

/// Reads only both ends of a long video. They hold its first frames and its index.
async fn read(service: &Service, job: &ThumbnailJob) -> Result<ByteStream, Failure> {
    let range = |offset, length| {
        let content = job.key.content;
        let wanted = ContentQuery { content, offset, length, ..ContentQuery::default() };
        service.read_as_cluster(DatasourceId(job.key.datasource), wanted)
    };
    if job.omitted_bytes == 0 {
        return Ok(Box::pin(range(0, job.source_bytes).await?.fuse()));
    }
    let half = job.source_bytes / 2;
    let head = range(0, half).await?;
    let tail = range(half + job.omitted_bytes, half).await?;
    Ok(Box::pin(head.chain(tail).fuse()))
}
