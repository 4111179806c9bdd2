//! Reads a file, and hands it to the converter that its content calls for.

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use skep_convert::Conversion;
use skep_metadata::wire::meta::v1::ContentQuery;
use skep_placement::ids::DatasourceId;

use crate::converter::renderer::{Renderer, SIGNATURE_BYTES};
use crate::converter::{ConverterTask, Rendering};
use crate::error_code::Failure;
use crate::ports::ByteStream;
use crate::ports::peer_requests::ThumbnailJob;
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
    let source: ByteStream = Box::pin(stream::iter([Ok(Bytes::from(start))]).chain(rest));
    let pixels = job.key.pixels;
    let omitted_bytes = job.omitted_bytes;
    if omitted_bytes > 0 && renderer != Some(Renderer::Video) {
        return Ok(Bytes::new());
    }
    let Some(renderer) = renderer else {
        return service.node().convert(Conversion::Thumbnail(pixels), source).await;
    };
    let program = renderer.program()?.to_owned();
    let task = ConverterTask::Render(Rendering { renderer, program, pixels, omitted_bytes });
    service.node().run_converter(task, source).await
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
