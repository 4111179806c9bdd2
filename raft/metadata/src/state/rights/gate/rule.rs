//! Checks and compiles one rule of a policy group.
//!
//! A rule that could never apply is refused, because its author would believe that it protects
//! something.

use skep_placement::ids::{EntryId, RecordId};

use super::call::Call;
use super::condition::{self, Condition, RequestTest};
use super::files::{FILE_ACTIONS, bits_of};
use super::{InvalidRule, Person};
use crate::state::name::composed;
use crate::state::people;
use crate::state::rights::pattern::Pattern;
use crate::state::rights::{Facts, bits, entry_rules};
use crate::wire::meta::v1::{EntryTest, PolicyGroupRecord, PolicyRule, ResourceGroup};

const PROTOCOLS: [&str; 6] = ["rest", "dav", "s3", "ws", "public", "web"];
const PROFILES: [&str; 4] = ["anon", "shared", "standard", "admin"];
const METHODS: &str =
    "GET PUT POST PATCH DELETE OPTIONS PROPFIND PROPPATCH MKCOL COPY MOVE LOCK UNLOCK";

/// A compiled rule.
#[derive(Debug)]
pub(super) struct Rule {
    pub(super) group: String,
    /// The uuid of the group and the id of the rule, with a slash between them.
    pub(super) name: String,
    pub(super) allows: bool,
    pub(super) names_roles: bool,
    pub(super) names_people: bool,
    pub(super) tests_cookies: bool,
    /// True if the rule applies to the grants that name its policy group.
    pub(super) names_grants: bool,
    pub(super) folders: Vec<EntryId>,
    pub(super) entry_tests: Vec<EntryTest>,
    /// The conditions in words.
    pub(super) wording: String,
    request_tests: Vec<RequestTest>,
    subjects: Vec<Pattern>,
    resources: Vec<Pattern>,
    /// The first bytes that a covered resource can have, or `None` for any.
    resource_initials: Option<Vec<u8>>,
    actions: Vec<Pattern>,
}

impl Rule {
    /// Compiles a stored rule. An allowing rule with an invalid part is dropped. In a denying rule,
    /// the invalid part matches everything.
    pub(super) fn compile(group: &PolicyGroupRecord, rule: &PolicyRule) -> Option<Self> {
        let pattern =
            |text: &String| template(text).ok().or_else(|| (!rule.allow).then(Pattern::anything));
        let patterns = |texts: &[String]| texts.iter().map(pattern).collect::<Option<Vec<_>>>();
        let (mut request_tests, mut entry_tests) = (Vec::new(), Vec::new());
        for condition in &rule.conditions {
            match Condition::parse(condition) {
                Ok(Condition::Request(test)) => request_tests.push(test),
                Ok(Condition::Entry(_)) | Err(_) if rule.allow => return None,
                Ok(Condition::Entry(test)) => entry_tests.push(test),
                Err(_invalid) => {}
            }
        }
        let wording: Vec<String> = rule.conditions.iter().map(condition::in_words).collect();
        let resources = patterns(&rule.resources)?;
        let mut resource_initials: Option<Vec<u8>> =
            resources.iter().map(Pattern::initial).collect();
        resource_initials.iter_mut().for_each(Vec::dedup);
        Some(Self {
            group: group.uuid.clone(),
            name: format!("{}/{}", group.uuid, rule.id),
            allows: rule.allow,
            names_roles: rule.subjects.iter().any(|subject| subject.starts_with("role:")),
            names_people: rule.subjects.iter().any(|subject| !subject.starts_with("policy:")),
            names_grants: names_grants(rule),
            tests_cookies: rule.conditions.iter().any(|test| test.key == condition::COOKIES),
            folders: rule.resources.iter().filter_map(|resource| folder_of(resource)).collect(),
            entry_tests,
            wording: wording.join(" and "),
            request_tests,
            subjects: patterns(&rule.subjects)?,
            resources,
            resource_initials,
            actions: patterns(&rule.actions)?,
        })
    }

    pub(super) fn names(&self, person: &Person) -> bool {
        person.subjects.iter().any(|subject| any_matches(&self.subjects, subject))
    }

    pub(super) fn names_exactly(&self, subject: &str) -> bool {
        self.subjects.iter().any(|named| matches!(named, Pattern::Exact(text) if text == subject))
    }

    /// Returns false if the first byte of a resource shows that the rule is for other protocols.
    pub(super) fn may_cover(&self, resource: &str) -> bool {
        let known = self.resource_initials.as_ref().zip(resource.as_bytes().first());
        known.is_none_or(|(initials, first)| initials.contains(first))
    }

    pub(super) fn covers(&self, resource: &str) -> bool {
        any_matches(&self.resources, resource)
    }

    pub(super) fn may_cover_below(&self, start: &str) -> bool {
        self.resources.iter().any(|pattern| pattern.may_match_below(start))
    }

    pub(super) fn has_action(&self, action: &str) -> bool {
        any_matches(&self.actions, action)
    }

    /// Returns true if the conditions on the request hold for any of its addresses. If `facts` is
    /// `None`, assumes the result that gives the caller more access.
    pub(super) fn holds(&self, facts: Option<&Facts>) -> bool {
        let Some(facts) = facts else { return self.allows || self.request_tests.is_empty() };
        facts.addresses().any(|address| self.holds_from(facts, address))
    }

    pub(super) fn holds_from(&self, facts: &Facts, address: &str) -> bool {
        self.request_tests.iter().all(|test| test.holds(facts, address))
    }

    pub(super) fn holds_for(&self, call: &Call<'_>, address: &str) -> bool {
        self.request_tests.iter().all(|test| {
            if call.ignores_time && test.is_on_time() {
                self.allows
            } else {
                test.holds(call.facts, address)
            }
        })
    }
}

fn any_matches(patterns: &[Pattern], text: &str) -> bool {
    patterns.iter().any(|pattern| pattern.matches(text))
}

/// Composes the text, because requests' paths are composed, and no other spelling would match.
fn template(text: &str) -> Result<Pattern, InvalidRule> {
    if text == "*" { Ok(Pattern::anything()) } else { Pattern::template(&composed(text)) }
}

fn names_grants(rule: &PolicyRule) -> bool {
    rule.subjects.iter().any(|subject| subject.starts_with("policy:"))
}

/// Parses `acl:<uuid>`. The root of a tree cannot be named: it has one id in all datasources.
pub(in crate::state::rights) fn folder_of(resource: &str) -> Option<EntryId> {
    let id: RecordId = resource.strip_prefix("acl:")?.parse().ok()?;
    Some(EntryId(id.0)).filter(|folder| *folder != EntryId::ROOT)
}

pub(super) fn check(group: &PolicyGroupRecord, rule: &PolicyRule) -> Result<(), InvalidRule> {
    let kind = group.group();
    rule.subjects.iter().try_for_each(|subject| check_subject(group, subject))?;
    rule.resources.iter().try_for_each(|resource| check_resource(kind, rule, resource))?;
    rule.actions.iter().try_for_each(|action| check_action(kind, rule, action))?;
    for condition in &rule.conditions {
        let parsed = Condition::parse(condition).map_err(|fault| fault.at(&condition.key))?;
        if matches!(parsed, Condition::Entry(_)) && (rule.allow || kind != ResourceGroup::Acl) {
            let why = "a condition on files needs a rule that denies, in a group of the kind acl";
            return Err(InvalidRule::new(why).at(&condition.key));
        }
    }
    // A rule that matches folders may deny only adding and removing. Denying another right on a
    // folder would not protect the files below it.
    if let Some(rule) = Rule::compile(group, rule)
        && entry_rules::covers_folders(&rule.entry_tests)
        && bits_of(&rule) & !(bits::ADD | bits::REMOVE) != 0
    {
        let why = "a condition that folders meet can deny only upload and delete; to close a \
                   folder, use the resource acl:UUID";
        return Err(InvalidRule::new(why).at("NodeMetaType"));
    }
    Ok(())
}

fn check_subject(group: &PolicyGroupRecord, subject: &str) -> Result<(), InvalidRule> {
    let pattern = template(subject)?;
    let is_id =
        |name: &str| people::parse_role(name).is_some_and(|id| people::role_text(id) == name);
    let can_match = match subject.split_once(':') {
        None => matches!(subject, "*" | "<.+>" | "<.*>"),
        Some(("profile", _)) => {
            PROFILES.iter().any(|name| pattern.matches(&format!("profile:{name}")))
        }
        Some(("user" | "role" | "link", name)) => matches!(name, "<.+>" | "<.*>") || is_id(name),
        Some(("policy", _)) => {
            group.group() == ResourceGroup::Acl
                && pattern.matches(&format!("policy:{}", group.uuid))
        }
        Some(_) => false,
    };
    if can_match {
        return Ok(());
    }
    Err(InvalidRule::new(format!(
        "the subject {subject:?} names nobody; use *, profile:NAME, user:LOGIN, role:UUID, \
         link:UUID or, in a group of the kind acl, policy:{}",
        group.uuid
    )))
}

fn check_resource(kind: ResourceGroup, rule: &PolicyRule, text: &str) -> Result<(), InvalidRule> {
    let pattern = template(text)?;
    let (can_match, expected) = match kind {
        ResourceGroup::Oidc => (pattern.matches("oidc"), "oidc"),
        ResourceGroup::Acl => (
            pattern.matches("acl")
                || (folder_of(text).is_some() && !rule.allow && !names_grants(rule)),
            "acl or, in a rule that denies something to people, acl:UUID with the id of a folder",
        ),
        // The hash of a link is a secret, so it is replaced with `*` before rules are matched.
        ResourceGroup::Rest if text.starts_with("public:/") => (
            text.starts_with("public:/*") || text.starts_with("public:/<"),
            "public:<.*>; to name one link, use the subject link:UUID",
        ),
        ResourceGroup::Rest | ResourceGroup::Unspecified => {
            let has_protocol = text.split_once(':').is_some_and(|(protocol, path)| {
                PROTOCOLS.contains(&protocol) && path.starts_with(['/', '<'])
            });
            (
                text == "*" || text.starts_with('<') || has_protocol,
                "a path after rest:, dav:, s3:, ws:, public: or web:",
            )
        }
    };
    if can_match {
        return Ok(());
    }
    Err(InvalidRule::new(format!("the resource {text:?} must be {expected}")))
}

fn check_action(kind: ResourceGroup, rule: &PolicyRule, action: &str) -> Result<(), InvalidRule> {
    let pattern = template(action)?;
    let known = match kind {
        ResourceGroup::Oidc => vec!["login"],
        ResourceGroup::Acl if rule.allow => vec!["read", "write"],
        ResourceGroup::Acl => FILE_ACTIONS.iter().map(|(name, _)| *name).collect(),
        ResourceGroup::Rest | ResourceGroup::Unspecified => METHODS.split(' ').collect(),
    };
    if known.iter().any(|name| pattern.matches(name)) {
        return Ok(());
    }
    Err(InvalidRule::new(format!("the action {action:?} is not one of {}", known.join(", "))))
}
