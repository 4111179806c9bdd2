//! Decides whether a password is checked here or by a directory, and asks the directory.
//!
//! Invariants:
//! - The password of a local account is never sent to a directory.
//! - An outage does not count as a wrong password.
//! - A password is tried only on an entry that has the typed name now, or on the caller's own.
//!   Otherwise the new owner of a name would lock its former owner out.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};

use skep_metadata::state::name::folded_login;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{ConnectorRecord, UserRecord};
use skep_placement::ids::RecordId;
use skep_ports::Random;
use skep_ports::error_code::Failure;
use skep_ports::secret::Secret;
use tokio::time::{Instant, sleep};

use super::accounts::ConnectorAccounts;
use super::error::ConnectorError;
use super::ldap::withheld::MEMBER_OF;
use super::ldap::{LdapDirectory, SoughtName};
use super::person::OutsidePerson;
use super::refused::RefusedPasswords;
use super::{Connector, Connectors};
use crate::app::App;
use crate::app::features::PasswordUse;
use crate::auth::attempts::{Attempts, Pace};
use crate::auth::authenticator::wrong_password;
use crate::auth::remembered::{Recall, RememberedPasswords, StoredPassword};
use crate::request::context::RequestContext;
use crate::request::read_ids;
use crate::service::people::identity::record_id;
use crate::{limits, metrics};

/// The counts and caches for the passwords that directories check.
pub(super) struct DirectoryPasswords {
    attempts: Attempts,
    remembered: RememberedPasswords,
    refused: RefusedPasswords,
    /// The user to whom each typed name last led. The name need not be the account's login.
    users: Mutex<BTreeMap<String, RecordId>>,
}

impl DirectoryPasswords {
    pub(super) fn new(random: &dyn Random) -> Self {
        Self {
            attempts: Attempts::default(),
            remembered: RememberedPasswords::new(random, limits::PASSWORDS_REMEMBERED)
                .lasting(limits::DIRECTORY_PASSWORD_REMEMBERED),
            refused: RefusedPasswords::new(random, limits::PASSWORDS_REMEMBERED),
            users: Mutex::default(),
        }
    }

    fn users(&self) -> MutexGuard<'_, BTreeMap<String, RecordId>> {
        self.users.lock().expect("no holder of this lock panics")
    }
}

enum DirectoryVerdict {
    Unknown,
    Wrong,
    Right(OutsidePerson),
}

/// A password for a login that only a directory can know.
pub(crate) struct DirectorySignIn<'a> {
    app: &'a App,
    view: &'a SystemView,
    context: &'a RequestContext,
    password: &'a Secret,
    purpose: PasswordUse,
    name: SoughtName,
    /// The id that the entry must have, or empty.
    subject: String,
    directories: Vec<Connector>,
}

impl<'a> DirectorySignIn<'a> {
    /// Returns `None` if no directory is responsible for the login.
    pub(crate) fn of(
        app: &'a App,
        view: &'a SystemView,
        login: &str,
        password: &'a Secret,
        purpose: PasswordUse,
        context: &'a RequestContext,
    ) -> Result<Option<Self>, Failure> {
        // Windows puts the domain and a backslash before the name.
        let mut name = SoughtName::new(login.rsplit('\\').next().unwrap_or(login).trim());
        let user = view.user_by_login(login)?;
        let user = if user.is_some() { user } else { view.user_by_login(&name.folded)? };
        let mut subject = String::new();
        if let Some(user) = &user {
            let Some(link) = &user.connected else { return Ok(None) };
            name.folded = folded_login(&user.login);
            name.likely_subject.clone_from(&link.subject);
            if purpose == PasswordUse::Confirmation {
                name.folded = folded_login(&link.login);
                subject.clone_from(&link.subject);
            }
        }
        let mut directories = Connector::all(view)?;
        directories.retain(|it| it.settings.is_directory() && !it.settings.disabled);
        directories.retain(|it| user.as_ref().is_none_or(|user| it.owns(user)));
        let applies =
            !directories.is_empty() && (1..=limits::NAME_BYTES).contains(&name.folded.len());
        Ok(applies.then_some(Self {
            app,
            view,
            context,
            password,
            purpose,
            name,
            subject,
            directories,
        }))
    }

    /// Returns the account whose password this is, and a view that contains it.
    pub(crate) async fn check(self) -> Result<(UserRecord, SystemView), Failure> {
        let (shared, remote) = (self.shared(), self.context.remote);
        shared.attempts.check(&self.name.folded, remote, Instant::now())?;
        if let Some(user) = self.recall(self.view)? {
            return Ok((user, self.view.clone()));
        }
        self.ask_all().await
    }

    /// Lets the first directory that knows the name decide, and counts the attempt. It is counted
    /// only with its verdict, so clients that give up on a hanging server are not locked out.
    async fn ask_all(&self) -> Result<(UserRecord, SystemView), Failure> {
        let attempts = &self.shared().attempts;
        let Connectors { directory_turns, servers, .. } = self.app.connectors();
        let remote = self.context.remote;
        let service = self.app.service();
        let mut outage = None;
        for connector in &self.directories {
            let _turn = match directory_turns.wait(&connector.record.name, remote).await {
                Ok(turn) => turn,
                Err(busy) => {
                    outage = Some(busy);
                    continue;
                }
            };
            // An earlier request of the same burst may have verified the password meanwhile.
            read_ids::forget();
            let view = service.metadata().system(self.context.continued().deadline()).await?;
            if let Some(user) = self.recall(&view)? {
                return Ok((user, view));
            }
            if attempts.pace(remote, Instant::now()) == Pace::AfterPause {
                sleep(limits::ATTEMPT_PAUSE).await;
            }
            attempts.check(&self.name.folded, remote, Instant::now())?;
            let secret = connector.secret(service)?;
            let verdict = servers.ask(connector, &secret, |it| self.ask(connector, it));
            let verdict = connector.ask(service, Box::pin(verdict));
            let person = match verdict.await {
                Ok(DirectoryVerdict::Right(person)) => Some(person),
                Ok(DirectoryVerdict::Wrong) => None,
                Ok(DirectoryVerdict::Unknown) => continue,
                Err(error) => {
                    outage = Some(error.at_sign_in());
                    continue;
                }
            };
            attempts.begin(&self.name.folded, remote, Instant::now())?;
            metrics::sign_in("directory", person.is_some());
            let person = person.ok_or_else(wrong_password)?;
            attempts.succeeded(&self.name.folded, remote);
            let accounts =
                ConnectorAccounts { service, connector, view: &view, context: self.context };
            let admitted = accounts.admit(&person).await?;
            self.remember(&admitted.0);
            return Ok(admitted);
        }
        outage.map_or(Ok(()), Err)?;
        attempts.begin(&self.name.folded, remote, Instant::now())?;
        attempts.mark_unknown(&self.name.folded, remote);
        metrics::sign_in("directory", false);
        Err(wrong_password())
    }

    async fn ask(
        &self,
        connector: &Connector,
        directory: LdapDirectory,
    ) -> Result<DirectoryVerdict, ConnectorError> {
        let Some(entry) = directory.find(&self.name).await? else {
            return Ok(DirectoryVerdict::Unknown);
        };
        let now_micros = self.app.service().now_micros();
        let person = directory.people(std::slice::from_ref(&entry), now_micros).await?.pop();
        let Some(mut person) =
            person.filter(|it| self.subject.is_empty() || it.subject == self.subject)
        else {
            return Ok(DirectoryVerdict::Wrong);
        };
        let ConnectorRecord { name, changed_at, .. } = &connector.record;
        let account = format!("{name} {changed_at} {} {}", person.subject, entry.password_state());
        let bind = directory.try_password(&entry, self.password);
        let is_right =
            self.shared().refused.check(&account, self.password, now_micros, bind).await?;
        // The domain refuses the password of a closed account, but knows nothing of the filter.
        person.withheld = person.withheld.filter(|attribute| *attribute == MEMBER_OF);
        Ok(if is_right { DirectoryVerdict::Right(person) } else { DirectoryVerdict::Wrong })
    }

    fn recall(&self, view: &SystemView) -> Result<Option<UserRecord>, Failure> {
        let id = self.shared().users().get(&self.name.folded).copied();
        let Some(id) = id.filter(|_| self.purpose == PasswordUse::Basic) else { return Ok(None) };
        let (cache, remote) = (&self.shared().remembered, self.context.remote);
        Ok(view.user(id)?.filter(|user| {
            let key = self.cache_key(user);
            cache.recall(stored(&key, user), remote, self.password, Instant::now()) == Recall::Right
        }))
    }

    fn remember(&self, user: &UserRecord) {
        let (shared, key, remote) = (self.shared(), self.cache_key(user), self.context.remote);
        shared.remembered.remember(stored(&key, user), remote, self.password, Instant::now());
        let mut users = shared.users();
        if users.len() >= limits::PASSWORDS_REMEMBERED {
            users.clear();
        }
        users.insert(self.name.folded.clone(), record_id(&user.id));
    }

    /// Returns a text that differs between users, and changes with the settings of their directory.
    fn cache_key(&self, user: &UserRecord) -> String {
        let connector = self.directories.iter().find(|connector| connector.owns(user));
        format!("{} {}", record_id(&user.id), connector.map_or(0, |it| it.record.changed_at))
    }

    fn shared(&self) -> &'a DirectoryPasswords {
        &self.app.connectors().passwords
    }
}

fn stored<'a>(key: &'a str, user: &UserRecord) -> StoredPassword<'a> {
    StoredPassword { phc: key, revision: user.revision, payer: record_id(&user.id) }
}
