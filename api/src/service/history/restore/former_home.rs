//! Follows a home folder by its id, between a past instant and the present.
//!
//! A hand-over records nothing for this. The folder that had a user's id as its name at the instant
//! was that user's home, in whichever part it was, and whichever release has moved it since.
//!
//! Invariant: only the operator's restores use this. It ignores all rights, and would show an heir
//! a private past.

use bytes::Bytes;
use skep_metadata::state::{lineage, rights};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{Entry, EntryPath, LocateQuery, StatQuery, answer, query};
use skep_placement::ids::{DatasourceId, RecordId};
use skep_ports::error_code::Failure;

use super::consent::needs_consent;
use super::plan::nothing_to_restore;
use super::{RestorePoint, RestoreSettings};
use crate::auth::rights::{Authorized, WriteTree};
use crate::service::Service;
use crate::service::paths::all_homes;
use crate::service::paths::place::Place;

/// Looks for the homes of one instant.
#[derive(Clone, Copy)]
pub(in crate::service) struct HomeFinder<'a> {
    pub(in crate::service) service: &'a Service,
    pub(in crate::service) view: &'a SystemView,
    pub(in crate::service) point: RestorePoint,
}

/// A place in a home, as its user named it at the instant.
pub(super) struct FormerPlace {
    pub(super) place: Place,
    /// True if the heir has only a copy of that home, which lacks its history.
    pub(super) is_copied: bool,
}

/// A restore that is ready for its first step.
pub(in crate::service) struct PreparedRestore {
    pub(in crate::service) proof: Authorized<WriteTree, Place>,
    pub(in crate::service) settings: RestoreSettings,
}

impl HomeFinder<'_> {
    /// Returns the former place, if `place` is in a folder that was a home at the instant.
    pub(super) async fn inherited(self, place: &Place) -> Result<Option<FormerPlace>, Failure> {
        let at = self.point.at;
        let now = self.ids_on_path(place, 0).await?;
        let then = self.ids_on_path(place, at).await?;
        // The first id is that of the heir's own home.
        let arrived: Vec<(usize, &Bytes)> =
            now.iter().enumerate().skip(1).filter(|(_, id)| !then.contains(id)).collect();
        if arrived.is_empty() {
            return Ok(None);
        }
        let is_on_path = |_user: RecordId, home: &Entry| -> Result<bool, Failure> {
            Ok(arrived.iter().any(|(_, id)| lineage::are_related(id, &home.entry)))
        };
        let root = place.root_record();
        let homes = all_homes::matching(self.service, self.view, root, at, &is_on_path).await?;
        // An heir may have left too, so the innermost home counts.
        for (depth, id) in arrived.iter().copied().rev() {
            let found = homes.iter().find(|(_, home)| lineage::are_related(id, &home.entry));
            let Some((user, home)) = found else { continue };
            let below = place.below().get(depth..).unwrap_or_default();
            let place = Place::of_user(self.view, *user, place.root_path().descendant(below)?)?;
            let place = self.in_part_then(place).await?;
            return Ok(Some(FormerPlace { place, is_copied: home.entry != *id }));
        }
        Ok(None)
    }

    /// Returns a place of a home in the part that held this home at the instant, if any did.
    ///
    /// Public: only the operator's restore and its job call it.
    pub(in crate::service) async fn in_part_then(self, place: Place) -> Result<Place, Failure> {
        let mut parts = self.view.parts_of(place.datasource())?;
        // Both parts have the home for a moment of its move. The present one counts then.
        parts.sort_by_key(|part| part.id != place.datasource().0);
        for part in parts {
            let former = place.clone().in_former_part(DatasourceId(part.id));
            if id_in(self.stat(&former, former.root(), self.point.at).await?).is_some() {
                return Ok(former);
            }
        }
        Ok(place)
    }

    /// Returns true if the home of `former` at the instant is no longer that user's home.
    pub(super) async fn has_left(self, former: &Place, place: &Place) -> Result<bool, Failure> {
        let then = id_in(self.stat(former, former.root(), self.point.at).await?);
        Ok(then.is_some() && then != id_in(self.stat(place, place.root(), 0).await?))
    }

    /// Returns true if something is at `place` now.
    pub(super) async fn is_taken(self, place: &Place) -> Result<bool, Failure> {
        Ok(id_in(self.stat(place, place.entry(), 0).await?).is_some())
    }

    /// Prepares the restore of a former place, wherever its home is now. Returns `None` if that is
    /// no longer among the homes of its part.
    ///
    /// Public: only the operator's restore and its job call it.
    pub(in crate::service) async fn prepare(
        self,
        former: &Place,
    ) -> Result<Option<PreparedRestore>, Failure> {
        let home = self.past_id(former, former.root()).await?;
        let locate = query::What::Locate(LocateQuery { entry: home.clone() });
        let answer = self.service.query_as_cluster(former.datasource(), locate).await?;
        let Some(answer::What::Locate(located)) = answer.what else { return Ok(None) };
        let homes = &former.root_record().entry;
        let Some(depth) = located.ancestors.iter().position(|it| it == homes) else {
            return Ok(None);
        };
        let Some([name, within @ ..]) = located.names.get(depth..) else { return Ok(None) };
        let Some(holder) = all_homes::user_of(name) else { return Ok(None) };
        self.check_private(former, located.ancestors.get(depth + 1..).unwrap_or_default())?;
        let path = former.root_path().descendant(within)?.descendant(former.below())?;
        let present = Some(Box::new(Place::of_user(self.view, holder, path)?));
        Ok(Some(PreparedRestore {
            proof: Authorized::for_hand_over(self.view, former.clone().with_home_id(&home))?,
            settings: RestoreSettings { present, ..RestoreSettings::new(self.point) },
        }))
    }

    /// Fails if a former place did not exist, or if its copy at `target` lacks a needed consent.
    pub(super) async fn check_copy(self, former: &Place, target: &Place) -> Result<(), Failure> {
        self.past_id(former, former.entry()).await?;
        let mut left = self.ids_on_path(former, self.point.at).await?;
        // The copy keeps the restrictions of the entry itself.
        left.pop();
        let is_restricted =
            rights::restricts_any(self.view, &left)? || rights::has_rules_on_paths(self.view)?;
        if is_restricted && !self.point.into_shares {
            return Err(needs_consent("take something out of a place with restricted access"));
        }
        let home = id_in(self.stat(target, target.root(), 0).await?);
        self.check_private(target, home.as_slice())
    }

    /// Asks for consent if one of the heir's folders has other readers. Its share may be older than
    /// the instant, but did not include the home then.
    fn check_private(self, place: &Place, folders: &[Bytes]) -> Result<(), Failure> {
        let folders = folders.iter().cloned().collect();
        if !self.point.into_shares && rights::opens_any(self.view, place.datasource(), &folders)? {
            return Err(needs_consent("put a person's former files into a shared folder"));
        }
        Ok(())
    }

    /// Returns the ids from the home down to `place`, as far as the path exists at the stamp `at`.
    async fn ids_on_path(self, place: &Place, at: u64) -> Result<Vec<Bytes>, Failure> {
        let mut ids = Vec::new();
        let mut path = place.root();
        while let Some(id) = id_in(self.stat(place, path.clone(), at).await?) {
            let next = place.below().get(ids.len());
            ids.push(id);
            let Some(name) = next else { break };
            path.names.push(name.clone());
        }
        Ok(ids)
    }

    async fn past_id(self, place: &Place, path: EntryPath) -> Result<Bytes, Failure> {
        match self.stat(place, path, self.point.at).await? {
            Some(answer::What::Entry(entry)) => Ok(entry.entry),
            other => Err(nothing_to_restore(place, self.point.at, other)),
        }
    }

    async fn stat(
        self,
        place: &Place,
        path: EntryPath,
        at: u64,
    ) -> Result<Option<answer::What>, Failure> {
        let stat = query::What::Stat(StatQuery { path: Some(path), at, ..StatQuery::default() });
        Ok(self.service.query_as_cluster(place.datasource(), stat).await?.what)
    }
}

fn id_in(answer: Option<answer::What>) -> Option<Bytes> {
    let Some(answer::What::Entry(entry)) = answer else { return None };
    Some(entry.entry)
}
