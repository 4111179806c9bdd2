//! Decides when the lifecycle rules of a bucket end an object, a version or an upload. The search,
//! the command and the notices to clients all ask here.
//!
//! Invariant: a deadline is postponed by all the time that no leader saw pass, so neither downtime
//! nor a wrong clock brings it closer.

mod rules;

use std::collections::BTreeMap;

use skep_placement::ids::EntryId;

pub(crate) use self::rules::{DAY_MICROS, Deadline};
use self::rules::{ObjectFacts, earliest};
use crate::keys::{ByIdKey, Descending, EntryMetaKey, KeptKey, SumsKey, TrailingName, VersionKey};
use crate::state::buckets::root_rules;
use crate::state::files::path::Located;
use crate::state::implicit::KEY_NOTE;
use crate::state::{limits, read};
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::expiry_rule::Expiration;
use crate::wire::meta::v1::{
    CurrentRecord, EntryKind, EntryPath, ExpiryNotice, ExpiryRule, ExpiryRules, KeptVersion,
    MultipartRecord,
};

/// A bucket that has lifecycle rules.
pub(crate) struct ExpiringBucket<'a> {
    pub(crate) state: &'a dyn ReadState,
    pub(crate) root: EntryId,
    pub(crate) rules: ExpiryRules,
    is_versioned: bool,
    created_at: u64,
}

impl<'a> ExpiringBucket<'a> {
    pub(crate) fn at(state: &'a dyn ReadState, root: EntryId) -> Result<Option<Self>, StateError> {
        let all = root_rules::of(state, root)?;
        let Some(rules) = all.expiry else { return Ok(None) };
        Ok(read::get(state, &ByIdKey { entry: root })?.map(|folder| Self {
            state,
            root,
            rules,
            is_versioned: all.versioned,
            created_at: folder.created_at,
        }))
    }

    /// Returns the deadline of a key's current version.
    pub(crate) fn of_current(
        &self,
        key: &str,
        current: &CurrentRecord,
    ) -> Result<Option<Deadline<'_>>, StateError> {
        let Some(object) = self.facts_of(current)? else { return Ok(None) };
        Ok(earliest(self.rules.matching(key, &object), |rule| self.by_time(rule, object.since)))
    }

    /// Returns the deadline of a noncurrent version, or of a delete marker.
    pub(crate) fn of_kept(
        &self,
        key: &KeptKey,
        kept: &KeptVersion,
    ) -> Result<Option<Deadline<'_>>, StateError> {
        let version = kept.version.as_ref();
        let properties = version.and_then(|it| it.properties.as_ref());
        let folder_tags = || kept.notes.get(KEY_NOTE).map(|json| tags_in_note(json));
        let object = ObjectFacts {
            since: kept.superseded_at,
            size: version.map_or(0, |it| it.size),
            tags: properties.map(|it| it.tags.clone()).or_else(folder_tags).unwrap_or_default(),
        };
        let rules = || self.rules.matching(&key.key.0, &object);
        if kept.superseded_at == 0 {
            // Without the marker, the version below it would be current again.
            let is_lone = self.rows_of(key).nth(1).transpose()?.is_none();
            return Ok(earliest(rules().filter(|_| is_lone), |rule| match rule.expiration? {
                Expiration::LoneMarkers(is_on) => is_on.then(|| rule.after_days(key.id.0, 0)),
                Expiration::Days(_) | Expiration::Date(_) => self.by_time(rule, key.id.0),
            }));
        }
        let most = rules().map(|rule| rule.noncurrent_kept).max().unwrap_or(0);
        let newer = if most == 0 { 0 } else { self.count_newer(key, kept, most)? };
        Ok(earliest(rules(), |rule| {
            let applies = rule.ends_noncurrent() && newer >= rule.noncurrent_kept;
            applies.then(|| rule.after_days(object.since, rule.noncurrent_days))
        }))
    }

    /// Returns the deadline of an upload in this bucket. Those of sync clients have none.
    pub(crate) fn of_upload(&self, upload: &MultipartRecord) -> Option<Deadline<'_>> {
        let deadline = self.rules.of_upload(key_of(upload), upload.opened_at);
        deadline.filter(|_| upload.id == upload.version)
    }

    fn by_time<'r>(&self, rule: &'r ExpiryRule, since: u64) -> Option<Deadline<'r>> {
        match rule.expiration? {
            Expiration::Days(days) => (days != 0).then(|| rule.after_days(since, days)),
            // The rule and the object may both have been written under a wrong clock.
            Expiration::Date(seconds) => Some(rule.on_date(self.created_at, seconds)),
            Expiration::LoneMarkers(_) => None,
        }
    }

    /// Describes a file or an empty folder. Any other folder waits for its members.
    fn facts_of(&self, current: &CurrentRecord) -> Result<Option<ObjectFacts>, StateError> {
        let entry = read::stored_id(&current.entry, "an entry id")?;
        if current.kind() == EntryKind::Folder {
            let sums = read::get(self.state, &SumsKey { folder: entry })?.unwrap_or_default();
            if sums.files != 0 || sums.folders != 0 {
                return Ok(None);
            }
            let since = sums.changed_at.max(current.changed_at).max(current.object_id);
            let key = EntryMetaKey { entry, namespace: TrailingName(KEY_NOTE.to_owned()) };
            let tags = tags_in_note(&read::get(self.state, &key)?.unwrap_or_default().json);
            return Ok(Some(ObjectFacts { since, size: 0, tags }));
        }
        // A move or a restore counts as a write, or a restored object would expire again at once.
        let has_id = self.is_versioned && current.object_id != 0;
        let since = if has_id { current.object_id } else { current.changed_at };
        let mut tags = BTreeMap::new();
        if self.rules.test_tags() {
            let key = VersionKey { entry, number: Descending(current.version_number) };
            tags = read::expect(self.state, &key)?.properties.unwrap_or_default().tags;
        }
        Ok(Some(ObjectFacts { since, size: current.size, tags }))
    }

    /// Counts the noncurrent versions above one, up to `most`. Markers count only against markers.
    fn count_newer(&self, key: &KeptKey, kept: &KeptVersion, most: u32) -> Result<u32, StateError> {
        let mut count = 0;
        for row in self.rows_of(key).take(limits::PAGE_MAX) {
            let (above, newer) = row?;
            if count == most || above.id.0 <= key.id.0 {
                break;
            }
            let is_noncurrent = newer.superseded_at != 0;
            count += u32::from(is_noncurrent && (kept.is_marker() || !newer.is_marker()));
        }
        Ok(count)
    }

    fn rows_of(
        &self,
        key: &KeptKey,
    ) -> impl Iterator<Item = Result<(KeptKey, KeptVersion), StateError>> + use<'a> {
        read::rows::<KeptKey>(self.state, &[&self.root, &key.key], Direction::Forward)
    }
}

/// Returns the tags of a folder's key.
fn tags_in_note(json: &str) -> BTreeMap<String, String> {
    let note: serde_json::Value = serde_json::from_str(json).unwrap_or_default();
    serde_json::from_value(note.get("tags").cloned().unwrap_or_default()).unwrap_or_default()
}

/// Returns the key for which an upload was opened.
pub(crate) fn key_of(upload: &MultipartRecord) -> &str {
    upload.path.split_once('/').unwrap_or_default().1
}

/// Returns the path of a key in a bucket.
pub(crate) fn path_of(root: EntryId, key: &str) -> EntryPath {
    let names = key.split_terminator('/').map(str::to_owned).collect();
    EntryPath::new(root.0.to_vec().into(), names).exact()
}

/// Says when a file will expire, if the path to it begins at a bucket with such a rule.
pub(crate) fn notice(
    state: &dyn ReadState,
    path: Option<&EntryPath>,
    file: &Located,
) -> Result<Option<Box<ExpiryNotice>>, StateError> {
    let Some(path) = path else { return Ok(None) };
    let Ok(root) = EntryId::try_from(path.base.as_ref()) else { return Ok(None) };
    let Some(bucket) = ExpiringBucket::at(state, root)? else { return Ok(None) };
    let deadline = bucket.of_current(&path.names.join("/"), &file.current)?;
    Ok(deadline.map(|it| Box::new(it.notice())))
}
