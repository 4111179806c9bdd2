//! Keeps a datasource's note index in step with the indexable namespaces, and backfills existing
//! notes.
//!
//! The group records what it indexes. If a leader does not finish a scan, the next one restarts it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use skep_metadata::keys::NoteIndexKey;
use skep_metadata::state::read;
use skep_metadata::store::{Direction, ReadState, StateError};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{IndexNotes, TreeCommand, command, tree_command};

use super::sweep_step::{propose, turns};
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::replica::Replica;

/// The namespaces that a group indexes, each with a flag that is true once its backfill is
/// complete.
pub(super) type IndexedNamespaces = BTreeMap<String, bool>;

/// Reads the namespaces that a group indexes.
pub(super) fn inspect(state: &dyn ReadState) -> Result<IndexedNamespaces, StateError> {
    let rows = read::rows::<NoteIndexKey>(state, &[], Direction::Forward);
    rows.map(|row| row.map(|(key, record)| (key.namespace.0, record.complete))).collect()
}

/// Continues the scan of all notes at `step` if the index does not match the indexable namespaces.
pub(super) async fn run(
    context: &Arc<Context>,
    replica: &Replica,
    view: &SystemView,
    current: &IndexedNamespaces,
    step: &mut IndexNotes,
) {
    let wanted = match wanted(view) {
        Ok(wanted) => wanted,
        Err(error) => {
            tracing::error!(
                group = %replica.group, %error,
                "the namespaces cannot be read: no notes are indexed"
            );
            return;
        }
    };
    if !is_due(&wanted, current) {
        *step = IndexNotes::default();
        return;
    }
    if step.after.is_empty() || !step.namespaces.iter().eq(&wanted) {
        *step = IndexNotes {
            namespaces: wanted.into_iter().collect(),
            limit: limits::PRUNED_ROWS_MAX,
            ..IndexNotes::default()
        };
    }
    for () in turns(limits::PRUNING_STEPS_MAX) {
        let tree = TreeCommand { what: Some(tree_command::What::IndexNotes(step.clone())) };
        let Some(done) = propose(context, replica, command::What::Tree(tree)).await else { return };
        step.after = done.cursor;
        step.begun = done.number;
        if step.after.is_empty() {
            return;
        }
    }
}

/// Returns the namespaces to index. Private notes are looked up by user, not by value.
fn wanted(view: &SystemView) -> Result<BTreeSet<String>, StateError> {
    let all = view.namespaces()?.into_iter();
    Ok(all
        .filter(|namespace| namespace.indexable && !namespace.private_to_user)
        .map(|namespace| namespace.name)
        .collect())
}

fn is_due(wanted: &BTreeSet<String>, current: &IndexedNamespaces) -> bool {
    wanted.iter().any(|namespace| current.get(namespace) != Some(&true))
        || current.keys().any(|namespace| !wanted.contains(namespace))
}

#[cfg(test)]
mod tests {
    use super::{IndexedNamespaces, is_due};

    #[test]
    fn a_scan_is_due_until_the_index_matches_the_namespaces() {
        let wanted = ["a", "b"].map(str::to_owned).into();
        let current = |rows: &[(&str, bool)]| {
            rows.iter()
                .map(|(name, complete)| ((*name).to_owned(), *complete))
                .collect::<IndexedNamespaces>()
        };
        for due in [
            &[][..],
            &[("a", true)],
            &[("a", true), ("b", false)],
            &[("a", true), ("b", true), ("c", true)],
        ] {
            assert!(is_due(&wanted, &current(due)), "{due:?}");
        }
        assert!(!is_due(&wanted, &current(&[("a", true), ("b", true)])));
    }
}
