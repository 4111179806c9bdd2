//! An undo takes back its author's changes, and loses nothing.

use serde_json::Value;

use super::{Fault, Property, difference};
use crate::across_protocols::snapshot::Snapshot;
use crate::across_protocols::steps::Undo;

pub(in crate::across_protocols) struct Undone<'a> {
    pub(in crate::across_protocols) undo: Undo,
    /// The snapshots from the start of the period up to the undo.
    pub(in crate::across_protocols) period: &'a [Snapshot],
    pub(in crate::across_protocols) after: &'a Snapshot,
    pub(in crate::across_protocols) report: &'a Value,
}

impl Undone<'_> {
    /// Checks that all files still exist, with the contents that the author has not written.
    pub(in crate::across_protocols) fn check_kept(&self) -> Result<(), Fault> {
        let Self { undo, period, after, report } = *self;
        let before = period.last().expect("a period has a start");
        for (at, content) in before.currents() {
            let id = &before.files[at].uuid;
            let is_authors = self.writing_of(id).is_some_and(|it| it.author == Some(undo.author));
            let found = after.find(id);
            let is_kept = found.is_some_and(|(place, now)| {
                is_authors || at.is_in_bin() || (now == content && !place.is_in_bin())
            });
            Property::Undo.require(is_kept, || {
                format!("{content:?} at {at} has become {found:?}: {report}")
            })?;
        }
        Ok(())
    }

    /// Checks that the files which nobody else has touched are back, unless they are conflicts.
    pub(in crate::across_protocols) fn check_returned(&self) -> Result<(), Fault> {
        let Self { undo, period, after, report } = *self;
        let conflicts = report["Conflicts"].as_array().expect("a list of conflicts");
        if self.is_blocked() {
            return Ok(());
        }
        let others =
            Vec::from_iter(period.windows(2).filter(|it| it[1].author != Some(undo.author)));
        let mut missing = difference(&period[0].tree(), &after.tree());
        let mut extra = difference(&after.tree(), &period[0].tree());
        if !others.is_empty() {
            let paths = conflicts.iter().filter_map(|it| it["Path"].as_str());
            let named = Vec::from_iter(paths.filter_map(|path| path.rsplit('/').next()));
            // A change of rights may have hidden entries from the author.
            let sees_all = undo.by_administrator || others.iter().all(|it| it[1].author.is_some());
            missing.retain(|at, content| {
                let id = &period[0].files[at].uuid;
                sees_all
                    && others.iter().all(|it| it[0].find(id) == it[1].find(id))
                    && !at.names.iter().any(|name| named.contains(&name.as_str()))
                    && after
                        .find(id)
                        .is_none_or(|(place, now)| place.is_in_bin() || now != *content)
            });
        }
        if !others.is_empty() || !undo.recycles_new {
            extra.clear();
        }
        extra.retain(|at, _| !self.may_stay(at));
        Property::Undo.require(missing.is_empty() && extra.is_empty(), || {
            format!("the undo lacks {missing:?}, leaves {extra:?}, says {report}")
        })
    }

    /// Returns true for conflicts that also arise without a colleague, and can block other entries.
    pub(super) fn is_blocked(&self) -> bool {
        let reasons = ["MovedBetweenWorkspaces", "ContentGone", "Refused"];
        let conflicts = self.report["Conflicts"].as_array().expect("a list of conflicts");
        conflicts.iter().any(|it| reasons.contains(&it["Reason"].as_str().expect("a reason")))
    }

    /// Returns the snapshot after the period's last step that gave a file another content.
    fn writing_of(&self, id: &str) -> Option<&Snapshot> {
        let mut known = self.period[0].find(id).map(|(_, content)| content);
        let mut writing = None;
        for snapshot in &self.period[1..] {
            if let Some((_, content)) = snapshot.find(id)
                && known.replace(content) != Some(content)
            {
                writing = Some(snapshot);
            }
        }
        writing
    }
}
