//! The attributes of a user: which of them a viewer is shown, and which it may change.
//!
//! Clients send whole records back, so sending back a visible value unchanged is always accepted. A
//! hidden value is never compared with what was sent, so that the viewer cannot discover it by
//! guessing.

use std::collections::BTreeMap;

use skep_metadata::state::people::{
    is_internal, label_of, profile_name, profile_named, profile_of,
};
use skep_metadata::state::resource_policy::{ObjectAction, Visibility};
use skep_metadata::wire::meta::v1::{UserProfile, UserRecord};
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::{Viewer, check_label, forbidden, malformed, require};
use crate::app::App;
use crate::app::features::WithConnectors;
use crate::request::field_names::check_attribute;
use crate::service::language::Language;
use crate::service::people::identity::record_id;

pub(crate) const DISPLAY_NAME: &str = "displayName";
pub(crate) const EMAIL: &str = "email";
pub(crate) const PROFILE: &str = "profile";
/// The name of the user who created an external user.
pub(crate) const ADDED_BY: &str = "skep:added_by";
const AVATAR: &str = "avatar";
const LANGUAGE: &str = "parameter:core.conf:lang";
/// The choice of mails about unread notices: `off`, or empty to get them.
pub(crate) const NOTICE_MAILS: &str = "skep:notice_mails";
/// The ids of the tokens whose mass changes raise no notice, separated by spaces.
pub(crate) const MUTED_TOKENS: &str = "skep:muted_tokens";
const LOCKS: &str = "locks";
const LOCKED_OUT: &str = "logout";
const CHANGE_PASSWORD: &str = "pass_change";
/// The quota for each of the user's personal folders.
const QUOTA_BYTES: &str = "skep:quota_bytes";
const QUOTA_ENTRIES: &str = "skep:quota_entries";
const OWNER: &str = "skep:owner";
/// The name of the connector through which the user signs in.
const CONNECTOR: &str = "skep:connector";
/// The kind of that connector: `directory` or `provider`.
const CONNECTOR_KIND: &str = "skep:connector_kind";
/// Shown to a user and to their help desk if somebody else has entered the user's address.
const EMAIL_UNCONFIRMED: &str = "skep:email_unconfirmed";
const SIGNED_IN: &str = "skep:signed_in";
/// The time at which the latest session began, in seconds since the Unix epoch.
const LAST_SIGN_IN: &str = "skep:last_sign_in";
/// The time of an invitation to the present address that is neither accepted nor revoked, likewise.
const INVITED_AT: &str = "skep:invited_at";
/// The stamp of the user's record. It is exposed as an attribute because clients send all
/// attributes back with an update.
pub(crate) const REVISION: &str = "skep:revision";

/// Returns the attributes of a visible user that the viewer may see.
pub(crate) fn shown(
    viewer: &Viewer,
    user: &UserRecord,
) -> Result<BTreeMap<String, String>, Failure> {
    let sees_all = viewer.is_admin() || viewer.user.id == user.id;
    let helps = viewer.helps(user)?;
    let sees_state = sees_all || helps;
    let is_owner = viewer.user.id == user.owner;
    let edits = is_owner || viewer.may(&Visibility::of_user(user), ObjectAction::Write);
    let mut shown = user.attributes.clone();
    shown.retain(|name, _| sees_all || name == AVATAR || (edits && name == LANGUAGE));
    let mut show = |is_shown: bool, name: &str, value: &str| {
        if is_shown {
            shown.insert(name.to_owned(), value.to_owned());
        }
    };
    show(true, DISPLAY_NAME, &user.display_name);
    show(sees_all || is_internal(&viewer.user), EMAIL, &user.email);
    let is_unconfirmed = user.email_unconfirmed && !user.email.is_empty();
    show(is_unconfirmed && (viewer.user.id == user.id || helps), EMAIL_UNCONFIRMED, "true");
    show(sees_all || !is_internal(user), PROFILE, profile_name(profile_of(user)));
    // Without the revision, an old form could put the user back into one of the viewer's teams.
    let needs_revision = edits || helps || !super::roles::shown(viewer, user)?.is_empty();
    show(needs_revision, REVISION, &user.changed_at.to_string());
    show(sees_state || is_owner, SIGNED_IN, &(user.first_sign_in != 0).to_string());
    let last_sign_in = user.last_sign_in / 1_000_000;
    show(sees_state && last_sign_in != 0, LAST_SIGN_IN, &last_sign_in.to_string());
    if let Some(stamp) = user.invited_at() {
        show(sees_state || is_owner, INVITED_AT, &(stamp / 1_000_000).to_string());
    }
    let locks = [(user.disabled, LOCKED_OUT), (user.must_change_password, CHANGE_PASSWORD)];
    let locks: Vec<&str> = locks.iter().filter(|lock| lock.0).map(|lock| lock.1).collect();
    show(sees_state && !locks.is_empty(), LOCKS, &serde_json::json!(locks).to_string());
    for (name, quota) in [(QUOTA_BYTES, user.quota_bytes), (QUOTA_ENTRIES, user.quota_entries)] {
        show(sees_state && quota != 0, name, &quota.to_string());
    }
    if let Some(link) = user.connected.as_ref().filter(|_| sees_state) {
        let is_directory = App::is_in_directory(&viewer.view, user)?;
        show(true, CONNECTOR, &link.connector);
        show(true, CONNECTOR_KIND, if is_directory { "directory" } else { "provider" });
    }
    if !user.owner.is_empty()
        && let Some(owner) = viewer.view.user(record_id(&user.owner))?
    {
        show(!viewer.is_apart_from(record_id(&owner.id))?, ADDED_BY, label_of(&owner));
        show(sees_all || is_owner, OWNER, &record_id(&owner.id).to_string());
    }
    Ok(shown)
}

/// Returns the language of a user's account, if it has one with a catalogue.
pub(crate) fn language_of(user: &UserRecord) -> Option<Language> {
    Language::of(user.attributes.get(LANGUAGE)?)
}

/// Returns the failure for a form that was filled from an earlier state of the user.
pub(super) fn outdated() -> Failure {
    let why = "the user has changed since you read it; reload it and try again";
    Failure::new(ErrorCode::Conflict, why)
}

/// A viewer's change to the attributes of one user.
pub(super) struct AttributeEdit<'a> {
    pub viewer: &'a Viewer,
    pub was: &'a UserRecord,
    /// True if the viewer is that user and has just given the current password.
    pub is_confirmed: bool,
}

impl AttributeEdit<'_> {
    /// Returns the changed record. Fails if the viewer may not make one of the changes.
    pub(super) fn apply(&self, sent: &BTreeMap<String, String>) -> Result<UserRecord, Failure> {
        let shown = shown(self.viewer, self.was)?;
        let helps = self.viewer.helps(self.was)?;
        let mut user = self.was.clone();
        for (name, value) in sent {
            let value = if name == LOCKS && value == "[]" { "" } else { value };
            // A lock that is confirmed must outlast that of the user's owner.
            user.disabled_with_owner &= !(name == LOCKS && (self.viewer.is_admin() || helps));
            if shown.get(name).map_or("", String::as_str) == value {
                continue;
            }
            match name.as_str() {
                ADDED_BY | SIGNED_IN | LAST_SIGN_IN | CONNECTOR | CONNECTOR_KIND
                | EMAIL_UNCONFIRMED | INVITED_AT => {}
                REVISION => return Err(outdated()),
                LOCKS | QUOTA_BYTES | QUOTA_ENTRIES if helps && !self.viewer.is_admin() => {
                    set(&mut user, name, value)?;
                    if (self.was.disabled && !user.disabled)
                        || user.must_change_password != self.was.must_change_password
                    {
                        return Err(forbidden("Attributes.locks: a help desk can only add logout"));
                    }
                }
                _ => {
                    self.authorize(name)?;
                    set(&mut user, name, value)?;
                }
            }
        }
        if user.email != self.was.email {
            user.email_unconfirmed = !self.viewer.is_admin() && self.viewer.user.id != user.id;
        }
        if self.viewer.user.id == user.id && (user.disabled || user.admin != self.was.admin) {
            return Err(forbidden("you cannot disable or demote your own account"));
        }
        Ok(user)
    }

    /// Lets the viewer's own address reset the password, if it is still the one that they saw.
    pub(super) fn confirm_email(&self, user: &mut UserRecord, seen: &str) -> Result<(), Failure> {
        if !self.is_confirmed {
            return Err(forbidden("OldPassword: send it to confirm your own email address"));
        }
        if user.email != seen {
            return Err(outdated());
        }
        user.email_unconfirmed = false;
        Ok(())
    }

    fn authorize(&self, name: &str) -> Result<(), Failure> {
        let Self { viewer, was, is_confirmed } = *self;
        let is_preparing = viewer.looks_after(was) && was.first_sign_in == 0;
        let is_allowed = match name {
            _ if viewer.is_admin() => true,
            DISPLAY_NAME | AVATAR | LANGUAGE => {
                is_preparing || viewer.may(&Visibility::of_user(was), ObjectAction::Write)
            }
            EMAIL if viewer.user.id == was.id && !is_confirmed => {
                return Err(forbidden("OldPassword: send it to change your email address"));
            }
            EMAIL => is_preparing || is_confirmed,
            NOTICE_MAILS | MUTED_TOKENS => viewer.user.id == was.id,
            _ => false,
        };
        require(is_allowed, &format!("Attributes.{name}"))
    }
}

fn set(user: &mut UserRecord, name: &str, value: &str) -> Result<(), Failure> {
    let expected = |what: &str| malformed(format!("Attributes.{name}: {value:?} is not {what}"));
    let quota = || match value {
        "" => Ok(0),
        _ => value.parse::<u64>().map_err(|_no_number| expected("a whole number")),
    };
    match name {
        DISPLAY_NAME | EMAIL => {
            check_label(value, name)?;
            value.clone_into(if name == EMAIL { &mut user.email } else { &mut user.display_name });
        }
        PROFILE => {
            let profile = profile_named(value).ok_or_else(|| expected("a profile"))?;
            user.set_profile(profile);
            user.admin = profile == UserProfile::Admin;
            if is_internal(user) {
                // The former owner could otherwise take over the account of a colleague who has not
                // signed in yet.
                user.owner.clear();
            }
        }
        LOCKS => {
            let locks: Vec<&str> =
                serde_json::from_str(if value.is_empty() { "[]" } else { value })
                    .ok()
                    .filter(|all: &Vec<&str>| {
                        all.iter().all(|lock| matches!(*lock, LOCKED_OUT | CHANGE_PASSWORD))
                    })
                    .ok_or_else(|| expected("a JSON list of logout and pass_change"))?;
            user.disabled = locks.contains(&LOCKED_OUT);
            user.must_change_password = locks.contains(&CHANGE_PASSWORD);
        }
        QUOTA_BYTES => user.quota_bytes = quota()?,
        QUOTA_ENTRIES => user.quota_entries = quota()?,
        NOTICE_MAILS if !matches!(value, "" | "off") => return Err(expected("off or empty")),
        MUTED_TOKENS if value.split_whitespace().any(|id| id.parse::<RecordId>().is_err()) => {
            return Err(expected("a list of token ids, separated by spaces"));
        }
        _ if name.starts_with("skep:") && !matches!(name, NOTICE_MAILS | MUTED_TOKENS) => {
            return Err(malformed(format!("Attributes.{name}: it is unknown or read-only")));
        }
        _ if value.is_empty() => drop(user.attributes.remove(name)),
        _ => {
            check_attribute(name, &[LOCKS, PROFILE, QUOTA_BYTES, QUOTA_ENTRIES])?;
            user.attributes.insert(name.to_owned(), value.to_owned());
        }
    }
    Ok(())
}
