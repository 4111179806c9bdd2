//! The background scan of the datasources that this node leads, and the watch on the scanner.
//!
//! Its progress is stored in each group, so a new leader continues. Safety does not depend on it:
//! a content that it misses is scanned for its first reader.

use futures_util::{StreamExt, stream};
use skep_metadata::wire::meta::v1::{
    NewVerdict, PutVerdicts, ScanTarget, ScannerSettings, answer, query,
};
use skep_placement::ids::DatasourceId;
use skep_ports::error_code::Failure;
use skep_raft::workers::WorkerName;
use tokio::time::{sleep, timeout};

use super::{
    clamd, examination, judge_large, limits, not_scanned, note_fault, pieces, scan, store,
};
use crate::service::cluster::led_groups::{LedGroups, WorkLeft};
use crate::service::content::verdict::scanner_of;
use crate::service::{Service, required};

/// Runs until the future is dropped.
pub(super) async fn run(service: &Service) {
    let _ends_scans = service.scans().end_detached_on_drop();
    let ((), ()) = tokio::join!(watch_scanner(service), follow_groups(service));
}

async fn watch_scanner(service: &Service) {
    loop {
        let Some(settings) = enabled_scanner(service) else {
            note_fault(service, "", None);
            service.node().outages().set_scanner_weakness(None);
            sleep(limits::PROBE_INTERVAL).await;
            continue;
        };
        let end = timeout(limits::PROBE_INTERVAL, clamd::wait_for_end(&settings.address));
        let (_works, end, ()) =
            tokio::join!(check_scanner(service, &settings), end, sleep(limits::PROBE_INTERVAL));
        // The scanner may come back with other limits before any test has failed.
        if end.is_ok() {
            examination::forget(service);
        }
    }
}

/// Returns true if the scanner works, and notes its faults and weaknesses for the status.
async fn check_scanner(service: &Service, settings: &ScannerSettings) -> bool {
    let checked = examination::check(service, settings).await;
    note_fault(service, &settings.address, checked.as_ref().err());
    let works = checked.is_ok();
    let weakness = checked.ok().and_then(|it| examination::weakness(settings, it.abilities));
    service.node().outages().set_scanner_weakness(weakness);
    works
}

fn enabled_scanner(service: &Service) -> Option<ScannerSettings> {
    service.metadata().system_stale().scanner().ok()?.filter(|it| it.enabled).cloned()
}

async fn follow_groups(service: &Service) {
    let mut groups = LedGroups::default();
    let mut rounds = (0, 0);
    let mut is_behind = false;
    loop {
        if !std::mem::take(&mut is_behind) {
            sleep(limits::WORKER_INTERVAL).await;
        }
        let Some(settings) = enabled_scanner(service) else { continue };
        // Another round has work for the settled groups too.
        let wanted = (settings.round, settings.recheck_round);
        if std::mem::replace(&mut rounds, wanted) != wanted {
            groups = LedGroups::default();
        }
        let step = |datasource| advance(service, &settings, datasource);
        is_behind = groups.advance(service, WorkerName::Scanning, step).await > 0;
    }
}

/// Scans the next contents of a group. An exempt one has only blocked copies to check again.
async fn advance(
    service: &Service,
    settings: &ScannerSettings,
    datasource: DatasourceId,
) -> Result<WorkLeft, Failure> {
    if service.metadata().worker(WorkerName::Scanning).is_paused() {
        return Ok(WorkLeft::Idle);
    }
    let mut is_rechecking = false;
    if settings.recheck_round > 0 {
        let question = query::What::DueRechecks(settings.recheck_round);
        let left = scan_due(service, settings, datasource, question).await?;
        is_rechecking = matches!(left, WorkLeft::Behind);
    }
    let mut left = WorkLeft::Idle;
    if scanner_of(&service.metadata().system_stale(), datasource)?.is_some() {
        let question = query::What::DueScans(settings.clone());
        left = scan_due(service, settings, datasource, question).await?;
    }
    Ok(if is_rechecking { WorkLeft::Behind } else { left })
}

/// Scans the contents that a query names, and stores their verdicts together with the progress.
async fn scan_due(
    service: &Service,
    settings: &ScannerSettings,
    datasource: DatasourceId,
    question: query::What,
) -> Result<WorkLeft, Failure> {
    let due = match service.query_as_cluster(datasource, question).await?.what {
        Some(answer::What::DueScans(due)) => due,
        _ => return required(None, "contents to scan"),
    };
    let Some(progress) = due.progress else { return Ok(WorkLeft::Settled) };
    let step = if due.more { WorkLeft::Behind } else { WorkLeft::Idle };
    let mut batch = ScanBatch { verdicts: Vec::new(), waiting: due.targets };
    batch.scan_waiting(service, settings, datasource).await;
    if !batch.waiting.is_empty() {
        if !check_scanner(service, settings).await {
            return Err(not_scanned());
        }
        // A content that fails again, such as for a lost shard, must not hold up the others.
        batch.scan_waiting(service, settings, datasource).await;
    }
    let put = PutVerdicts { verdicts: batch.verdicts, progress: Some(progress) };
    store(service, datasource, put).await.map(|()| step)
}

/// Returns true if readers may wait for this long scan, so that its verdict is stored at once.
fn is_judged_alone(settings: &ScannerSettings, target: &ScanTarget) -> bool {
    target.rechecks == 0 && pieces::is_large(settings, target.size)
}

struct ScanBatch {
    verdicts: Vec<NewVerdict>,
    waiting: Vec<ScanTarget>,
}

impl ScanBatch {
    /// Scans the waiting contents. Those that get no verdict keep waiting.
    async fn scan_waiting(
        &mut self,
        service: &Service,
        settings: &ScannerSettings,
        datasource: DatasourceId,
    ) {
        let worker = &service.metadata().worker(WorkerName::Scanning);
        let mut queue = worker.queue_part(self.waiting.len());
        let mut left = self.waiting.len();
        let mut scans = stream::iter(std::mem::take(&mut self.waiting))
            .map(|target| async move {
                worker.admit(1).await;
                let _busy = worker.busy();
                let scanned = if is_judged_alone(settings, &target) {
                    judge_large(service, settings, datasource, target.clone()).await
                } else {
                    scan(service, settings, datasource, &target).await
                };
                (target, scanned)
            })
            .buffer_unordered(limits::WORKER_SCANS_MAX);
        while let Some((target, scanned)) = scans.next().await {
            left -= 1;
            queue.set(left);
            match scanned {
                // The verdict on a large content is already stored, and may be a release by now.
                Ok(_stored) if is_judged_alone(settings, &target) => worker.done(1),
                Ok(verdict) => {
                    worker.done(1);
                    self.verdicts.push(NewVerdict { target: Some(target), verdict: Some(verdict) });
                }
                Err(failure) => {
                    tracing::debug!(%failure, content = target.content, "a scan has failed");
                    worker.failed(failure);
                    self.waiting.push(target);
                }
            }
        }
    }
}
