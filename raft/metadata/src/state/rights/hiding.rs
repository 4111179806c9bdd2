//! Questions about the rules that withhold reading. Such a rule should name a folder, because
//! programs write copies beside a file under names that no list can hold.

use std::collections::BTreeSet;

use super::layers::Evaluation;
use super::{Facts, Principal, Target, bits, by_entry, cache};
use crate::keys::GrantKey;
pub use crate::state::files::editor_copy::originals;
use crate::state::indexes::derived::GrantEffect;
use crate::state::read;
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::wire::meta::v1::{EntryRights, GrantRecord, UserRecord};

/// Returns true if a row can withhold reading from its entry alone. The policy group of a grant
/// with a rule for the whole workspace limits the entry's surroundings too.
#[must_use]
pub fn hides(grant: &GrantRecord, row: &EntryRights) -> bool {
    row.rights & bits::READING != bits::READING
        || (!grant.policy_group.is_empty() && bits::of_grant(grant).is_none())
}

/// Returns the grants and denials that have a row on an entry of this one's lineage.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn grants_naming(view: &SystemView, entry: &[u8]) -> Result<Vec<GrantRecord>, StateError> {
    let mut named = BTreeSet::new();
    for effect in [GrantEffect::Withholds, GrantEffect::Gives] {
        for row in by_entry::rows_naming(view, effect, entry)? {
            named.insert(row.map(|row| (row.role, row.workspace))?);
        }
    }
    let grant = |(user, workspace)| read::expect(view.state(), &GrantKey { user, workspace });
    named.into_iter().map(grant).collect()
}

/// Returns true if a user may read and change a file through any workspace or cell, at least in
/// some requests. It authorizes nothing.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn may_edit(
    view: &SystemView,
    user: UserRecord,
    now_micros: u64,
    file: &Target,
) -> Result<bool, StateError> {
    let principal = Principal::User(user.into());
    let facts = Facts { now_micros, ..Facts::default() };
    let mut evaluation = Evaluation::new(view, &principal, &[], &facts)?;
    evaluation.facts = None;
    let whole = view.whole_of(file.datasource)?;
    // A freeze hides who could write.
    let is_frozen = cache::is_frozen(view, whole.0)?;
    let needs = if is_frozen { bits::READ } else { bits::READ | bits::CHANGE };
    let mut ways = BTreeSet::new();
    for entry in &file.chain {
        ways.extend(view.workspaces_at(whole, *entry)?);
        ways.extend(view.workspaces_at(file.datasource, *entry)?);
    }
    for way in ways {
        let workspace = view.workspace(way)?.unwrap_or_default();
        if evaluation.rights_on(&workspace, file, None)?.0 & needs == needs {
            return Ok(true);
        }
    }
    Ok(false)
}
