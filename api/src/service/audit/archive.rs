//! Copies the audit log to a folder, as one CSV file for each day in UTC that has lines.
//!
//! Invariant: the archive's progress is recorded after the file is committed, and no line expires
//! before it is archived. After a crash the same file is written again.

use futures_util::TryStreamExt;
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::identity_command::What;
use skep_metadata::wire::meta::v1::{AuditArchive, AuditSearch, Precondition};
use skep_placement::ids::GroupId;
use skep_ports::BodyError;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_raft::workers::WorkerHandle;

use super::export;
use super::reader::{AuditCursor, AuditReader};
use crate::app::{App, Caller};
use crate::auth::duties::oversee;
use crate::auth::rights::WriteContent;
use crate::limits;
use crate::service::content::PutRequest;
use crate::service::content::extras::PutExtras;
use crate::service::files::tree::{StatRequest, is_folder};
use crate::service::id_bytes;
use crate::service::paths::instant;
use crate::service::paths::user_path::UserPath;
use crate::service::people::identity::record_id;

const DAY_MICROS: u64 = 24 * 3_600 * 1_000_000;

/// Chooses the folder, to which the caller must be able to write. An empty path stops archiving.
pub(crate) async fn choose_folder(caller: &Caller, path: String) -> Result<(), Failure> {
    let (service, proof, context) = (caller.service(), caller.administer()?, caller.context());
    let mut archive = AuditArchive { user: id_bytes(caller.user().0), ..AuditArchive::default() };
    if !path.is_empty() {
        let folder: UserPath = path.parse()?;
        let _may_write = caller.at::<WriteContent>(&folder)?;
        let found = service.stat(caller.at(&folder)?, StatRequest::default(), context).await?;
        if !is_folder(&found) || found.rights.is_some_and(|rights| rights & bits::ADD == 0) {
            let why = "Path: choose a folder to which you can add files";
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        (archive.path, archive.folder) = (path, found.entry);
    }
    service.propose_identity(&proof, What::PutAuditArchive(archive), context).await
}

/// Writes the oldest day that is not archived yet. Returns false if there is nothing to do.
///
/// Public: this is the cluster's own background work.
pub(crate) async fn write_next_day(app: &App, worker: &WorkerHandle) -> Result<bool, Failure> {
    let service = app.service();
    let today =
        start_of_day(service.now_micros().saturating_sub(limits::AUDIT_ARCHIVE_DELAY_MICROS));
    let archive = service.metadata().system_stale().audit_archive()?;
    let leads = service.metadata().is_leader(GroupId::SYSTEM).await;
    let Some(archive) = archive.filter(|archive| leads && archive.until < today) else {
        worker.set_queue(0);
        return Ok(false);
    };
    let created_at = service.metadata().system_stale().cluster()?.unwrap_or_default().created_at;
    worker.set_queue(today.saturating_sub(archive.until.max(created_at)).div_ceil(DAY_MICROS));
    if worker.is_paused() {
        return Ok(false);
    }
    worker.admit(1).await;
    let _busy = worker.busy();
    let Some((caller, _)) = app.absent_caller(record_id(&archive.user), "archive-audit").await?
    else {
        let why = "the administrator who chose the audit archive is gone; choose its folder again";
        return Err(Failure::new(ErrorCode::Forbidden, why));
    };
    if caller.view().audit_archive()?.as_ref() != Some(&archive) {
        return Ok(true);
    }
    let mut until = today;
    let first = lines(&caller, archive.until..today).await?.next_lines(1, u64::MAX).await?;
    if let Some(first) = first.first() {
        let day = start_of_day(first.record.stamp);
        until = day + DAY_MICROS;
        let name = format!("audit-{:.10}.csv", instant::show(day));
        let file = caller.at(&chosen_folder(&caller, &archive).await?.child(&name)?)?;
        let within =
            Precondition { within: vec![archive.folder.clone()], ..Precondition::default() };
        let request = PutRequest { condition: Some(within), ..PutRequest::default() };
        let csv = export::as_csv(lines(&caller, day..until).await?);
        let body = Box::pin(csv.map_err(|failure| BodyError::Unreadable(failure.detail)));
        service
            .put_file(file, request, PutExtras::default(), body, &caller.context().continued())
            .await?;
        worker.done(1);
    }
    let (proof, context) = (caller.administer()?, caller.context().continued());
    service.propose_identity(&proof, What::AdvanceAuditArchive(until), &context).await?;
    Ok(true)
}

/// Returns the archive's path, unless another folder has taken it. Anybody may have created that.
async fn chosen_folder(caller: &Caller, archive: &AuditArchive) -> Result<UserPath, Failure> {
    let (path, context) = (archive.path.parse()?, caller.context().continued());
    let found = caller.service().stat(caller.at(&path)?, StatRequest::default(), &context).await?;
    if found.entry != archive.folder {
        let why = "another folder has taken the audit archive's path; choose its folder again";
        return Err(Failure::new(ErrorCode::Conflict, why));
    }
    Ok(path)
}

async fn lines(caller: &Caller, stamps: std::ops::Range<u64>) -> Result<AuditReader, Failure> {
    let search = AuditSearch {
        since: stamps.start,
        until: stamps.end,
        oldest_first: true,
        ..AuditSearch::default()
    };
    let _is_administrator = caller.administer()?;
    let context = caller.context().continued();
    caller.service().read_audit(oversee(caller)?, search, &AuditCursor::default(), &context).await
}

fn start_of_day(stamp: u64) -> u64 {
    stamp - stamp % DAY_MICROS
}
