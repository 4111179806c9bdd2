//! Matches lifecycle rules, and computes their deadlines.

use std::collections::BTreeMap;

use crate::state::ages::Ages;
use crate::wire::meta::v1::{ExpiryFilter, ExpiryNotice, ExpiryRule, ExpiryRules};

pub(crate) const DAY_MICROS: u64 = 86_400 * 1_000_000;

/// The properties that rules test, besides the key.
#[derive(Default)]
pub(super) struct ObjectFacts {
    /// The stamp from which days are counted.
    pub(super) since: u64,
    pub(super) size: u64,
    pub(super) tags: BTreeMap<String, String>,
}

/// The time at which a rule ends something.
#[derive(Clone, Copy)]
pub(crate) struct Deadline<'a> {
    rule: &'a str,
    /// The stamp from which leaders must have seen the time pass.
    since: u64,
    at: u64,
}

impl Deadline<'_> {
    /// Returns the cluster time from which the deadline counts as passed.
    pub(crate) fn due_at(self, ages: &Ages) -> u64 {
        ages.shifted(self.since).saturating_add(self.at.saturating_sub(self.since))
    }

    pub(super) fn notice(self) -> ExpiryNotice {
        ExpiryNotice { at: self.at, rule: self.rule.to_owned() }
    }
}

pub(super) fn earliest<'a>(
    rules: impl Iterator<Item = &'a ExpiryRule>,
    deadline_of: impl FnMut(&'a ExpiryRule) -> Option<Deadline<'a>>,
) -> Option<Deadline<'a>> {
    rules.filter_map(deadline_of).min_by_key(|deadline| deadline.at)
}

impl ExpiryRules {
    /// Says when an unfinished upload will be aborted. `opened_at` is in microseconds.
    #[must_use]
    pub fn upload_notice(&self, key: &str, opened_at: u64) -> Option<ExpiryNotice> {
        self.of_upload(key, opened_at).map(Deadline::notice)
    }

    pub(super) fn of_upload(&self, key: &str, opened_at: u64) -> Option<Deadline<'_>> {
        earliest(self.matching(key, &ObjectFacts::default()), |rule| {
            (rule.upload_days != 0).then(|| rule.after_days(opened_at, rule.upload_days))
        })
    }

    pub(crate) fn enabled(&self) -> impl Iterator<Item = &ExpiryRule> {
        self.rules.iter().filter(|rule| rule.is_enabled)
    }

    pub(crate) fn test_tags(&self) -> bool {
        self.enabled().flat_map(|rule| &rule.filter).any(|filter| !filter.tags.is_empty())
    }

    pub(super) fn matching(
        &self,
        key: &str,
        object: &ObjectFacts,
    ) -> impl Iterator<Item = &ExpiryRule> {
        self.enabled().filter(move |rule| rule.filter.iter().all(|it| it.matches(key, object)))
    }
}

impl ExpiryRule {
    pub(crate) fn ends_noncurrent(&self) -> bool {
        self.noncurrent_days != 0 || self.noncurrent_kept != 0
    }

    /// Counts days as Amazon does, up to the next midnight UTC. No days mean at once.
    pub(super) fn after_days(&self, since: u64, days: u32) -> Deadline<'_> {
        let midnight = (since.div_ceil(DAY_MICROS) + u64::from(days)).saturating_mul(DAY_MICROS);
        Deadline { rule: &self.id, since, at: if days == 0 { since } else { midnight } }
    }

    pub(super) fn on_date(&self, since: u64, seconds: i64) -> Deadline<'_> {
        let at = u64::try_from(seconds).unwrap_or(0).saturating_mul(1_000_000);
        Deadline { rule: &self.id, since, at }
    }
}

impl ExpiryFilter {
    fn matches(&self, key: &str, object: &ObjectFacts) -> bool {
        key.starts_with(self.prefix())
            && self.larger_than.is_none_or(|bound| object.size > bound)
            && self.smaller_than.is_none_or(|bound| object.size < bound)
            && self.tags.iter().all(|tag| object.tags.get(&tag.key) == Some(&tag.value))
    }
}
