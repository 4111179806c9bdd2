//! Finishes a hand-over at the end of the job that has moved a home to another part. The request
//! may have ended long before, and the user's shares are closed until they have their new owner.

use skep_metadata::state::rights;
use skep_metadata::wire::meta::v1::{
    Actor, HandOver, HeirHome, WorkspaceCommand, command, workspace_command,
};
use skep_placement::ids::{GroupId, RecordId};

use super::{home_of, in_part, overtaken, strayed_shares};
use crate::error_code::Failure;
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::jobs::HomeMove;
use crate::service::{Service, command_of, id_bytes};

/// Gives the user's shares, teams and external users to the heir, unless another home is left.
pub(in crate::service) async fn give_shares(
    service: &Service,
    moved: HomeMove,
    context: &RequestContext,
) -> Result<(), Failure> {
    let view = service.metadata().system(context.deadline()).await?;
    let user = view.user(RecordId(moved.user))?.ok_or_else(overtaken)?;
    let heir = view.user(RecordId(moved.heir))?.ok_or_else(overtaken)?;
    if !user.disabled || user.heir != heir.id {
        return Err(overtaken());
    }
    let kept = rights::shares_that_keep_their_limits(&view, &user, &heir)?;
    let mut step = HandOver {
        user: user.id.clone(),
        heir: heir.id.clone(),
        revision_was: user.revision,
        limit: limits::PAGE_ENTRIES,
        keeps_links: moved.keeps_links,
        kept_shares: kept.into_iter().map(|share| id_bytes(share.0)).collect(),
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
    step.strayed = strayed_shares(service, &view, &step).await?;
    let what = Some(workspace_command::What::HandOver(step));
    let what = command::What::Workspace(WorkspaceCommand { what });
    loop {
        let command = command_of(Actor::default(), 0, what.clone(), context);
        let deadline = context.continued().deadline();
        if service.metadata().propose(GroupId::SYSTEM, command, deadline).await?.done.count == 0 {
            return Ok(());
        }
    }
}
