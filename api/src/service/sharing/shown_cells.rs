//! Finds the cells whose cards are shown to people who are not their members.
//!
//! No index leads from a person to them. Each node therefore keeps the rows of the few cells that
//! have any, and reads them again after a share has changed.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use skep_metadata::keys::Descending;
use skep_metadata::state::resource_policy::{ObjectAction, Subjects, may};
use skep_metadata::system_view::{SystemView, WorkspaceClass};
use skep_metadata::wire::meta::v1::ResourcePolicy;
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;

use super::Share;
use crate::service::Service;

const PAGE: usize = 1_000;

/// The latest [`ShownCells`] of a node.
#[derive(Debug, Default)]
pub(in crate::service) struct ShownCellsCache(Mutex<Option<Arc<ShownCells>>>);

/// The cells with a stored row that allows reading the card, at one revision of the workspaces.
#[derive(Debug)]
struct ShownCells {
    revision: u64,
    rows: Vec<(RecordId, Vec<ResourcePolicy>)>,
}

/// Returns the cells that a row shows to a person who neither owns them nor is a member. It blocks.
///
/// Public: its caller checks who may see each card.
pub(crate) fn shown_to(
    service: &Service,
    view: &SystemView,
    subjects: &Subjects,
) -> Result<BTreeSet<RecordId>, Failure> {
    let mut ids = BTreeSet::new();
    for (id, rows) in &current(service, view)?.rows {
        if may(rows, subjects, ObjectAction::Read)
            && let Some(cell) = Share::read_for(view, *id, subjects)?
            && cell.owner() != subjects.user
            && !cell.has_member(subjects)
        {
            ids.insert(*id);
        }
    }
    Ok(ids)
}

fn current(service: &Service, view: &SystemView) -> Result<Arc<ShownCells>, Failure> {
    let revision = view.workspaces_revision()?;
    // Requests that arrive during a build wait for it, instead of repeating it.
    let mut cached = service.shown_cells.0.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(shown) = cached.as_ref().filter(|it| it.revision == revision) {
        return Ok(Arc::clone(shown));
    }
    // It outlives the request, and belongs to no account.
    let shown = skep_heap::uncounted(|| build(view, revision))?;
    Ok(Arc::clone(cached.insert(Arc::new(shown))))
}

fn build(view: &SystemView, revision: u64) -> Result<ShownCells, Failure> {
    let mut shown = ShownCells { revision, rows: Vec::new() };
    let mut after = (Descending(u64::MAX), RecordId::default());
    loop {
        let page = view.workspaces_from(WorkspaceClass::Cells, after, PAGE)?;
        for (_, id) in &page {
            let mut rows = view.workspace(*id)?.unwrap_or_default().policies;
            rows.retain(|row| row.allow && ObjectAction::Read.is_in(row));
            shown.rows.extend((!rows.is_empty()).then_some((*id, rows)));
        }
        let Some(last) = page.last().filter(|_| page.len() == PAGE) else { return Ok(shown) };
        after = *last;
    }
}
