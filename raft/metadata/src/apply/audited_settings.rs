//! Describes the settings of a workspace or share for its audit line, at levels 3 and 4.
//!
//! Invariant: a line says that a secret has changed, but contains nothing of it.

use std::collections::BTreeSet;

use crate::wire::meta::v1::{LinkRecord, WorkspaceRecord};

/// Returns statements about the settings that `rights_change` does not describe.
pub(super) fn statements(record: &WorkspaceRecord) -> BTreeSet<String> {
    let mut said = BTreeSet::from([
        format!("it is named \"{}\"", record.label),
        limit(record.quota_bytes, "bytes"),
        limit(record.quota_entries, "entries"),
    ]);
    let start = record.access_start;
    said.extend((start != 0).then(|| format!("it starts at {start}")));
    said.extend(record.skip_recycle.then(|| "deletions are permanent".to_owned()));
    said.extend(record.is_locked.then(|| "it has object lock".to_owned()));
    if let Some(link) = &record.link {
        said.insert(limit(link.downloads_max, "downloads"));
        said.extend((!link.template.is_empty()).then(|| format!("layout {}", link.template)));
        said.extend(link.only_recipients.then(|| "only recipients may open it".to_owned()));
        said.extend(link.recipients.iter().map(|it| format!("\"{}\" is a recipient", it.name)));
    }
    if let Some(public) = &record.public_reading {
        said.extend(public.objects.iter().map(|it| format!("anybody may read {}", it.shown())));
        said.extend(public.listings.iter().map(|it| format!("anybody may list {}", it.shown())));
    }
    said
}

/// Returns a statement for each secret of a link that has been replaced.
pub(super) fn new_secrets(was: &LinkRecord, is: &LinkRecord) -> Vec<String> {
    [("address", &was.hash, &is.hash), ("password", &was.password_phc, &is.password_phc)]
        .into_iter()
        .filter(|(_, old, new)| old != new && !old.is_empty() && !new.is_empty())
        .map(|(secret, ..)| format!("a new {secret}"))
        .collect()
}

fn limit(most: u64, things: &str) -> String {
    if most == 0 { format!("no limit on {things}") } else { format!("at most {most} {things}") }
}
