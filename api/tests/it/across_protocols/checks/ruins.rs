//! An undo names each new file that its author has ruined, and the second undo mends it.

use super::undo::Undone;
use super::{Fault, Property};
use crate::across_protocols::places::Place;
use crate::across_protocols::snapshot::Snapshot;
use crate::across_protocols::steps::Content;

/// A step in which the author has destroyed the content of a file that is newer than the period.
struct OwnLoss<'a> {
    id: &'a str,
    at: &'a Place,
    content: Content,
    before: &'a Snapshot,
}

impl Undone<'_> {
    /// Checks that the first lost content of each new file is back, or that the file is named.
    pub(in crate::across_protocols) fn check_ruins(&self) -> Result<(), Fault> {
        let Self { undo, period, after, report } = *self;
        let others =
            Vec::from_iter(period.windows(2).filter(|it| it[1].author != Some(undo.author)));
        let is_alone = others.iter().all(|it| it[0].currents().eq(it[1].currents()));
        // A change of rights may have hidden entries from the author.
        let sees_all = undo.by_administrator || others.iter().all(|it| it[1].author.is_some());
        let losses = self.own_losses();
        let Some(first) = losses.first().filter(|_| sees_all && !self.is_blocked()) else {
            return Ok(());
        };
        for (index, loss) in losses.iter().enumerate() {
            let OwnLoss { id, at, content, .. } = *loss;
            let is_back = after.tree().values().any(|it| *it == content);
            let is_touched = others.iter().any(|it| it[0].find(id) != it[1].find(id));
            if is_back || is_touched || losses[..index].iter().any(|it| it.id == id) {
                continue;
            }
            Property::Undo.require(self.names(id), || {
                format!("{at} has lost {content:?}, and is not named: {report}")
            })?;
            // Nothing but the work of others, or an older file with its name, may stand in the way.
            let is_mendable = is_alone
                && first.before.find(id).is_some()
                && !period[0].ids.contains_key(at)
                && first.before.ids.get(&at.parent()) == loss.before.ids.get(&at.parent());
            Property::Undo.require(!undo.mends || !is_mendable, || {
                format!("the second undo does not return {content:?} to {at}: {report}")
            })?;
        }
        Ok(())
    }

    /// Returns true if a new file may survive the removal of the new files.
    pub(super) fn may_stay(&self, at: &Place) -> bool {
        let id = self.after.files[at].uuid.as_str();
        let losses = self.own_losses();
        // The second undo returns all to their state before the first loss, which may lie within
        // a step.
        self.names(id)
            || (self.undo.mends
                && !losses.is_empty()
                && (losses.iter().any(|it| it.id == id)
                    || self.period.last().is_some_and(|it| !it.tree().contains_key(at))))
    }

    /// Returns true if the report has one of the names that a file has had.
    fn names(&self, id: &str) -> bool {
        let rows = ["Ruined", "Conflicts"].into_iter().filter_map(|it| self.report[it].as_array());
        let mut paths = rows.flatten().filter_map(|row| row["Path"].as_str());
        paths.any(|path| {
            let mut places = self.period.iter().filter_map(|it| it.find(id));
            places.any(|(at, _)| path.rsplit('/').next() == Some(at.name()))
        })
    }

    fn own_losses(&self) -> Vec<OwnLoss<'_>> {
        let mut losses = Vec::new();
        for [before, next] in self.period.array_windows() {
            let kept = next.tree();
            for (at, content) in before.currents().filter(|(at, _)| !at.is_in_bin()) {
                let id = before.files[at].uuid.as_str();
                let creation = self.period.iter().position(|it| it.find(id).is_some());
                let is_own = creation
                    .is_some_and(|it| it > 0 && self.period[it].author == Some(self.undo.author));
                if is_own
                    && next.author == Some(self.undo.author)
                    && !kept.values().any(|it| *it == content)
                {
                    losses.push(OwnLoss { id, at, content, before });
                }
            }
        }
        losses
    }
}
