//! Hands over the personal files and the shares of a user who leaves, or ends the shares.
//!
//! The user is disabled first, so they cannot create further files or shares. Every later step
//! looks up what remains to be done, so an interrupted hand-over is finished by sending the same
//! request again.
//!
//! Invariant: the heir is recorded by the command that disables the user, and cannot change until
//! the user is enabled again. Only requests for that heir move files, so a request that finds none
//! left knows where they went.

pub(in crate::service) mod after_job;

use bytes::Bytes;
use futures_util::FutureExt;
use skep_metadata::keys::OwnedKind;
use skep_metadata::state::limits::PAGE_MAX;
use skep_metadata::state::people::is_internal;
use skep_metadata::state::{lineage, rights};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    Command, CreateFolder, EntryPath, HandOver, HeirHome, LocateQuery, MoveEntry, StatQuery,
    TreeCommand, UserRecord, WorkspaceCommand, WorkspaceRecord, WorkspaceRoot, answer, command,
    query, tree_command, workspace_command,
};
use skep_placement::ids::{DatasourceId, GroupId};

use super::{bad, forbidden};
use crate::app::Caller;
use crate::error_code::{ErrorCode, Failure};
use crate::limits;
use crate::service::cluster::freeze::refuse_frozen;
use crate::service::jobs::HomeMove;
use crate::service::paths::place::home_name;
use crate::service::people::identity::{UserChange, by_login, record_id};
use crate::service::{Service, id_bytes, required};

const NO_HEIR: &str = "the heir must be another enabled user who is not external";

/// The user who takes over.
#[derive(Clone, Copy)]
pub(crate) struct Heir<'a> {
    pub(crate) login: &'a str,
    /// True if public links stay open, with the heir's rights.
    pub(crate) keeps_links: bool,
}

/// Disables a user and gives everything to `heir`. Without an heir, ends the user's shares.
/// Returns the revision that the user had after being disabled.
pub(crate) async fn run(
    caller: &Caller,
    login: &str,
    heir: Option<Heir<'_>>,
) -> Result<u64, Failure> {
    let proof = caller.administer()?;
    let user = by_login(caller.view(), login)?;
    let keeps_links = heir.is_some_and(|heir| heir.keeps_links);
    let heir = heir.map(|heir| by_login(caller.view(), heir.login)).transpose()?;
    if record_id(&user.id) == caller.user() {
        return Err(forbidden("you cannot give up the account you are signed in with"));
    }
    if heir.iter().any(|heir| heir.id == user.id || heir.disabled || !is_internal(heir)) {
        return Err(bad(NO_HEIR));
    }
    if let Some(heir) = &heir {
        refuse_frozen_homes(caller)?;
        check_heir_has_homes(caller, &user, heir).await?;
    }
    // Drop the idempotency key. With it, later commands would be mistaken for retries of the first
    // one and never applied.
    let (service, context) = (caller.service(), caller.context().aside().once());
    let named = heir.as_ref().map(|heir| record_id(&heir.id));
    let disable = UserChange { disabled: Some(true), heir: named, ..UserChange::default() };
    service.change_user(proof, login, disable, &context).await?;
    // The user could still change shares until now, so an older view must not judge them.
    let caller = &caller.refreshed(caller.context()).await?;
    let disabled = caller.view().user(record_id(&user.id))?.filter(|user| user.disabled);
    let disabled = disabled.ok_or_else(overtaken)?;
    if heir.is_none() {
        check_none_is_unfinished(caller, &disabled).await?;
    }
    let mut step = HandOver {
        revision_was: disabled.revision,
        user: user.id.clone(),
        limit: limits::PAGE_ENTRIES,
        keeps_links,
        ..HandOver::default()
    };
    if let Some(heir) = &heir {
        step.heir.clone_from(&heir.id);
        let kept = rights::shares_that_keep_their_limits(caller.view(), &user, heir)?;
        step.kept_shares = kept.into_iter().map(|share| id_bytes(share.0)).collect();
        if !keeps_links {
            close_links(caller, &step).await?;
        }
        for workspace in caller.view().admin_workspaces()? {
            for root in workspace.roots.iter().filter(|root| root.folder_per_user) {
                let (from, to) =
                    (in_part(caller.view(), root, &user)?, in_part(caller.view(), root, heir)?);
                close_heir_strayed(caller, &from, &step).await?;
                step.homes.push(HeirHome {
                    workspace: workspace.id.clone(),
                    datasource: to.datasource,
                    from_root: move_home(caller, [&from, &to], &user.login, &step).await?,
                });
            }
        }
        // Shares that have followed the files to another part have new roots.
        let moved = caller.refreshed(&caller.context().continued()).await?;
        step.strayed = strayed_shares(service, moved.view(), &step).await?;
    }
    while propose_step(caller, step.clone()).await? > 0 {}
    Ok(step.revision_was)
}

/// Returns a root with a folder for each user, as it is in the part that holds one user's folder.
fn in_part(
    view: &SystemView,
    homes: &WorkspaceRoot,
    user: &UserRecord,
) -> Result<WorkspaceRoot, Failure> {
    let datasource = view.part_of_home(homes, record_id(&user.id))?.0;
    Ok(WorkspaceRoot { datasource, ..homes.clone() })
}

/// Fails if the user's files could not be moved, before the user is disabled.
fn refuse_frozen_homes(caller: &Caller) -> Result<(), Failure> {
    let roots = caller.view().admin_workspaces()?.into_iter().flat_map(|workspace| workspace.roots);
    let mut homes = roots.filter(|root| root.folder_per_user);
    homes.try_for_each(|root| refuse_frozen(caller.view(), DatasourceId(root.datasource)))
}

/// Returns the workspaces in which a user has a home folder that is not empty.
async fn homes_in_use(caller: &Caller, user: &UserRecord) -> Result<Vec<WorkspaceRecord>, Failure> {
    let context = caller.context().continued();
    let homes =
        caller.service().home_sizes(caller.administer()?, caller.view(), user, &context).await?;
    Ok(homes.into_iter().filter(|(_, sums)| sums.files + sums.folders > 0).map(|it| it.0).collect())
}

/// Refuses an heir who could not open the inherited files.
async fn check_heir_has_homes(
    caller: &Caller,
    user: &UserRecord,
    heir: &UserRecord,
) -> Result<(), Failure> {
    let who = rights::Identity::of_user(heir)?;
    for workspace in homes_in_use(caller, user).await? {
        if rights::rights_in(caller.view(), &who, caller.facts(), &workspace)? & rights::bits::READ
            == 0
        {
            let (login, slug) = (&heir.login, &workspace.slug);
            let why =
                format!("{login} could not open the files in {slug}; grant that workspace first");
            return Err(Failure::new(ErrorCode::Conflict, why));
        }
    }
    Ok(())
}

/// Refuses to give up the files and shares that an heir has yet to get.
async fn check_none_is_unfinished(caller: &Caller, user: &UserRecord) -> Result<(), Failure> {
    let heir = caller.view().user(record_id(&user.heir))?;
    let Some(heir) = heir.filter(|heir| !heir.disabled) else { return Ok(()) };
    let owned = |kind| caller.view().owned(record_id(&user.id), kind);
    if owned(OwnedKind::Cell)?.is_empty()
        && owned(OwnedKind::Link)?.is_empty()
        && homes_in_use(caller, user).await?.is_empty()
    {
        return Ok(());
    }
    let why = format!(
        "the hand-over to {} is unfinished; repeat it, or enable the user to call it off",
        heir.login
    );
    Err(Failure::new(ErrorCode::Conflict, why))
}

fn overtaken() -> Failure {
    let why = "the user has meanwhile been enabled, deleted or given another heir";
    Failure::new(ErrorCode::Conflict, why)
}

/// Returns the id of a user's home folder below `homes`, or `None` if there is none.
async fn home_of(
    service: &Service,
    homes: &WorkspaceRoot,
    user: &[u8],
) -> Result<Option<Bytes>, Failure> {
    let path = Some(home_path(homes, user));
    let stat = query::What::Stat(StatQuery { path, ..StatQuery::default() });
    let Some(answer::What::Entry(home)) = ask(service, homes, stat).await? else { return Ok(None) };
    Ok(Some(home.entry))
}

/// Proposes one step, and returns the number of records that it changed.
async fn propose_step(caller: &Caller, step: HandOver) -> Result<u64, Failure> {
    let what = Some(workspace_command::What::HandOver(step));
    let what = command::What::Workspace(WorkspaceCommand { what });
    let (proof, context) = (caller.administer()?, caller.context().aside().once().continued());
    Ok(caller.service().propose(&proof, GroupId::SYSTEM, what, &context).await?.done.count)
}

/// Closes the user's links before the files move. If the hand-over were interrupted after the move
/// and the user enabled again, the links would otherwise show what the heir stores there.
async fn close_links(caller: &Caller, step: &HandOver) -> Result<(), Failure> {
    let links = caller.view().owned(record_id(&step.user), OwnedKind::Link)?;
    for some in links.chunks(PAGE_MAX) {
        let ended_first = some.iter().map(|link| id_bytes(link.0)).collect();
        propose_step(caller, HandOver { ended_first, ..step.clone() }).await?;
    }
    Ok(())
}

/// Closes the heir's own shares of entries that have since been moved into the user's home folder
/// below `homes`. They would work again as soon as that folder is inside the heir's.
async fn close_heir_strayed(
    caller: &Caller,
    homes: &WorkspaceRoot,
    step: &HandOver,
) -> Result<(), Failure> {
    let Some(home) = home_of(caller.service(), homes, &step.user).await? else { return Ok(()) };
    let owned = |kind| caller.view().owned(record_id(&step.heir), kind);
    for id in [owned(OwnedKind::Link)?, owned(OwnedKind::Cell)?].concat() {
        let Some(share) = caller.view().workspace(id)? else { continue };
        for root in share.roots.iter().filter(|root| root.datasource == homes.datasource) {
            let above = ancestors(caller.service(), root).await?.unwrap_or_default();
            if above.contains(&home) && is_outside(root, &above) {
                let ended_first = vec![share.id.clone()];
                propose_step(caller, HandOver { ended_first, ..step.clone() }).await?;
                break;
            }
        }
    }
    Ok(())
}

/// Returns the shares that would stay open although one of their roots was moved out of the user's
/// home folder. If that root is now in the heir's home folder, the hand-over would make the share
/// work again and expose it.
async fn strayed_shares(
    service: &Service,
    view: &SystemView,
    step: &HandOver,
) -> Result<Vec<Bytes>, Failure> {
    let mut strayed = Vec::new();
    for id in &step.kept_shares {
        let Some(share) = view.workspace(record_id(id))? else { continue };
        if share.link.is_some() && !step.keeps_links {
            continue;
        }
        for root in &share.roots {
            let is_personal = step.homes.iter().any(|home| home.workspace == root.from_workspace);
            if is_personal
                && ancestors(service, root).await?.is_some_and(|it| is_outside(root, &it))
            {
                strayed.push(share.id.clone());
                break;
            }
        }
    }
    Ok(strayed)
}

/// Returns true if the root of a share is outside the folder from which it was shared.
fn is_outside(root: &WorkspaceRoot, ancestors: &[Bytes]) -> bool {
    // A home that has moved to another part has a new id.
    root.entry != root.from_root
        && !ancestors.iter().any(|it| lineage::are_related(it, &root.from_root))
}

/// Returns the ids of the folders above a root, or `None` if it no longer exists.
async fn ancestors(service: &Service, root: &WorkspaceRoot) -> Result<Option<Vec<Bytes>>, Failure> {
    let locate = query::What::Locate(LocateQuery { entry: root.entry.clone() });
    let Some(answer::What::Locate(located)) = ask(service, root, locate).await? else {
        return Ok(None);
    };
    Ok(Some(located.ancestors))
}

/// Queries the datasource of a root as an administrator.
async fn ask(
    service: &Service,
    root: &WorkspaceRoot,
    what: query::What,
) -> Result<Option<answer::What>, Failure> {
    Ok(service.query_as_cluster(DatasourceId(root.datasource), what).await?.what)
}

fn home_path(homes: &WorkspaceRoot, user: &[u8]) -> EntryPath {
    EntryPath { base: homes.entry.clone(), names: vec![home_name(record_id(user))] }
}

/// Moves a user's home folder, if there is one, into the heir's home folder. Returns the id of the
/// heir's home folder.
async fn move_home(
    caller: &Caller,
    [from, root]: [&WorkspaceRoot; 2],
    login: &str,
    step: &HandOver,
) -> Result<Bytes, Failure> {
    let path_of = |user: &[u8]| Some(home_path(root, user));
    let create = CreateFolder {
        path: path_of(&step.heir),
        entry: id_bytes(caller.service().draw_id()),
        existing_ok: true,
        ..CreateFolder::default()
    };
    let home = change_tree(caller, root, step, tree_command::What::CreateFolder(create)).await?;
    let stem = format!("Files of {login:.50}");
    for number in 1..=limits::NUMBERED_FOLDERS {
        let name = if number == 1 { stem.clone() } else { format!("{stem} ({number})") };
        let moved = if from.datasource == root.datasource {
            let to = Some(EntryPath { base: home.clone(), names: vec![name] });
            let moving = MoveEntry {
                from: path_of(&step.user),
                to,
                keeps_past: true,
                ..MoveEntry::default()
            };
            change_tree(caller, root, step, tree_command::What::MoveEntry(moving)).await.map(drop)
        } else {
            let (user, heir) = (record_id(&step.user).0, record_id(&step.heir).0);
            let (from, to) = (from.datasource, root.datasource);
            let moving = HomeMove { user, heir, from, to, keeps_links: step.keeps_links };
            moving.run(caller, &name).boxed().await
        };
        match moved {
            Err(failure) if failure.code == ErrorCode::AlreadyExists => {}
            Err(failure) if failure.code != ErrorCode::NotFound => return Err(failure),
            Ok(()) | Err(_) => return Ok(home),
        }
    }
    let why = format!("the heir has too many folders named {stem:?}");
    Err(Failure::new(ErrorCode::AlreadyExists, why))
}

/// Proposes a change as an administrator, and returns the id of its entry.
///
/// The heir may be leaving too. That hand-over first disables the heir, which raises the revision
/// of rights, and then changes this datasource. So this change is either applied before the heir's
/// files move, and moves with them, or it is decided again and refused.
async fn change_tree(
    caller: &Caller,
    root: &WorkspaceRoot,
    step: &HandOver,
    what: tree_command::What,
) -> Result<Bytes, Failure> {
    let what = command::What::Tree(TreeCommand { what: Some(what) });
    let (proof, context) = (caller.administer()?, caller.context().aside().once().continued());
    let group = DatasourceId(root.datasource).into();
    let has_heir = |view: &SystemView, command: &mut Command| {
        // An operator's commands would otherwise be exempt from the revision.
        command.rights_revision = view.rights_revision()?;
        if !view.user(record_id(&step.user))?.is_some_and(|it| it.disabled && it.heir == step.heir)
        {
            return Err(overtaken());
        }
        match view.user(record_id(&step.heir))? {
            Some(heir) if !heir.disabled => Ok(()),
            Some(_) | None => Err(bad(NO_HEIR)),
        }
    };
    let proposed =
        caller.service().propose_deciding(&proof, group, what, &context, &has_heir).await?;
    Ok(required(proposed.done.entry, "entry")?.entry)
}
