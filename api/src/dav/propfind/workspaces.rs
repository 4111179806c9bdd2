//! The list of a user's workspaces and cells, as a folder.
//!
//! Invariant: a workspace is left out only if it is hidden or gone, never because it is
//! unavailable. A sync client would delete its local copy. For the same reason, a desktop gets a
//! [stub](crate::service::desktops) of one that it has seen before.

use std::sync::Arc;

use futures_util::future::try_join_all;
use skep_placement::chunk::FileHasher;
use skep_ports::error_code::Failure;

use super::PropertyWriter;
use super::members::ListedEntry;
use crate::app::Caller;
use crate::dav::owncloud::WorkspaceAccess;
use crate::exchange::digest::hex;
use crate::service::desktops::workspaces::{open_top, show};
use crate::service::paths::user_path::UserPath;

/// The number of workspaces that are read at the same time.
const AT_ONCE: usize = 16;

/// Returns the workspaces as the system group knows them, without asking any datasource.
pub(in crate::dav) fn named(caller: &Caller) -> Result<Vec<ListedEntry>, Failure> {
    let items = caller.seen_workspaces()?.into_iter().map(|seen| {
        let mut item = ListedEntry::folder(UserPath::default().child(&seen.record.slug)?);
        (item.entry.mtime, item.entry.changed_at) =
            (seen.record.changed_at, seen.record.changed_at);
        Ok(item)
    });
    items.collect()
}

/// Returns the list itself, followed by the workspaces with their ETags and sizes.
pub(super) async fn described(
    caller: &Caller,
    writer: &PropertyWriter,
) -> Result<Vec<ListedEntry>, Failure> {
    let (all, mut items) = (named(caller)?, Vec::new());
    for some in all.chunks(AT_ONCE) {
        let (caller, mut reads) = (caller.continued(), Vec::new());
        for item in some {
            reads.push(describe(&caller, writer, item));
        }
        items.extend(try_join_all(reads).await?.into_iter().flatten());
    }
    if writer.shows_stubs(caller) {
        Box::pin(adjust_for_desktop(caller, &mut items)).await?;
    }
    let mut list = summary(&items);
    list.around.access = Some(Arc::new(WorkspaceAccess::of_list(caller)?));
    items.insert(0, list);
    Ok(items)
}

async fn describe(
    caller: &Caller,
    writer: &PropertyWriter,
    item: &ListedEntry,
) -> Result<Option<ListedEntry>, Failure> {
    let Some(mut entry) = open_top(caller, &item.path).await? else { return Ok(None) };
    entry.mtime = entry.mtime.max(item.entry.mtime);
    writer.listed(caller, &item.path, entry).await.map(Some)
}

/// Adds the stubs, and removes the cells whose folders the desktop would get twice.
async fn adjust_for_desktop(caller: &Caller, items: &mut Vec<ListedEntry>) -> Result<(), Failure> {
    let mut open = Vec::new();
    for slug in items.iter().filter_map(|item| item.path.slug()) {
        open.extend(caller.view().shared_workspace_by_slug(slug)?);
    }
    let list = show(caller, open).await?;
    items.retain(|item| item.path.slug().is_none_or(|slug| !list.twins.contains(slug)));
    for stub in list.stubs {
        let access = Arc::new(WorkspaceAccess::of_stub(caller, stub.id.clone()));
        let path = UserPath::default().child(&stub.slug)?;
        let mut item = ListedEntry::stub(path, stub.id.clone(), Some(access));
        if let Some(home) = caller.sync_folder().home() {
            let named = caller.sync_folder().workspace(&stub.id).filter(|it| it.id != home.id);
            let Some(named) = named else { continue };
            item.around.shown_as = Some(UserPath::default().child(&named.name)?);
        }
        items.push(item);
    }
    Ok(())
}

/// Describes the list. Its ETag changes with that of any workspace, and with the rights there.
fn summary(workspaces: &[ListedEntry]) -> ListedEntry {
    let (mut list, mut hasher) = (ListedEntry::folder(UserPath::default()), FileHasher::new());
    for ListedEntry { path, entry, around } in workspaces {
        let rights = around.access.as_ref().map(|access| access.etag(entry));
        hasher.update(format!("{path}/{}/", rights.as_ref().unwrap_or(&entry.etag)).as_bytes());
        list.entry.size = list.entry.size.saturating_add(entry.size);
        list.entry.mtime = list.entry.mtime.max(entry.mtime);
        // Workspaces can share their disks, so their free space does not add up.
        if let Some(usage) = around.usage {
            let all = list.around.usage.get_or_insert_default();
            all.available = all.available.max(usage.available);
        }
    }
    if let Some(all) = &mut list.around.usage {
        all.used = list.entry.size;
    }
    list.entry.etag = hex(&hasher.hash()[..16]);
    list
}
