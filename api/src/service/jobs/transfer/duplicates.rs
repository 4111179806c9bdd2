//! Guards the time in which an interrupted move shows its item in both datasources. A user who sees
//! a file twice may delete one of the two, and must not lose the other for it.
//!
//! Invariant: if anything was deleted on one side in that time, both sides stay and the job fails.

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{
    DiffQuery, Entry, EntryPath, JobRecord, LocateQuery, MoveEntry, answer, query, tree_command,
};
use skep_placement::ids::{DatasourceId, EntryId};
use skep_ports::error_code::{ErrorCode, Failure};

use super::endpoints::TransferEndpoints;
use super::remove_source::hidden_source_path;
use super::staged_copy::staged_root;
use crate::limits;
use crate::service::jobs::claimed_job::ClaimedJob;
use crate::service::jobs::homes::home_route::spread_home;
use crate::service::jobs::job_id;
use crate::service::jobs::position::JobPosition;
use crate::service::jobs::unrestricted::Unrestricted;
use crate::service::{Service, id_bytes};

/// Returns true if both sides have been visible for long enough that a person may have acted on it.
pub(in crate::service::jobs) fn were_noticeable(position: &JobPosition, until: u64) -> bool {
    u128::from(until.saturating_sub(position.copy_notes_at)) > limits::MOVE_OVERLAP.as_micros()
}

/// Fails if the source is still in place, and it or the linked copy has lost an entry.
pub(in crate::service::jobs) async fn check(
    running: &ClaimedJob,
    endpoints: &mut TransferEndpoints,
    position: &JobPosition,
) -> Result<(), Failure> {
    // Only one side of a spread home is ever served.
    if spread_home(&running.job).is_some() {
        return Ok(());
    }
    let (path, source) = (endpoints.source.subject().entry(), position.source_bytes());
    if endpoints.stat_source(running, path).await?.is_none_or(|(there, _)| there.entry != source) {
        return Ok(());
    }
    let from = Unrestricted::new(running.service(), endpoints.source.subject().datasource());
    let to = Unrestricted::new(running.service(), endpoints.target.subject().datasource());
    if !is_copy_whole(to, &running.job, position).await? {
        return Err(copy_deleted());
    }
    if position.at != 0 && has_lost_members(from, &source, position.at).await? {
        let why = "something in it was deleted while it showed in both places, so both were kept";
        return Err(Failure::new(ErrorCode::Conflict, why));
    }
    Ok(())
}

/// Undoes the removal of a source if the job was stalled just before it, and the copy lost an entry
/// meanwhile. Returns true if it did.
pub(in crate::service::jobs) async fn return_source(
    service: &Service,
    job: &JobRecord,
    position: &JobPosition,
) -> Result<bool, Failure> {
    let may_return = !position.taken && spread_home(job).is_none();
    let Some(route) = position.route.as_ref().filter(|_| may_return) else { return Ok(false) };
    let [from, to] = [route.from, route.to].map(|id| Unrestricted::new(service, DatasourceId(id)));
    let hidden = hidden_source_path(job_id(job), position.item);
    let source = from.stat(hidden.clone()).await?;
    if !source.is_some_and(|source| were_noticeable(position, source.changed_at))
        || is_copy_whole(to, job, position).await?
    {
        return Ok(false);
    }
    let place = EntryPath::new(id_bytes(route.parent), vec![route.name.clone()]);
    let place = place.exact();
    let back = MoveEntry { from: Some(hidden), to: Some(place), ..MoveEntry::default() };
    match from.change(tree_command::What::MoveEntry(back)).await {
        // Its user has moved on. The history still has the source.
        Err(failure)
            if matches!(failure.code, ErrorCode::AlreadyExists | ErrorCode::ParentNotFound) =>
        {
            Ok(false)
        }
        moved => moved.map(|()| true),
    }
}

pub(in crate::service::jobs) fn copy_deleted() -> Failure {
    let why = "its copy was deleted during the move, wholly or in part, so it was left where it is";
    Failure::new(ErrorCode::Conflict, why)
}

pub(in crate::service::jobs) fn by_id(entry: &[u8]) -> EntryPath {
    EntryPath::new(Bytes::copy_from_slice(entry), Vec::new())
}

/// Returns true if the linked copy has at most been changed, renamed or moved in its datasource.
async fn is_copy_whole(
    to: Unrestricted<'_>,
    job: &JobRecord,
    position: &JobPosition,
) -> Result<bool, Failure> {
    let (root, is_file) = (staged_root(job, position).0, position.at == 0);
    if undeleted(to, &root).await?.is_some() {
        return Ok(is_file || !has_lost_members(to, &root, position.copy_notes_at).await?);
    }
    // A file may have become the next version of the one that it has overwritten.
    let Some((id, etag)) = position.replaced.as_ref().filter(|_| is_file) else { return Ok(false) };
    let overwritten = undeleted(to, &id.parse::<EntryId>().unwrap_or_default().0).await?;
    Ok(overwritten.is_some_and(|file| file.etag != *etag))
}

/// Returns true if an entry that was below a folder at `at` is deleted now, or if that is unknown.
async fn has_lost_members(side: Unrestricted<'_>, folder: &[u8], at: u64) -> Result<bool, Failure> {
    // The oldest stored positions lack the stamp of the link.
    if at == 0 {
        return Ok(false);
    }
    let (path, limit) =
        (Some(by_id(folder)), u32::try_from(limits::BATCH_STEPS).unwrap_or(u32::MAX));
    let diff = query::What::Diff(DiffQuery { path, at, limit, ..DiffQuery::default() });
    let Some(answer::What::Diff(page)) = side.ask(diff).await? else { return Ok(true) };
    for difference in &page.differences {
        if let (Some(was), None) = (&difference.was, &difference.is)
            && undeleted(side, &was.entry).await?.is_none()
        {
            return Ok(true);
        }
    }
    Ok(page.total > u64::from(limit))
}

/// Returns an entry if it is in the tree, and outside of all recycle bins.
async fn undeleted(side: Unrestricted<'_>, entry: &[u8]) -> Result<Option<Entry>, Failure> {
    let locate = query::What::Locate(LocateQuery { entry: Bytes::copy_from_slice(entry) });
    Ok(match side.ask(locate).await? {
        Some(answer::What::Locate(found)) if !found.is_of_bin() => found.entry,
        _ => None,
    })
}
