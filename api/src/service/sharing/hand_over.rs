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
pub(crate) mod fates;
mod locks;
pub(crate) mod ownerless;
mod public_buckets;
pub(crate) mod restrictions;

use std::collections::BTreeSet;

use bytes::Bytes;
use futures_util::FutureExt;
use skep_metadata::keys::OwnedKind;
use skep_metadata::state::limits::PAGE_MAX;
use skep_metadata::state::people::is_internal;
use skep_metadata::state::rights;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    Command, CreateFolder, EntryPath, HandOver, HeirHome, MoveEntry, StatQuery, TreeCommand,
    UserRecord, WorkspaceCommand, WorkspaceRecord, WorkspaceRoot, answer, command, query,
    tree_command, workspace_command,
};
use skep_placement::ids::{DatasourceId, GroupId};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::home_name;

use self::fates::{Ending, Fate, Judged, Parties};
use super::{bad, forbidden};
use crate::app::Caller;
use crate::limits;
use crate::service::cluster::freeze::refuse_frozen;
use crate::service::desktops::hashed_ids::HashedIds;
use crate::service::jobs::HomeMove;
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

/// The result of a hand-over.
pub(crate) struct HandedOver {
    /// The revision that the user had after being disabled.
    pub(crate) revision: u64,
    pub(crate) shares: Vec<Judged>,
}

/// Returns what [`run`] would do to the shares, or why it would be refused. It changes nothing.
pub(crate) async fn preview(
    caller: &Caller,
    login: &str,
    heir: Option<Heir<'_>>,
) -> Result<Vec<Judged>, Failure> {
    let keeps_links = heir.is_some_and(|heir| heir.keeps_links);
    let (user, heir) = checked_people(caller, login, heir).await?;
    foresee(caller, &user, heir.as_ref(), keeps_links).await
}

/// Returns the logins of the colleagues whose desktops could lose unsent edits, because the user's
/// files would go to another part and get other [`HashedIds`].
pub(crate) async fn synced_by(
    caller: &Caller,
    login: &str,
    heir: Heir<'_>,
) -> Result<BTreeSet<String>, Failure> {
    let _is_administrator = caller.administer()?;
    let view = caller.view();
    let user = by_login(view, login)?;
    let heir = by_login(view, heir.login)?;
    let mut holders = BTreeSet::new();
    for (from, to) in roots_of_homes(view, &user)?.into_iter().zip(roots_of_homes(view, &heir)?) {
        if from.datasource != to.datasource {
            let whole = view.whole_of(DatasourceId(from.datasource))?;
            holders.extend(HashedIds::find(caller, whole).await?.holders(record_id(&user.id)));
        }
    }
    holders.remove(&user.login);
    Ok(holders)
}

/// Disables a user and gives everything to `heir`. Without an heir, ends the user's shares.
pub(crate) async fn run(
    caller: &Caller,
    login: &str,
    heir: Option<Heir<'_>>,
) -> Result<HandedOver, Failure> {
    let keeps_links = heir.is_some_and(|heir| heir.keeps_links);
    let (user, heir) = checked_people(caller, login, heir).await?;
    // Drop the idempotency key. With it, later commands would be mistaken for retries of the first
    // one and never applied.
    let context = caller.context().aside().once();
    let disable = disabling(heir.as_ref());
    caller.service().change_user(caller.administer()?, login, disable, &context).await?;
    // The user could still change shares until now, so an older view must not judge them.
    let caller = &caller.refreshed(caller.context()).await?;
    let user = caller.view().user(record_id(&user.id))?.filter(|user| user.disabled);
    let user = user.ok_or_else(overtaken)?;
    let mut shares = Box::pin(foresee(caller, &user, heir.as_ref(), keeps_links)).await?;
    let step = HandOver {
        revision_was: user.revision,
        user: user.id.clone(),
        heir: heir.as_ref().map(|heir| heir.id.clone()).unwrap_or_default(),
        limit: limits::PAGE_ENTRIES,
        keeps_links,
        ..HandOver::default()
    };
    let done = match &heir {
        Some(heir) => Box::pin(give(caller, [&user, heir], step, &mut shares)).await,
        None => {
            let public_buckets = public_buckets::ids(caller.view(), &user.id)?;
            propose_all_steps(caller, &HandOver { public_buckets, ..step }).await
        }
    };
    done.map_err(|failure| naming_ended(failure, &shares))?;
    Ok(HandedOver { revision: user.revision, shares })
}

fn disabling(heir: Option<&UserRecord>) -> UserChange {
    let heir = heir.map(|heir| record_id(&heir.id));
    UserChange { disabled: Some(true), heir, ..UserChange::default() }
}

/// Looks up the user and the heir, and refuses a hand-over that could not be completed.
async fn checked_people(
    caller: &Caller,
    login: &str,
    heir: Option<Heir<'_>>,
) -> Result<(UserRecord, Option<UserRecord>), Failure> {
    let _is_administrator = caller.administer()?;
    let user = by_login(caller.view(), login)?;
    let heir = heir.map(|heir| by_login(caller.view(), heir.login)).transpose()?;
    if record_id(&user.id) == caller.user() {
        return Err(forbidden("you cannot give up the account you are signed in with"));
    }
    if let Some(heir) = &heir {
        if heir.id == user.id || heir.disabled || !is_internal(heir) {
            return Err(bad(NO_HEIR));
        }
        refuse_frozen_homes(caller)?;
        check_heir_has_homes(caller, &user, heir).await?;
        disabling(Some(heir)).check_heir(caller.view(), &user)?;
        for homes in roots_of_homes(caller.view(), &user)? {
            locks::abandoned(caller, &homes, &user.id).await?;
        }
    }
    Ok((user, heir))
}

/// Judges all shares that the hand-over concerns, as they are now.
async fn foresee(
    caller: &Caller,
    user: &UserRecord,
    heir: Option<&UserRecord>,
    keeps_links: bool,
) -> Result<Vec<Judged>, Failure> {
    let service = caller.service();
    let view = caller.view();
    let Some(heir) = heir else {
        check_none_is_unfinished(caller, user).await?;
        let fate = Fate::Closed(Ending::NoHeir);
        let ended = |share| Judged { share, owner: user.login.clone(), fate };
        return Ok(fates::shares_of(view, &user.id)?.into_iter().map(ended).collect());
    };
    let mut shares = Parties { service, view, user, heir, keeps_links }.judge().await?;
    for homes in roots_of_homes(view, user)? {
        for strayed in fates::strayed_of_heir(service, view, &homes, [&user.id, &heir.id]).await? {
            record(&mut shares, strayed);
        }
    }
    Ok(shares)
}

/// Moves the homes and then the shares, and corrects the foreseen fates in `shares`.
async fn give(
    caller: &Caller,
    [user, heir]: [&UserRecord; 2],
    mut step: HandOver,
    shares: &mut Vec<Judged>,
) -> Result<(), Failure> {
    let keeps_links = step.keeps_links;
    if !keeps_links {
        close_links(caller, &step).await?;
    }
    for mut workspace in caller.view().admin_workspaces()? {
        workspace.roots.retain(|root| root.folder_per_user);
        for root in &workspace.roots {
            let from = in_part(caller.view(), root, user)?;
            let to = in_part(caller.view(), root, heir)?;
            for strayed in close_heir_strayed(caller, &from, &step).await? {
                record(shares, strayed);
            }
            step.homes.push(HeirHome {
                workspace: workspace.id.clone(),
                datasource: to.datasource,
                from_root: move_home(caller, [&from, &to], &user.login, &step).await?,
            });
        }
    }
    // Rights may have changed, and shares that have followed files to another part have new roots.
    let moved = caller.refreshed(&caller.context().continued()).await?;
    let view = moved.view();
    let user = &view.user(record_id(&user.id))?.ok_or_else(overtaken)?;
    let heir = &view.user(record_id(&heir.id))?.ok_or_else(|| bad(NO_HEIR))?;
    for foreseen in shares.iter_mut().filter(|it| it.share.owner == user.id) {
        let share = view.workspace(record_id(&foreseen.share.id))?;
        if let Some(given) = share.filter(|share| share.owner == heir.id) {
            foreseen.correct_by(&given);
        }
    }
    let parties = Parties { service: caller.service(), view, user, heir, keeps_links };
    let judged = parties.judge().await?;
    step.kept_shares = fates::left_open(&judged);
    step.public_buckets = public_buckets::ids(view, &user.id)?;
    propose_all_steps(caller, &step).await?;
    parties.tell_heir(&judged).await;
    for share in judged {
        record(shares, share);
    }
    Ok(())
}

/// Adds a share, or replaces an earlier judgement of it.
fn record(shares: &mut Vec<Judged>, judged: Judged) {
    match shares.iter_mut().find(|it| it.share.id == judged.share.id) {
        Some(earlier) => *earlier = judged,
        None => shares.push(judged),
    }
}

/// Adds the shares that stop working to a failure. Some may have been handed over already, or a job
/// may go on to do so, and the answer to a repeated request then no longer has them.
fn naming_ended(mut failure: Failure, shares: &[Judged]) -> Failure {
    let named = |it: &Judged| Some(format!("{:?} ({})", it.share.label, it.fate.ending()?));
    let ended: Vec<String> = shares.iter().filter_map(named).collect();
    if !ended.is_empty() {
        failure.detail = format!("{}. The hand-over stops: {}", failure.detail, ended.join(", "));
    }
    failure
}

async fn propose_all_steps(caller: &Caller, step: &HandOver) -> Result<(), Failure> {
    while propose_step(caller, step.clone()).await? > 0 {}
    Ok(())
}

/// Returns each root with a folder for each user, in the part that holds one user's folder.
fn roots_of_homes(view: &SystemView, user: &UserRecord) -> Result<Vec<WorkspaceRoot>, Failure> {
    let roots = view.admin_workspaces()?.into_iter().flat_map(|workspace| workspace.roots);
    roots.filter(|root| root.folder_per_user).map(|root| in_part(view, &root, user)).collect()
}

/// Returns a root with a folder for each user, as it is in the part that holds one user's folder.
fn in_part(
    view: &SystemView,
    homes: &WorkspaceRoot,
    user: &UserRecord,
) -> Result<WorkspaceRoot, Failure> {
    let datasource = view.part_of_home(homes, record_id(&user.id))?.0;
    let part = view.shared_datasource(DatasourceId(datasource))?;
    if part.is_some_and(|part| part.closed_homes.iter().any(|closed| closed.user == user.id)) {
        return Err(crate::service::paths::place::moving_home());
    }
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
    if fates::shares_of(caller.view(), &user.id)?.is_empty()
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

/// Closes and returns the shares of [`fates::strayed_of_heir`].
async fn close_heir_strayed(
    caller: &Caller,
    homes: &WorkspaceRoot,
    step: &HandOver,
) -> Result<Vec<Judged>, Failure> {
    let people = [&step.user, &step.heir];
    let strayed = fates::strayed_of_heir(caller.service(), caller.view(), homes, people).await?;
    for some in strayed.chunks(PAGE_MAX) {
        let ended_first = some.iter().map(|it| it.share.id.clone()).collect();
        // The step must name an existing user, and closes only the heir's shares.
        let is_deleted = caller.view().user(record_id(&step.user))?.is_none();
        let user = if is_deleted { step.heir.clone() } else { step.user.clone() };
        propose_step(caller, HandOver { user, ended_first, ..step.clone() }).await?;
    }
    Ok(strayed)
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
    EntryPath::new(homes.entry.clone(), vec![home_name(record_id(user))])
}

fn folder_name(login: &str) -> String {
    format!("Files of {login:.50}")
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
    locks::release(caller, from, step).await?;
    let stem = folder_name(login);
    for number in 1..=limits::NUMBERED_FOLDERS {
        let name = if number == 1 { stem.clone() } else { format!("{stem} ({number})") };
        let moved = if from.datasource == root.datasource {
            let to = Some(EntryPath::new(home.clone(), vec![name]));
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
            let moving = HomeMove {
                user,
                heir,
                from,
                to,
                keeps_links: step.keeps_links,
                closes_first: false,
            };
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
        // The home of a deleted user can go to any heir.
        if !view.user(record_id(&step.user))?.is_none_or(|it| it.disabled && it.heir == step.heir) {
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
