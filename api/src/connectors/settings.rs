//! The settings of a connector. They are stored as JSON, so fields may only be added. Older nodes
//! refuse unknown fields, so a new one is left out while it is empty.

use reqwest::Url;
use serde::{Deserialize, Serialize};
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use super::ldap::schema::{DirectorySchema, SECURITY_GROUPS};
use super::person::is_short_name;
use super::tls;
use crate::limits;
use crate::outside_http::is_loopback;

pub(super) const GOOGLE: &str = "https://accounts.google.com";
pub(super) const DISCOVERY_PATH: &str = "/.well-known/openid-configuration";
/// The usual claims that people can set in their profile at some provider.
const EDITABLE_CLAIMS: &str = "address birthdate email family_name gender given_name locale \
                               middle_name name nickname phone_number picture preferred_username \
                               profile website zoneinfo";

/// The kind of server behind a connector.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum ConnectorKind {
    #[default]
    Oidc,
    Ldap,
    ActiveDirectory,
}

/// The settings of a connector. An empty text selects the usual value for the kind.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
pub(crate) struct ConnectorSettings {
    pub(crate) kind: ConnectorKind,
    /// The name on the sign-in page.
    pub(crate) label: String,
    /// Stops new sign-ins and the synchronization.
    pub(crate) disabled: bool,
    /// The issuer, or the servers of a directory with spaces between them.
    pub(crate) url: String,
    /// The PEM certificate of a private authority, or of the server itself.
    pub(crate) authority: String,
    /// The claim or attribute with the login.
    pub(crate) login_field: String,
    /// The claim or attribute with the display name.
    pub(crate) name_field: String,
    /// The claim or attribute with the email address.
    pub(crate) email_field: String,
    /// If there are any, only their members and those of `AdminGroups` are admitted.
    pub(crate) allowed_groups: Vec<String>,
    /// If there are any, exactly their members are administrators.
    pub(crate) admin_groups: Vec<String>,
    /// The groups that become roles. If absent, all do.
    pub(crate) roles: Option<Vec<RoleMapping>>,
    /// OIDC: the id under which Skep is registered.
    pub(crate) client_id: String,
    /// OIDC: the scopes to ask for, with spaces between them.
    pub(crate) scopes: String,
    /// OIDC: the claim with the groups. Dots lead into objects.
    pub(crate) groups_claim: String,
    /// OIDC: if there are any, only verified addresses in these domains are admitted.
    pub(crate) allowed_domains: Vec<String>,
    /// OIDC: the days after a sign-in for which tokens and keys work, or 0 for no limit.
    pub(crate) token_days: Option<u32>,
    /// OIDC: the days without a sign-in after which an account is disabled, or 0 for never.
    pub(crate) leaver_days: Option<u32>,
    /// OIDC: the connector of a directory whose accounts this provider signs in.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) directory: String,
    /// OIDC: the claim that identifies an entry of `Directory`. People must not be able to edit it.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) directory_claim: String,
    /// OIDC: the attribute that has the value of `DirectoryClaim`. Usually it is the entry's id.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) directory_attribute: String,
    /// LDAP: the service account, or empty to search anonymously.
    pub(crate) bind_dn: String,
    /// LDAP: the entry below which the users are.
    pub(crate) base_dn: String,
    /// LDAP: the filter that selects users.
    pub(crate) user_filter: String,
    /// LDAP: the entry below which the groups are.
    pub(crate) group_base_dn: String,
    /// LDAP: the filter that selects groups.
    pub(crate) group_filter: String,
    /// LDAP: the attribute that stays the same when an entry is renamed.
    pub(crate) id_attribute: String,
    /// LDAP: skips StartTLS, which is allowed only on a loopback address.
    pub(crate) without_tls: bool,
    /// LDAP: creates an account at its first sign-in, instead of in advance.
    pub(crate) create_at_sign_in: bool,
    /// The minutes between synchronizations, or 0 to run them only on request.
    pub(crate) sync_minutes: Option<u32>,
}

/// A rule that gives the members of groups a role.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct RoleMapping {
    /// A group's name or distinguished name. A final `*` matches any ending.
    pub(crate) group: String,
    /// The name of the role. If empty, each group gets a role of its own.
    #[serde(default)]
    pub(crate) role: String,
}

impl ConnectorSettings {
    pub(crate) fn is_directory(&self) -> bool {
        self.kind != ConnectorKind::Oidc
    }

    /// Returns the issuer without the endings with which providers display it.
    pub(super) fn issuer(&self) -> &str {
        self.url.trim().trim_end_matches(DISCOVERY_PATH).trim_end_matches('/')
    }

    /// Returns true for a provider that signs in the accounts of a directory.
    pub(super) fn has_directory(&self) -> bool {
        !self.directory.is_empty()
    }

    pub(super) fn admits_domain(&self, domain: &str) -> bool {
        let is_listed = self.allowed_domains.iter().any(|it| it.eq_ignore_ascii_case(domain));
        self.allowed_domains.is_empty() || (is_listed && !domain.is_empty())
    }

    pub(super) fn uses_groups(&self) -> bool {
        let makes_roles =
            self.roles.as_ref().map_or_else(|| !self.has_directory(), |roles| !roles.is_empty());
        makes_roles || !self.allowed_groups.is_empty() || !self.admin_groups.is_empty()
    }

    /// Returns the short names that give access, and that therefore must fit only one group.
    pub(super) fn short_group_names(&self) -> Vec<String> {
        let mappings = self.roles.iter().flatten().filter(|it| !it.role.trim().is_empty());
        let all =
            mappings.map(|it| &it.group).chain(&self.allowed_groups).chain(&self.admin_groups);
        all.filter(|name| is_short_name(name)).map(|name| name.trim().to_owned()).collect()
    }

    /// Limits Active Directory to its security groups, unless a filter is given. A connector that
    /// is stored without one goes on counting all groups, because losing one could lift a denial.
    pub(super) fn choose_group_filter(&mut self, stored: Option<&Self>) {
        let has_none = |it: &Self| {
            it.kind == ConnectorKind::ActiveDirectory && it.group_filter.trim().is_empty()
        };
        if has_none(self) && !stored.is_some_and(has_none) {
            SECURITY_GROUPS.clone_into(&mut self.group_filter);
        }
    }

    /// Reports all faults at once.
    pub(super) fn validate(&self) -> Result<(), Failure> {
        let mut rules = if self.is_directory() { self.ldap_rules() } else { self.oidc_rules() };
        rules.extend(self.matching_rules());
        let mapped = self.roles.iter().flatten().map(|mapping| &mapping.group);
        let mut groups = mapped.chain(&self.allowed_groups).chain(&self.admin_groups);
        rules.extend([
            (groups.all(|group| !group.trim().is_empty()), "the name of a group is empty"),
            (self.label.len() <= limits::NAME_BYTES, "Label: it is too long"),
            (
                tls::client_config(&self.authority).is_ok() && !self.authority.contains("KEY-----"),
                "Authority: expected only certificates in PEM form",
            ),
        ]);
        let faults: Vec<_> = rules.iter().filter(|rule| !rule.0).map(|rule| rule.1).collect();
        if faults.is_empty() {
            return Ok(());
        }
        Err(Failure::new(ErrorCode::BadRequest, faults.join("; ")))
    }

    fn oidc_rules(&self) -> Vec<(bool, &'static str)> {
        vec![
            (is_protected(self.issuer()), "Url: expected the issuer, which starts with https://"),
            (!self.client_id.is_empty(), "ClientId: it is missing"),
            (
                self.issuer() != GOOGLE || !self.allowed_domains.is_empty(),
                "AllowedDomains: name yours, or anybody with a Google account could sign in",
            ),
            (self.user_filter.is_empty(), "UserFilter: only a directory has one"),
        ]
    }

    fn matching_rules(&self) -> Vec<(bool, &'static str)> {
        if !self.has_directory() {
            let is_unused = self.directory_claim.is_empty() && self.directory_attribute.is_empty();
            return vec![(is_unused, "DirectoryClaim and DirectoryAttribute need a Directory")];
        }
        let claim = self.directory_claim.trim().split('.').next().unwrap_or_default();
        let is_editable = EDITABLE_CLAIMS.split(' ').any(|it| it == claim);
        let attribute = or_default(&self.directory_attribute, "id");
        let is_attribute = attribute.starts_with(char::is_alphabetic)
            && attribute.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'-');
        vec![
            (!self.is_directory(), "Directory: only a provider has one"),
            (!claim.is_empty(), "DirectoryClaim: it is missing"),
            (
                !is_editable,
                "DirectoryClaim: people could edit this claim to get another's account, so send \
                 the entry's id in a claim of its own",
            ),
            (is_attribute, "DirectoryAttribute: expected a name such as objectSid"),
            (
                !self.uses_groups(),
                "AllowedGroups, AdminGroups and Roles: clear them, because those of the directory \
                 apply",
            ),
        ]
    }

    fn ldap_rules(&self) -> Vec<(bool, &'static str)> {
        let is_server = |url: &str| {
            Url::parse(url).is_ok_and(|url| {
                matches!(url.scheme(), "ldap" | "ldaps")
                    && url.host_str().is_some_and(|host| !host.is_empty())
            })
        };
        let schema = DirectorySchema::of(self);
        vec![
            (
                !self.url.trim().is_empty() && self.url.split_whitespace().all(is_server),
                "Url: expected ldaps://HOST, or ldap://HOST for StartTLS",
            ),
            (
                !self.without_tls || self.url.split_whitespace().all(is_loopback),
                "WithoutTls: it is allowed only on a loopback address",
            ),
            (self.base_dn.contains('='), "BaseDn: expected a name such as dc=example,dc=org"),
            (
                ldap3::parse_filter(schema.users()).is_ok(),
                "UserFilter or LoginField: it is not valid in an LDAP filter",
            ),
            (
                ldap3::parse_filter(&schema.group_filter).is_ok(),
                "GroupFilter: it is not a valid LDAP filter",
            ),
            (self.allowed_domains.is_empty(), "AllowedDomains: use UserFilter for a directory"),
        ]
    }
}

pub(super) fn or_default<'a>(chosen: &'a str, usual: &'a str) -> &'a str {
    if chosen.trim().is_empty() { usual } else { chosen.trim() }
}

/// Returns true for a web address whose traffic nobody on the network can read.
pub(super) fn is_protected(url: &str) -> bool {
    Url::parse(url)
        .is_ok_and(|it| it.scheme() == "https" || (it.scheme() == "http" && is_loopback(url)))
}

#[cfg(test)]
mod tests {
    use super::{ConnectorKind, ConnectorSettings};

    #[test]
    fn a_stored_connector_without_a_group_filter_keeps_all_groups() {
        let kind = ConnectorKind::ActiveDirectory;
        let stored = ConnectorSettings { kind, ..ConnectorSettings::default() };
        let mut sent = stored.clone();
        sent.choose_group_filter(Some(&stored));
        assert_eq!(sent.group_filter, "");
    }
}
