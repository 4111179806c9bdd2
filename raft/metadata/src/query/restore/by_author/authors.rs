//! Counts the visible changes of each author, so that the caller can choose one.

use super::UndoPlanner;
use super::timeline::{FeedPlace, is_of_tree};
use crate::state::read;
use crate::state::rights::bits;
use crate::store::StateError;
use crate::wire::meta::v1::{AuthorCount, ChangeRecord, CurrentRecord};

impl UndoPlanner<'_> {
    /// Counts a change. Returns true if the page has got another row.
    pub(super) fn count_author(&mut self, record: ChangeRecord) -> Result<bool, StateError> {
        let user = &self.query.user;
        let is_wanted = record.actor.as_ref().is_some_and(|it| user.is_empty() || it.user == *user);
        if !is_wanted || !is_of_tree(&record) || !self.shows(&record)? {
            return Ok(false);
        }
        let ChangeRecord { actor, credential, stamp, .. } = record;
        let rows = &mut self.page.authors;
        if let Some(row) =
            rows.iter_mut().find(|it| it.credential == credential && it.actor == actor)
        {
            row.changes += 1;
            row.first_at = stamp;
            return Ok(false);
        }
        rows.push(AuthorCount { actor, credential, changes: 1, first_at: stamp, last_at: stamp });
        Ok(true)
    }

    fn shows(&self, record: &ChangeRecord) -> Result<bool, StateError> {
        let entry = read::stored_id(&record.entry, "an entry id")?;
        let current = CurrentRecord {
            entry: record.entry.clone(),
            kind: record.entry_kind,
            size: record.size,
            mtime: record.mtime,
            ..CurrentRecord::default()
        };
        let places = record.from.iter().chain(&record.to).map(FeedPlace::of);
        for place in places.filter(|place| self.concerns(entry, &place.chain)) {
            for root in self.scopes.along(&place.chain) {
                if self.scopes.rights_at(root, &place, &current, record.stamp)? & bits::READ != 0 {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }
}
