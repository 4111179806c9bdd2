//! Some security rules test a file's properties. This module checks them for files that a command
//! affects without looking them up: files that it creates or gives another time, and files inside a
//! folder that it moves or deletes.
//!
//! Invariant: a caller cannot bypass such a rule by operating on a parent folder. If the folder is
//! too large to inspect, the command is refused.

use skep_placement::ids::EntryId;

use super::{Sight, Trail};
use crate::keys::CurrentKey;
use crate::state::files::path::{self, Located};
use crate::state::rejection::{Stop, refuse};
use crate::state::rights::bits;
use crate::state::transaction::Transaction;
use crate::state::{lineage, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{CurrentRecord, EntryKind, EntryProperty, RejectionCode};

/// Rejects the command if a rule forbids uploading the file `arrived`. The command has just written
/// that file, or has brought it in from the place `from`.
pub(crate) fn check_arrival(
    transaction: &Transaction<'_>,
    arrived: &Located,
    from: Option<&Located>,
) -> Result<(), Stop> {
    let sight = transaction.sight();
    let Some((_, name)) = arrived.place.as_ref().filter(|_| sight.has_entry_rule_on(bits::ADD))
    else {
        return Ok(());
    };
    let mut tests =
        sight.reach.iter().flat_map(|reach| &reach.entry_rules).flat_map(|of| &of.tests);
    // If a folder is only renamed, its files need checking only for rules that test paths.
    let may_differ_below = arrived.is_folder()
        && (from.is_none_or(|from| from.chain != arrived.chain)
            || tests.any(|test| test.property() == EntryProperty::Path));
    if sight.denied_by_rules(&sight.trail(arrived)?, name, &arrived.current)? & bits::ADD != 0
        || (may_differ_below && is_denied_below(transaction, arrived, bits::ADD)?)
    {
        let detail = "a security policy does not allow you to store such a file here";
        return Err(refuse(RejectionCode::Forbidden, detail));
    }
    Ok(())
}

/// Rejects a new modification time for a file if that would lift a ban on downloading it.
pub(crate) fn check_new_time(
    transaction: &Transaction<'_>,
    file: &Located,
    mtime: u64,
) -> Result<(), Stop> {
    let sight = transaction.sight();
    let Some((_, name)) = file.place.as_ref().filter(|_| sight.has_entry_rule_on(bits::DOWNLOAD))
    else {
        return Ok(());
    };
    let (trail, dated) = (sight.trail(file)?, CurrentRecord { mtime, ..file.current.clone() });
    let lifted = sight.denied_by_rules(&trail, name, &file.current)?
        & !sight.denied_by_rules(&trail, name, &dated)?;
    if lifted & bits::DOWNLOAD != 0 {
        return Err(refuse(RejectionCode::Forbidden, "this needs the right to download"));
    }
    Ok(())
}

/// Returns true if a rule takes one of these rights away from a file below `folder`.
pub(super) fn is_denied_below(
    transaction: &Transaction<'_>,
    folder: &Located,
    needs: u32,
) -> Result<bool, Stop> {
    let sight = transaction.sight();
    if !sight.has_entry_rule_on(needs) {
        return Ok(false);
    }
    let trail = sight.trail(folder)?;
    if !may_apply_below(&sight, folder.entry, &trail, needs)? {
        return Ok(false);
    }
    let mut open = vec![(folder.entry, trail)];
    while let Some((folder, trail)) = open.pop() {
        for row in read::rows::<CurrentKey>(sight.state, &[&folder], Direction::Forward) {
            let (key, current) = row?;
            transaction.count_inspection()?;
            let member = sight.member(&trail, &key.name.0, &current)?;
            let is_folder = current.kind() == EntryKind::Folder;
            if (is_folder || !member.allows(needs))
                && sight.denied_by_rules(&member, &key.name.0, &current)? & needs != 0
            {
                return Ok(true);
            }
            if is_folder {
                open.push((
                    read::stored_id(&current.entry, "an entry id")?,
                    member.kept(sight.state),
                ));
            }
        }
    }
    Ok(false)
}

/// Returns false if no rule that removes one of these rights can apply below the folder, because
/// they all concern other parts of the tree.
fn may_apply_below(
    sight: &Sight<'_>,
    folder: EntryId,
    trail: &Trail,
    needs: u32,
) -> Result<bool, StateError> {
    let rules = sight.reach.into_iter().flat_map(|reach| &reach.entry_rules);
    for rule in rules.filter(|rule| rule.denied & needs != 0) {
        // Any rule may apply in a recycle bin, because a bin can hold files from anywhere.
        if trail.is_within(&rule.within) || trail.is_bin() {
            return Ok(true);
        }
        let Ok(within) = EntryId::try_from(rule.within.as_ref()) else { continue };
        for entry in lineage::index::below(sight.state, within, |it| it == folder)? {
            if path::locate(sight.state, entry?)?.is_some_and(|it| it.is_within(folder)) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}
