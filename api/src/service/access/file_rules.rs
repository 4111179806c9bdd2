//! Refuses a new rule that withholds reading from a single file. Programs write copies beside a
//! file under names that no list can hold, so such a rule promises what Skep cannot keep.
//!
//! Invariant: a stored rule keeps working, and can be stored again.

mod copy_names;
pub(crate) mod findings;
pub(crate) mod old_copies;
mod stored;

use std::collections::BTreeSet;

use skep_metadata::state::lineage;
use skep_metadata::state::rights::{bits, gate, hiding};
use skep_metadata::wire::meta::v1::{GrantRecord, PolicyGroupRecord};
use skep_placement::ids::EntryId;
use skep_ports::error_code::{ErrorCode, Failure};

use crate::app::Caller;

/// Refuses the change of a grant if it begins to withhold reading from a file.
pub(super) fn check_grant(
    was: &GrantRecord,
    grant: &GrantRecord,
    file: EntryId,
) -> Result<(), Failure> {
    let hiding_rights = |grant: &GrantRecord| {
        let mut rows = grant.at.iter().filter(|row| lineage::are_related(&row.entry, &file.0));
        rows.find(|row| hiding::hides(grant, row)).map(|row| row.rights)
    };
    match hiding_rights(grant).filter(|_| hiding_rights(was).is_none()) {
        None => Ok(()),
        Some(bits::WRITING) => {
            let why = "Action: write alone would hide this file from the role; send read first, \
                       or both as Actions";
            Err(Failure::new(ErrorCode::BadRequest, why))
        }
        Some(_) => Err(refusal().at("NodeID")),
    }
}

/// Refuses a policy group that withholds reading from a file, unless the stored group does so too.
pub(crate) async fn check_policy(
    caller: &Caller,
    group: &PolicyGroupRecord,
) -> Result<(), Failure> {
    let hidden = |group: &PolicyGroupRecord| -> BTreeSet<EntryId> {
        group.rules.iter().flat_map(|rule| gate::entries_hidden_by(group, rule)).collect()
    };
    let stored = caller.view().policy_group(&group.uuid)?.unwrap_or_default();
    let new = &hidden(group) - &hidden(&stored);
    for entry in new {
        let id = entry.to_string();
        if caller.service().locate_anywhere(caller.view(), &id, caller.context()).await?.is_file {
            return Err(refusal().at(&format!("acl:{id}")));
        }
    }
    Ok(())
}

fn refusal() -> Failure {
    let why = "a rule that withholds reading needs a folder, because the copies that programs \
               write beside a file would stay open; restrict a new folder and move the file into \
               it, or send EvenOnFile to accept that risk";
    Failure::new(ErrorCode::BadRequest, why)
}
