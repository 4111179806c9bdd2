//! A connection to an LDAP directory, which finds people and checks their passwords.
//!
//! Invariant: a search returns all of its entries, or fails.
//! Source: RFC 4511; RFC 4513; RFC 2696 for pages.

mod claimed;
mod connection;
mod dial;
mod entry;
mod groups;
mod message;
pub(super) mod schema;
pub(super) mod withheld;

use std::sync::atomic::{AtomicUsize, Ordering};

use ldap3::controls::{ControlType, PagedResults};
use ldap3::{LdapError, LdapResult, Scope, SearchEntry, SearchResult};
use skep_metadata::state::name::folded_login;

use self::claimed::ClaimedValue;
use self::connection::LdapConnection;
pub(super) use self::entry::LdapEntry;
use self::schema::DirectorySchema;
use super::error::ConnectorError;
use super::person::OutsidePerson;
use super::settings::{ConnectorSettings, or_default};
use crate::limits::{
    CONNECTOR_WAIT, DIRECTORY_ARRIVING_BYTES, DIRECTORY_ENTRIES, DIRECTORY_KEPT_BYTES,
    DIRECTORY_PAGE, DIRECTORY_SEARCH_WAIT, DIRECTORY_SIGN_IN_BYTES,
};
use skep_ports::secret::Secret;

const SUCCESS: u32 = 0;
const NO_SUCH_OBJECT: u32 = 32;
/// The result codes for an exceeded limit of time, of size, or of the administrator.
const LIMITS_EXCEEDED: [u32; 3] = [3, 4, 11];
/// The result codes with which servers refuse a wrong password or a locked account.
const BIND_REFUSALS: [u32; 5] = [19, 48, 49, 50, 53];
const INVALID_CREDENTIALS: u32 = 49;

/// A directory's answer to a password.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum BindVerdict {
    Accepted,
    /// The password is wrong, and stays so while [`LdapEntry::password_state`] is the same.
    Wrong,
    /// The cause may pass unnoticed, as a lock does that ends by itself.
    Refused,
}

/// The purpose of a connection, which decides how much memory its answers may take.
#[derive(Clone, Copy)]
pub(super) enum DirectoryUse {
    SignIn,
    ReadAll,
}

/// A name that somebody has typed. Servers fold the case of fewer letters than Skep does, and do
/// not find `İpek` by her folded name.
pub(super) struct SoughtName {
    pub(super) folded: String,
    typed: String,
    /// The id of the entry that last had the name, or empty. It finds any spelling.
    pub(super) likely_subject: String,
}

impl SoughtName {
    pub(super) fn new(typed: &str) -> Self {
        Self { folded: folded_login(typed), typed: typed.to_owned(), likely_subject: String::new() }
    }
}

/// A connection that is bound as the service account. Dropping it closes the socket.
pub(super) struct LdapDirectory {
    connection: LdapConnection,
    schema: DirectorySchema,
    kept_bytes: AtomicUsize,
    kept_bytes_max: usize,
}

impl LdapDirectory {
    /// Connects to the first server that accepts the service account.
    pub(super) async fn open(
        settings: &ConnectorSettings,
        secret: &Secret,
        purpose: DirectoryUse,
    ) -> Result<Self, ConnectorError> {
        Ok(Self::open_from(0, settings, secret, purpose).await?.1)
    }

    /// Tries all servers, from the position `first` on. Also returns that of the one that accepted.
    pub(super) async fn open_from(
        first: usize,
        settings: &ConnectorSettings,
        secret: &Secret,
        purpose: DirectoryUse,
    ) -> Result<(usize, Self), ConnectorError> {
        let mut urls: Vec<_> = settings.url.split_whitespace().enumerate().collect();
        urls.sort_by_key(|(position, _)| *position < first);
        let (last_position, last) = urls.pop().unwrap_or_default();
        for (position, url) in urls {
            match Self::open_at(url, settings, secret, purpose).await {
                Ok(directory) => return Ok((position, directory)),
                Err(error) => tracing::debug!(%error, "the directory's next server is tried"),
            }
        }
        Ok((last_position, Self::open_at(last, settings, secret, purpose).await?))
    }

    pub(super) async fn open_at(
        url: &str,
        settings: &ConnectorSettings,
        secret: &Secret,
        purpose: DirectoryUse,
    ) -> Result<Self, ConnectorError> {
        let (answer_bytes, kept_bytes_max) = match purpose {
            DirectoryUse::SignIn => (DIRECTORY_SIGN_IN_BYTES, DIRECTORY_SIGN_IN_BYTES),
            DirectoryUse::ReadAll => (DIRECTORY_ARRIVING_BYTES, DIRECTORY_KEPT_BYTES),
        };
        let connection = LdapConnection::open(url, settings, answer_bytes).await?;
        if !settings.bind_dn.is_empty() {
            let mut ldap = connection.handle(CONNECTOR_WAIT);
            let bind = ldap.simple_bind(&settings.bind_dn, secret.expose());
            let result = connection.run(Box::pin(bind)).await.map_err(|cause| {
                ConnectorError::Unreachable { url: url.to_owned(), cause: Box::new(cause) }
            })?;
            if result.rc != SUCCESS {
                return Err(ConnectorError::ServiceAccount(Box::new(result)));
            }
        }
        let schema = DirectorySchema::of(settings);
        Ok(Self { connection, schema, kept_bytes: AtomicUsize::new(0), kept_bytes_max })
    }

    /// Counts memory that outlasts a request, so that answers cannot add up without end.
    fn keep(&self, bytes: usize) -> Result<(), ConnectorError> {
        let kept = self.kept_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes;
        if kept > self.kept_bytes_max { Err(ConnectorError::TooManyEntries) } else { Ok(()) }
    }

    /// Finds the only user with this login, or else with this address.
    pub(super) async fn find(
        &self,
        name: &SoughtName,
    ) -> Result<Option<LdapEntry>, ConnectorError> {
        for attribute in self.schema.attributes_for_name(&name.folded) {
            let filter = self.schema.users_named(&attribute, name);
            let wanted = self.schema.user_attributes();
            let mut found = self.search(&self.schema.base, filter, wanted).await?;
            // Servers ignore spaces and more, which would give a guesser new names for one person.
            found.retain(|entry| entry.has_name(&attribute, &name.folded));
            if let Some(entry) = found.pop() {
                return Ok(found.is_empty().then_some(entry));
            }
        }
        Ok(None)
    }

    /// Finds the only user with a claim's value in an attribute, which by default is the id.
    pub(super) async fn find_claimed(
        &self,
        attribute: &str,
        text: &str,
    ) -> Result<Option<LdapEntry>, ConnectorError> {
        let attribute = or_default(attribute, &self.schema.id);
        let Some(value) = ClaimedValue::parse(attribute, text) else { return Ok(None) };
        let mut wanted = self.schema.user_attributes();
        if !wanted.iter().any(|it| it.eq_ignore_ascii_case(attribute)) {
            wanted.push(attribute.to_owned());
        }
        let filter = self.schema.users_with(attribute, value.bytes());
        let mut found = self.search(&self.schema.base, filter, wanted).await?;
        found.retain(|entry| entry.values(attribute).iter().any(|it| value.matches(it)));
        Ok(if found.len() == 1 { found.pop() } else { None })
    }

    /// Returns true if the service account can read an attribute of at least one user.
    pub(super) async fn shows(&self, attribute: &str) -> Result<bool, ConnectorError> {
        let users = self.read_users(vec![attribute.to_owned()]).await?;
        Ok(users.iter().any(|user| !user.values(attribute).is_empty()))
    }

    pub(super) async fn users(&self) -> Result<Vec<LdapEntry>, ConnectorError> {
        self.read_users(self.schema.user_attributes()).await
    }

    /// Reads some attributes of all users, in pages.
    async fn read_users(&self, wanted: Vec<String>) -> Result<Vec<LdapEntry>, ConnectorError> {
        let (base, filter) = (&self.schema.base, self.schema.users());
        let mut entries = Vec::new();
        let mut cookie = Vec::new();
        // A server may send empty pages, so the pages are counted as well as the entries.
        for _page in 0..DIRECTORY_ENTRIES {
            let mut ldap = self.connection.handle(DIRECTORY_SEARCH_WAIT);
            ldap.with_controls(PagedResults { size: DIRECTORY_PAGE.into(), cookie });
            let search = ldap.search(base, Scope::Subtree, &filter, wanted.clone());
            let found = self.connection.run(Box::pin(search)).await?;
            cookie = next_page(&found.1)?;
            let page = complete(found, base)?;
            self.keep(page.iter().map(LdapEntry::size_bytes).sum())?;
            entries.extend(page);
            if entries.len() > DIRECTORY_ENTRIES {
                break;
            }
            if cookie.is_empty() {
                return Ok(entries);
            }
        }
        Err(ConnectorError::TooManyEntries)
    }

    /// Describes users, with their direct and nested groups. Fails if none of them has an id.
    pub(super) async fn people(
        &self,
        users: &[LdapEntry],
        now_micros: u64,
    ) -> Result<Vec<OutsidePerson>, ConnectorError> {
        let faults: Option<Vec<_>> = users.iter().map(|it| self.schema.missing_id(it)).collect();
        if let Some(error) = faults.into_iter().flatten().next() {
            return Err(error);
        }
        let memberships = groups::Memberships::read(self, users).await?;
        let mut people = Vec::new();
        for (user, withheld) in users.iter().zip(self.withheld(users).await?) {
            let groups = memberships.of(&user.dn);
            // The mistake that hides a person's state may hide their groups too.
            let may_lack_groups = withheld.is_some()
                || memberships.are_hidden_above(&user.dn, &groups)
                || (self.schema.is_windows && user.primary_group().is_none());
            self.keep(groups.iter().map(groups::size_bytes).sum())?;
            let person = self.schema.person(user, now_micros);
            people.push(OutsidePerson { withheld, groups, may_lack_groups, ..person });
            tokio::task::coop::consume_budget().await;
        }
        Ok(people)
    }

    /// Returns an error for each name in the settings that fits several groups.
    pub(super) async fn ambiguities(&self) -> Result<Vec<ConnectorError>, ConnectorError> {
        let namesakes = groups::namesakes(self).await?.into_iter();
        let error = |(name, full_names)| ConnectorError::AmbiguousGroup { name, full_names };
        Ok(namesakes.map(error).collect())
    }

    /// Checks a password. That ends the connection, because it has then lost the service account.
    pub(super) async fn try_password(
        self,
        user: &LdapEntry,
        password: &Secret,
    ) -> Result<BindVerdict, ConnectorError> {
        // A bind without a password is anonymous, and succeeds.
        if password.expose().is_empty() || password.expose().contains('\0') {
            return Ok(BindVerdict::Refused);
        }
        let mut ldap = self.connection.handle(DIRECTORY_SEARCH_WAIT);
        let bind = ldap.simple_bind(&user.dn, password.expose());
        let result = self.connection.run(Box::pin(bind)).await?;
        // Active Directory gives the cause in its message, and `52e` is a wrong password.
        let has_other_cause = result.text.contains(", data ") && !result.text.contains("data 52e");
        if result.rc == INVALID_CREDENTIALS && !has_other_cause && user.shows_password_changes() {
            return Ok(BindVerdict::Wrong);
        }
        if BIND_REFUSALS.contains(&result.rc) {
            return Ok(BindVerdict::Refused);
        }
        result.success()?;
        Ok(BindVerdict::Accepted)
    }

    /// Runs a small search. It has no pages, so that several can share the connection.
    async fn search(
        &self,
        base: &str,
        filter: String,
        attributes: Vec<String>,
    ) -> Result<Vec<LdapEntry>, ConnectorError> {
        let mut ldap = self.connection.handle(DIRECTORY_SEARCH_WAIT);
        let search = ldap.search(base, Scope::Subtree, &filter, attributes);
        let found = self.connection.run(Box::pin(search)).await?;
        complete(found, base)
    }
}

/// Returns the cookie of the next page, which is empty after the last one.
fn next_page(result: &LdapResult) -> Result<Vec<u8>, LdapError> {
    let control = result.ctrls.iter().find(|it| matches!(it.0, Some(ControlType::PagedResults)));
    let Some(control) = control else { return Ok(Vec::new()) };
    // The check of the message has taken this value for plain bytes.
    message::check(control.1.val.as_deref().unwrap_or_default())?;
    Ok(control.1.parse::<PagedResults>().cookie)
}

fn complete(found: SearchResult, base: &str) -> Result<Vec<LdapEntry>, ConnectorError> {
    let entries = match found.1.rc {
        NO_SUCH_OBJECT => return Err(ConnectorError::NoBase(base.to_owned())),
        code if LIMITS_EXCEEDED.contains(&code) => return Err(ConnectorError::Partial),
        _ => found.success()?.0,
    };
    Ok(entries.into_iter().map(SearchEntry::construct).map(LdapEntry::from).collect())
}
