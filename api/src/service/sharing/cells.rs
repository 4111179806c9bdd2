//! Cells, which share files and folders with other users: their roots, their members, and the
//! preview of what a change would do.

use std::collections::BTreeSet;

use skep_admission::fair_share::is_short_of_reads;
use skep_metadata::state::people::{RoleHolder, is_internal};
use skep_metadata::state::resource_policy::{ObjectAction, Subjects};
use skep_metadata::state::rights;
use skep_metadata::wire::meta::v1::{
    ChangeMembers, NoticeKind, ResourcePolicy, UserRecord, WorkspaceRoot, WorkspaceScope,
    workspace_command,
};
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::roots::{self, Selected};
use super::teams::{self, ForeignTeam};
use super::{
    Members, Share, ShareOperation, authorize, bad, delegation, draw_text, forbidden, grants_of,
    propose, viewer,
};
use crate::app::Caller;
use crate::auth::rights::WriteTree;
use crate::limits;
use crate::service::files::tree::FolderRequest;
use crate::service::id_bytes;
use crate::service::paths::natural_order::folded;
use crate::service::people::Viewer;
use crate::service::people::identity::record_id;

/// The folder in the owner's personal files that holds the folders of cells created empty.
const CELLS_FOLDER: &str = "Cells";

/// The wanted state of a cell. An empty label, no roots and `None` keep what the cell has.
#[derive(Clone, Debug)]
pub(crate) struct CellRequest {
    pub(crate) label: String,
    pub(crate) description: String,
    pub(crate) roots: Vec<Selected>,
    pub(crate) members: Option<Members>,
    pub(crate) managers: Option<Vec<RecordId>>,
    /// The stamp at which access ends, or 0 for never.
    pub(crate) access_end: Option<u64>,
    pub(crate) chat: Option<bool>,
    /// Gives a new cell a new, empty folder.
    pub(crate) with_empty_root: bool,
}

/// A role that cannot become a member.
#[derive(Debug)]
pub(crate) struct RefusedMember {
    pub(crate) role: RecordId,
    /// Empty if the caller may not see the role.
    pub(crate) label: String,
    pub(crate) failure: Failure,
}

/// The effect that a request would have. The owner is one of the people counted.
#[derive(Debug, Default)]
pub(crate) struct CellPreview {
    pub(crate) with_access: usize,
    pub(crate) seeing_card: usize,
    pub(crate) items: usize,
    pub(crate) refused: Vec<RefusedMember>,
    pub(crate) teams: Vec<ForeignTeam>,
}

/// Creates a cell, or changes `was`. Returns the cell's id.
pub(crate) async fn put(
    caller: &Caller,
    was: Option<&Share>,
    request: &CellRequest,
    revision: &str,
) -> Result<RecordId, Failure> {
    let mut cell = draft(caller, was, request).await?;
    let proof = authorize(caller, delegation::cell_operation(caller, was, &cell)?)?;
    cell.check_save(caller, was, revision)?;
    let added = widened(was, &cell.members);
    check_members(caller, was, &cell, &added)?;
    if was.is_none() && request.with_empty_root {
        let root = create_root(caller, &cell.record.label).await?;
        add_root(&mut cell.record.roots, root);
        choose_chat(&mut cell, request.chat.or(Some(true)));
    }
    if cell.record.roots.is_empty() {
        return Err(bad("RootNodes: choose at least one item, or set CreateEmptyRoot"));
    }
    let id = cell.store(caller, proof).await?;
    if id == cell.id() {
        notify(caller, &cell, &added).await;
    }
    Ok(id)
}

/// Applies a request to a copy of the cell, and changes nothing.
async fn draft(
    caller: &Caller,
    was: Option<&Share>,
    request: &CellRequest,
) -> Result<Share, Failure> {
    let mut cell = match was {
        Some(was) => was.clone(),
        None => Share::new(caller, WorkspaceScope::Room)?,
    };
    if let Some(members) = &request.members {
        // Exclude each person whom the list leaves out. This also keeps the earlier exclusions,
        // which clients do not send back.
        for role in std::mem::take(&mut cell.members).into_keys() {
            if caller.view().user(role)?.is_some() {
                cell.members.insert(role, 0);
            }
        }
        cell.members.extend(members);
        cell.members.remove(&record_id(&cell.record.owner));
    }
    delegation::choose_managers(caller, &mut cell, request.managers.as_deref())?;
    if !request.roots.is_empty() {
        cell.record.roots = selected_roots(caller, &cell, &request.roots).await?;
    }
    if !request.label.trim().is_empty() {
        request.label.trim().clone_into(&mut cell.record.label);
    } else if was.is_none() {
        cell.record.label = default_label(&viewer(caller)?, &cell)?;
    }
    cell.record.label = cell.record.label.replace(char::is_control, " ");
    if was.is_none() {
        cell.record.slug = free_slug(caller, &cell.record.label)?;
    }
    cell.record.description.clone_from(&request.description);
    cell.record.access_end = request.access_end.unwrap_or(cell.record.access_end);
    choose_chat(&mut cell, request.chat.or_else(|| was.is_none().then_some(true)));
    Ok(cell)
}

fn choose_chat(cell: &mut Share, wanted: Option<bool>) {
    let record = &mut cell.record;
    match wanted {
        Some(true) if record.chat == 0 => {
            record.chat = record.roots.first().map_or(0, |root| root.datasource);
        }
        Some(false) => record.chat = 0,
        Some(true) | None => {}
    }
}

/// Keeps the cell's roots that are still selected, with their names, and appends the new ones.
async fn selected_roots(
    caller: &Caller,
    cell: &Share,
    selection: &[Selected],
) -> Result<Vec<WorkspaceRoot>, Failure> {
    let mut all = cell.record.roots.clone();
    let mut resolved = Vec::new();
    for selected in selection {
        if all.iter().any(|root| selected.is(root)) {
            selected.check_path(caller).await?;
            continue;
        }
        if cell.owner() != caller.user() {
            return Err(forbidden("only the owner of a cell can add items to it"));
        }
        let _may_share = authorize(caller, ShareOperation::Create(WorkspaceScope::Room))?;
        resolved.push(roots::resolve(caller, selected).await?);
    }
    all.retain(|root| {
        selection.iter().any(|selected| selected.is(root))
            || resolved.iter().any(|new| new.entry == root.entry)
    });
    resolved.into_iter().for_each(|root| add_root(&mut all, root));
    Ok(all)
}

/// Appends a root under a name that no other root has, unless it is there already.
fn add_root(roots: &mut Vec<WorkspaceRoot>, mut root: WorkspaceRoot) {
    if roots.iter().any(|known| known.entry == root.entry) {
        return;
    }
    let name = root.name.clone();
    let stem_bytes = name.rfind('.').filter(|_| root.is_file).unwrap_or(name.len());
    let (stem, extension) = name.split_at(stem_bytes);
    let mut number = 1;
    while roots.iter().any(|known| known.name == root.name) {
        number += 1;
        root.name = format!("{stem} ({number}){extension}");
    }
    roots.push(root);
}

/// Names a cell after its first item, or else after its first people.
fn default_label(viewer: &Viewer, cell: &Share) -> Result<String, Failure> {
    if let Some(root) = cell.record.roots.first() {
        return Ok(root.name.clone());
    }
    let mut names = Vec::new();
    for role in [cell.owner()].into_iter().chain(cell.roles()).take(3) {
        names.extend(viewer.holder(role)?.map(|holder| holder.label().to_owned()));
    }
    let mut label = names.join(", ");
    label.truncate(label.floor_char_boundary(limits::SHARE_LABEL_BYTES));
    Ok(label)
}

/// Derives a slug from a label. The suffix is random, because a counter would reveal that other
/// cells have the same label.
fn free_slug(caller: &Caller, label: &str) -> Result<String, Failure> {
    let start = label.chars().take(limits::CELL_NAME_CHARACTERS).collect::<String>();
    let start = folded(&start).replace('ß', "ss");
    let words = start.split(|letter: char| !letter.is_ascii_alphanumeric());
    let stem = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-");
    let stem = if stem.is_empty() { "cell" } else { &stem };
    let slug = format!("{stem}-{}", draw_text(caller, 4));
    let is_taken = caller.view().workspace_by_slug(&slug)?.is_some();
    Ok(if is_taken { slug + &draw_text(caller, 8) } else { slug })
}

/// Creates the folder of an empty cell. It never takes an existing one, which may have files.
async fn create_root(caller: &Caller, label: &str) -> Result<WorkspaceRoot, Failure> {
    let writable = caller.roots::<WriteTree>()?;
    let home = writable
        .iter()
        .map(|proof| proof.subject())
        .find(|place| !place.is_share() && place.home().is_some())
        .ok_or_else(|| bad("you have no personal files; choose a folder for this cell"))?;
    let plain = label.replace(|letter: char| letter == '/' || letter.is_control(), " ");
    let start: String = plain.chars().take(limits::CELL_NAME_CHARACTERS).collect();
    let stem = Some(start.trim_matches([' ', '.'])).filter(|stem| !stem.is_empty());
    let stem = stem.unwrap_or("Cell");
    for number in 1..=limits::NUMBERED_FOLDERS {
        let name = if number == 1 { stem.to_owned() } else { format!("{stem} ({number})") };
        let path = home.path().child(CELLS_FOLDER)?.child(&name)?;
        let request = FolderRequest { recursive: true, ..FolderRequest::default() };
        let context = caller.context().continued();
        match caller.service().create_folder(caller.at(&path)?, request, &context).await {
            Ok(_) => return roots::resolve(caller, &Selected { path, uuid: String::new() }).await,
            Err(failure) if failure.code == ErrorCode::AlreadyExists => {}
            Err(failure) => return Err(failure),
        }
    }
    let why = format!("{CELLS_FOLDER} has too many folders named {stem:?}; choose another label");
    Err(Failure::new(ErrorCode::AlreadyExists, why))
}

/// Returns the members that are new or get more rights. Taking rights away needs no checks.
pub(super) fn widened(was: Option<&Share>, members: &Members) -> Members {
    let mut widened = members.clone();
    widened.retain(|role, rights| {
        was.and_then(|was| was.members.get(role)).is_none_or(|had| *rights & !had != 0)
    });
    widened
}

fn check_members(
    caller: &Caller,
    was: Option<&Share>,
    cell: &Share,
    added: &Members,
) -> Result<(), Failure> {
    match refused_members(caller, was, cell, added)?.into_iter().next() {
        Some(refused) => Err(refused.failure.at(&refused.label)),
        None => Ok(()),
    }
}

fn refused_members(
    caller: &Caller,
    was: Option<&Share>,
    cell: &Share,
    added: &Members,
) -> Result<Vec<RefusedMember>, Failure> {
    roots::check_writable(caller, cell, added.values().fold(0, |all, rights| all | rights))?;
    let viewer = viewer(caller)?;
    let mut refused = Vec::new();
    for (role, rights) in added {
        // Being kept apart from a member does not freeze that member's rights.
        let is_member = was.and_then(|was| was.members.get(role)).is_some_and(|had| *had != 0);
        let holder = if is_member && viewer.is_apart_from(*role)? {
            viewer.view.role_holder(*role)?
        } else {
            viewer.holder(*role)?
        };
        let failure = match &holder {
            None => Failure::not_found("a member"),
            Some(RoleHolder::User(user)) if *rights != 0 && is_kept_out(caller, cell, user)? => {
                forbidden("this person cannot be added here")
            }
            Some(RoleHolder::User(_)) => continue,
            Some(_) if *rights == 0 => bad("choose read or write; only a person can be excluded"),
            Some(RoleHolder::Role(team)) if team.is_team => {
                let Some(why) = teams::refusal(&viewer, cell, team)? else { continue };
                forbidden(why)
            }
            Some(_) => continue,
        };
        let label = holder.map(|holder| holder.label().to_owned()).unwrap_or_default();
        refused.push(RefusedMember { role: *role, label, failure });
    }
    Ok(refused)
}

/// Returns true if denials keep a person out of every root.
fn is_kept_out(caller: &Caller, cell: &Share, user: &UserRecord) -> Result<bool, Failure> {
    for root in &cell.record.roots {
        if !rights::is_denied(caller.view(), user, &roots::target(root))? {
            return Ok(false);
        }
    }
    Ok(!cell.record.roots.is_empty())
}

/// Tells the new members, and the owner if somebody else has added them.
async fn notify(caller: &Caller, cell: &Share, added: &Members) {
    let roles: Vec<RecordId> =
        added.iter().filter(|(_, rights)| **rights != 0).map(|(role, _)| *role).collect();
    if roles.is_empty() {
        return;
    }
    let (service, actor) = (caller.service(), caller.user());
    service.notify(actor, NoticeKind::Shared, &cell.record, &roles).await;
    if actor != cell.owner() {
        service.notify(actor, NoticeKind::ShareChanged, &cell.record, &[cell.owner()]).await;
    }
}

/// Changes only the named members, so concurrent changes do not undo each other.
pub(crate) async fn change_members(
    caller: &Caller,
    cell: &Share,
    put: &Members,
    remove: &[RecordId],
) -> Result<(), Failure> {
    let added = widened(Some(cell), put);
    let widens = added.values().any(|rights| *rights != 0);
    let operation = if widens { ShareOperation::Widen } else { ShareOperation::Manage };
    let mut changed = put.clone();
    changed.extend(remove.iter().map(|role| (*role, 0)));
    let delegated = delegation::as_manager(caller, cell, &changed)?;
    let proof = authorize(caller, delegated.unwrap_or_else(|| operation(cell.id())))?;
    check_members(caller, Some(cell), cell, &added)?;
    let viewer = viewer(caller)?;
    // Only a person can be excluded from a group that is a member.
    for role in remove.iter().filter(|role| !cell.members.contains_key(role)) {
        if !matches!(viewer.holder(*role)?, Some(RoleHolder::User(_))) {
            return Err(Failure::not_found("a member"));
        }
    }
    propose(caller, proof, change(cell, put, remove)).await?;
    notify(caller, cell, &added).await;
    Ok(())
}

/// Takes the caller out of a cell, even if a user group or a team would still give access.
pub(crate) async fn leave(caller: &Caller, cell: &Share) -> Result<(), Failure> {
    let proof = authorize(caller, ShareOperation::Leave(cell.id()))?;
    propose(caller, proof, change(cell, &Members::new(), &[caller.user()])).await.map(|_id| ())
}

fn change(cell: &Share, put: &Members, remove: &[RecordId]) -> workspace_command::What {
    workspace_command::What::ChangeMembers(ChangeMembers {
        workspace: cell.record.id.clone(),
        put: grants_of(put),
        remove: remove.iter().map(|role| id_bytes(role.0)).collect(),
    })
}

/// Works out what a request would do. Administrators can see every cell's details anyway, so they
/// are counted only if they are members.
pub(crate) async fn preview(
    caller: &Caller,
    was: Option<&Share>,
    request: &CellRequest,
    policies: Option<Vec<ResourcePolicy>>,
) -> Result<CellPreview, Failure> {
    let mut cell = draft(caller, was, request).await?;
    let _may_change = authorize(caller, delegation::cell_operation(caller, was, &cell)?)?;
    let refused = refused_members(caller, was, &cell, &widened(was, &cell.members))?;
    for member in &refused {
        cell.members.remove(&member.role);
    }
    if let Some(sent) = policies
        && let Some(changed) = viewer(caller)?.changed_policies(&cell.visibility(), sent)?
    {
        cell.record.policies = changed;
    }
    let items = cell.record.roots.len() + usize::from(was.is_none() && request.with_empty_root);
    let teams = teams::foreign(&viewer(caller)?, &cell)?;
    let mut preview = CellPreview { items, refused, teams, ..CellPreview::default() };
    for id in concerned_people(caller, &cell)? {
        let Some(user) = caller.view().user(id)?.filter(|user| !user.disabled) else { continue };
        let subjects = Subjects::of(caller.view(), &user)?;
        let is_member = id == cell.owner() || cell.has_member(&subjects);
        preview.with_access += usize::from(is_member && !is_kept_out(caller, &cell, &user)?);
        let sees_card = is_member || (!user.admin && cell.allows(&subjects, ObjectAction::Read));
        preview.seeing_card += usize::from(sees_card);
        tokio::task::consume_budget().await;
    }
    Ok(preview)
}

/// Counts the people in a cell, with its owner and those in its teams and groups. Returns `None` if
/// there are more than `most`.
pub(crate) fn count_people(
    caller: &Caller,
    cell: &Share,
    most: usize,
) -> Result<Option<usize>, Failure> {
    let (mut people, mut room) = (BTreeSet::from([cell.owner()]), most);
    for role in cell.roles() {
        if is_short_of_reads() {
            return Ok(None);
        }
        let users = caller.view().users_with_role(role, room + 1)?;
        let Some(left) = room.checked_sub(users.len()) else { return Ok(None) };
        room = left;
        for id in users.into_iter().filter(|id| cell.members.get(id) != Some(&0)) {
            let user = caller.view().user(id)?.filter(|user| !user.disabled);
            if user.is_some_and(|user| role != rights::ROOT_GROUP || is_internal(&user)) {
                people.insert(id);
            }
        }
    }
    Ok(Some(people.len()))
}

/// Returns a bounded set of the people whom the grants and the stored policies could name.
fn concerned_people(caller: &Caller, cell: &Share) -> Result<BTreeSet<RecordId>, Failure> {
    let named = cell.record.policies.iter().map(|row| {
        let id = row.subject.split_once(':').and_then(|(_, id)| id.parse().ok());
        id.unwrap_or(rights::ROOT_GROUP)
    });
    let mut people = BTreeSet::from([cell.owner()]);
    let mut room = limits::PEOPLE_PREVIEWED;
    for role in cell.roles().into_iter().chain(named) {
        let users = caller.view().users_with_role(role, room)?;
        room = room.saturating_sub(users.len());
        people.extend(users);
    }
    Ok(people)
}
