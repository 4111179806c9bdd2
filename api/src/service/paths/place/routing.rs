//! Finds the part of a spread datasource that holds a place.
//!
//! Only a root at the top of a datasource needs this, because every other root names its part. In a
//! workspace above the spaces, each space of a further part acts as a root of its own: it has its
//! own recycle bin and feed, and cannot be moved.

use bytes::Bytes;
use skep_metadata::state::lineage;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{DatasourceRecord, WorkspaceRoot};
use skep_placement::ids::{DatasourceId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};

use super::{Place, has_named_roots};
use crate::auth::authenticator::SignedIn;
use crate::service::paths::user_path::UserPath;

/// The way from a place to its Raft group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PartRoute {
    /// The root's record names the group.
    Recorded,
    /// The root is a home in this part.
    Home(DatasourceId),
    /// The root is above the spaces, and the place is that root in all parts together.
    AllParts,
    /// The root is above the spaces, and the place is in this part.
    OnePart(DatasourceId),
}

impl PartRoute {
    pub(super) fn part(self) -> Option<DatasourceId> {
        match self {
            Self::Home(part) | Self::OnePart(part) => Some(part),
            Self::Recorded | Self::AllParts => None,
        }
    }
}

/// Returns true if a root in `part` lies in a home that is closed for a move.
pub(crate) fn is_in_closed_home(root: &WorkspaceRoot, part: &DatasourceRecord) -> bool {
    let above = || root.above.iter().chain([&root.from_root]);
    let is_below = |home: &Bytes| above().any(|it| lineage::are_related(it, home));
    let mut homes = part.closed_homes.iter().map(|closed| &closed.entry);
    homes.any(|home| !home.is_empty() && is_below(home))
}

impl Place {
    /// Looks up the part of the place.
    pub(crate) fn routed(mut self, view: &SystemView) -> Result<Self, Failure> {
        if self.is_top_level() || !self.root_record().is_top() {
            return Ok(self);
        }
        let whole = self.recorded_datasource();
        if let Some(user) = self.home_of {
            self.route = PartRoute::Home(view.part_of_home(self.root_record(), user)?);
        } else if view.shared_datasource(whole)?.is_some_and(|record| record.is_spread) {
            self.route = match self.first_name() {
                Some(name) => PartRoute::OnePart(view.part_of_space(whole, name)?),
                None => PartRoute::AllParts,
            };
        }
        Ok(self)
    }

    /// Puts a home's place into a part that has held the home, for reading its past there.
    pub(crate) fn in_former_part(self, part: DatasourceId) -> Self {
        Self { route: PartRoute::Home(part), ..self }
    }

    /// Returns true if the place lies in a home that is closed for a move, or has left its part.
    pub(crate) fn is_moving(&self, view: &SystemView) -> Result<bool, Failure> {
        if self.is_top_level() {
            return Ok(false);
        }
        let part = view.shared_datasource(self.datasource())?;
        let Some(part) = part.filter(|part| part.is_spread) else { return Ok(false) };
        let root = self.root_record();
        let (user, route) = match (self.route, self.home_of, self.first_name()) {
            (PartRoute::Home(_), Some(user), _) => (user, view.part_of_home(root, user)?),
            (PartRoute::OnePart(_), _, Some(name)) => match name.parse::<RecordId>() {
                Ok(user) => (user, view.part_of_space(part.whole(), name)?),
                Err(_no_home) => return Ok(false),
            },
            _ => return Ok(is_in_closed_home(root, &part)),
        };
        Ok(route != self.datasource() || part.closed_homes.iter().any(|it| it.user == user.0[..]))
    }

    /// Like [`Place::roots`], with a place for each part of a root above the spaces.
    pub(crate) fn roots_by_part(
        &self,
        view: &SystemView,
        who: &SignedIn,
    ) -> Result<Vec<Self>, Failure> {
        let mut places = Vec::new();
        for root in self.roots(view, who)? {
            if !root.spans_parts() {
                places.push(root);
                continue;
            }
            for part in view.parts_of(root.datasource())? {
                places.push(Self {
                    route: PartRoute::OnePart(DatasourceId(part.id)),
                    ..root.clone()
                });
            }
        }
        Ok(places)
    }

    /// Returns true for the top of a spread datasource, in one part or in all.
    pub(crate) fn is_above_spaces(&self) -> bool {
        self.has_root_above_spaces() && self.first_name().is_none()
    }

    /// Returns true for the top of a spread datasource in all parts together.
    pub(crate) fn spans_parts(&self) -> bool {
        self.route == PartRoute::AllParts && self.first_name().is_none()
    }

    /// Fails for a place that spans parts, because they have no common order of changes.
    pub(crate) fn refuse_spanning(&self) -> Result<(), Failure> {
        if !self.spans_parts() {
            return Ok(());
        }
        let why = "this is the top of a spread datasource; choose one of its folders";
        Err(Failure::new(ErrorCode::BadRequest, format!("{}: {why}", self.path)))
    }

    /// Returns true if another path below the same root is certain to be in the same part.
    pub(crate) fn has_same_part(&self, path: &UserPath) -> bool {
        !self.has_root_above_spaces() || path.names().get(self.top_length()) == self.first_name()
    }

    /// Returns the name of the space, if that acts as the place's root.
    pub(crate) fn space(&self) -> Option<&String> {
        let PartRoute::OnePart(part) = self.route else { return None };
        self.first_name().filter(|_| part != self.recorded_datasource())
    }

    /// Returns the datasource by which rights know the root.
    pub(crate) fn recorded_datasource(&self) -> DatasourceId {
        DatasourceId(self.root_record().datasource)
    }

    /// Returns the number of names that lead to the root of the workspace's record.
    pub(super) fn top_length(&self) -> usize {
        if has_named_roots(&self.workspace) { 2 } else { 1 }
    }

    /// Returns true anywhere in a workspace that shows a spread datasource from its top.
    pub(crate) fn has_root_above_spaces(&self) -> bool {
        matches!(self.route, PartRoute::AllParts | PartRoute::OnePart(_))
    }

    fn first_name(&self) -> Option<&String> {
        self.path.names().get(self.top_length())
    }
}
