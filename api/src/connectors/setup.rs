//! The operations with which administrators test, save and delete connectors, and link accounts.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::connector_command::What;
use skep_metadata::wire::meta::v1::{ConnectorRecord, DeleteConnector, GroupRole, PutConnector};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;
use utoipa::ToSchema;

use super::accounts::{named_account, operation};
use super::code_flow::{check_site, redirect_uri};
use super::error::ConnectorError;
use super::ldap::{DirectoryUse, LdapDirectory, LdapEntry, SoughtName, withheld};
use super::oidc::OpenIdProvider;
use super::person::{Membership, OutsidePerson, named_role};
use super::settings::ConnectorSettings;
use super::{Connector, contained, matching};
use crate::app::Caller;
use crate::auth::resealing::CONNECTOR_PURPOSE;
use crate::limits;
use crate::service::id_bytes;
use crate::service::people::identity::{by_login, record_id};
use crate::service::people::names;

/// A connector to save or to test.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct ConnectorDraft {
    settings: ConnectorSettings,
    /// The client secret, or the service account's password. If absent, the stored one is kept.
    secret: Option<String>,
    /// The revision that this replaces, or `0` for a new connector. If absent, any is replaced.
    revision: Option<String>,
    /// A login that a test looks up in the directory.
    login: Option<String>,
}

/// The findings of a successful test. They are empty for an OpenID provider.
#[derive(Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct ConnectorTestReport {
    /// The number of users that the filter selects.
    users: usize,
    /// The first of them, or the one that was asked for.
    sample: Vec<SamplePerson>,
}

/// The access that a person would get.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct SamplePerson {
    login: String,
    name: String,
    email: String,
    admitted: bool,
    admin: bool,
    groups: Vec<String>,
    roles: Vec<String>,
}

impl ConnectorDraft {
    /// Stores the connector without contacting its server, which may be down.
    pub(crate) async fn save(mut self, caller: &Caller, name: &str) -> Result<(), Failure> {
        let (secret, was) = (self.checked_secret(caller, name)?, record_of(caller, name)?);
        if self.revision.as_ref().is_some_and(|sent| *sent != was.changed_at.to_string()) {
            let why = "this connector already exists, or somebody has changed it meanwhile";
            return Err(Failure::new(ErrorCode::Conflict, why));
        }
        self.choose_group_filter(caller, name)?;
        let days = self.settings.token_days.unwrap_or(limits::PROVIDER_TOKEN_DAYS);
        let connector = ConnectorRecord {
            settings_json: serde_json::json!(self.settings).to_string(),
            secret_sealed: caller.service().seal(CONNECTOR_PURPOSE, secret.expose().as_bytes()),
            token_days: if self.settings.is_directory() { 0 } else { days },
            ..ConnectorRecord::default()
        };
        let roles = self.named_roles(caller, name)?;
        let put = PutConnector { connector: Some(connector), roles };
        change(caller, &was, What::Put(put)).await
    }

    /// Contacts the server, and stores nothing.
    pub(crate) async fn test(
        mut self,
        caller: &Caller,
        name: &str,
        site: &str,
    ) -> Result<ConnectorTestReport, Failure> {
        let secret = self.checked_secret(caller, name)?;
        if !self.settings.is_directory() {
            check_site(caller.app(), site)?;
            let test = async {
                let provider = OpenIdProvider::discover(&self.settings, secret).await?;
                provider.probe(&redirect_uri(site, name)).await
            };
            let tested = contained(limits::CONNECTOR_SIGN_IN_WAIT, Box::pin(test)).await;
            tested.map_err(ConnectorError::in_full)?;
            matching::test_attribute(caller, &self.settings).await?;
            return Ok(ConnectorTestReport::default());
        }
        self.choose_group_filter(caller, name)?;
        let test = self.test_directory(&secret, caller.service().now_micros());
        let report = contained(limits::DIRECTORY_READ_WAIT, Box::pin(test)).await;
        let report = report.map_err(ConnectorError::in_full)?;
        let why = match (report.users, report.sample.len()) {
            (0, _) => "the directory answers, but shows no user; check the base and the filter",
            (_, 0) => "the directory has no user with this login, or has several",
            _ => return Ok(report),
        };
        Err(Failure::new(ErrorCode::BadRequest, why))
    }

    async fn test_directory(
        &self,
        secret: &Secret,
        now_micros: u64,
    ) -> Result<ConnectorTestReport, ConnectorError> {
        let settings = &self.settings;
        let urls: Vec<&str> = settings.url.split_whitespace().collect();
        for url in urls {
            LdapDirectory::open_at(url, settings, secret, DirectoryUse::SignIn).await?;
        }
        let directory = LdapDirectory::open(settings, secret, DirectoryUse::ReadAll).await?;
        let mut entries = directory.users().await?;
        let users = entries.len();
        if let Some(attribute) = withheld::of_most(directory.withheld(&entries).await?.into_iter())
        {
            return Err(ConnectorError::Withheld(attribute));
        }
        let login = SoughtName::new(self.login.as_deref().unwrap_or_default());
        if login.folded.is_empty() {
            if let Some(error) = directory.ambiguities().await?.into_iter().next() {
                return Err(error);
            }
            self.check_admission(&directory, &entries, now_micros).await?;
            entries.truncate(limits::DIRECTORY_SAMPLE);
        } else {
            entries = directory.find(&login).await?.into_iter().collect();
        }
        let people = directory.people(&entries, now_micros).await?;
        let sample = people.into_iter().map(|person| SamplePerson {
            admitted: person.admission(settings) == Membership::Yes && person.withheld.is_none(),
            admin: person.membership(&settings.admin_groups) == Membership::Yes,
            roles: certain_roles(&person, settings),
            groups: person.groups.into_iter().map(|group| group.name).collect(),
            login: person.login,
            name: person.display_name,
            email: person.email,
        });
        Ok(ConnectorTestReport { users, sample: sample.collect() })
    }

    /// Refuses allowed groups without any member, which would make everybody a leaver.
    async fn check_admission(
        &self,
        directory: &LdapDirectory,
        users: &[LdapEntry],
        now_micros: u64,
    ) -> Result<(), ConnectorError> {
        let allowed = &self.settings.allowed_groups;
        if allowed.is_empty() || users.is_empty() {
            return Ok(());
        }
        for batch in users.chunks(limits::DIRECTORY_REQUESTS) {
            let people = directory.people(batch, now_micros).await?;
            if people.iter().any(|person| person.membership(allowed) == Membership::Yes) {
                return Ok(());
            }
        }
        Err(ConnectorError::NobodyAllowed)
    }

    fn choose_group_filter(&mut self, caller: &Caller, name: &str) -> Result<(), Failure> {
        let stored = caller.view().connector(name)?.map(Connector::of).transpose()?;
        self.settings.choose_group_filter(stored.as_ref().map(|stored| &stored.settings));
        Ok(())
    }

    /// Checks the caller and the draft. A stored secret is never sent to another server.
    fn checked_secret(&self, caller: &Caller, name: &str) -> Result<Secret, Failure> {
        let _may_administer = caller.administer()?;
        let (settings, refuse) = (&self.settings, |why| Failure::new(ErrorCode::BadRequest, why));
        settings.validate()?;
        self.check_directory(caller, name)?;
        let stored = caller.view().connector(name)?.map(Connector::of).transpose()?;
        let secret = match (&self.secret, stored) {
            (None, Some(stored)) => {
                let secret = stored.secret(caller.service())?;
                if stored.settings.url != settings.url && !secret.expose().is_empty() {
                    return Err(refuse("Secret: enter it again, because the address has changed"));
                }
                secret
            }
            (sent, _) => Secret::new(sent.clone().unwrap_or_default()),
        };
        if secret.expose().len() > limits::PASSWORD_BYTES {
            return Err(refuse("Secret: it is too long"));
        }
        if settings.is_directory() && !settings.bind_dn.is_empty() && secret.expose().is_empty() {
            return Err(refuse("Secret: the service account needs its password"));
        }
        Ok(secret)
    }

    fn check_directory(&self, caller: &Caller, name: &str) -> Result<(), Failure> {
        if self.settings.directory == name {
            let why = "Directory: a connector cannot name itself";
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        let problem = matching::problem_of(caller.view(), &self.settings)?;
        problem.map_or(Ok(()), |problem| Err(problem.in_full()))
    }

    /// Returns the roles that the mappings name, with the ids of those that exist.
    fn named_roles(&self, caller: &Caller, name: &str) -> Result<Vec<GroupRole>, Failure> {
        let mappings = self.settings.roles.iter().flatten();
        let named: BTreeMap<_, _> = mappings.filter_map(|it| named_role(&it.role)).collect();
        let all = caller.view().each_role().collect::<Result<Vec<_>, _>>()?;
        let mut roles = Vec::new();
        let mut new = BTreeMap::new();
        for (key, label) in named {
            // A mapping keeps its role, whatever that is called by now.
            let known = caller.view().group_role(name, &key)?;
            let alike = all.iter().filter(|it| !it.is_team && it.label == label);
            let alike: Vec<_> = known.as_ref().map_or_else(|| alike.collect(), |role| vec![role]);
            let id = match alike.as_slice() {
                [] => {
                    let id = id_bytes(caller.service().draw_id());
                    names::check_role(caller.view(), &label, record_id(&id))?;
                    if let Some(twin) = new.insert(names::folded(&label), label.clone()) {
                        return Err(names::taken_role(&twin));
                    }
                    id
                }
                [role] => role.id.clone(),
                _ => {
                    let why = format!("several roles are named {label}; rename one of them");
                    return Err(Failure::new(ErrorCode::BadRequest, why));
                }
            };
            roles.push(GroupRole { key, label, id, ..GroupRole::default() });
        }
        Ok(roles)
    }
}

pub(crate) async fn delete(caller: &Caller, name: &str) -> Result<(), Failure> {
    let _may_administer = caller.administer()?;
    let record = Connector::named(caller.view(), name)?.record;
    change(caller, &record, What::Delete(DeleteConnector {})).await
}

/// Gives an existing account to the connector's person with the same login.
pub(crate) async fn link(caller: &Caller, name: &str, login: &str) -> Result<(), Failure> {
    let _may_administer = caller.administer()?;
    let Connector { record, settings } = Connector::named(caller.view(), name)?;
    if settings.has_directory() {
        let why = format!("this provider has no accounts; link them to {}", settings.directory);
        return Err(Failure::new(ErrorCode::BadRequest, why));
    }
    let account = named_account(caller.view(), &by_login(caller.view(), login)?)?;
    change(caller, &record, What::Link(account)).await
}

/// Makes an account a local one. Its connector may have been deleted.
pub(crate) async fn unlink(caller: &Caller, name: &str, login: &str) -> Result<(), Failure> {
    let _may_administer = caller.administer()?;
    let account = named_account(caller.view(), &by_login(caller.view(), login)?)?;
    change(caller, &record_of(caller, name)?, What::Unlink(account)).await
}

fn certain_roles(person: &OutsidePerson, settings: &ConnectorSettings) -> Vec<String> {
    let roles = person.roles(settings).into_values();
    let labels = roles.filter(|role| role.membership == Membership::Yes).map(|role| role.label);
    Vec::from_iter(labels.collect::<BTreeSet<_>>())
}

/// Returns the stored record, or an empty one with this name.
fn record_of(caller: &Caller, name: &str) -> Result<ConnectorRecord, Failure> {
    let stored = caller.view().connector(name)?.unwrap_or_default();
    Ok(ConnectorRecord { name: name.to_owned(), ..stored })
}

async fn change(caller: &Caller, record: &ConnectorRecord, what: What) -> Result<(), Failure> {
    let (proof, context) = (caller.administer()?, caller.context().once());
    caller.service().propose_identity(&proof, operation(record, what), &context).await
}
