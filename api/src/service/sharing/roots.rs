//! Turns the entries that a user selects into the roots of a share, and finds them again.

use std::collections::BTreeMap;

use skep_metadata::state::rights::{self, Target, bits};
use skep_metadata::wire::meta::v1::{
    Entry, LocateAnswer, WorkspaceRecord, WorkspaceRoot, WorkspaceScope,
};
use skep_placement::ids::{DatasourceId, EntryId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};

use super::{Share, bad, forbidden, no_share};
use crate::app::Caller;
use crate::auth::rights::ReadTree;
use crate::request::context::RequestContext;
use crate::service::files::tree::{StatRequest, entry_id, is_folder};
use crate::service::objects::read_only;
use crate::service::paths::by_id::{place_of_text, place_of_uuid};
use crate::service::paths::place::{Place, is_in_closed_home, moving_home};
use crate::service::paths::user_path::UserPath;
use crate::service::people::identity::record_id;
use crate::service::{Service, id_bytes};

/// An entry that a client names by id, by path or by both.
#[derive(Clone, Debug, Default)]
pub(crate) struct Selected {
    pub(crate) uuid: String,
    pub(crate) path: UserPath,
}

impl Selected {
    /// Refuses a path that names another entry than the id. A path that names nothing is only
    /// outdated.
    pub(super) async fn check_path(&self, caller: &Caller) -> Result<(), Failure> {
        let (Ok(id), Ok(place)) = (self.uuid.parse::<EntryId>(), caller.place(self.path.clone()))
        else {
            return Ok(());
        };
        // A revocation must work while a datasource is down, so a failed look-up refuses nothing.
        match stat(caller, &place).await {
            Ok(there) if entry_id(&there) != id && place.id().0 != id.0 => Err(bad(format!(
                "RootNodes: {} is not the item {id}; send either Path or Uuid",
                self.path
            ))),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    /// Returns true if the selection names this root by its id.
    pub(super) fn is(&self, root: &WorkspaceRoot) -> bool {
        self.uuid.parse().is_ok_and(|id: RecordId| id == record_id(&root.entry))
    }
}

/// Builds a root. Its parent workspace is the one in the path, or else the one in which the caller
/// has the most rights, or else the first by slug.
pub(super) async fn resolve(
    caller: &Caller,
    selected: &Selected,
) -> Result<WorkspaceRoot, Failure> {
    let caller = &caller.continued();
    selected.check_path(caller).await?;
    let place = match selected.uuid.as_str() {
        "" => caller.place(selected.path.clone())?,
        uuid => place_of_text(caller, uuid).await?,
    };
    let (shown, datasource) = (place.path().to_string(), place.datasource());
    let entry = stat(caller, &place).await?;
    if place.instant() != 0 {
        return Err(bad(format!("{shown}: a past state cannot be shared")));
    }
    let located = caller.service().located(datasource, entry_id(&entry), caller.context()).await?;
    let found = located.ok_or_else(|| Failure::not_found(&shown))?;
    if found.is_of_bin() {
        return Err(bad(format!("{shown}: restore it from the recycle bin first")));
    }
    let above: Vec<_> = found.ancestors.iter().map(|id| entry_of(id)).collect();
    let names = found.names;
    let mut ways = Vec::new();
    for proof in caller.roots::<ReadTree>()? {
        let parent = proof.subject();
        if parent.is_share() || parent.datasource() != datasource {
            continue;
        }
        let from_root = match parent.home() {
            Some(_) => entry_id(&stat(caller, parent).await?),
            None => entry_of(&parent.root_record().entry),
        };
        // The root folder of a workspace cannot be shared, because it contains the recycle bin.
        if !above.contains(&from_root) {
            continue;
        }
        let root = WorkspaceRoot {
            datasource: datasource.0,
            entry: entry.entry.clone(),
            name: names.last().cloned().unwrap_or_default(),
            from_workspace: id_bytes(parent.id().0),
            from_root: id_bytes(from_root.0),
            above: above.iter().map(|folder| id_bytes(folder.0)).collect(),
            is_file: !is_folder(&entry),
            ..WorkspaceRoot::default()
        };
        let rights = rights_to_pass_on(caller, &root)?;
        if rights & bits::READING == bits::READING {
            let slug = parent.workspace().slug.clone();
            ways.push(((selected.path.slug() != Some(&slug), rights.count_zeros(), slug), root));
        }
    }
    ways.into_iter().min_by(|one, other| one.0.cmp(&other.0)).map(|way| way.1).ok_or_else(|| {
        forbidden(format!(
            "{shown}: you can share only items inside a workspace from which you may download \
             them; the items of a cell are shared by its owner"
        ))
    })
}

/// Dates the roots whose history begins now just after the last change in their datasource. Other
/// changes of a share ask no datasource, so that a revocation works while one is down.
pub(super) async fn dated(
    caller: &Caller,
    mut share: WorkspaceRecord,
) -> Result<WorkspaceRecord, Failure> {
    let old_end = caller.view().workspace(record_id(&share.id))?.map_or(0, |was| was.access_end);
    let may_reopen =
        share.link.is_none() && old_end != 0 && !(1..=old_end).contains(&share.access_end);
    let mut stamps = BTreeMap::new();
    for root in share.roots.iter_mut().filter(|root| may_reopen || root.shared_at == 0) {
        let datasource = DatasourceId(root.datasource);
        let last = match stamps.get(&datasource) {
            Some(last) => *last,
            None => caller.service().last_stamp(datasource).await?,
        };
        stamps.insert(datasource, last);
        root.shared_at = last + 1;
    }
    Ok(share)
}

/// Returns the paths of the first few roots that the caller is adding, for the audit log.
pub(super) async fn new_paths(
    caller: &Caller,
    share: &WorkspaceRecord,
) -> Result<Vec<String>, Failure> {
    const PATHS_MAX: usize = 16;
    let mut paths = Vec::new();
    for root in &share.roots {
        if root.shared_at == 0
            && paths.len() < PATHS_MAX
            && let Some(place) = in_parent(&caller.continued(), root).await?
        {
            paths.push(place.path().to_string());
        }
    }
    Ok(paths)
}

/// Returns the rights that the caller could pass on by sharing a root.
fn rights_to_pass_on(caller: &Caller, root: &WorkspaceRoot) -> Result<u32, Failure> {
    let cell = trial_cell(caller.service(), caller.user(), root);
    Ok(rights::rights_on(caller.view(), caller.identity(), caller.facts(), &cell, &target(root))?)
}

/// Builds a trial cell that is never stored. Evaluating the owner's rights in it shows which rights
/// a real share would pass on.
pub(super) fn trial_cell(
    service: &Service,
    owner: RecordId,
    root: &WorkspaceRoot,
) -> WorkspaceRecord {
    WorkspaceRecord {
        id: id_bytes(service.draw_id()),
        scope: WorkspaceScope::Room.into(),
        owner: id_bytes(owner.0),
        roots: vec![root.clone()],
        ..WorkspaceRecord::default()
    }
}

/// Refuses a share that grants write access if its owner may not write to one of the roots.
pub(super) fn check_writable(caller: &Caller, share: &Share, wanted: u32) -> Result<(), Failure> {
    let wanted = wanted & bits::WRITING;
    let is_versioned = |root: &WorkspaceRoot| read_only::covers(caller.view(), &share.record, root);
    if wanted != 0 && share.is_link() && share.record.roots.iter().any(is_versioned) {
        return Err(forbidden("only S3 can change a versioned bucket, so a link takes no uploads"));
    }
    if wanted == 0 || share.owner() != caller.user() {
        return Ok(());
    }
    for root in &share.record.roots {
        if rights_to_pass_on(caller, root)? & wanted == 0 {
            let name = &root.name;
            return Err(forbidden(format!(
                "{name}: you cannot grant write access, because you lack it yourself"
            )));
        }
    }
    Ok(())
}

/// Returns a root with the folders that were above it when it was shared.
pub(super) fn target(root: &WorkspaceRoot) -> Target {
    let chain = root.above.iter().chain([&root.entry]).map(|id| entry_of(id)).collect();
    Target { datasource: DatasourceId(root.datasource), chain, names: Vec::new() }
}

/// Returns each root as the caller sees it, or `None` if the caller cannot open it. Only the owner
/// learns where the roots of a cell are located.
pub(crate) async fn seen_by(
    caller: &Caller,
    share: &Share,
) -> Result<Vec<Option<(Place, Entry)>>, Failure> {
    let mut seen = Vec::new();
    for root in &share.record.roots {
        seen.push(match open(&caller.continued(), share, root).await {
            Ok(found) => Some(found),
            Err(failure) if matches!(failure.code, ErrorCode::NotFound | ErrorCode::Forbidden) => {
                None
            }
            Err(failure) => return Err(failure),
        });
    }
    Ok(seen)
}

async fn open(
    caller: &Caller,
    share: &Share,
    root: &WorkspaceRoot,
) -> Result<(Place, Entry), Failure> {
    let place = if share.owner() == caller.user() {
        in_parent(caller, root).await?
    } else if share.is_link() {
        Some(place_of_uuid(caller, entry_of(&root.entry)).await?)
    } else {
        let places = Place::roots_of(caller.view(), caller.who(), share.record.clone())?;
        places.into_iter().find(|place| place.root_record().entry == root.entry)
    };
    // Moves can make a path far longer than any request may name.
    let can_be_named =
        |place: &Place| place.path().to_string().len() <= 2 * crate::limits::PATH_BYTES;
    let place = place.filter(can_be_named).ok_or_else(no_share)?;
    let entry = stat(caller, &place).await?;
    if entry.entry == root.entry { Ok((place, entry)) } else { Err(no_share()) }
}

/// Locates a root of a share. Returns `None` if the share has lost it.
///
/// Public: its callers check the rights on what it finds.
///
/// # Errors
/// [`ErrorCode::Unavailable`] if it is missing because it moves to another part with its home.
pub(crate) async fn located(
    service: &Service,
    share: &WorkspaceRecord,
    root: &WorkspaceRoot,
    context: &RequestContext,
) -> Result<Option<LocateAnswer>, Failure> {
    let datasource = DatasourceId(root.datasource);
    if let Some(found) = service.located(datasource, entry_of(&root.entry), context).await? {
        return Ok(found.is_open_to_share(root.shared_at).then_some(found));
    }
    // A view from after that answer has the closing, or else the share has followed already.
    let view = service.metadata().system(context.deadline()).await?;
    let is_closed =
        view.shared_datasource(datasource)?.is_some_and(|it| is_in_closed_home(root, &it));
    let present = view.shared_workspace(record_id(&share.id))?;
    let has_followed = present.is_some_and(|it| it.roots.iter().all(|it| it.entry != root.entry));
    if is_closed || has_followed { Err(moving_home()) } else { Ok(None) }
}

/// Returns the present place of a root in its parent workspace.
pub(super) async fn in_parent(
    caller: &Caller,
    root: &WorkspaceRoot,
) -> Result<Option<Place>, Failure> {
    let (datasource, entry) = (DatasourceId(root.datasource), entry_of(&root.entry));
    let located = caller.service().locate(datasource, entry, caller.context()).await?;
    let parent = caller.view().workspace(record_id(&root.from_workspace))?;
    let Some(((names, above), parent)) = located.zip(parent) else { return Ok(None) };
    let depth = above.iter().position(|folder| *folder == entry_of(&root.from_root));
    let mut tops = Place::roots_of(caller.view(), caller.who(), parent)?;
    tops.retain(|top| top.datasource() == datasource);
    let common = tops.iter().find(|top| top.root_record().entry == root.from_root);
    let top = common.or_else(|| tops.iter().find(|top| top.home().is_some()));
    let Some((top, below)) = top.zip(depth.and_then(|depth| names.get(depth..))) else {
        return Ok(None);
    };
    Ok(Some(top.with_path(top.path().descendant(below)?)))
}

pub(super) async fn stat(caller: &Caller, place: &Place) -> Result<Entry, Failure> {
    let proof = caller.authorize(place.clone())?;
    caller.service().stat(proof, StatRequest::default(), caller.context()).await
}

pub(super) fn entry_of(id: &[u8]) -> EntryId {
    EntryId::try_from(id).unwrap_or_default()
}
