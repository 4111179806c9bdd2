//! Refuses to read contents that a restore from an off-site backup has not brought back yet.
//!
//! A download that has sent its status can only break off, so its whole range is checked first.

use std::ops::Range;
use std::time::Duration;

use skep_metadata::wire::meta::v1::{ContentAnswer, ContentQuery, answer, query};
use skep_placement::ids::DatasourceId;
use skep_ports::error_code::{ErrorCode, Failure};

use crate::limits;
use crate::service::Service;

const RETRY_AFTER: Duration = Duration::from_secs(60);

/// Fails if a range still awaits its bytes. `first` is the page of the manifest at its start.
///
/// Public: the caller has read the manifest, and learns nothing else about the file.
pub(crate) async fn check_range(
    service: &Service,
    datasource: DatasourceId,
    first: &ContentAnswer,
    range: Range<u64>,
) -> Result<(), Failure> {
    let is_there = first.is_inlined || range.is_empty() || readable_end(first) >= range.end;
    if is_there || !is_restoring(service) {
        return Ok(());
    }
    Box::pin(check_rest(service, datasource, first.content, readable_end(first)..range.end)).await
}

/// Fails during a restore, for downloads that open their files only after sending their status.
///
/// Public: every download tells of the restore.
pub(crate) fn check_all(service: &Service) -> Result<(), Failure> {
    if is_restoring(service) { Err(refusal()) } else { Ok(()) }
}

/// Returns true if a failure lasts until the operator has brought the contents back.
pub(in crate::service) fn is_refusal(failure: &Failure) -> bool {
    *failure == refusal()
}

async fn check_rest(
    service: &Service,
    datasource: DatasourceId,
    content: u64,
    mut rest: Range<u64>,
) -> Result<(), Failure> {
    while !rest.is_empty() {
        let wanted = query::What::Content(ContentQuery {
            content,
            offset: rest.start,
            length: rest.end - rest.start,
            chunks_max: limits::CHUNKS_PER_PAGE,
            ..ContentQuery::default()
        });
        rest.start = match service.query_as_cluster(datasource, wanted).await?.what {
            Some(answer::What::Content(page)) if readable_end(&page) > rest.start => {
                readable_end(&page)
            }
            _ => return Err(refusal()),
        };
    }
    Ok(())
}

/// Returns the offset of a page's first unreadable chunk, or else of its end.
fn readable_end(page: &ContentAnswer) -> u64 {
    let readable =
        page.chunks.iter().map_while(|it| it.record.as_ref().filter(|it| !it.is_unreadable()));
    page.first_offset + readable.map(|record| u64::from(record.length)).sum::<u64>()
}

fn is_restoring(service: &Service) -> bool {
    let cluster = service.metadata().system_stale().cluster().ok().flatten();
    cluster.and_then(|cluster| cluster.backup).is_some_and(|backup| backup.awaits_contents)
}

fn refusal() -> Failure {
    let why = "the server is being restored from a backup, and these contents are not back yet";
    Failure::new(ErrorCode::Unavailable, why).retry_after(RETRY_AFTER)
}
