//! Scans one content: whole if the scanner can read it so, and otherwise in pieces.
//!
//! Invariants:
//! - Pieces can find a virus, but never make a content clean. Below level 6, no verdict says so.
//! - Unless the settings refuse partly read contents, a content that the scanner has not read whole
//!   fares no better and no worse than its pieces.

use std::collections::VecDeque;
use std::ops::Range;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use skep_metadata::level::Level;
use skep_metadata::wire::meta::v1::{
    ContentQuery, ScanTarget, ScannerSettings, Verdict, VerdictKind,
};
use skep_placement::ids::DatasourceId;
use skep_ports::ByteStream;
use skep_ports::error_code::Failure;
use skep_ports::scanning::ScannerAbilities;

use super::clamd::{self, ScanFault, SentBytes};
use super::formats::{FormatSurvey, MemberRuns, SIGNATURE_BYTES};
use super::{examination, is_silent, limits, not_scanned, note_fault, pieces};
use crate::service::Service;

/// Returns the verdict to store. It is never one that the settings refuse.
pub(super) async fn scan(
    service: &Service,
    settings: &ScannerSettings,
    datasource: DatasourceId,
    target: &ScanTarget,
) -> Result<Verdict, Failure> {
    if is_silent(service, &settings.address) {
        return Err(not_scanned());
    }
    let scanner = examination::abilities(service, settings).await;
    let scanner = scanner.map_err(|fault| failed(service, settings, &fault))?;
    let scan = ContentScan { service, settings, scanner, datasource, target };
    let mut verdict = Box::pin(scan.run()).await?;
    if settings.refuses(&verdict) {
        verdict.set_kind(VerdictKind::Withheld);
    } else if verdict.kind() == VerdictKind::PartlyRead && service.metadata().level() < Level::SIX {
        // Old nodes would block a content with any other verdict for its size.
        verdict.set_kind(VerdictKind::Clean);
    }
    Ok(Verdict { round: settings.round, ..verdict })
}

struct ContentScan<'a> {
    service: &'a Service,
    settings: &'a ScannerSettings,
    scanner: ScannerAbilities,
    datasource: DatasourceId,
    target: &'a ScanTarget,
}

impl ContentScan<'_> {
    async fn run(&self) -> Result<Verdict, Failure> {
        if self.settings.refuses_partly_read {
            return self.scan_whole().await;
        }
        if self.is_large() {
            let whole = self.scan_whole().await?;
            // After an error, such as for want of temporary space, the scanner may take pieces.
            let is_error = whole.reason.ends_with(" ERROR");
            if whole.kind() == VerdictKind::Clean || (whole.blocks() && !is_error) {
                return Ok(whole);
            }
        }
        self.scan_pieces().await
    }

    fn is_large(&self) -> bool {
        pieces::is_large(self.settings, self.target.size)
    }

    async fn scan_whole(&self) -> Result<Verdict, Failure> {
        if self.target.size > self.scanner.bytes_max {
            let reason = "it is larger than the scanner's limits";
            return Ok(verdict(VerdictKind::Unscannable, reason));
        }
        self.scan_range(0..self.target.size, b"").await
    }

    /// Returns the worst verdict on the pieces. A small content is its own only piece.
    async fn scan_pieces(&self) -> Result<Verdict, Failure> {
        let mut open = VecDeque::from_iter(pieces::of(self.settings, self.target.size));
        let mut is_cut = self.is_large();
        let mut worst = verdict(VerdictKind::Clean, "");
        while let Some(piece) = open.pop_front() {
            let verdict = self.scan_range(piece.clone(), b"").await?;
            let is_too_long =
                [clamd::TOO_LONG, clamd::TOO_LARGE].contains(&verdict.reason.as_str());
            if let Some(halves) = pieces::halves(piece).filter(|_| is_too_long) {
                open.extend(halves);
                is_cut = true;
                // The other reason stays, because it may be about a packed member.
                if verdict.reason == clamd::TOO_LONG {
                    continue;
                }
            }
            if worst.kind() == VerdictKind::Clean || verdict.blocks() {
                worst = verdict;
            }
            if worst.kind() == VerdictKind::Infected {
                break;
            }
        }
        if is_cut && !worst.blocks() {
            return Box::pin(self.judge_format(worst)).await;
        }
        Ok(worst)
    }

    /// Worsens the verdict on the pieces of a content by what its format hides in them.
    async fn judge_format(&self, worst: Verdict) -> Result<Verdict, Failure> {
        let start: Vec<Bytes> = self.read(0..SIGNATURE_BYTES as u64).await?.try_collect().await?;
        let start = start.concat();
        if start.starts_with(b"PK")
            && let Some(verdict) = self.judge_zip().await?
        {
            return Ok(verdict);
        }
        let mut survey = FormatSurvey::default();
        survey.feed(&start);
        Ok(if worst.kind() != VerdictKind::Clean {
            worst
        } else if survey.is_stream() {
            let reason = "it is compressed as a whole, and too large to be scanned in one piece";
            verdict(VerdictKind::Unscannable, reason)
        } else {
            verdict(VerdictKind::PartlyRead, "it was scanned in pieces")
        })
    }

    /// Returns a verdict if a member of a zip archive is infected or encrypted. The scanner unpacks
    /// no member that a border has cut, and none in the first piece.
    async fn judge_zip(&self) -> Result<Option<Verdict>, Failure> {
        let mut survey = FormatSurvey::default();
        let piece_bytes = pieces::piece_bytes(self.settings).min(self.scanner.bytes_max);
        let mut runs = MemberRuns::new(piece_bytes.saturating_sub(1));
        let mut archive = self.read(0..self.target.size).await?;
        while let Some(bytes) = archive.try_next().await? {
            for offset in survey.feed(&bytes) {
                runs.end_member(offset);
            }
        }
        for run in runs.finish(self.target.size) {
            // Without a central directory, the scanner unpacks only members behind other bytes.
            let verdict = self.scan_range(run, b"\0").await?;
            if verdict.kind() == VerdictKind::Infected {
                return Ok(Some(verdict));
            }
        }
        if !survey.has_encrypted_member {
            return Ok(None);
        }
        let small = clamd::scan_sample(&self.settings.address, examination::ENCRYPTED_ZIP).await;
        let small = small.map_err(|fault| failed(self.service, self.settings, &fault))?;
        let unreported = verdict(VerdictKind::Unscannable, "it is an encrypted zip archive");
        Ok(Some(if small.blocks() {
            verdict(VerdictKind::Withheld, &small.reason)
        } else {
            unreported
        }))
    }

    /// Sends a range behind a prefix, and once more if the scanner does not finish with it.
    async fn scan_range(
        &self,
        range: Range<u64>,
        prefix: &'static [u8],
    ) -> Result<Verdict, Failure> {
        let address = &self.settings.address;
        let scans = self.service.scans();
        let key = (self.datasource, self.target.content, range.start);
        let is_whole = range == (0..self.target.size);
        let failed = |fault: ScanFault| failed(self.service, self.settings, &fault);
        // Large contents take turns piece by piece, so that a huge one holds up no other.
        let _turn = if self.is_large() { Some(scans.piece_turns.acquire().await) } else { None };
        let mut is_suspect = scans.is_suspect(key);
        let answer = loop {
            let _turn = if is_suspect { Some(scans.suspect_turn.acquire().await) } else { None };
            if is_silent(self.service, address) {
                return Err(not_scanned());
            }
            if is_suspect {
                clamd::probe(address).await.map_err(failed)?;
            }
            let mut survey = FormatSurvey::default();
            let bytes = surveyed(prefix, self.read(range.clone()).await?, &mut survey);
            let scanned = clamd::scan(address, bytes, limits::scan_time(range.end - range.start));
            let scanned = scanned.await;
            match scanned {
                Ok(answer) if is_whole && answer.kind() == VerdictKind::Clean => {
                    break self.judge_silence(&survey);
                }
                Ok(answer) => break answer,
                Err(ScanFault::Unreadable(error)) => return Err(error.into()),
                Err(ScanFault::Unfinished(reason)) if is_suspect => {
                    break verdict(VerdictKind::Withheld, &reason);
                }
                Err(ScanFault::Unfinished(_)) => {
                    is_suspect = true;
                    scans.set_suspect(key, true);
                }
                Err(fault) => return Err(failed(fault)),
            }
        };
        scans.set_suspect(key, false);
        Ok(answer)
    }

    /// Returns the verdict on a whole content about which the scanner has reported nothing.
    fn judge_silence(&self, survey: &FormatSurvey) -> Verdict {
        if let Some(reason) = survey.skipped(self.scanner) {
            return verdict(VerdictKind::Unscannable, reason);
        }
        // A cluster that refuses unread files with a forced scanner would otherwise serve none.
        let is_trusted = self.settings.refuses_partly_read && !self.is_large();
        match self.scanner.gap.filter(|_| !is_trusted) {
            Some(gap) => verdict(VerdictKind::PartlyRead, &format!("the scanner {gap}")),
            None => verdict(VerdictKind::Clean, ""),
        }
    }

    async fn read(&self, range: Range<u64>) -> Result<ByteStream, Failure> {
        let wanted = ContentQuery {
            content: self.target.content,
            offset: range.start,
            length: range.end - range.start,
            ..ContentQuery::default()
        };
        self.service.read_as_cluster(self.datasource, wanted).await
    }
}

/// Returns the prefix and the bytes, which the survey sees as they are sent.
fn surveyed<'a>(
    prefix: &'static [u8],
    bytes: ByteStream,
    survey: &'a mut FormatSurvey,
) -> SentBytes<'a> {
    let bytes = bytes.inspect_ok(move |bytes| {
        survey.feed(bytes);
    });
    Box::pin(stream::iter([Ok(Bytes::from_static(prefix))]).chain(bytes))
}

fn verdict(kind: VerdictKind, reason: &str) -> Verdict {
    Verdict { kind: kind.into(), reason: reason.to_owned(), ..Verdict::default() }
}

fn failed(service: &Service, settings: &ScannerSettings, fault: &ScanFault) -> Failure {
    note_fault(service, &settings.address, Some(fault));
    not_scanned()
}
