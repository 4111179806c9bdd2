//! Reads a person from verified claims, in the forms that common providers use.

use serde_json::Value;

use crate::connectors::error::ConnectorError;
use crate::connectors::matching::EntryClaim;
use crate::connectors::person::{OutsideGroup, OutsidePerson};
use crate::connectors::settings::{ConnectorSettings, GOOGLE, or_default};

/// The claims that say whether `email` is verified. The first one present decides. Entra ID has
/// only the second.
const EMAIL_MARKS: [&str; 2] = ["email_verified", "xms_edov"];

/// The most important of the claims that a token lacks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum MissingClaims {
    None,
    /// The display name or the address, without which a sign-in can go on.
    Details,
    /// A claim that decides on the account or its rights.
    Essential,
}

pub(super) fn missing(claims: &Value, settings: &ConnectorSettings) -> MissingClaims {
    let has = |name: &str| !claim(claims, name).is_null();
    let [login, name, email, _] = names(settings);
    let account = if settings.has_directory() { settings.directory_claim.trim() } else { login };
    let has_domain =
        settings.allowed_domains.is_empty() || (has("email") && EMAIL_MARKS.into_iter().any(has));
    if !has(account) || !has_domain || lack_groups(claims, settings) {
        MissingClaims::Essential
    } else if settings.has_directory() || (has(name) && has(email)) {
        MissingClaims::None
    } else {
        MissingClaims::Details
    }
}

pub(super) fn lack_groups(claims: &Value, settings: &ConnectorSettings) -> bool {
    let [.., groups] = names(settings);
    settings.uses_groups() && claim(claims, groups).is_null()
}

/// Adds the claims of the UserInfo endpoint to those of the ID token.
pub(super) fn add_missing(claims: &mut Value, more: &Value) -> Result<(), ConnectorError> {
    let is_same = claims["sub"] == more["sub"];
    let has_other_email = !claims["email"].is_null()
        && !more["email"].is_null()
        && claims["email"].as_str().map(str::to_lowercase)
            != more["email"].as_str().map(str::to_lowercase);
    let both = claims.as_object_mut().zip(more.as_object()).filter(|_| is_same);
    let (claims, more) = both.ok_or(ConnectorError::Token("it describes two different people"))?;
    for (name, value) in more {
        if has_other_email && EMAIL_MARKS.contains(&name.as_str()) {
            continue;
        }
        claims.entry(name.as_str()).or_insert_with(|| value.clone());
    }
    Ok(())
}

pub(super) fn entry(
    claims: &Value,
    settings: &ConnectorSettings,
) -> Result<EntryClaim, ConnectorError> {
    let name = settings.directory_claim.trim();
    let value = single_value(claim(claims, name)).filter(|it| !it.is_empty());
    let value = value.ok_or_else(|| ConnectorError::MissingClaim(name.to_owned()))?;
    Ok(EntryClaim { value, domain: domain(claims, settings).to_owned() })
}

/// Reads a text or a whole number, which may be the only item of a list.
fn single_value(claim: &Value) -> Option<String> {
    let value = match claim.as_array().map(Vec::as_slice) {
        Some([only]) => only,
        _ => claim,
    };
    value.as_str().map(str::to_owned).or_else(|| value.as_u64().map(|number| number.to_string()))
}

pub(super) fn person(
    claims: &Value,
    settings: &ConnectorSettings,
) -> Result<OutsidePerson, ConnectorError> {
    let [login_claim, name, email, groups] = names(settings);
    let text = |name: &str| claim(claims, name).as_str().unwrap_or_default();
    // Entra ID only refers to the groups of somebody who has very many.
    let is_cut = !claims["_claim_names"][groups].is_null()
        || (groups == "groups" && !claims["hasgroups"].is_null());
    let subject = format!("{} {}", settings.issuer(), text("sub"));
    let incomplete =
        |cause| ConnectorError::Incomplete { subject: subject.clone(), cause: Box::new(cause) };
    if is_cut && lack_groups(claims, settings) {
        let why = "it leaves out your groups, because they are too many";
        return Err(incomplete(ConnectorError::Token(why)));
    }
    let fallback = if settings.login_field.is_empty() { verified_email(claims) } else { "" };
    let login = or_default(text(login_claim), fallback);
    for (name, value) in [("sub", text("sub")), (login_claim, login)] {
        if value.is_empty() {
            return Err(incomplete(ConnectorError::MissingClaim(name.to_owned())));
        }
    }
    Ok(OutsidePerson {
        subject,
        login: login.to_owned(),
        display_name: text(name).to_owned(),
        email: text(email).to_owned(),
        domain: domain(claims, settings).to_owned(),
        is_locked: false,
        groups: groups_in(claim(claims, groups)),
        may_lack_groups: false,
        withheld: None,
    })
}

/// Returns the address that the provider vouches for, or an empty text.
fn verified_email(claims: &Value) -> &str {
    let mark = EMAIL_MARKS.into_iter().map(|name| &claims[name]).find(|it| !it.is_null());
    let is_verified = mark.is_some_and(|it| *it == true || *it == "true" || *it == "1");
    claims["email"].as_str().filter(|_| is_verified).unwrap_or_default()
}

fn domain<'a>(claims: &'a Value, settings: &ConnectorSettings) -> &'a str {
    // A private Google account can keep a verified address of its owner's former employer.
    match settings.issuer() {
        GOOGLE => claims["hd"].as_str().unwrap_or_default(),
        _ => verified_email(claims).rsplit_once('@').unwrap_or_default().1,
    }
}

/// Returns the names of the claims for the login, the display name, the address and the groups.
fn names(settings: &ConnectorSettings) -> [&str; 4] {
    [
        or_default(&settings.login_field, "preferred_username"),
        or_default(&settings.name_field, "name"),
        or_default(&settings.email_field, "email"),
        or_default(&settings.groups_claim, "groups"),
    ]
}

/// Looks up a name, which may be a URL, or else a path such as `realm_access.roles`.
fn claim<'a>(claims: &'a Value, name: &str) -> &'a Value {
    claims.get(name).unwrap_or_else(|| name.split('.').fold(claims, |value, key| &value[key]))
}

fn groups_in(claim: &Value) -> Vec<OutsideGroup> {
    let names: Vec<&str> = match claim {
        Value::Array(names) => names.iter().filter_map(Value::as_str).collect(),
        Value::Object(names) => names.keys().map(String::as_str).collect(),
        one => one.as_str().into_iter().collect(),
    };
    let groups = names.into_iter().map(|full_name| {
        // Keycloak sends paths.
        let name = full_name.trim_start_matches('/').to_owned();
        OutsideGroup {
            id: name.clone(),
            name,
            full_name: full_name.to_owned(),
            has_namesake: false,
        }
    });
    groups.filter(|group| !group.name.trim().is_empty()).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{ConnectorSettings, GOOGLE, person};
    use crate::connectors::person::Membership;

    #[test]
    fn a_google_account_must_belong_to_the_domain() {
        let settings = ConnectorSettings {
            url: GOOGLE.to_owned(),
            allowed_domains: vec!["Example.org".to_owned()],
            ..ConnectorSettings::default()
        };
        for (hd, is_admitted) in [(None, false), (Some("example.org"), true)] {
            let claims =
                json!({"sub": "1", "email": "a@example.org", "email_verified": true, "hd": hd});
            let found = person(&claims, &settings).unwrap();
            assert_eq!(found.login, "a@example.org");
            assert_eq!(found.admission(&settings) == Membership::Yes, is_admitted);
        }
    }
}
