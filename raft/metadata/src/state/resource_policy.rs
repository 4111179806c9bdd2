//! Resource policies, which say who may see or change an object such as a user, a team or a cell's
//! name and settings. They never give access to files.
//!
//! Invariants:
//! - Everything is denied unless a row allows it, and a denial wins.
//! - Some rows are computed instead of stored: those for administrators, for a user's access to
//!   their own account, for an owner and for the members of a cell. They cannot be removed, and
//!   they follow a change of owner or members.
//! - A user who is kept apart gains nothing from a row for everybody, unless the object is in one
//!   of their circles. Computed rows, and rows that name them, still count.

mod circles;

use std::sync::Arc;

use skep_placement::ids::RecordId;

use self::circles::Circles;
pub use self::circles::REST;
use super::limits;
use super::people::{
    ROOT_GROUP, RoleHolder, optional_id, parse_role, profile_named, profile_of, role_text,
};
use super::rejection::{Stop, invalid, text};
use super::rights::Facts;
use super::rights::gate::JsonConditions;
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::wire::meta::v1::{
    ResourcePolicy, RoleRecord, UserGroupRecord, UserProfile, UserRecord, WorkspaceRecord,
    WorkspaceScope,
};

const ADMINISTRATORS: &str = "profile:admin";
const COLLEAGUES: &str = "profile:standard";

/// An action on an object. None of them implies another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ObjectAction {
    /// See the object.
    Read,
    /// Change its name and similar fields.
    Write,
    /// Change its resource policies.
    EditRules,
}

impl ObjectAction {
    /// Returns true if a row is about this action.
    #[must_use]
    pub fn is_in(self, row: &ResourcePolicy) -> bool {
        match row.action.as_str() {
            "ANY" | "OWNER" => true,
            "READ" => self == Self::Read,
            "WRITE" => self == Self::Write,
            "EDIT_RULES" => self == Self::EditRules,
            _ => false,
        }
    }
}

/// The identifiers by which a resource policy can match one user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Subjects {
    /// The id of the user.
    pub user: RecordId,
    /// The user's profile. Rows for lower profiles apply too.
    pub profile: UserProfile,
    /// The owner of an external user. An exclusion of the owner from a cell covers this user too.
    pub owner: Option<RecordId>,
    /// The subjects of that owner. Their denials bind this user too, because the owner may know its
    /// password.
    of_owner: Option<Box<Subjects>>,
    /// The user's roles and teams.
    pub roles: Vec<RecordId>,
    /// The user's request. If it is `None`, conditions cannot be evaluated, so a row with
    /// conditions applies if it denies and is ignored if it allows.
    pub facts: Option<Facts>,
    /// `None` unless the user is kept apart.
    circles: Option<Arc<Circles>>,
}

impl Subjects {
    /// Reads the subjects of a user.
    ///
    /// # Errors
    /// [`StateError`] if the state cannot be read.
    pub fn of(view: &SystemView, user: &UserRecord) -> Result<Self, StateError> {
        let owner = optional_id(&user.owner).map(|owner| view.user(owner)).transpose()?.flatten();
        let of_owner = owner.map(|owner| Self::with_owner(view, &owner, None)).transpose()?;
        Self::with_owner(view, user, of_owner.map(Box::new))
    }

    fn with_owner(
        view: &SystemView,
        user: &UserRecord,
        of_owner: Option<Box<Self>>,
    ) -> Result<Self, StateError> {
        let id = super::read::stored_id(&user.id, "a user id")?;
        let mut roles = view.roles_of(user)?;
        let inherited = of_owner.as_deref().map(Self::circles).unwrap_or_default();
        let circles = Circles::of(view, user, &roles, inherited)?.map(Arc::new);
        roles.extend(view.teams_of(id)?);
        let owner = optional_id(&user.owner);
        Ok(Self {
            user: id,
            profile: profile_of(user),
            owner,
            of_owner,
            roles,
            facts: None,
            circles,
        })
    }

    /// Returns the roles and user groups that keep the user apart, or only [`REST`]. The list is
    /// empty for a user who sees everybody.
    #[must_use]
    pub fn circles(&self) -> &[RecordId] {
        self.circles.as_ref().map(|circles| circles.ids.as_slice()).unwrap_or_default()
    }

    /// Returns true for an administrator.
    #[must_use]
    pub fn is_admin(&self) -> bool {
        self.profile == UserProfile::Admin
    }

    fn are_meant_by(&self, row: &ResourcePolicy, action: ObjectAction, address: &str) -> bool {
        let denies_owner = |owner: &Self| !row.allow && owner.are_named_in(row);
        action.is_in(row)
            && (self.are_named_in(row) || self.of_owner.as_deref().is_some_and(denies_owner))
            && self.meet_conditions_of(row, address)
    }

    fn meet_conditions_of(&self, row: &ResourcePolicy, address: &str) -> bool {
        if row.conditions_json.is_empty() {
            return true;
        }
        let known = JsonConditions::parse(&row.conditions_json).ok().zip(self.facts.as_ref());
        known.map_or(!row.allow, |(conditions, facts)| conditions.hold(facts, address))
    }

    fn are_named_in(&self, row: &ResourcePolicy) -> bool {
        match row.subject.split_once(':') {
            None => row.subject == "*",
            Some(("profile", name)) => profile_named(name).is_some_and(|low| low <= self.profile),
            Some(("user", id)) => id.parse().ok() == Some(self.user),
            Some(("role", id)) => match parse_role(id) {
                // A row that allows something to the root group does not apply to external users. A
                // row that denies applies to everyone.
                Some(ROOT_GROUP) => !row.allow || self.profile >= UserProfile::Standard,
                Some(role) => self.roles.contains(&role),
                None => false,
            },
            Some(_) => false,
        }
    }
}

/// Returns true if a row allows the action to one of the subjects, and none denies it.
pub fn may<'a>(
    rows: impl IntoIterator<Item = &'a ResourcePolicy, IntoIter: Clone>,
    subjects: &Subjects,
    action: ObjectAction,
) -> bool {
    let rows = rows.into_iter();
    let may_from = |address: &str| {
        let is_meant = |row: &&ResourcePolicy| subjects.are_meant_by(row, action, address);
        let mut meant = rows.clone().filter(is_meant).peekable();
        meant.peek().is_some() && meant.all(|row| row.allow)
    };
    subjects.facts.as_ref().map_or_else(|| may_from(""), |facts| facts.addresses().all(&may_from))
}

/// Returns true if a namespace denies something to the members of a role or team.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn namespace_denies(view: &SystemView, role: RecordId) -> Result<bool, StateError> {
    let denies = |row: &ResourcePolicy| {
        !row.allow && row.subject.strip_prefix("role:").and_then(parse_role) == Some(role)
    };
    Ok(view.namespaces()?.iter().flat_map(|namespace| &namespace.policies).any(denies))
}

/// The resource policies that are in force for one object.
#[derive(Clone, Debug, PartialEq)]
pub struct Visibility {
    /// The user who owns the object.
    pub owner: Option<RecordId>,
    /// The computed rows, followed by those that can be changed.
    pub rows: Vec<ResourcePolicy>,
    /// The number of computed rows.
    locked: usize,
    /// The id of the object, if it is a user.
    itself: Option<RecordId>,
    /// See [`Visibility::anchors`].
    anchors: Vec<RecordId>,
}

impl Visibility {
    /// Returns the rules of a user.
    #[must_use]
    pub fn of_user(user: &UserRecord) -> Self {
        let (itself, owner) = (optional_id(&user.id), optional_id(&user.owner));
        let own = format!("user:{}", itself.unwrap_or_default());
        let rules = Self { itself, ..Self::new(owner) }.anchored(itself);
        match owner {
            None => rules.lock(&own, &["WRITE"]).stored(&user.policies, Some(COLLEAGUES)),
            Some(owner) => rules
                .lock(ADMINISTRATORS, &["READ"])
                .lock(&own, &["READ", "WRITE"])
                .lock(&format!("user:{owner}"), &["READ"])
                .stored(&user.policies, None),
        }
    }

    /// Returns the rules of a user group.
    #[must_use]
    pub fn of_group(group: &UserGroupRecord) -> Self {
        let path = group.above.iter().chain([&group.id]).filter_map(|id| optional_id(id));
        Self::new(None).anchored(path).stored(&group.policies, Some(COLLEAGUES))
    }

    /// Returns the rules of a role or a team.
    #[must_use]
    pub fn of_role(role: &RoleRecord) -> Self {
        let members = optional_id(&role.id).filter(|_| role.is_team).map(|id| format!("role:{id}"));
        let rules = Self::owned_by(optional_id(&role.owner)).anchored(optional_id(&role.id));
        rules.stored(&role.policies, members.as_deref())
    }

    /// Returns the rules of a user, a user group, a role or a team.
    #[must_use]
    pub fn of_holder(holder: &RoleHolder) -> Self {
        match holder {
            RoleHolder::User(user) => Self::of_user(user),
            RoleHolder::Group(group) => Self::of_group(group),
            RoleHolder::Role(role) => Self::of_role(role),
        }
    }

    /// Returns the rules for a workspace's own record. `members` are the roles that can open it.
    #[must_use]
    pub fn of_workspace(workspace: &WorkspaceRecord, members: &[RecordId]) -> Self {
        let is_share = workspace.scope() != WorkspaceScope::Admin;
        let mut rules = Self::owned_by(optional_id(&workspace.owner).filter(|_| is_share));
        for member in members {
            rules = rules.lock(&format!("role:{}", role_text(*member)), &["READ"]);
        }
        rules.stored(&workspace.policies, None)
    }

    /// Returns true if a user may perform the action on the object.
    #[must_use]
    pub fn allows(&self, subjects: &Subjects, action: ObjectAction) -> bool {
        let is_itself = self.itself == Some(subjects.user);
        let is_owner = self.owner == Some(subjects.user);
        let counts = |row: &&ResourcePolicy| row.allow || !(is_itself || is_owner);
        let is_outside = self.is_outside(subjects);
        let reaches = |row: &&ResourcePolicy| {
            !(is_outside && row.allow && named_in(row).is_none()) || self.is_locked(row)
        };
        subjects.is_admin()
            || (is_itself && action == ObjectAction::Read)
            || (is_owner && action == ObjectAction::EditRules)
            || may(self.rows.iter().filter(counts).filter(reaches), subjects, action)
    }

    /// Returns true if the object is hidden from a user, and is outside the circles that keep that
    /// user apart.
    #[must_use]
    pub fn is_apart_from(&self, subjects: &Subjects) -> bool {
        self.is_outside(subjects) && !self.allows(subjects, ObjectAction::Read)
    }

    /// Returns the object, its owner and the user groups above it. The object is in a circle if one
    /// of them is that circle, or a member of it.
    #[must_use]
    pub fn anchors(&self) -> &[RecordId] {
        &self.anchors
    }

    /// Iterates over the users and roles to whom a row allows something by name.
    pub fn named(&self) -> impl Iterator<Item = RecordId> {
        self.rows.iter().filter(|row| row.allow).filter_map(named_in)
    }

    /// Returns true for the owner and for administrators. No row can give their powers to anyone
    /// else.
    #[must_use]
    pub fn is_managed_by(&self, subjects: &Subjects) -> bool {
        subjects.is_admin() || self.owner == Some(subjects.user)
    }

    /// Returns true if the row is computed, and so cannot be removed.
    #[must_use]
    pub fn is_locked(&self, row: &ResourcePolicy) -> bool {
        self.rows.iter().take(self.locked).any(|locked| locked == row)
    }

    /// Returns the rows that can be changed.
    #[must_use]
    pub fn chosen(&self) -> &[ResourcePolicy] {
        self.rows.get(self.locked..).unwrap_or_default()
    }

    fn new(owner: Option<RecordId>) -> Self {
        let anchors = Vec::from_iter(owner);
        Self { owner, rows: Vec::new(), locked: 0, itself: None, anchors }
            .lock(ADMINISTRATORS, &["WRITE"])
    }

    fn anchored(mut self, anchors: impl IntoIterator<Item = RecordId>) -> Self {
        self.anchors.extend(anchors);
        self
    }

    fn is_outside(&self, subjects: &Subjects) -> bool {
        let Some(circles) = &subjects.circles else { return false };
        !circles.include(&self.anchors)
    }

    fn owned_by(owner: Option<RecordId>) -> Self {
        let rules = Self::new(owner).lock(ADMINISTRATORS, &["READ"]);
        match owner {
            Some(owner) => rules.lock(&format!("user:{owner}"), &["OWNER", "READ", "WRITE"]),
            None => rules,
        }
    }

    fn lock(mut self, subject: &str, actions: &[&str]) -> Self {
        self.rows.extend(actions.iter().map(|action| allow(subject, action)));
        self.locked = self.rows.len();
        self
    }

    fn stored(mut self, stored: &[ResourcePolicy], default_reader: Option<&str>) -> Self {
        if stored.is_empty() {
            self.rows.extend(default_reader.map(|subject| allow(subject, "READ")));
        }
        for row in stored {
            if !self.is_locked(row) {
                self.rows.push(row.clone());
            }
        }
        self
    }
}

/// Returns the list to store for the rows that a user chose. An empty stored list means "use the
/// default rows", so the list always starts with a row that every object has anyway.
#[must_use]
pub fn to_store(mut chosen: Vec<ResourcePolicy>) -> Vec<ResourcePolicy> {
    chosen.insert(0, allow(ADMINISTRATORS, "WRITE"));
    chosen
}

/// Rejects a list of rows that is too large to store.
pub(crate) fn check(rows: &[ResourcePolicy]) -> Result<(), Stop> {
    if rows.len() > limits::RESOURCE_POLICIES_MAX {
        let most = limits::RESOURCE_POLICIES_MAX;
        return Err(invalid(format!("an object has at most {most} policies")));
    }
    rows.iter().try_for_each(|row| {
        text(&row.subject, "subject of a policy", limits::NAME_BYTES_MAX)?;
        text(&row.conditions_json, "conditions of a policy", limits::PATTERN_BYTES_MAX)?;
        text(&row.action, "action of a policy", limits::NAME_BYTES_MAX)
    })
}

/// Returns the user or role that a row names, or `None` if it is for a profile or for everybody.
fn named_in(row: &ResourcePolicy) -> Option<RecordId> {
    parse_role(row.subject.split_once(':')?.1).filter(|role| *role != ROOT_GROUP)
}

fn allow(subject: &str, action: &str) -> ResourcePolicy {
    ResourcePolicy {
        subject: subject.to_owned(),
        action: action.to_owned(),
        allow: true,
        conditions_json: String::new(),
    }
}
