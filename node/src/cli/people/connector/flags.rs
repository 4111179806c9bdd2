//! The flags for a connector's settings. They serialize to the fields of the REST API.

use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;
use serde_json::{Value, json};

use crate::cli::errors::CliError;

const OIDC: &str = "OpenID Connect";
const LDAP: &str = "LDAP and Active Directory";

#[derive(Debug, Args, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct ConnectorFlags {
    /// The kind of server.
    #[arg(long, value_parser = ["oidc", "ldap", "active-directory"])]
    pub(super) kind: Option<String>,
    /// The issuer, or a directory's `ldaps://` or `ldap://` servers with spaces between them.
    #[arg(long)]
    url: Option<String>,
    /// The file with the client secret or the service account's password; `-` is standard input.
    #[arg(long, value_name = "FILE")]
    #[serde(skip)]
    secret_file: Option<PathBuf>,
    /// The file with the PEM certificate of a private authority, or of the server itself.
    #[arg(long, value_name = "FILE")]
    #[serde(skip)]
    authority_file: Option<PathBuf>,
    /// The name that people see.
    #[arg(long)]
    label: Option<String>,
    /// Stops new sign-ins and the synchronization.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
    disabled: Option<bool>,
    /// Admits only the members of this group; can be repeated.
    #[arg(long = "allowed-group", value_name = "GROUP")]
    allowed_groups: Option<Vec<String>>,
    /// Makes the members of this group administrators; can be repeated.
    #[arg(long = "admin-group", value_name = "GROUP")]
    admin_groups: Option<Vec<String>>,
    /// Makes a group a role, as `GROUP`, `PREFIX*` or `GROUP -> ROLE`; can be repeated. Without it,
    /// all groups become roles.
    #[arg(long = "role", value_name = "MAPPING")]
    #[serde(skip)]
    roles: Option<Vec<String>>,
    /// The claim or attribute with the login.
    #[arg(long, value_name = "NAME")]
    login_field: Option<String>,
    /// The claim or attribute with the display name.
    #[arg(long, value_name = "NAME")]
    name_field: Option<String>,
    /// The claim or attribute with the email address.
    #[arg(long, value_name = "NAME")]
    email_field: Option<String>,
    /// The time between synchronizations, or 0 to run them only on request.
    #[arg(long, value_name = "MINUTES")]
    sync_minutes: Option<u32>,
    /// The id under which Skep is registered.
    #[arg(long, value_name = "ID", help_heading = OIDC)]
    client_id: Option<String>,
    /// The scopes to ask for, with spaces between them.
    #[arg(long, help_heading = OIDC)]
    scopes: Option<String>,
    /// The claim with the groups, such as `realm_access.roles`.
    #[arg(long, value_name = "NAME", help_heading = OIDC)]
    groups_claim: Option<String>,
    /// Admits only verified addresses in this domain; can be repeated.
    #[arg(long = "allowed-domain", value_name = "DOMAIN", help_heading = OIDC)]
    allowed_domains: Option<Vec<String>>,
    /// The time after a sign-in for which tokens and keys work, or 0 for no limit.
    #[arg(long, value_name = "DAYS", help_heading = OIDC)]
    token_days: Option<u32>,
    /// The time without a sign-in after which an account is disabled, or 0 for never.
    #[arg(long, value_name = "DAYS", help_heading = OIDC)]
    leaver_days: Option<u32>,
    /// Signs in the accounts of this directory's connector, which keeps the groups and the leavers.
    #[arg(long, value_name = "CONNECTOR", help_heading = OIDC)]
    directory: Option<String>,
    /// The claim that identifies an entry of that directory. People must not be able to edit it.
    #[arg(long, value_name = "NAME", help_heading = OIDC)]
    directory_claim: Option<String>,
    /// The attribute that has the claim's value, if that is not the entry's id.
    #[arg(long, value_name = "NAME", help_heading = OIDC)]
    directory_attribute: Option<String>,
    /// The service account that searches the directory.
    #[arg(long, value_name = "DN", help_heading = LDAP)]
    bind_dn: Option<String>,
    /// The entry below which the users are.
    #[arg(long, value_name = "DN", help_heading = LDAP)]
    base_dn: Option<String>,
    /// The filter that selects users.
    #[arg(long, value_name = "FILTER", help_heading = LDAP)]
    user_filter: Option<String>,
    /// The entry below which the groups are, if they are not below that of the users.
    #[arg(long, value_name = "DN", help_heading = LDAP)]
    group_base_dn: Option<String>,
    /// The filter that selects groups.
    #[arg(long, value_name = "FILTER", help_heading = LDAP)]
    group_filter: Option<String>,
    /// The attribute that stays the same when an entry is renamed.
    #[arg(long, value_name = "NAME", help_heading = LDAP)]
    id_attribute: Option<String>,
    /// Skips StartTLS, which is allowed only on a loopback address.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
    #[arg(help_heading = LDAP)]
    without_tls: Option<bool>,
    /// Creates an account at its first sign-in, instead of in advance.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
    #[arg(help_heading = LDAP)]
    create_at_sign_in: Option<bool>,
}

impl ConnectorFlags {
    /// Returns the body of the call that applies these flags to a stored connector.
    pub(super) fn draft(&self, stored: &Value) -> Result<Value, CliError> {
        let mut given = json!(self);
        given["Authority"] = json!(self.authority_file.as_deref().map(read).transpose()?);
        if let Some(roles) = &self.roles {
            given["Roles"] =
                roles.iter().filter(|it| !it.is_empty()).map(|it| mapping(it)).collect();
        }
        let mut settings = stored["Settings"].clone();
        for (name, value) in given.as_object().into_iter().flatten().filter(|it| !it.1.is_null()) {
            settings[name] = if *value == json!([""]) { json!([]) } else { value.clone() };
        }
        let secret = self.secret_file.as_deref().map(read).transpose()?;
        Ok(json!({"Settings": settings, "Secret": secret, "Revision": stored["Revision"]}))
    }
}

fn mapping(text: &str) -> Value {
    let (group, role) = text.rsplit_once("->").unwrap_or((text, ""));
    json!({"Group": group.trim(), "Role": role.trim()})
}

/// Reads a text without the byte order mark and the line ending that editors add.
fn read(path: &Path) -> Result<String, CliError> {
    let text = if path == Path::new("-") {
        std::io::read_to_string(std::io::stdin())
    } else {
        std::fs::read_to_string(path)
    };
    let text = text.map_err(|error| {
        CliError::failed(format!("cannot read {} as text: {error}", path.display()))
    })?;
    Ok(text.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']).to_owned())
}
