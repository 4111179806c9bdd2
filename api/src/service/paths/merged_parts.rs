//! Reads the top of a spread datasource, by asking all its parts and merging their answers.
//!
//! Invariant: if a part does not answer, the read fails. A listing never silently lacks a space.

use futures_util::future::try_join_all;
use skep_metadata::state::limits::PAGE_MAX;
use skep_metadata::wire::meta::v1::answer::What as Found;
use skep_metadata::wire::meta::v1::query::What;
use skep_metadata::wire::meta::v1::{Answer, Entry, ListQuery, Query};
use skep_placement::chunk::FileHasher;
use skep_placement::ids::{GroupId, VersionId};
use skep_ports::error_code::Failure;
use tokio::time::Instant;

use super::place::Place;
use crate::limits;
use crate::service::{Service, required};

impl Service {
    /// Answers a query about a place above the spaces as one group would.
    pub(in crate::service) async fn query_parts(
        &self,
        place: &Place,
        question: Query,
        deadline: Instant,
    ) -> Result<Answer, Failure> {
        let limit = match &question.what {
            Some(What::List(list)) => {
                return self.list_parts(place, &question, list, deadline).await;
            }
            Some(What::Stat(stat)) if stat.path == Some(place.root()) => Some(0),
            Some(What::Keys(keys)) => Some(keys.limit as usize),
            Some(What::Walk(_)) if place.spans_parts() => Some(PAGE_MAX),
            Some(What::Changes(_) | What::Diff(_) | What::Restore(_)) => {
                place.refuse_spanning()?;
                None
            }
            _ => None,
        };
        match limit {
            Some(limit) => self.ask_parts(place, question, limit, deadline).await,
            None => Ok(self.metadata().query(place.group(), question, deadline).await?),
        }
    }

    /// Reads a page of members. No part knows how many of the skipped ones are its own.
    async fn list_parts(
        &self,
        place: &Place,
        question: &Query,
        wanted: &ListQuery,
        deadline: Instant,
    ) -> Result<Answer, Failure> {
        let (mut skip, mut list) = (wanted.skip, ListQuery { skip: 0, ..wanted.clone() });
        loop {
            list.limit = if skip == 0 { wanted.limit } else { skip.min(limits::PAGE_ENTRIES) };
            let asked =
                Query { what: Some(What::List(list.clone())), reach: question.reach.clone() };
            let mut answer = self.ask_parts(place, asked, list.limit as usize, deadline).await?;
            let Some(Found::List(page)) = answer.what.as_mut().filter(|_| skip > 0) else {
                return Ok(answer);
            };
            let mut skipped = std::mem::take(&mut page.entries);
            skip = skip.saturating_sub(u32::try_from(skipped.len()).unwrap_or(skip));
            let Some(last) = skipped.pop() else { return Ok(answer) };
            list.after = last.name;
        }
    }

    async fn ask_parts(
        &self,
        place: &Place,
        question: Query,
        limit: usize,
        deadline: Instant,
    ) -> Result<Answer, Failure> {
        let parts = self.metadata().system_stale().parts_of(place.datasource())?;
        let mut merged: Option<Answer> = None;
        for some in parts.chunks(limits::DATASOURCE_LOOKUPS) {
            let mut asked = Vec::new();
            for part in some {
                asked.push(self.metadata().query(GroupId(part.id), question.clone(), deadline));
            }
            let answers = try_join_all(asked).await?;
            merged = merged.into_iter().chain(answers).reduce(|all, next| merge(all, next, limit));
        }
        required(merged, "part")
    }
}

fn merge(mut all: Answer, next: Answer, limit: usize) -> Answer {
    all.rights_index = all.rights_index.max(next.rights_index);
    all.stamp = all.stamp.max(next.stamp);
    match (&mut all.what, next.what) {
        (Some(Found::Entry(top)), Some(Found::Entry(other))) => merge_top(top, &other),
        (Some(Found::List(page)), Some(Found::List(other))) => {
            merge_top(page.folder.get_or_insert_default(), &other.folder.unwrap_or_default());
            page.total += other.total;
            let rows = (&mut page.entries, &mut page.more);
            merge_rows(rows, (other.entries, other.more), limit, |it| &it.name);
        }
        (Some(Found::Walk(page)), Some(Found::Walk(other))) => {
            page.is_incomplete |= other.is_incomplete;
            page.has_withheld |= other.has_withheld;
            let rows = (&mut page.entries, &mut page.more);
            merge_rows(rows, (other.entries, other.more), limit, |it| &it.names);
        }
        (Some(Found::Keys(page)), Some(Found::Keys(other))) => {
            let rows = (&mut page.keys, &mut page.more);
            merge_rows(rows, (other.keys, other.more), limit, |it| &it.key);
        }
        // A part may show the caller nothing. But if its history has expired, so has the whole.
        (_, Some(Found::Absence(absence))) if absence.horizon == 0 => {}
        (Some(Found::Absence(absence)), _) if absence.horizon != 0 => {}
        (found, other) => *found = other,
    }
    all
}

fn merge_top(top: &mut Entry, other: &Entry) {
    let mut hasher = FileHasher::new();
    hasher.update(format!("{}/{}", top.etag, other.etag).as_bytes());
    top.etag = VersionId(*hasher.hash().first_chunk().expect("a hash has 32 bytes")).to_string();
    top.size += other.size;
    top.mtime = top.mtime.max(other.mtime);
    top.changed_at = top.changed_at.max(other.changed_at);
    if let (Some(sums), Some(more)) = (&mut top.sums, &other.sums) {
        sums.bytes += more.bytes;
        sums.files += more.files;
        sums.folders += more.folders;
        sums.member_files += more.member_files;
        sums.member_folders += more.member_folders;
        sums.changed_at = sums.changed_at.max(more.changed_at);
    }
}

/// Merges two sorted pages. The result ends where either of them was cut off.
fn merge_rows<T, K: Ord + Clone>(
    (rows, more): (&mut Vec<T>, &mut bool),
    (others, more_others): (Vec<T>, bool),
    limit: usize,
    key: fn(&T) -> &K,
) {
    let ends = [rows.last().filter(|_| *more), others.last().filter(|_| more_others)];
    let end = ends.into_iter().flatten().map(key).min().cloned();
    rows.extend(others);
    rows.sort_by(|one, other| key(one).cmp(key(other)));
    rows.dedup_by(|one, other| key(one) == key(other));
    rows.retain(|row| end.as_ref().is_none_or(|end| key(row) <= end));
    *more |= more_others || rows.len() > limit;
    rows.truncate(limit);
}
