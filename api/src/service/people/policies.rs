//! The rules for changing the resource policies of any object.

use skep_metadata::state::limits::RESOURCE_POLICIES_MAX;
use skep_metadata::state::people::{parse_role, profile_named, role_text};
use skep_metadata::state::resource_policy::{self, ObjectAction, Visibility};
use skep_metadata::state::rights::gate::JsonConditions;
use skep_metadata::wire::meta::v1::{ResourcePolicy, UserProfile};
use skep_ports::error_code::Failure;

use super::{Viewer, forbidden, malformed, require};
use crate::service::people::identity::record_id;

impl Viewer {
    /// Returns the list to store if the viewer replaces the object's rows by `sent`, or `None` if
    /// that changes nothing. Rows that the server computes are kept, whether or not they are sent.
    pub(crate) fn changed_policies(
        &self,
        object: &Visibility,
        sent: Vec<ResourcePolicy>,
    ) -> Result<Option<Vec<ResourcePolicy>>, Failure> {
        let may_edit = self.may(object, ObjectAction::EditRules);
        if sent.is_empty() && !may_edit {
            return Ok(None);
        }
        let too_many = || malformed(format!("Policies: send fewer than {RESOURCE_POLICIES_MAX}"));
        if sent.len() > object.rows.len() + RESOURCE_POLICIES_MAX {
            return Err(too_many());
        }
        let mut chosen = Vec::new();
        for mut row in sent {
            if !object.rows.contains(&row) {
                require(may_edit, "Policies")?;
                if !row.conditions_json.is_empty() {
                    self.check_conditions(&row.conditions_json)?;
                }
                row.subject = self.stored_subject(&row.subject)?;
                self.check_denial(&row)?;
                if ObjectAction::EditRules.is_in(&row) && !object.is_managed_by(&self.subjects) {
                    let why = "Policies: only the owner can say who else may change the rules";
                    return Err(forbidden(why));
                }
            }
            if !object.is_locked(&row) && !chosen.contains(&row) {
                chosen.push(row);
            }
        }
        let was = object.chosen();
        if chosen.len() == was.len() && chosen.iter().all(|row| was.contains(row)) {
            return Ok(None);
        }
        require(may_edit, "Policies")?;
        if chosen.len() >= RESOURCE_POLICIES_MAX {
            return Err(too_many());
        }
        Ok(Some(resource_policy::to_store(chosen)))
    }

    /// Refuses to deny a team, because its members could end the denial by leaving it.
    fn check_denial(&self, row: &ResourcePolicy) -> Result<(), Failure> {
        if let Some(role) = row.subject.strip_prefix("role:").and_then(parse_role)
            && !row.allow
            && self.holder(role)?.is_some_and(|holder| holder.is_team())
        {
            return Err(malformed("Policies: members can leave a team, so deny users instead"));
        }
        Ok(())
    }

    /// Checks the conditions of a new row. Only administrators may set conditions, because
    /// conditions are expensive to compile, slow down everybody's requests, and could be used to
    /// probe other users' requests.
    pub(crate) fn check_conditions(&self, json: &str) -> Result<(), Failure> {
        self.require_admin("JsonConditions")?;
        JsonConditions::parse(json)
            .map(drop)
            .map_err(|fault| malformed(format!("Policies: JsonConditions: {fault}")))
    }

    /// Applies [`Self::changed_policies`] to a record's list, if any rows were sent.
    pub(super) fn set_policies(
        &self,
        object: &Visibility,
        sent: Option<&Vec<ResourcePolicy>>,
        stored: &mut Vec<ResourcePolicy>,
    ) -> Result<(), Failure> {
        if let Some(sent) = sent
            && let Some(changed) = self.changed_policies(object, sent.clone())?
        {
            *stored = changed;
        }
        Ok(())
    }

    /// Checks that the viewer may name a subject, and replaces a login by the user's id, so that a
    /// later user with the same login inherits nothing.
    pub(crate) fn stored_subject(&self, subject: &str) -> Result<String, Failure> {
        let unknown = || malformed(format!("Policies: {subject:?} is not a subject"));
        let profile = match subject.split_once(':') {
            Some(("user", name)) => {
                return Ok(format!("user:{}", record_id(&self.user_named(name)?.id)));
            }
            Some(("role", id)) => {
                let holder = self.holder(parse_role(id).ok_or_else(unknown)?)?;
                let holder = holder.ok_or_else(|| Failure::not_found("the role"))?;
                return Ok(format!("role:{}", role_text(holder.id())));
            }
            Some(("profile", name)) => profile_named(name).ok_or_else(unknown)?,
            None if subject == "*" => UserProfile::Anon,
            _ => return Err(unknown()),
        };
        let is_among_colleagues = profile.min(self.subjects.profile) >= UserProfile::Standard;
        if self.is_admin() || is_among_colleagues {
            return Ok(subject.to_owned());
        }
        Err(forbidden(format!("Policies: only an administrator can name {subject}")))
    }
}
