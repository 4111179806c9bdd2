//! Tells owners when a share has stopped working: its item was deleted or moved away, or the owner
//! has lost the right to it.
//!
//! Access never depends on this sweep, because each request is authorized separately. The owner is
//! told before the share is marked as broken, so a crash can repeat a notice.

use skep_metadata::state::rights::{self, Cause, Facts, Identity, Question, Target, bits};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    Actor, MarkShare, NoticeKind, WorkspaceCommand, WorkspaceRecord, WorkspaceRoot, WorkspaceScope,
    command, workspace_command,
};
use skep_placement::ids::{DatasourceId, GroupId, RecordId};
use skep_ports::error_code::Failure;
use skep_raft::workers::WorkerName;

use super::roots::{located, trial_cell};
use crate::limits;
use crate::service::jobs::worker::cluster_context;
use crate::service::objects::read_only;
use crate::service::people::identity::record_id;
use crate::service::{Service, command_of};

/// Checks a page of shares at intervals while this node leads the system group. It runs until the
/// future is dropped.
///
/// Public: this is the cluster's own background work.
pub(crate) async fn run(service: &Service) {
    let mut after = RecordId::default();
    loop {
        if !service.metadata().is_leader(GroupId::SYSTEM).await {
            service.metadata().worker(WorkerName::Shares).set_queue(0);
        } else if let Err(failure) = check_page(service, &mut after).await {
            tracing::debug!(%failure, "the remaining shares will be checked later");
            service.metadata().worker(WorkerName::Shares).failed(failure);
        }
        tokio::time::sleep(limits::SHARE_SWEEP_INTERVAL).await;
    }
}

async fn check_page(service: &Service, after: &mut RecordId) -> Result<(), Failure> {
    let view = service.metadata().system_stale();
    let page = view.workspaces_after(*after, limits::SHARES_SWEPT)?;
    let worker = service.metadata().worker(WorkerName::Shares);
    let mut left =
        page.iter().filter(|share| share.scope() != WorkspaceScope::Admin).count() as u64;
    worker.set_queue(left);
    for share in &page {
        // Stop at the rate limit instead of waiting, because the view would become stale. The next
        // round continues from this share.
        if share.scope() != WorkspaceScope::Admin && !worker.try_admit(1) {
            return Ok(());
        }
        *after = record_id(&share.id);
        if share.scope() != WorkspaceScope::Admin {
            check(service, &view, share).await?;
            worker.done(1);
            left -= 1;
            worker.set_queue(left);
        } else {
            read_only::mark(service, share, &cluster_context("check-shares")).await?;
        }
    }
    if page.len() < limits::SHARES_SWEPT {
        *after = RecordId::default();
    }
    Ok(())
}

async fn check(
    service: &Service,
    view: &SystemView,
    share: &WorkspaceRecord,
) -> Result<(), Failure> {
    let owner = view.user(record_id(&share.owner))?.filter(|owner| !owner.disabled);
    let has_ended = (1..=service.now_micros()).contains(&share.access_end);
    let Some(owner) = owner.filter(|_| !has_ended) else { return Ok(()) };
    let (owner, mut is_broken) = (Identity::of_user(&owner)?, false);
    for root in &share.roots {
        is_broken = is_broken || !works(service, view, &owner, share, root).await?;
    }
    if is_broken == share.is_broken {
        return Ok(());
    }
    if is_broken {
        service.notify(RecordId::default(), NoticeKind::ShareEnded, share, &[owner.user]).await;
    }
    let mark = MarkShare { workspace: share.id.clone(), is_broken };
    let what = WorkspaceCommand { what: Some(workspace_command::What::MarkShare(mark)) };
    let context = cluster_context("check-shares");
    let command = command_of(Actor::default(), 0, command::What::Workspace(what), &context);
    service.metadata().propose(GroupId::SYSTEM, command, context.deadline()).await?;
    Ok(())
}

/// Returns true if the owner still has access to a root. A security policy does not break a share,
/// because its answer depends on the request.
async fn works(
    service: &Service,
    view: &SystemView,
    owner: &Identity,
    share: &WorkspaceRecord,
    root: &WorkspaceRoot,
) -> Result<bool, Failure> {
    let context = cluster_context("check-shares");
    let Some(found) = located(service, share, root, &context).await? else { return Ok(false) };
    let target = found.target(DatasourceId(root.datasource));
    gives_access(service, view, owner, root, &target)
}

/// Returns true if a root would give its owner access to an entry, at least in some requests.
pub(super) fn gives_access(
    service: &Service,
    view: &SystemView,
    owner: &Identity,
    root: &WorkspaceRoot,
    target: &Target,
) -> Result<bool, Failure> {
    let question = Question { target, needs: bits::READ, draft: None };
    let cell = trial_cell(service, owner.user, root);
    let found = rights::explain(view, owner, &Facts::default(), &cell, &question)?;
    let is_conditional = found.findings.iter().any(|finding| match &finding.cause {
        Cause::FileRule(_) => finding.decisive,
        Cause::Grant { policy_group, .. } => !policy_group.is_empty(),
        _ => false,
    });
    Ok(found.rights != 0 || is_conditional)
}
