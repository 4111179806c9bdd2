//! Lets a caller browse to an inner entry through folders that the caller may not read.
//!
//! Invariant: such a folder reveals only its name and the child that leads to the entry. The caller
//! gets no rights on it. Only the caller's own grants make folders visible like this, so a token
//! never reveals the folders above its scope, except in the keys that S3 lists.

use std::collections::BTreeSet;

use skep_placement::ids::EntryId;

use super::{Sight, judge};
use crate::state::files::path::{self, Located, Lookup};
use crate::state::rights::bits;
use crate::store::StateError;
use crate::wire::meta::v1::{EntryPath, ReadPurpose};

impl Sight<'_> {
    /// Returns the folders that lead to the inner entries which the caller was granted.
    pub(crate) fn ways(&self) -> Result<BTreeSet<EntryId>, StateError> {
        let mut ways = BTreeSet::new();
        let reach = self.reach.filter(|reach| reach.purpose() == ReadPurpose::Browse);
        let Some((own, others)) = reach.and_then(|reach| reach.layers.split_first()) else {
            return Ok(ways);
        };
        for row in own.at.iter().filter(|row| row.rights & bits::READ != 0) {
            let Ok(entry) = EntryId::try_from(row.entry.as_ref()) else { continue };
            let Some(granted) = path::locate(self.state, entry)? else { continue };
            let mut chain = if self.shows(&granted)? { granted.chain } else { Vec::new() };
            while chain.iter().any(|folder| own.within == folder.0.as_slice())
                && others.iter().all(|it| it.is_limit || judge(it, &chain).0 & bits::READ != 0)
            {
                ways.extend(chain.pop());
            }
        }
        Ok(ways)
    }

    /// Resolves a path if it names one of the folders that [`Self::ways`] returns.
    pub(crate) fn look_up_way(
        &self,
        path: Option<&EntryPath>,
    ) -> Result<Option<Located>, StateError> {
        let ways = self.ways()?;
        let Some(path) = path.filter(|_| !ways.is_empty()) else { return Ok(None) };
        let Ok(base) = EntryId::try_from(path.base.as_ref()) else { return Ok(None) };
        let base = path::PathStart::of(base, path);
        let Lookup::Found(folder) = path::look_up(self.state, base, &path.names)? else {
            return Ok(None);
        };
        Ok(ways.contains(&folder.entry).then_some(folder))
    }
}
