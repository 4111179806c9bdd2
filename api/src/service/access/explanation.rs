//! Explains in sentences why a user has or lacks rights on an entry.
//!
//! Invariant: a sentence names only roles, workspaces and folders that the asker may see.

use std::sync::Arc;

use skep_metadata::state::people::RoleHolder;
use skep_metadata::state::rights::{
    self, Cause, Facts, Finding, LayerKind, Question, Target, bits,
};
use skep_metadata::wire::meta::v1::{PolicyGroupRecord, UserProfile, UserRecord};
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};

use crate::app::Caller;
use crate::auth::authenticator::SignedIn;
use crate::auth::duties::oversee;
use crate::auth::rights::{Authorized, ReadTree, if_allowed};
use crate::service::files::tree::StatRequest;
use crate::service::paths::instant;
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;
use crate::service::people::Viewer;

const HIDDEN: &str = "A rule that you may not see applies.";
const BY_ENTRY: &str = "A rule about the file itself applies, or the shared folder was deleted.";

/// A request to explain a user's rights at a path.
#[derive(Debug)]
pub(crate) struct Inquiry {
    pub(crate) path: UserPath,
    /// The rights in question, as bits.
    pub(crate) needs: u32,
    /// A policy group to assume instead of the stored one.
    pub(crate) draft: Option<PolicyGroupRecord>,
}

/// The rights of one user at a path, and their reasons.
#[derive(Debug)]
pub(crate) struct Explained {
    pub(crate) rights: u32,
    pub(crate) summary: String,
    /// The reasons. Each has a flag that is true if this reason decided the result.
    pub(crate) steps: Vec<(String, bool)>,
}

impl Inquiry {
    /// Checks that the caller may ask about the path, and, if `others` is set, about other users.
    pub(super) async fn admit(&self, caller: &Caller, others: bool) -> Result<Viewer, Failure> {
        let mut viewer = Viewer::calling(caller)?;
        if if_allowed(oversee(caller))?.is_some() {
            // An auditor is told as much as an administrator. Nothing is changed with this viewer.
            viewer.subjects.profile = UserProfile::Admin;
        } else {
            let proof = caller.at::<ReadTree>(&self.path)?;
            let is_owner = proof.subject().workspace().owner == caller.user().0.as_slice();
            caller.service().stat(proof, StatRequest::default(), caller.context()).await?;
            if others && !is_owner {
                let why = "only administrators and the owner of a share may ask about other people";
                return Err(Failure::new(ErrorCode::Forbidden, why));
            }
        }
        Ok(viewer)
    }

    pub(super) fn about<'a>(&'a self, target: &'a Target) -> Question<'a> {
        Question { target, needs: self.needs, draft: self.draft.as_ref() }
    }

    /// Explains the rights of the user `login`, for whom the path is resolved.
    pub(crate) async fn explain(
        &self,
        caller: &Caller,
        login: &str,
        facts: Facts,
    ) -> Result<Explained, Failure> {
        let viewer = self.admit(caller, login != caller.login()).await?;
        let (view, user) = (caller.view(), viewer.user_named(login)?);
        if user.disabled {
            let reason = if viewer.is_admin() { "The account is disabled." } else { HIDDEN };
            return Ok(self.concluded(&user, 0, vec![(reason.to_owned(), true)]));
        }
        let who = SignedIn::named(view, &user.login)?.with_facts(facts);
        let place = Place::find(view, &who, self.path.clone())?;
        let found = caller.service().target_at(&place, caller.context()).await?;
        let target = found.target(place.datasource());
        let explanation = rights::explain(
            view,
            who.identity(),
            who.facts(),
            place.workspace(),
            &self.about(&target),
        )?;
        let narrator = Narrator { viewer: &viewer, place: &place, target: &target };
        let mut steps = Vec::new();
        steps.extend(
            explanation.denial.map(|denial| (format!("There is no access: {denial}."), true)),
        );
        for finding in &explanation.findings {
            let sentence = narrator.sentence(finding)?;
            steps.push((sentence.unwrap_or_else(|| HIDDEN.to_owned()), finding.decisive));
        }
        let mut rights = explanation.rights;
        for (name, rule) in &explanation.entry_rules {
            let lost = rights & rule.denied_on(&found);
            rights &= !lost;
            if lost != 0 {
                let reason = if viewer.is_admin() {
                    let left = if lost & bits::READ == 0 { bits::ALL & !rule.denied } else { 0 };
                    format!("Under the rule {name}, one may {}.", in_words(left))
                } else {
                    BY_ENTRY.to_owned()
                };
                steps.push((reason, lost & self.needs != 0));
            }
            if lost & bits::READ != 0 {
                rights = 0;
            }
        }
        if rights & bits::READ != 0 && self.draft.is_none() {
            // Only the datasource's group knows where a recycled entry has come from.
            let lost = rights & !enforced_rights(caller, who, place).await?;
            rights &= !lost;
            steps.extend((lost != 0).then(|| (BY_ENTRY.to_owned(), lost & self.needs != 0)));
        }
        Ok(self.concluded(&user, rights, steps))
    }

    fn concluded(&self, user: &UserRecord, rights: u32, steps: Vec<(String, bool)>) -> Explained {
        let (login, missing) = (&user.login, self.needs & !rights);
        let mut summary = match (rights, missing) {
            (0, _) => format!("{login} has no access."),
            (_, 0) => format!("{login} may {}.", in_words(rights)),
            _ => format!(
                "{login} may {}, but not {}.",
                in_words(rights),
                bits::names(missing).join(" or ")
            ),
        };
        for (sentence, _) in steps.iter().filter(|(_, is_decisive)| *is_decisive) {
            summary.push(' ');
            summary.push_str(sentence);
        }
        Explained { rights, summary, steps }
    }
}

/// Returns the rights that would be enforced at a place for a request by `who`.
async fn enforced_rights(caller: &Caller, who: SignedIn, place: Place) -> Result<u32, Failure> {
    let decided = Authorized::<ReadTree, _>::decide(caller.view(), Arc::new(who), place);
    let Some(mut proof) = if_allowed(decided)? else { return Ok(0) };
    Ok(if_allowed(caller.service().rights_on(&mut proof, caller.context()).await)?.unwrap_or(0))
}

/// Puts findings into words for one asker.
struct Narrator<'a> {
    viewer: &'a Viewer,
    place: &'a Place,
    target: &'a Target,
}

impl Narrator<'_> {
    /// Returns the sentence for a finding, or `None` if the asker may not see its cause.
    fn sentence(&self, finding: &Finding) -> Result<Option<String>, Failure> {
        let is_admin = self.viewer.subjects.is_admin();
        let is_of_owner = finding.layer == LayerKind::Owner;
        if finding.layer == LayerKind::Limit && !is_admin {
            return Ok(None);
        }
        let (rights, at) = (in_words(finding.rights), self.location(finding));
        if is_of_owner && !is_admin && self.place.workspace().owner != self.viewer.user.id {
            return Ok(finding
                .decisive
                .then(|| format!("The person who shared this may {rights}.")));
        }
        let sentence = match &finding.cause {
            Cause::Grant { role, workspace, by, at: given_at, policy_group } => {
                let Some(role) = self.role(*role)? else { return Ok(None) };
                let label = self.viewer.view.workspace(*workspace)?.unwrap_or_default().label;
                let limit = match policy_group.as_str() {
                    "" => String::new(),
                    name if is_admin => format!(" under the policy {name}"),
                    _ => " under a security policy".to_owned(),
                };
                format!(
                    "{role} may {rights}{at} in {label}{limit} ({}).",
                    self.origin(*by, *given_at)?
                )
            }
            Cause::Denial { .. } | Cause::FileRule(_) if !is_admin => return Ok(None),
            Cause::Denial { role, by, at: given_at } => {
                let Some(role) = self.role(*role)? else { return Ok(None) };
                format!("{role} is denied all access{at} ({}).", self.origin(*by, *given_at)?)
            }
            Cause::FileRule(name) => format!("Under the rule {name}, one may {rights}{at}."),
            Cause::DefaultPermission => format!("All internal users may {rights} by default."),
            Cause::Frozen => "The datasource is frozen, so nobody may write.".to_owned(),
            Cause::Ownership => format!("The owner may {rights}."),
            Cause::Link => format!("Visitors of the link may {rights}."),
            Cause::NoGrant => "No role has been given any rights.".to_owned(),
            Cause::Outside => "The entry lies outside the workspace.".to_owned(),
            Cause::Scope => format!("The token may {rights}."),
        };
        Ok(Some(if is_of_owner {
            format!("For the person who shared this: {sentence}")
        } else {
            sentence
        }))
    }

    fn role(&self, role: RecordId) -> Result<Option<String>, Failure> {
        Ok(match self.viewer.holder(role)? {
            None => None,
            Some(RoleHolder::User(user)) => Some(format!("The user {}", user.login)),
            Some(RoleHolder::Group(_)) => {
                Some(format!("The group {}", self.viewer.view.group_path(role)?))
            }
            Some(RoleHolder::Role(team)) if team.is_team => {
                Some(format!("The team {}", team.label))
            }
            Some(RoleHolder::Role(role)) => Some(format!("The role {}", role.label)),
        })
    }

    fn origin(&self, by: Option<RecordId>, stamp: u64) -> Result<String, Failure> {
        let moment = instant::show(stamp);
        let day = moment.split('T').next().unwrap_or_default();
        Ok(match by.map(|by| self.viewer.holder(by)).transpose()?.flatten() {
            Some(RoleHolder::User(user)) => format!("set by {} on {day}", user.login),
            _ => format!("set on {day}"),
        })
    }

    /// Names the folder that a finding is about, using only a prefix of the path that the asker
    /// sent, so that no other folder names are revealed.
    fn location(&self, finding: &Finding) -> String {
        let path = self.place.path();
        match self.target.chain.iter().rev().position(|entry| Some(*entry) == finding.entry) {
            Some(up) if up <= self.place.below().len() => {
                format!(" at {}", path.prefix(path.names().len() - up))
            }
            Some(_) => " at a folder above".to_owned(),
            None => String::new(),
        }
    }
}

fn in_words(rights: u32) -> String {
    match bits::names(rights).split_last() {
        None => "do nothing".to_owned(),
        Some((only, [])) => (*only).to_owned(),
        Some((last, others)) => format!("{} and {last}", others.join(", ")),
    }
}
