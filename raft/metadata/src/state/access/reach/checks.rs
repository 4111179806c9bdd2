//! The checks that commands make against their *reach*: the caller's rights on every entry.
//!
//! Invariants: a rejection never names an entry that the caller may not read. Nothing is deleted
//! permanently through a share.

use bytes::Bytes;
use skep_placement::ids::EntryId;

use super::file_checks::is_denied_below;
use super::{BIN, origin};
use crate::keys::CurrentKey;
use crate::state::access::root;
use crate::state::files::path::{self, Located};
use crate::state::files::tree;
use crate::state::past::bin_role;
use crate::state::rejection::{Stop, refuse};
use crate::state::rights::bits;
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::Direction;
use crate::wire::meta::v1::{Done, EntryKind, EntryPath, Reach, RejectionCode, Restrictions};

/// Resolves a command's path. Rejects the command if the entry is missing or hidden.
pub(crate) fn existing(
    transaction: &Transaction<'_>,
    path: Option<&EntryPath>,
) -> Result<Located, Stop> {
    let (base, names) = path::checked(path)?;
    transaction.sight().look_up(base, names, bits::READ)?.required(base, names)
}

/// Resolves a command's path. Returns `None` if the entry or an intermediate folder is missing or
/// hidden. Rejects a path that passes through a file.
pub(crate) fn find(
    transaction: &Transaction<'_>,
    path: Option<&EntryPath>,
) -> Result<Option<Located>, Stop> {
    let (base, names) = path::checked(path)?;
    let sight = transaction.sight();
    match sight.look_up(base, names, bits::ALL)? {
        path::Lookup::Missing { .. } => Ok(None),
        path::Lookup::Found(located) => Ok(sight.shows(&located)?.then_some(located)),
        failed @ (path::Lookup::NoBase | path::Lookup::NotAFolder { .. }) => {
            failed.required(base, names).map(Some)
        }
    }
}

/// Rejects the command unless the caller has all of these rights on an entry.
pub(crate) fn check(
    transaction: &Transaction<'_>,
    located: &Located,
    needs: u32,
) -> Result<(), Stop> {
    let trail = transaction.sight().trail(located)?;
    if trail.allows(needs) {
        return Ok(());
    }
    if !trail.allows(bits::READ) {
        return Err(refuse(RejectionCode::NotFound, "there is no such entry"));
    }
    let missing = bits::names(needs & !trail.rights).join(" and ");
    Err(forbidden(format!("this needs the right to {missing}")))
}

/// Rejects the command unless the caller has these rights on everything below a folder. `verb`
/// completes the message "something in it may not be …".
pub(crate) fn check_below(
    transaction: &Transaction<'_>,
    folder: &Located,
    needs: u32,
    verb: &str,
) -> Result<(), Stop> {
    let sight = transaction.sight();
    if sight.reach.is_none() || !folder.is_folder() || is_detached(folder) {
        return Ok(());
    }
    let refusal = || forbidden(format!("something in it may not be {verb}"));
    if is_denied_below(transaction, folder, needs)? || sight.withholds_below(folder.entry, needs)? {
        return Err(refusal());
    }
    let has_rows = sight.rows_without(needs).next().is_some();
    // Rights on the entries in a recycle bin also depend on when and where they were deleted.
    if (has_rows || sight.since() != 0) && is_bin(sight, folder)? {
        let trail = sight.trail(folder)?;
        let members = read::rows::<CurrentKey>(sight.state, &[&folder.entry], Direction::Forward);
        for (count, row) in (0..).zip(members) {
            let (key, current) = row?;
            if count == limits::ENTRIES_TOUCHED_MAX {
                let detail = "this recycle bin is too large to check; select its entries instead";
                return Err(refuse(RejectionCode::LimitReached, detail));
            }
            if !sight.member(&trail, &key.name.0, &current)?.allows(needs) {
                return Err(refusal());
            }
        }
    }
    Ok(())
}

/// Checks that the caller may delete, move or replace an entry and its descendants.
pub(crate) fn check_removal(transaction: &Transaction<'_>, located: &Located) -> Result<(), Stop> {
    let Some(reach) = transaction.sight().reach else { return Ok(()) };
    check(transaction, located, bits::READ | bits::REMOVE)?;
    if reach.share_root == located.entry.0.as_slice() {
        return Err(forbidden("the root of a share cannot be removed through the share"));
    }
    check_below(transaction, located, bits::READ | bits::REMOVE, "deleted")
}

/// Checks that the caller may permanently delete an entry or one of its versions.
pub(crate) fn check_destruction(
    transaction: &Transaction<'_>,
    located: &Located,
) -> Result<(), Stop> {
    let is_shared = transaction.sight().reach.is_some_and(|reach| !reach.share_root.is_empty());
    if is_shared && !is_detached(located) {
        return Err(forbidden("nothing can be deleted permanently through a share"));
    }
    check(transaction, located, bits::REMOVE)?;
    check_bins_below(transaction, located, bits::READ | bits::REMOVE, "deleted")
}

/// Like [`check_below`], for the entries of all recycle bins below a folder. Looking for restricted
/// folders is not enough, because the one that an entry was deleted from may since have moved.
fn check_bins_below(
    transaction: &Transaction<'_>,
    located: &Located,
    needs: u32,
    verb: &str,
) -> Result<(), Stop> {
    let sight = transaction.sight();
    let is_restricted = sight.rows_without(needs).next().is_some()
        || sight.has_entry_rule_on(needs)
        || (located.is_folder() && sight.moved_past(located.entry)?.is_some());
    if !is_restricted || !located.is_folder() || is_detached(located) {
        return Ok(());
    }
    let mut open = vec![(located.entry, sight.trail(located)?)];
    while let Some((folder, trail)) = open.pop() {
        if !origin::may_be_below(transaction, folder)? {
            continue;
        }
        for row in read::rows::<CurrentKey>(sight.state, &[&folder], Direction::Forward) {
            let (key, current) = row?;
            transaction.count_inspection()?;
            let member = sight.member(&trail, &key.name.0, &current)?;
            if !member.allows(needs) {
                return Err(forbidden(format!("something in it may not be {verb}")));
            }
            if current.kind() == EntryKind::Folder {
                open.push((
                    read::stored_id(&current.entry, "an entry id")?,
                    member.kept(sight.state),
                ));
            }
        }
    }
    Ok(())
}

/// Rejects moving `source` to `name` in `folder` if that would reveal more of it to the caller.
pub(crate) fn check_move(
    transaction: &mut Transaction<'_>,
    source: &Located,
    folder: &Located,
    name: &str,
) -> Result<(), Stop> {
    if is_detached(source) {
        return Ok(());
    }
    check_no_grant_enters_share(transaction, source)?;
    let Some(reach) = transaction.source_sight().reach else { return Ok(()) };
    // Refuse to move an entry out of a share. In their own workspace, a member could delete it
    // permanently, with all its old versions.
    if EntryId::try_from(reach.share_root.as_ref()).is_ok_and(|root| !folder.is_within(root)) {
        return Err(forbidden("entries cannot be moved out of a share; copy them instead"));
    }
    // A restricted caller may not even restore a deleted bin, which can hold hidden entries.
    bin_role::check_movable(transaction.state(), source)?;
    let sight = transaction.sight();
    let in_present = |reach: &Reach| Reach { past: None, ..reach.clone() };
    let is_same_reach =
        sight.reach == Some(reach) || sight.reach.map(in_present) == Some(in_present(reach));
    let leaves_workspace = !is_same_reach || is_detached(folder);
    let there = sight.member(&sight.trail(folder)?, name, &source.current)?;
    let here = sight.trail(source)?;
    let may_download = there.allows(bits::DOWNLOAD) || sight.lifts_download_ban(&here, &there);
    let Restrictions { unshared, granted, .. } = transaction.restrictions();
    let (mut enters_workspace, mut may_lift_ban) = (false, false);
    for entered in folder.chain_with_self().into_iter().filter(|it| !source.is_within(*it)) {
        let mark = root::mark_on(sight.state, entered)?;
        enters_workspace |= mark.is_some();
        // A grant may apply in an overlapping workspace, which has no ban on downloads.
        may_lift_ban |= lists(granted, entered);
        // A folder that this command has created has no shares.
        may_lift_ban |= !lists(unshared, entered)
            && tree::by_id(transaction, entered)?.1.created_at != transaction.stamp();
        // Through such a folder, the member could reach the entry without the limits of the share.
        if !reach.share_root.is_empty() {
            let detail = "this folder can also be reached outside the share; copy into it instead";
            if let Some(mark) = mark {
                return Err(root::held(&mark, RejectionCode::Forbidden, detail.to_owned()));
            } else if lists(granted, entered) {
                return Err(forbidden(detail));
            }
        }
    }
    transaction.as_source(|transaction| {
        if may_download || leaves_workspace || may_lift_ban {
            check(transaction, source, bits::DOWNLOAD)?;
        }
        // A grant's restrictions on entries below the folder do not apply in another workspace.
        if leaves_workspace || may_lift_ban {
            check_below(transaction, source, bits::DOWNLOAD, "downloaded")?;
        }
        // Neither do those on deleted entries. A detached folder is in no workspace.
        if leaves_workspace && !is_detached(folder) {
            check_bins_below(transaction, source, bits::READING, "downloaded")?;
        } else if enters_workspace {
            check_bins_below(transaction, source, bits::READ, "read")?;
        }
        Ok(())
    })
}

/// Rejects bringing an entry into a share if it is or contains a workspace root, or an entry on
/// which the caller has a grant. Either would open whatever others put there, even after the caller
/// has left the share.
fn check_no_grant_enters_share(
    transaction: &Transaction<'_>,
    source: &Located,
) -> Result<(), Stop> {
    let root = transaction.sight().reach.map(|reach| EntryId::try_from(reach.share_root.as_ref()));
    if !matches!(root, Some(Ok(root)) if !source.is_within(root)) {
        return Ok(());
    }
    if let Some((mark, _)) = root::first_within(transaction.state(), source)? {
        let detail = "the root of a workspace cannot be moved into a share".to_owned();
        return Err(root::held(&mark, RejectionCode::Forbidden, detail));
    }
    for granted in &transaction.restrictions().granted {
        if let Ok(entry) = EntryId::try_from(granted.as_ref())
            && path::locate(transaction.state(), entry)?
                .is_some_and(|it| it.is_within(source.entry))
        {
            let detail = "an entry with a grant of its own cannot be moved into a share; copy it";
            return Err(forbidden(detail));
        }
    }
    Ok(())
}

/// Returns true if a sorted list of ids has an entry.
fn lists(sorted: &[Bytes], entry: EntryId) -> bool {
    sorted.binary_search_by(|id| id.as_ref().cmp(entry.0.as_slice())).is_ok()
}

/// Removes the folder totals from a command's result if they could include hidden entries.
pub(crate) fn hide_totals(transaction: &Transaction<'_>, mut done: Done) -> Done {
    if let Some(entry) = &mut done.entry {
        transaction.sight().hide_totals(entry);
    }
    done
}

fn is_bin(sight: super::Sight<'_>, located: &Located) -> Result<bool, Stop> {
    let may_be = located.place.as_ref().is_some_and(|(_, name)| name.starts_with(BIN));
    Ok(may_be && located.is_folder() && sight.trail(located)?.is_bin())
}

fn is_detached(located: &Located) -> bool {
    !located.is_within(EntryId::ROOT)
}

fn forbidden(detail: impl Into<String>) -> Stop {
    refuse(RejectionCode::Forbidden, detail)
}
