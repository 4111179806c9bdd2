//! Narrows a search to the contacts that a viewer who is kept apart might see, so that it does not
//! cost more when other groups grow.

use std::collections::BTreeMap;

use skep_metadata::state::people::{ROOT_GROUP, RoleHolder};
use skep_metadata::state::resource_policy::{REST, Subjects, Visibility};
use skep_metadata::system_view::SystemView;
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;

use crate::service::people::identity::record_id;

/// Some of the viewers who are kept apart.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Audience {
    /// Those for whom this role or user group is a circle, or who are in the [`REST`].
    Circle(RecordId),
    /// Those who have this role of any kind, which a row names.
    Named(RecordId),
}

impl Audience {
    pub(super) fn all_with(viewer: &Subjects) -> impl Iterator<Item = Self> {
        let roles = viewer.roles.iter().copied().filter(|role| *role != ROOT_GROUP);
        viewer.circles().iter().copied().map(Self::Circle).chain(roles.map(Self::Named))
    }
}

/// The circles of each user. Each circle is listed as its own member too.
pub(super) struct CircleMembers(BTreeMap<RecordId, Vec<RecordId>>);

impl CircleMembers {
    pub(super) fn read(view: &SystemView) -> Result<Self, Failure> {
        let groups = view.user_groups()?.into_iter().filter(|group| group.keep_apart);
        let mut circles: Vec<RecordId> = groups.map(|group| record_id(&group.id)).collect();
        for role in view.each_role() {
            let role = role?;
            circles.extend(role.keep_apart.then(|| record_id(&role.id)));
        }
        let mut members = BTreeMap::<RecordId, Vec<RecordId>>::new();
        for circle in circles {
            for member in view.users_with_role(circle, usize::MAX)?.into_iter().chain([circle]) {
                members.entry(member).or_default().push(circle);
            }
        }
        Ok(Self(members))
    }

    /// Returns audiences that include every viewer who is kept apart and sees this contact.
    pub(super) fn audiences_of(&self, holder: &RoleHolder) -> Vec<Audience> {
        if self.0.is_empty() {
            return Vec::new();
        }
        let rules = Visibility::of_holder(holder);
        let circles = rules.anchors().iter().filter_map(|anchor| self.0.get(anchor)).flatten();
        let mut audiences: Vec<_> = circles.copied().map(Audience::Circle).collect();
        if audiences.is_empty() {
            audiences.push(Audience::Circle(REST));
        }
        audiences.extend(rules.named().map(Audience::Named));
        audiences
    }
}
