//! Finds out with harmless samples whether the scanner reports all that it has not read.
//!
//! `clamd` has no command that shows its settings. It calls a file clean that it skips, unless its
//! alerts are on. It also cuts a zip archive's member off at `MaxFileSize` without any alert, which
//! shows only if that member then exceeds `MaxScanSize`. So that limit must not be the higher one.
//!
//! The limits are measured with the header of a tar archive, whose member's size `clamd` compares
//! with `MaxScanSize` and then with `MaxFileSize` before it reads the member.

use std::sync::MutexGuard;

use skep_metadata::wire::meta::v1::{ScannerSettings, VerdictKind};
use skep_ports::scanning::{ScannerAbilities, ScannerExamination};
use tokio::time::Instant;

use super::clamd::{self, ScanFault};
use super::limits::{self, BYTES_MAX_HIGHEST, MEASURED_BYTES_STEP};
use crate::service::Service;

/// The remedy for every gap.
pub(super) const REMEDY: &str = "put `AlertExceedsMax yes`, `AlertEncrypted yes`, `MaxFileSize \
    2000M`, `MaxScanSize 2000M`, `StreamMaxLength 2000M`, `MaxFiles 1000000` and `MaxScanTime \
    600000` at the top of clamd.conf, and restart clamd";
const HIDES_LIMITS: &str = "does not report an archive that exceeds its limits";
const HIDES_ENCRYPTION: &str = "does not report encrypted archives and documents";
const CUTS_MEMBERS: &str =
    "skips the end of large members of zip archives, as its MaxScanSize is above its MaxFileSize";
const SCAN_SIZE_EXCEEDED: &str = "Heuristics.Limits.Exceeded.MaxScanSize";

/// A zip archive with one stored member that is flagged as encrypted.
pub(super) const ENCRYPTED_ZIP: &[u8] = b"\
    PK\x03\x04\x14\0\x01\0\0\0\0\0\x21\0\0\0\0\0\x20\0\0\0\x14\0\0\0\x01\0\0\0a\
    xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx\
    PK\x01\x02\x14\0\x14\0\x01\0\0\0\0\0\x21\0\0\0\0\0\x20\0\0\0\x14\0\0\0\x01\0\0\0\
    \0\0\0\0\0\0\0\0\0\0\0\0\0\0a\
    PK\x05\x06\0\0\0\0\x01\0\x01\0\x2f\0\0\0\x3f\0\0\0\0\0";
/// The same as a RAR archive.
const ENCRYPTED_RAR: &[u8] = b"\
    Rar!\x1a\x07\0\xcf\x90s\0\0\x0d\0\0\0\0\0\0\0\
    \xb7!t\x04\x80!\0\x10\0\0\0\x10\0\0\0\x03\x0f\x18(\xbb\0\0!\0\x1d0\x01\0\xa4\x81\0\0a\
    xxxxxxxxxxxxxxxx";
/// A document without pages that the empty password does not open.
const ENCRYPTED_PDF: &[u8] = b"\
    %PDF-1.4\n1 0 obj\n<< /Filter /Standard /V 1 /R 2 /P -4 \
    /O (oooooooooooooooooooooooooooooooo) /U (uuuuuuuuuuuuuuuuuuuuuuuuuuuuuuuu) >>\nendobj\n\
    xref\ntrailer\n<< /Encrypt 1 0 R /ID [(i) (i)] >>\nstartxref\n140\n%%EOF\n";

/// A scanner that may be used.
pub(super) struct WorkingScanner {
    pub(super) version: String,
    pub(super) abilities: ScannerAbilities,
}

/// Fails unless the scanner answers, and may be used under these settings.
pub(super) async fn check(
    service: &Service,
    settings: &ScannerSettings,
) -> Result<WorkingScanner, ScanFault> {
    let version = clamd::probe(&settings.address).await?;
    Ok(WorkingScanner { version, abilities: abilities(service, settings).await? })
}

/// Returns the abilities of this node's scanner. The test of the settings saw only one node's, and
/// only at that time, so a gap that it would have refused is a fault.
pub(super) async fn abilities(
    service: &Service,
    settings: &ScannerSettings,
) -> Result<ScannerAbilities, ScanFault> {
    let forbids_gaps = settings.refuses_partly_read && settings.was_tested;
    let is_valid = |known: &&ScannerExamination| {
        let has_failed = forbids_gaps && known.abilities.gap.is_some();
        let kept =
            if has_failed { limits::FAILED_EXAMINATION_KEPT } else { limits::EXAMINATION_KEPT };
        known.settings == *settings && known.ended.elapsed() < kept
    };
    let known = latest(service).as_ref().filter(is_valid).map(|known| known.abilities);
    let abilities = if let Some(abilities) = known {
        abilities
    } else {
        let abilities = Box::pin(examine(&settings.address)).await?;
        let settings = settings.clone();
        *latest(service) = Some(ScannerExamination { settings, ended: Instant::now(), abilities });
        abilities
    };
    match abilities.gap {
        Some(gap) if forbids_gaps => Err(ScanFault::Weakened(gap)),
        _ => Ok(abilities),
    }
}

/// Drops the latest examination, so that the scanner's next use makes another.
pub(super) fn forget(service: &Service) {
    *latest(service) = None;
}

fn latest(service: &Service) -> MutexGuard<'_, Option<ScannerExamination>> {
    service.scans().examination.lock().expect("no holder of this lock panics")
}

/// Returns how the scanner in use lets files pass unread against the administrator's intent.
pub(super) fn weakness(settings: &ScannerSettings, abilities: ScannerAbilities) -> Option<String> {
    if let Some(gap) = abilities.gap {
        return Some(format!("{}; then run `skep scan again`", with_remedy(gap)));
    }
    (settings.refuses_unscannable && !settings.refuses_partly_read).then(|| {
        format!(
            "gets the files that it cannot read whole in pieces, as in earlier releases; to block \
             them, finish the upgrade and run `skep scan enable {} --unscannable refuse`",
            settings.address
        )
    })
}

pub(super) fn with_remedy(gap: &str) -> String {
    format!("{gap}; {REMEDY}")
}

/// Sends the samples. The scanner logs some of them as findings, so this must be rare.
pub(super) async fn examine(address: &str) -> Result<ScannerAbilities, ScanFault> {
    let is_withheld = |alert: Option<Alert>| alert.is_some_and(|it| it.is_encryption);
    let reports_zip = is_withheld(alert_for(address, ENCRYPTED_ZIP).await?);
    let reports_pdf = is_withheld(alert_for(address, ENCRYPTED_PDF).await?);
    let skips_rar = reports_zip && !is_withheld(alert_for(address, ENCRYPTED_RAR).await?);
    let (mut bytes_max, gap) = measure_limits(address).await?;
    if !clamd::takes(address, bytes_max).await? {
        let mut search = LimitSearch { passed: 0, failed: bytes_max };
        while let Some(size) = search.next_size() {
            search.note(size, clamd::takes(address, size).await?);
        }
        bytes_max = search.passed;
    }
    let gap = gap.or_else(|| (!reports_zip || !reports_pdf).then_some(HIDES_ENCRYPTION));
    Ok(ScannerAbilities { gap, bytes_max, skips_rar })
}

/// Returns the largest size within the scanner's limits, and the gap that they leave.
async fn measure_limits(address: &str) -> Result<(u64, Option<&'static str>), ScanFault> {
    let mut search = LimitSearch { passed: 0, failed: BYTES_MAX_HIGHEST };
    let mut next = Some(BYTES_MAX_HIGHEST);
    let mut gap = None;
    while let Some(size) = next {
        let alert = alert_for(address, &tar_header(size)).await?;
        match &alert {
            None if size == BYTES_MAX_HIGHEST => return Ok((size, Some(HIDES_LIMITS))),
            Some(alert) if alert.name != SCAN_SIZE_EXCEEDED => gap = Some(CUTS_MEMBERS),
            _ => {}
        }
        search.note(size, alert.is_none());
        next = search.next_size();
    }
    Ok((search.passed, gap))
}

/// The scanner's report that it has not read a sample.
struct Alert {
    name: String,
    is_encryption: bool,
}

/// An error is no alert and no fault, because such a scanner may still work on real files.
async fn alert_for(address: &str, sample: &[u8]) -> Result<Option<Alert>, ScanFault> {
    match clamd::scan_sample(address, sample).await {
        Ok(verdict) => {
            let is_encryption = verdict.kind() == VerdictKind::Withheld;
            let is_alert = is_encryption || verdict.kind() == VerdictKind::Unscannable;
            Ok(is_alert.then_some(Alert { name: verdict.reason, is_encryption }))
        }
        Err(ScanFault::Unfinished(_) | ScanFault::Unexpected(_)) => Ok(None),
        Err(fault) => Err(fault),
    }
}

/// A binary search for a limit, which lies between two sizes.
struct LimitSearch {
    passed: u64,
    failed: u64,
}

impl LimitSearch {
    fn next_size(&self) -> Option<u64> {
        let size = self.passed.midpoint(self.failed).next_multiple_of(MEASURED_BYTES_STEP);
        (self.passed < size && size < self.failed).then_some(size)
    }

    fn note(&mut self, size: u64, has_passed: bool) {
        if has_passed {
            self.passed = size;
        } else {
            self.failed = size;
        }
    }
}

/// Returns a tar archive that announces a member of this size, and ends there.
///
/// Source: POSIX.1-2017, pax, "ustar Interchange Format".
fn tar_header(size_bytes: u64) -> [u8; 512] {
    let mut header = [0; 512];
    header[0] = b'a';
    header[124..135].copy_from_slice(format!("{size_bytes:011o}").as_bytes());
    header[148..157].copy_from_slice(b"        0");
    header[257..265].copy_from_slice(b"ustar\x0000");
    let checksum: u32 = header.iter().copied().map(u32::from).sum();
    header[148..155].copy_from_slice(format!("{checksum:06o}\0").as_bytes());
    header
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::{BYTES_MAX_HIGHEST, LimitSearch, MEASURED_BYTES_STEP};

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn the_search_ends_at_the_last_step_within_the_limit(limit in 0..BYTES_MAX_HIGHEST) {
            let mut search = LimitSearch { passed: 0, failed: BYTES_MAX_HIGHEST };
            for _step in 0..21 {
                let Some(size) = search.next_size() else { break };
                search.note(size, size <= limit);
            }
            prop_assert_eq!(search.next_size(), None);
            prop_assert_eq!(search.passed, limit - limit % MEASURED_BYTES_STEP);
        }
    }
}
