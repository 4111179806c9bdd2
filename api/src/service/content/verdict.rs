//! Keeps the contents that the virus scanner has not passed from their readers.
//!
//! Invariants:
//! - Nothing of an infected or withheld content is handed out, even if scanning is off.
//! - An outdated verdict holds until a scan has replaced it, unless no scan had given it, or the
//!   settings refuse it.

use std::time::Duration;

use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    ContentAnswer, ContentQuery, Entry, EntryPath, ScanTarget, ScannerSettings, Verdict,
    VerdictKind, VersionRecord, answer, query,
};
use skep_placement::ids::DatasourceId;
use skep_ports::error_code::{ErrorCode, Failure, ScanRefusal};
use skep_ports::scanning::{ContentScanner, ScanWait};
use tokio::time::{Instant, timeout_at};

use super::OpenFile;
use crate::service::Service;

/// The time for which a search waits for the verdicts that its excerpts need.
pub(crate) const EXCERPTS_WAIT: Duration = Duration::from_secs(2);
pub(crate) const EXCERPTS_AT_ONCE: usize = 16;

/// Public: an open file holds the proof with which it was opened.
impl OpenFile {
    /// Fails unless the virus scanner lets the caller have the content, or anything made from it.
    pub(crate) async fn check_verdict(&self) -> Result<(), Failure> {
        let view = self.service.metadata().system_stale();
        if self.first.verdict.is_none() && view.scanner()?.is_none() {
            return Ok(());
        }
        let file = JudgedFile {
            datasource: self.place().datasource(),
            entry: &self.entry,
            version: &self.version,
            verdict: self.first.verdict.as_deref(),
        };
        let checked = Box::pin(file.check(&self.service, view)).await;
        checked.map_err(|failure| failure.at(&self.entry.name))
    }
}

/// Returns true if a search may show some text of a file.
///
/// Public: the search has checked the caller's rights on the file.
pub(crate) async fn allows_excerpt(
    service: &Service,
    datasource: DatasourceId,
    entry: &Entry,
    deadline: Instant,
) -> bool {
    let view = service.metadata().system_stale();
    if matches!(view.scanner(), Ok(None)) {
        return true;
    }
    let check = async {
        let question = query::What::Content(ContentQuery {
            path: Some(EntryPath::new(entry.entry.clone(), Vec::new())),
            version: entry.version.clone(),
            chunks_max: 1,
            was_listed: true,
            ..ContentQuery::default()
        });
        let found = service.query_as_cluster(datasource, question).await.ok()?.what?;
        let answer::What::Content(ContentAnswer { version, verdict, .. }) = found else {
            return None;
        };
        let version = version?;
        let file = JudgedFile { datasource, entry, version: &version, verdict: verdict.as_deref() };
        file.check(service, view).await.ok()
    };
    matches!(timeout_at(deadline, Box::pin(check)).await, Ok(Some(())))
}

/// Returns the verdict that a copy in another datasource must start with. If nothing is scanned
/// there, this is the last chance to scan it.
///
/// Public: the job has checked its user's rights on both sides.
pub(crate) async fn verdict_for_copy(
    service: &Service,
    [from, to]: [DatasourceId; 2],
    entry: &Entry,
    opened: &ContentAnswer,
) -> Result<Option<Box<Verdict>>, Failure> {
    let mut verdict = opened.verdict.clone();
    let settings = {
        let view = service.metadata().system_stale();
        let is_scanned_there = scanner_of(&view, to)?.is_some();
        scanner_of(&view, from)?.filter(|_| !is_scanned_there).cloned()
    };
    if let (Some(settings), Some(version)) = (settings, &opened.version)
        && settings.wants_scan(version.size, verdict.as_deref())
    {
        let file = JudgedFile { datasource: from, entry, version, verdict: verdict.as_deref() };
        let renewed = file.renew(service, &settings, ScanWait::ToTheEnd).await?;
        verdict = Some(Box::new(renewed));
    }
    Ok(verdict.filter(|verdict| verdict.is_final() || verdict.blocks()))
}

fn target_of(entry: &Entry, version: &VersionRecord) -> ScanTarget {
    ScanTarget {
        content: version.content,
        size: version.size,
        entry: entry.entry.clone(),
        author: version.author.clone().unwrap_or_default().user,
        rechecks: 0,
    }
}

/// Returns the note by which clients learn that a file is blocked, as its namespace and its JSON.
///
/// Public: it is a pure function.
pub(crate) fn blocked_note(entry: &Entry) -> Option<(&'static str, &'static str)> {
    let is_withheld = entry.blocked() == VerdictKind::Withheld;
    let json = if is_withheld { "\"unscannable\"" } else { "\"infected\"" };
    (entry.blocked() != VerdictKind::Unspecified).then_some(("skep:blocked", json))
}

/// Returns the settings if the contents of a datasource are scanned.
///
/// Public: it reads only settings.
pub(crate) fn scanner_of(
    view: &SystemView,
    datasource: DatasourceId,
) -> Result<Option<&ScannerSettings>, Failure> {
    let Some(settings) = view.scanner()?.filter(|it| it.enabled) else { return Ok(None) };
    let whole = view.shared_datasource(view.whole_of(datasource)?)?;
    let is_exempt = whole.is_some_and(|record| settings.exempt.contains(&record.name));
    Ok((!is_exempt).then_some(settings))
}

/// Returns the id by which an administrator releases a content.
///
/// Public: it is a pure function.
pub(crate) fn release_id(datasource: DatasourceId, content: u64) -> String {
    format!("{}-{content}", datasource.0)
}

struct JudgedFile<'a> {
    datasource: DatasourceId,
    entry: &'a Entry,
    version: &'a VersionRecord,
    verdict: Option<&'a Verdict>,
}

impl JudgedFile<'_> {
    async fn check(&self, service: &Service, view: SystemView) -> Result<(), Failure> {
        let settings = scanner_of(&view, self.datasource)?;
        let Some(settings) = settings.filter(|it| it.wants_scan(self.version.size, self.verdict))
        else {
            return self.verdict.map_or(Ok(()), |verdict| self.admit(verdict));
        };
        // A scan can take long, and a view keeps a snapshot of the database.
        let settings = settings.clone();
        drop(view);
        self.admit(&self.renew(service, &settings, ScanWait::Briefly).await?)
    }

    /// Scans the content. If that fails, it returns the outdated verdict where that still holds.
    async fn renew(
        &self,
        service: &Service,
        settings: &ScannerSettings,
        wait: ScanWait,
    ) -> Result<Verdict, Failure> {
        let target = target_of(self.entry, self.version);
        let judged = service.judge(settings, self.datasource, target, wait).await;
        let holds = |it: &&Verdict| it.kind() != VerdictKind::TooLarge && !settings.refuses(it);
        judged.or_else(|failure| self.verdict.filter(holds).cloned().ok_or(failure))
    }

    fn admit(&self, verdict: &Verdict) -> Result<(), Failure> {
        let reason = &verdict.reason;
        let cause = match verdict.kind() {
            // Where the settings refuse one of these, a scan has replaced it.
            VerdictKind::PartlyRead | VerdictKind::Unscannable | VerdictKind::TooLarge => {
                return Ok(());
            }
            VerdictKind::Clean | VerdictKind::Released => return Ok(()),
            VerdictKind::Infected | VerdictKind::Unspecified => {
                format!("this file is blocked, because the virus scanner has found {reason} in it")
            }
            VerdictKind::Withheld => {
                format!("this file is blocked, because it cannot be scanned for viruses ({reason})")
            }
        };
        let id = release_id(self.datasource, self.version.content);
        let why = format!("{cause}; an administrator can release it by the id {id}");
        Err(Failure { scan: Some(ScanRefusal::Blocked), ..Failure::new(ErrorCode::Forbidden, why) })
    }
}
