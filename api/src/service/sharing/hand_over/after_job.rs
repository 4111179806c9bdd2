//! Finishes a hand-over at the end of the job that has moved a home to another part. The request
//! may have ended long before, and the user's shares are closed until they have their new owner.

use skep_metadata::wire::meta::v1::{
    Actor, HandOver, HeirHome, WorkspaceCommand, command, workspace_command,
};
use skep_placement::ids::{GroupId, RecordId};
use skep_ports::error_code::Failure;

use super::fates::{Parties, left_open};
use super::{home_of, in_part, overtaken, public_buckets};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::jobs::HomeMove;
use crate::service::{Service, command_of};

/// Gives the user's shares, teams and external users to the heir, unless another home is left.
pub(in crate::service) async fn give_shares(
    service: &Service,
    moved: HomeMove,
    context: &RequestContext,
) -> Result<(), Failure> {
    let view = service.metadata().system(context.deadline()).await?;
    // A deleted user owns nothing.
    let Some(user) = view.user(RecordId(moved.user))? else { return Ok(()) };
    let heir = view.user(RecordId(moved.heir))?.ok_or_else(overtaken)?;
    if !user.disabled || user.heir != heir.id {
        return Err(overtaken());
    }
    let mut step = HandOver {
        user: user.id.clone(),
        heir: heir.id.clone(),
        revision_was: user.revision,
        limit: limits::PAGE_ENTRIES,
        keeps_links: moved.keeps_links,
        ..HandOver::default()
    };
    for mut workspace in view.admin_workspaces()? {
        workspace.roots.retain(|root| root.folder_per_user);
        for root in &workspace.roots {
            let (from, to) = (in_part(&view, root, &user)?, in_part(&view, root, &heir)?);
            if home_of(service, &from, &user.id).await?.is_some() {
                return Ok(());
            }
            let Some(from_root) = home_of(service, &to, &heir.id).await? else { continue };
            step.homes.push(HeirHome {
                workspace: workspace.id.clone(),
                datasource: to.datasource,
                from_root,
            });
        }
    }
    let keeps_links = moved.keeps_links;
    let parties = Parties { service, view: &view, user: &user, heir: &heir, keeps_links };
    let judged = parties.judge().await?;
    step.kept_shares = left_open(&judged);
    step.public_buckets = public_buckets::ids(&view, &user.id)?;
    let what = Some(workspace_command::What::HandOver(step));
    let what = command::What::Workspace(WorkspaceCommand { what });
    loop {
        let command = command_of(Actor::default(), 0, what.clone(), context);
        let deadline = context.continued().deadline();
        if service.metadata().propose(GroupId::SYSTEM, command, deadline).await?.done.count == 0 {
            parties.tell_heir(&judged).await;
            return Ok(());
        }
    }
}
