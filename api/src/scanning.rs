//! Scans contents for viruses with `clamd`, for their first reader and in the background.
//! `service/content/verdict.rs` enforces the verdicts.
//!
//! Invariants:
//! - Only the scanner's explicit OK after the last byte of a whole content makes it clean.
//! - A fault of the scanner is never stored as a verdict. A content is withheld if its scan fails
//!   twice, and the scanner has passed a test in between.

pub(crate) mod administration;
mod clamd;
mod content_scan;
mod examination;
mod formats;
mod limits;
mod pieces;
mod worker;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use skep_metadata::wire::meta::v1::{
    Actor, ContentCommand, ContentQuery, NewVerdict, PutVerdicts, ScanTarget, ScannerSettings,
    Verdict, answer, command, content_command, query,
};
use skep_placement::ids::DatasourceId;
use skep_ports::error_code::{ErrorCode, Failure, ScanRefusal};
use skep_ports::outside::OutsideServer;
use skep_ports::scanning::{ContentScanner, ScanWait};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

use self::clamd::ScanFault;
use self::content_scan::scan;
use crate::request::read_ids;
use crate::service::activity::findings::tell_administrators;
use crate::service::jobs::worker::cluster_context;
use crate::service::people::identity::record_id;
use crate::service::{Service, command_of};

impl ContentScanner for Service {
    fn judge<'a>(
        &'a self,
        settings: &'a ScannerSettings,
        datasource: DatasourceId,
        target: ScanTarget,
        wait: ScanWait,
    ) -> BoxFuture<'a, Result<Verdict, Failure>> {
        match wait {
            _ if !pieces::is_large(settings, target.size) => {
                Box::pin(judge_small(self, settings, datasource, target, wait))
            }
            ScanWait::Briefly => Box::pin(judge_in_background(self, settings, datasource, target)),
            ScanWait::ToTheEnd => Box::pin(judge_large(self, settings, datasource, target)),
        }
    }

    fn keep_scanning(&self) -> BoxFuture<'_, ()> {
        Box::pin(worker::run(self))
    }
}

/// Scans a content of one piece. The scan goes on when its reader has left.
async fn judge_small(
    service: &Service,
    settings: &ScannerSettings,
    datasource: DatasourceId,
    target: ScanTarget,
    wait: ScanWait,
) -> Result<Verdict, Failure> {
    let scans = service.scans();
    let patience = match wait {
        ScanWait::Briefly => limits::scan_time(target.size),
        ScanWait::ToTheEnd => Duration::MAX,
    };
    let lock = scans.lock_of(datasource, target.content);
    let waiting = timeout(patience, lock.acquire_owned());
    let alone = waiting.await.map_err(|_elapsed| still_scanning())?;
    if let Some(verdict) = valid_verdict(service, settings, datasource, &target).await? {
        return Ok(verdict);
    }
    let turn = timeout(limits::TURN_WAIT, Arc::clone(&scans.turns).acquire_owned()).await;
    let turn = turn.map_err(|_elapsed| not_scanned())?;
    let own_service = service.clone();
    let settings = settings.clone();
    let judged = detached(service, async move {
        let _alone = alone;
        let verdict = scan(&own_service, &settings, datasource, &target).await?;
        drop(turn);
        Ok(keep(&own_service, datasource, target, verdict).await)
    });
    timeout(patience, judged).await.unwrap_or_else(|_elapsed| Err(still_scanning()))
}

async fn detached(
    service: &Service,
    judge: impl Future<Output = Result<Verdict, Failure>> + Send + 'static,
) -> Result<Verdict, Failure> {
    let (sender, verdict) = oneshot::channel();
    service.scans().detach(async move {
        let _reader_may_have_left = sender.send(judge.await);
    });
    verdict.await.unwrap_or_else(|_not_run| Err(not_scanned()))
}

/// Waits for as long as the scan takes. Each exchange with the scanner has a time limit.
async fn judge_large(
    service: &Service,
    settings: &ScannerSettings,
    datasource: DatasourceId,
    target: ScanTarget,
) -> Result<Verdict, Failure> {
    let lock = service.scans().lock_of(datasource, target.content);
    let _alone = lock.acquire().await;
    scan_large(service, settings, datasource, target).await
}

/// Waits briefly for the scan of a large content, which goes on when its reader has left.
async fn judge_in_background(
    service: &Service,
    settings: &ScannerSettings,
    datasource: DatasourceId,
    target: ScanTarget,
) -> Result<Verdict, Failure> {
    let lock = service.scans().lock_of(datasource, target.content);
    let judged = async {
        let alone = lock.acquire_owned().await;
        if !service.scans().has_room() {
            return Err(not_scanned());
        }
        let own_service = service.clone();
        let settings = settings.clone();
        let scanned = async move {
            let _alone = alone;
            scan_large(&own_service, &settings, datasource, target).await
        };
        detached(service, scanned).await
    };
    timeout(limits::TURN_WAIT, judged).await.unwrap_or_else(|_elapsed| Err(still_scanning()))
}

/// Scans a large content, whose lock the caller holds, unless that has just been done.
async fn scan_large(
    service: &Service,
    settings: &ScannerSettings,
    datasource: DatasourceId,
    target: ScanTarget,
) -> Result<Verdict, Failure> {
    if let Some(verdict) = valid_verdict(service, settings, datasource, &target).await? {
        return Ok(verdict);
    }
    let verdict = scan(service, settings, datasource, &target).await?;
    Ok(keep(service, datasource, target, verdict).await)
}

async fn keep(
    service: &Service,
    datasource: DatasourceId,
    target: ScanTarget,
    verdict: Verdict,
) -> Verdict {
    let new = NewVerdict { target: Some(target), verdict: Some(verdict.clone()) };
    let put = PutVerdicts { verdicts: vec![new], progress: None };
    if let Err(failure) = store(service, datasource, put).await {
        tracing::info!(%failure, "a verdict was not stored, so the next read scans again");
    }
    verdict
}

/// Reads a verdict that may have been stored since the request began.
async fn valid_verdict(
    service: &Service,
    settings: &ScannerSettings,
    datasource: DatasourceId,
    target: &ScanTarget,
) -> Result<Option<Verdict>, Failure> {
    read_ids::forget();
    let wanted = ContentQuery { content: target.content, chunks_max: 1, ..ContentQuery::default() };
    let stored =
        match service.query_as_cluster(datasource, query::What::Content(wanted)).await?.what {
            Some(answer::What::Content(found)) => found.verdict.map(|boxed| *boxed),
            _ => None,
        };
    Ok(stored.filter(|verdict| !settings.wants_scan(target.size, Some(verdict))))
}

async fn store(
    service: &Service,
    datasource: DatasourceId,
    mut put: PutVerdicts,
) -> Result<(), Failure> {
    let view = service.metadata().system_stale();
    for target in put.verdicts.iter_mut().flat_map(|new| &mut new.target) {
        // The visitors of a link write under its id, and its owner is told in their place.
        if let Some(link) = view.workspace(record_id(&target.author))? {
            target.author = link.owner;
        }
    }
    drop(view);
    let is_blocked = |new: &&NewVerdict| new.verdict.as_ref().is_some_and(Verdict::blocks);
    let found = put.verdicts.iter().filter(is_blocked).flat_map(|new| &new.target);
    let authors: Vec<Bytes> = found.map(|target| target.author.clone()).collect();
    let context = cluster_context("scan");
    let what = Some(content_command::What::PutVerdicts(put));
    let what = command::What::Content(ContentCommand { what });
    let command = command_of(Actor::default(), 0, what, &context);
    let stored = service.metadata().propose(datasource.into(), command, context.deadline()).await?;
    if stored.done.count > 0
        && let Err(failure) = Box::pin(tell_administrators(service, &authors)).await
    {
        tracing::info!(%failure, "the administrators were not told about a blocked file");
    }
    Ok(())
}

/// Notes for the status that the scanner has failed, or that nothing is wrong with it.
fn note_fault(service: &Service, address: &str, fault: Option<&ScanFault>) {
    if fault.is_some() {
        OutsideServer::Scanner.count_failure();
    }
    if fault.is_some_and(|fault| !matches!(fault, ScanFault::Weakened(_))) {
        examination::forget(service);
    }
    service.node().outages().set_scanner(fault.map(|fault| format!("{address}: {fault}")));
    let is_silent = matches!(fault, Some(ScanFault::Silent));
    *service.scans().silence.lock().expect("no holder of this lock panics") =
        is_silent.then(|| (address.to_owned(), Instant::now()));
}

/// Returns true if the scanner has just failed to answer, so that readers need not wait for it.
fn is_silent(service: &Service, address: &str) -> bool {
    let silence = service.scans().silence.lock().expect("no holder of this lock panics");
    silence
        .as_ref()
        .is_some_and(|(at, seen)| at == address && seen.elapsed() < limits::SILENCE_KEPT)
}

/// Returns the refusal for a reader, who learns nothing about the scanner.
fn not_scanned() -> Failure {
    let why = "this file has not been scanned for viruses yet, and the scanner is not available; \
               try again later";
    retry_later(why)
}

fn still_scanning() -> Failure {
    retry_later("this file is still being scanned for viruses; try again in a moment")
}

fn retry_later(why: &str) -> Failure {
    let failure = Failure::new(ErrorCode::Unavailable, why).retry_after(limits::RETRY_AFTER);
    Failure { scan: Some(ScanRefusal::NotScanned), ..failure }
}
