//! The audited values of users, user groups, roles and credentials.

use skep_placement::ids::RecordId;

use super::{Fact, Facts, Stated, time, word};
use crate::apply::audited_names::Names;
use crate::keys::{
    DesktopWorkspacesKey, FactorsKey, RoleKey, TokenKey, UserGroupKey, UserKey, UserRolesKey,
};
use crate::state::people::{profile_name, profile_of};
use crate::state::read;
use crate::state::resource_policy::Visibility;
use crate::wire::meta::v1::{
    DesktopWorkspaces, FactorsRecord, RoleRecord, TokenKind, TokenRecord, UserGroupRecord,
    UserRecord, UserRolesRecord,
};

/// The attributes that Skep reads. The others may hold anything, so their values are not shown.
const PLAIN_ATTRIBUTES: [(&str, &str); 3] = [
    ("parameter:core.conf:lang", "language"),
    ("skep:notice_mails", "mails about notices"),
    ("skep:muted_tokens", "muted tokens"),
];

pub(super) fn user(names: &Names<'_>, key: &UserKey, user: &UserRecord) -> Stated {
    let connected = user.connected.as_deref().cloned().unwrap_or_default();
    let mut facts = Facts::of(&user.login)
        .text("email", &user.email)
        .flag("email is unconfirmed", user.email_unconfirmed)
        .text("profile", profile_name(profile_of(user)))
        .flag("disabled", user.disabled)
        .secret("password", &user.password_phc)
        .flag("must change the password", user.must_change_password)
        .text("name", &user.display_name)
        .named("group", names, [&user.group])?
        .named("owner", names, [&user.owner])?
        .named("heir", names, [&user.heir])?
        .text("connector", connected.connector)
        .text("login at the connector", connected.login)
        .number("quota in bytes", user.quota_bytes)
        .number("quota in items", user.quota_entries)
        .visibility(names, &Visibility::of_user(user))?;
    if read::get(names.state(), key)?.is_none() {
        // The homes of a deleted user have no other name.
        facts = facts.text("id of the remaining files", key.user.to_string());
    }
    for (key, value) in &user.attributes {
        facts = match PLAIN_ATTRIBUTES.iter().find(|(plain, _)| plain == key) {
            Some((_, field)) => facts.text(field, names.in_text(value)?),
            None => facts.secret(&format!("attribute {key}"), value),
        };
    }
    Ok(facts)
}

pub(super) fn memberships(names: &Names<'_>, key: &UserRolesKey, of: &UserRolesRecord) -> Stated {
    of_user(names, key.user)?.named("roles", names, &of.roles)?.named("teams", names, &of.teams)
}

pub(super) fn group(names: &Names<'_>, _: &UserGroupKey, group: &UserGroupRecord) -> Stated {
    Facts::of(&group.name)
        .text("name", &group.name)
        .text("label", &group.label)
        .named("group", names, group.above.last())?
        .flag("members are kept apart", group.keep_apart)
        .flag("members see everybody", group.sees_everybody)
        .visibility(names, &Visibility::of_group(group))
}

pub(super) fn role(names: &Names<'_>, _: &RoleKey, role: &RoleRecord) -> Stated {
    Facts::of(&role.label)
        .list("duties", role.duties().map(|duty| word(duty.as_str_name(), "DUTY_")))
        .list("applies to profiles", role.auto_applies().map(profile_name))
        .flag("overrides personal rights", role.force_override)
        .flag("members are kept apart", role.keep_apart)
        .flag("members see everybody", role.sees_everybody)
        .text("name", &role.label)
        .named("owner", names, [&role.owner])?
        .visibility(names, &Visibility::of_role(role))
}

pub(super) fn factors(names: &Names<'_>, key: &FactorsKey, of: &FactorsRecord) -> Stated {
    let hidden = of.factors.iter().flat_map(|factor| factor.id.iter().copied()).collect();
    let count = Fact::new("second factors", of.factors.len().to_string());
    Ok(of_user(names, key.user)?.with(Fact { hidden, ..count }))
}

pub(super) fn token(names: &Names<'_>, _: &TokenKey, token: &TokenRecord) -> Stated {
    if token.kind() != TokenKind::Personal {
        return Ok(Facts::default());
    }
    let kind = if token.s3_access_key.is_empty() { "token" } else { "key for S3" };
    let label = if token.label.is_empty() {
        "without a label".to_owned()
    } else {
        format!("\"{}\"", token.label)
    };
    let mut terms = vec![label];
    terms.extend(token.scopes.iter().map(|scope| format!("only {scope}")));
    terms.extend((token.expires_at != 0).then(|| format!("until {}", time(token.expires_at))));
    terms.extend((token.auto_refresh_seconds != 0).then(|| "renewed by each use".to_owned()));
    Ok(Facts::of(names.of_id(&token.user)?).list(kind, terms))
}

pub(super) fn sync_layout(
    names: &Names<'_>,
    key: &DesktopWorkspacesKey,
    of: &DesktopWorkspaces,
) -> Stated {
    let is_list = of.layout.as_ref().map(|layout| layout.workspaces.is_empty());
    let top = is_list.map(|is_list| if is_list { "workspaces" } else { "home" });
    Ok(of_user(names, key.user)?.text("top of the sync folder", top.unwrap_or_default()))
}

fn of_user(names: &Names<'_>, user: RecordId) -> Stated {
    Ok(Facts::of(names.of_id(&user.0)?))
}
