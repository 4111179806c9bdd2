//! The audited values of a bucket's versioning, object lock and lifecycle.

use super::{Facts, time, word};
use crate::wire::meta::v1::expiry_rule::Expiration;
use crate::wire::meta::v1::{ExpiryRule, RootRules};

pub(in crate::apply) fn rules(rules: &RootRules) -> Facts {
    let versioning = match (rules.versioned, rules.is_suspended) {
        (_, true) => "suspended",
        (true, false) => "yes",
        (false, false) => "no",
    };
    let retention = rules.lock.filter(|lock| lock.total_days() != 0).map(|lock| {
        let mode = word(lock.mode().as_str_name(), "RETENTION_MODE_");
        format!("{mode} for {} days", lock.total_days())
    });
    let facts = Facts::default()
        .text("versioning", versioning)
        .flag("object lock", rules.lock.is_some())
        .text("default retention", retention.unwrap_or_default());
    let expiry = rules.expiry.iter().flat_map(|expiry| &expiry.rules);
    expiry.fold(facts, |facts, rule| facts.list(&format!("rule {}", rule.id), terms(rule)))
}

fn terms(rule: &ExpiryRule) -> Vec<String> {
    let filter = rule.filter.clone().unwrap_or_default();
    let mut terms = vec![if rule.is_enabled { "enabled" } else { "disabled" }.to_owned()];
    terms.extend(rule.expiration.as_ref().map(|expiration| match expiration {
        Expiration::Days(days) => format!("expires after {days} days"),
        Expiration::Date(seconds) => {
            format!("expires from {}", time(seconds.unsigned_abs().saturating_mul(1_000_000)))
        }
        Expiration::LoneMarkers(true) => "removes lone delete markers".to_owned(),
        Expiration::LoneMarkers(false) => "keeps lone delete markers".to_owned(),
    }));
    let limits = [
        (rule.noncurrent_days, "days for older versions"),
        (rule.noncurrent_kept, "older versions stay"),
        (rule.upload_days, "days for uploads"),
    ];
    let limits = limits.into_iter().filter(|(number, _)| *number != 0);
    terms.extend(limits.map(|(number, unit)| format!("{number} {unit}")));
    terms.extend(filter.prefix.map(|prefix| format!("prefix \"{prefix}\"")));
    terms.extend(filter.larger_than.map(|bytes| format!("above {bytes} bytes")));
    terms.extend(filter.smaller_than.map(|bytes| format!("below {bytes} bytes")));
    terms.extend(filter.tags.iter().map(|tag| format!("tag {}={}", tag.key, tag.value)));
    terms
}
