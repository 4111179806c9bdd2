//! Evaluates security policies: on calls, on sign-ins, on grants and on files.
//!
//! Only gateways do this. Raft groups receive the result as rights bits and entry rules, so they
//! depend on no address, clock or time zone.
//!
//! Invariants: a call is refused unless a rule allows it, and one rule that denies beats all that
//! allow. If a stored rule cannot be understood, it applies if it denies, and is ignored if it
//! allows. A request with several addresses gets only what each of them would get alone.

mod call;
mod condition;
mod files;
mod json_conditions;
mod office_hours;
mod person;
mod rule;

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock, PoisonError, RwLock};

use bytes::Bytes;
use skep_placement::ids::RecordId;

pub use call::{is_open_to_strangers, is_sign_in_path};
pub use files::{FileRule, GrantLimit, entries_hidden_by};
pub use json_conditions::JsonConditions;
pub use person::Person;
pub(super) use rule::folder_of;

use super::Facts;
use crate::keys::PolicyDigestKey;
pub use crate::state::policy_groups::InvalidRule;
use crate::state::{limits, policy_groups, read};
use crate::store::{ReadState, StateError};
use crate::system_view::SystemView;
use crate::system_view::memo::read_once;
use crate::wire::meta::v1::{PolicyGroupRecord, ResourceGroup, UserRecord};
use call::Call;
use rule::Rule;

/// A person and the request that the person makes.
#[derive(Clone, Copy, Debug)]
pub struct Asking<'a> {
    /// The subjects that rules can name.
    pub person: &'a Person,
    /// The request. If it is `None`, each condition on the request is assumed to have the result
    /// that gives the person more access.
    pub facts: Option<&'a Facts>,
}

/// The reason why the security policies refuse a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Closed {
    /// The rule that denies, as `group/rule`, or `None` if no rule allows the request.
    pub rule: Option<String>,
    /// True if the person may not be signed in at all, whatever the call.
    pub is_sign_in: bool,
}

/// All policy groups of a cluster, compiled.
#[derive(Debug, Default)]
pub struct Rules {
    calls: Vec<Rule>,
    sign_ins: Vec<Rule>,
    files: Vec<Rule>,
    names_roles: bool,
    has_file_rules: bool,
}

impl Rules {
    /// Returns the rules in force. Unless they have just changed, this costs one point read.
    ///
    /// # Errors
    /// The state cannot be read. The caller must then deny access.
    pub fn of(view: &SystemView) -> Result<Arc<Self>, StateError> {
        read_once(&view.decoded.rules, || Self::in_state(view.state()))
    }

    pub(crate) fn in_state(state: &dyn ReadState) -> Result<Arc<Self>, StateError> {
        static DEFAULT: LazyLock<Arc<Rules>> =
            LazyLock::new(|| Rules::compile(&policy_groups::DEFAULTS));
        static COMPILED: RwLock<BTreeMap<Bytes, Arc<Rules>>> = RwLock::new(BTreeMap::new());
        let Some(digest) = read::get(state, &PolicyDigestKey {})? else {
            return Ok(Arc::clone(&DEFAULT));
        };
        if let Some(known) = COMPILED.read().unwrap_or_else(PoisonError::into_inner).get(&digest) {
            return Ok(Arc::clone(known));
        }
        let rules = Self::compile(&policy_groups::all(state)?);
        let mut compiled = COMPILED.write().unwrap_or_else(PoisonError::into_inner);
        if compiled.len() >= limits::RULE_SETS_CACHED {
            compiled.clear();
        }
        compiled.insert(digest, Arc::clone(&rules));
        Ok(rules)
    }

    /// Returns the rules that would be in force if `draft` were stored.
    ///
    /// # Errors
    /// The state cannot be read.
    pub fn with_draft(
        view: &SystemView,
        draft: &PolicyGroupRecord,
    ) -> Result<Arc<Self>, StateError> {
        let mut groups = view.policy_groups()?;
        groups.retain(|group| group.uuid != draft.uuid);
        groups.push(draft.clone());
        Ok(Self::compile(&groups))
    }

    fn compile(groups: &[PolicyGroupRecord]) -> Arc<Self> {
        let mut rules = Self::default();
        for group in groups {
            let list = match group.group() {
                ResourceGroup::Rest | ResourceGroup::Unspecified => &mut rules.calls,
                ResourceGroup::Oidc => &mut rules.sign_ins,
                ResourceGroup::Acl => &mut rules.files,
            };
            list.extend(group.rules.iter().filter_map(|rule| Rule::compile(group, rule)));
        }
        // Sort the denying rules first, so that evaluation can stop at the first rule that applies.
        rules.calls.sort_by_key(|rule| rule.allows);
        rules.sign_ins.sort_by_key(|rule| rule.allows);
        rules.names_roles = rules.calls.iter().chain(&rules.sign_ins).any(|rule| rule.names_roles);
        rules.has_file_rules = rules.files.iter().any(|rule| !rule.allows && rule.names_people);
        Arc::new(rules)
    }

    /// Returns true if a rule on calls or sign-ins names a role.
    #[must_use]
    pub fn names_roles(&self) -> bool {
        self.names_roles
    }

    /// Returns true if any rule names this role or team.
    #[must_use]
    pub fn name_role(&self, role: RecordId) -> bool {
        let subject = format!("role:{role}");
        let mut all = self.calls.iter().chain(&self.sign_ins).chain(&self.files);
        all.any(|rule| rule.names_exactly(&subject))
    }

    /// Returns true if a rule that denies names this role or team.
    #[must_use]
    pub fn restrict_role(&self, role: RecordId) -> bool {
        let subject = format!("role:{role}");
        let mut all = self.calls.iter().chain(&self.sign_ins).chain(&self.files);
        all.any(|rule| !rule.allows && rule.names_exactly(&subject))
    }

    /// Returns true if a rule that allows something names this role.
    #[must_use]
    pub fn favour_role(&self, role: RecordId) -> bool {
        let subject = format!("role:{role}");
        let rules = self.calls.iter().chain(&self.sign_ins).chain(&self.files);
        rules.filter(|it| it.allows).any(|it| it.names_exactly(&subject))
    }

    /// Returns true if a rule may forbid somebody to delete a key of a bucket through S3.
    #[must_use]
    pub fn protect_keys(&self, asking: &Asking<'_>, bucket: &str) -> bool {
        let start = format!("s3:/{bucket}/");
        self.calls.iter().any(|rule| {
            !rule.allows
                && rule.names(asking.person)
                && rule.has_action("DELETE")
                && rule.may_cover_below(&start)
                && rule.holds(asking.facts)
        })
    }

    /// Describes a user for [`Rules::admit`]. Roles are read only if a rule names one.
    ///
    /// # Errors
    /// The state cannot be read.
    pub fn person(&self, view: &SystemView, user: &UserRecord) -> Result<Person, StateError> {
        if self.names_roles {
            Person::of_user(view, user)
        } else {
            Person::with_owner(view, user, Person::without_roles)
        }
    }

    /// Decides whether a request is admitted. A user must also still be allowed to sign in, so that
    /// a session cannot be used from an address or client from which signing in is forbidden.
    /// The same holds for the owner of an external user.
    ///
    /// # Errors
    /// [`Closed`] if the request is refused.
    pub fn admit(&self, person: &Person, facts: &Facts) -> Result<(), Closed> {
        let refusals = facts.addresses().filter_map(|it| self.admit_from(person, facts, it).err());
        // A ban comes first, because callers excuse some calls that merely no rule allows.
        let firmest = refusals.min_by_key(|closed| (!closed.is_sign_in, closed.rule.is_none()));
        firmest.map_or(Ok(()), Err)
    }

    fn admit_from(&self, person: &Person, facts: &Facts, address: &str) -> Result<(), Closed> {
        let call = Call::of(person, facts);
        let of_owner = person.owner.as_deref().map(|owner| Call::of(owner, facts));
        for sign_in in person.is_user().then_some(&call).into_iter().chain(&of_owner) {
            pass(&self.sign_ins, sign_in, address, "oidc", "login")
                .map_err(|closed| Closed { is_sign_in: true, ..closed })?;
        }
        pass(&self.calls, &call, address, &call.resource, call.method)
    }
}

fn pass(
    rules: &[Rule],
    call: &Call<'_>,
    address: &str,
    resource: &str,
    action: &str,
) -> Result<(), Closed> {
    let decisive = rules.iter().find(|rule| {
        rule.may_cover(resource)
            && rule.names(call.person)
            && rule.covers(resource)
            && rule.has_action(action)
            && rule.holds_for(call, address)
    });
    if decisive.is_some_and(|rule| rule.allows) {
        return Ok(());
    }
    Err(Closed { rule: decisive.map(|rule| rule.name.clone()), is_sign_in: false })
}

/// Checks a group before it is stored or tried.
///
/// # Errors
/// [`InvalidRule`] for anything that is too large, is malformed or could never apply.
pub fn check(group: &PolicyGroupRecord) -> Result<(), InvalidRule> {
    policy_groups::check_form(group)?;
    let check = |rule| rule::check(group, rule);
    group.rules.iter().try_for_each(|rule| check(rule).map_err(|fault| fault.at(&rule.id)))
}
