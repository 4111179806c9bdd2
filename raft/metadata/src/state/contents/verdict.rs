//! The virus scanner's verdicts on contents, and the rules for replacing them.
//!
//! Invariant: a content has an `infected` or `withheld` row exactly while that is its verdict.

use skep_placement::ids::ContentId;

use crate::keys::{ContentKey, InfectedKey, ScannerKey, WithheldKey};
use crate::state::read;
use crate::state::transaction::Transaction;
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::wire::meta::v1::{ContentRecord, InfectedRecord, ScannerSettings, Verdict, VerdictKind};

impl SystemView {
    /// Returns the scanner's settings, or `None` if scanning was never set up.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn scanner(&self) -> Result<Option<&ScannerSettings>, StateError> {
        if let Some(known) = self.decoded.scanner.get() {
            return Ok(known.as_ref());
        }
        let stored = read::get(self.state(), &ScannerKey {})?;
        Ok(self.decoded.scanner.get_or_init(|| stored).as_ref())
    }
}

impl Verdict {
    /// Returns true if no ordinary scan can replace this verdict.
    #[must_use]
    pub fn is_final(&self) -> bool {
        matches!(self.kind(), VerdictKind::Infected | VerdictKind::Released)
    }

    /// Returns true if this verdict keeps a content from its readers under all settings.
    #[must_use]
    pub fn blocks(&self) -> bool {
        matches!(self.kind(), VerdictKind::Infected | VerdictKind::Withheld)
    }
}

impl ScannerSettings {
    /// Returns true if these settings withhold a content for which a scan ends with this verdict.
    #[must_use]
    pub fn refuses(&self, verdict: &Verdict) -> bool {
        (verdict.kind() == VerdictKind::Unscannable && self.refuses_unscannable)
            || (verdict.kind() == VerdictKind::PartlyRead && self.refuses_partly_read)
    }

    /// Returns true if a content of this size has no verdict, or an outdated one. A verdict that
    /// these settings refuse is outdated, so that its content is withheld, listed and announced.
    #[must_use]
    pub fn wants_scan(&self, size: u64, verdict: Option<&Verdict>) -> bool {
        let is_outdated = |verdict: &Verdict| match verdict.kind() {
            VerdictKind::TooLarge => true,
            VerdictKind::Infected | VerdictKind::Released => false,
            VerdictKind::Clean
            | VerdictKind::PartlyRead
            | VerdictKind::Unscannable
            | VerdictKind::Withheld
            | VerdictKind::Unspecified => verdict.round < self.round || self.refuses(verdict),
        };
        size > 0 && verdict.is_none_or(is_outdated)
    }
}

/// Replaces the verdict of a content.
pub(crate) fn put(
    transaction: &mut Transaction<'_>,
    content: ContentId,
    mut record: ContentRecord,
    verdict: Verdict,
    file: &InfectedRecord,
) {
    forget(transaction, content, &record);
    if verdict.kind() == VerdictKind::Infected {
        transaction.put(&InfectedKey { content }, file);
    } else if verdict.kind() == VerdictKind::Withheld {
        transaction.put(&WithheldKey { content }, file);
    }
    record.verdict = Some(Box::new(verdict));
    transaction.put(&ContentKey { content }, &record);
}

/// Removes a content from the index, because its record or its verdict goes away.
pub(crate) fn forget(transaction: &mut Transaction<'_>, content: ContentId, was: &ContentRecord) {
    let kind = was.verdict.as_deref().map(Verdict::kind);
    if kind == Some(VerdictKind::Infected) {
        transaction.delete(&InfectedKey { content });
    } else if kind == Some(VerdictKind::Withheld) {
        transaction.delete(&WithheldKey { content });
    }
}
