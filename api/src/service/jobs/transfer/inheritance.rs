//! Lets the item of a WebDAV transfer take on the restrictions that its target path has lately had.
//! Its copy needs a new id anyway, so it is staged under one of the predecessor's lineage.
//!
//! Invariant: an item never gives up a restricted lineage of its own for that.

use std::time::Duration;

use skep_metadata::state::rights;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    AttachmentsQuery, BatchStep, Entry, HoldsStill, TreeBatch, attachment, batch_step, tree_command,
};
use skep_placement::ids::EntryId;
use skep_ports::error_code::{ErrorCode, Failure};
use tokio::time::Instant;

use super::endpoints::TransferEndpoints;
use crate::service::files::saves;
use crate::service::files::tree::entry_id;
use crate::service::id_bytes;
use crate::service::jobs::claimed_job::ClaimedJob;
use crate::service::jobs::position::JobPosition;
use crate::service::jobs::steps::retried;
use crate::service::jobs::unrestricted::Unrestricted;

/// Returns the time of a job's request, from which the hour counts back.
pub(in crate::service::jobs) fn requested_at(running: &ClaimedJob) -> Instant {
    let age = running.service().now_micros().saturating_sub(running.job.created_at);
    let now = Instant::now();
    now.checked_sub(Duration::from_micros(age)).unwrap_or(now)
}

/// Notes in `position` what an item inherits at its free target.
pub(in crate::service::jobs) async fn plan(
    running: &ClaimedJob,
    endpoints: &TransferEndpoints,
    source: &Entry,
    position: &mut JobPosition,
) -> Result<(), Failure> {
    let service = running.service();
    let target = &endpoints.target;
    let mut context = running.context();
    context.save_step_at = Some(requested_at(running));
    let view = service.metadata().system(context.deadline()).await?;
    position.may_inherit = rights::has_restricted_entries(&view)?
        || !rights::note_restrictions(&view)?.namespaces.is_empty();
    if !position.may_inherit {
        return Ok(());
    }
    let path = target.subject().entry();
    let found = saves::locate(service, target.subject(), vec![path.clone()], &context).await?;
    if found.iter().all(|it| it.path_predecessors.is_empty()) {
        return Ok(());
    }
    // The root is related to no other entry.
    let own = if keeps_lineage(endpoints, position) { entry_id(source) } else { EntryId::ROOT };
    let check = HoldsStill {
        path: Some(path),
        arriving: id_bytes(own.0),
        arriving_kind: source.kind,
        ..HoldsStill::default()
    };
    let steps = vec![BatchStep { what: Some(batch_step::What::HoldsStill(check)) }];
    let what = &tree_command::What::Batch(TreeBatch { steps });
    let asked = retried(&context, |context| async move {
        service.propose_tree(target, what.clone(), &context).await
    })
    .await?;
    let chosen = asked.done.steps.first().map(|step| &step.chosen_entry[..]);
    position.predecessor = chosen.and_then(|id| <[u8; 16]>::try_from(id).ok());
    if position.predecessor.is_none() {
        return Ok(());
    }
    if endpoints.removal.is_some() {
        let from = Unrestricted::new(service, endpoints.source.subject().datasource());
        let entries = vec![source.entry.clone()];
        let page = from.attachments(AttachmentsQuery { entries, ..Default::default() }).await?;
        let mut rows = page.found.iter().flat_map(|it| &it.rows);
        if rows.any(|row| matches!(row.what, Some(attachment::What::Comment(_)))) {
            return Err(refusal());
        }
    }
    check_source(&view, endpoints, position, source)
}

/// Fails if a rule or a share depends on the lineage that an heir is about to give up.
pub(in crate::service::jobs) fn check_source(
    view: &SystemView,
    endpoints: &TransferEndpoints,
    position: &JobPosition,
    source: &Entry,
) -> Result<(), Failure> {
    let is_bound = keeps_lineage(endpoints, position)
        && (rights::is_named(view, &source.entry)?
            || view.is_root(endpoints.source.subject().datasource(), entry_id(source))?);
    if is_bound { Err(refusal()) } else { Ok(()) }
}

fn keeps_lineage(endpoints: &TransferEndpoints, position: &JobPosition) -> bool {
    endpoints.removal.is_some() || position.keeps_lineage || position.keeps_restriction
}

fn refusal() -> Failure {
    let why = "this name passes on the restrictions of another entry, and this one cannot take \
               them on because it has shares, comments or restrictions of its own; copy it \
               instead, or choose another name";
    Failure::new(ErrorCode::Forbidden, why)
}
