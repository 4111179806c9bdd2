//! Scans contents for viruses with `clamd`, for their first reader and in the background.
//! `service/content/verdict.rs` enforces the verdicts.
//!
//! Invariants:
//! - Only the scanner's explicit OK after the last byte makes a content clean.
//! - A fault of the scanner is never stored as a verdict.

pub(crate) mod administration;
mod clamd;
mod limits;
mod worker;

use futures_util::future::BoxFuture;
use skep_metadata::wire::meta::v1::{
    Actor, ContentCommand, ContentQuery, NewVerdict, PutVerdicts, ScanTarget, ScannerSettings,
    Verdict, VerdictKind, answer, command, content_command, query,
};
use skep_placement::ids::DatasourceId;
use tokio::time::{Instant, timeout};

use self::clamd::ScanFault;
use crate::error_code::{ErrorCode, Failure, ScanRefusal};
use crate::ports::outside::OutsideServer;
use crate::ports::scanning::ContentScanner;
use crate::request::read_ids;
use crate::service::jobs::worker::cluster_context;
use crate::service::people::identity::record_id;
use crate::service::{Service, command_of};

impl ContentScanner for Service {
    fn judge<'a>(
        &'a self,
        settings: &'a ScannerSettings,
        datasource: DatasourceId,
        target: ScanTarget,
    ) -> BoxFuture<'a, Result<Verdict, Failure>> {
        Box::pin(judge(self, settings, datasource, target))
    }

    fn keep_scanning(&self) -> BoxFuture<'_, ()> {
        Box::pin(worker::run(self))
    }
}

async fn judge(
    service: &Service,
    settings: &ScannerSettings,
    datasource: DatasourceId,
    target: ScanTarget,
) -> Result<Verdict, Failure> {
    let scans = service.scans();
    let lock = scans.lock_of(datasource, target.content);
    let waiting = timeout(limits::TURN_WAIT + limits::scan_time(target.size), lock.acquire());
    let _alone = waiting.await.map_err(|_elapsed| not_scanned())?;
    let stored = stored_verdict(service, datasource, target.content).await?;
    if let Some(verdict) = stored.filter(|it| !settings.wants_scan(target.size, Some(it))) {
        return Ok(verdict);
    }
    let turn = timeout(limits::TURN_WAIT, scans.turns.acquire()).await;
    let turn = turn.map_err(|_elapsed| not_scanned())?;
    let verdict = scan(service, settings, datasource, &target).await?;
    drop(turn);
    let new = NewVerdict { target: Some(target), verdict: Some(verdict.clone()) };
    let put = PutVerdicts { verdicts: vec![new], progress: None };
    if let Err(failure) = store(service, datasource, put).await {
        tracing::info!(%failure, "a verdict was not stored, so the next read scans again");
    }
    Ok(verdict)
}

/// Reads a verdict that may have been stored since the request began.
async fn stored_verdict(
    service: &Service,
    datasource: DatasourceId,
    content: u64,
) -> Result<Option<Verdict>, Failure> {
    read_ids::forget();
    let wanted = ContentQuery { content, chunks_max: 1, ..ContentQuery::default() };
    Ok(match service.query_as_cluster(datasource, query::What::Content(wanted)).await?.what {
        Some(answer::What::Content(found)) => found.verdict.map(|boxed| *boxed),
        _ => None,
    })
}

async fn scan(
    service: &Service,
    settings: &ScannerSettings,
    datasource: DatasourceId,
    target: &ScanTarget,
) -> Result<Verdict, Failure> {
    let round = settings.round;
    if target.size > settings.bytes_max {
        let reason = "it is too large".to_owned();
        return Ok(Verdict { kind: VerdictKind::TooLarge.into(), reason, round, stamp: 0 });
    }
    if is_silent(service, &settings.address) {
        return Err(not_scanned());
    }
    let wanted =
        ContentQuery { content: target.content, length: target.size, ..ContentQuery::default() };
    let bytes = service.read_as_cluster(datasource, wanted).await?;
    match clamd::scan(&settings.address, bytes, limits::scan_time(target.size)).await {
        Ok(verdict) => Ok(Verdict { round, ..verdict }),
        Err(ScanFault::Unreadable(error)) => Err(error.into()),
        Err(fault) => {
            note_fault(service, &settings.address, Some(&fault));
            Err(not_scanned())
        }
    }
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
    let context = cluster_context("scan");
    let what = Some(content_command::What::PutVerdicts(put));
    let what = command::What::Content(ContentCommand { what });
    let command = command_of(Actor::default(), 0, what, &context);
    service.metadata().propose(datasource.into(), command, context.deadline()).await?;
    Ok(())
}

/// Notes for the status that the scanner has failed, or that nothing is wrong with it.
fn note_fault(service: &Service, address: &str, fault: Option<&ScanFault>) {
    if fault.is_some() {
        OutsideServer::Scanner.count_failure();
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
    let failure = Failure::new(ErrorCode::Unavailable, why).retry_after(limits::RETRY_AFTER);
    Failure { scan: Some(ScanRefusal::NotScanned), ..failure }
}
