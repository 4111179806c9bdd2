//! States the records of accounts, grants and settings as named values, which audit lines compare.
//!
//! Invariant: a field is in the log only if a function here names it, and a secret only as "set".
//! These texts are stored, so a change of one needs a new level.

mod access;
pub(super) mod bucket;
mod people;
mod settings;

use std::borrow::Borrow;

use bytes::Bytes;
use jiff::Timestamp;

use super::audited_names::{Names, decoded};
use super::audited_object::statements;
use crate::keys::{self, StateKey};
use crate::state::resource_policy::Visibility;
use crate::store::StateError;

/// One value of a record.
#[derive(Default, PartialEq)]
pub(super) struct Fact {
    pub(super) field: String,
    /// The file or folder that the value is about, if any.
    pub(super) entry: Bytes,
    pub(super) datasource: u64,
    /// The value as the log shows it.
    pub(super) shown: String,
    /// A part of the value that is only compared.
    hidden: Vec<u8>,
    /// True if the value is not worth a mention when its record is created or deleted.
    pub(super) is_default: bool,
}

/// The values of one record.
#[derive(Default)]
pub(super) struct Facts {
    /// The name of the record. It is empty for settings that exist only once.
    pub(super) object: String,
    pub(super) all: Vec<Fact>,
}

/// The result of stating a record.
type Stated = Result<Facts, StateError>;

/// Returns the facts of a row. There are none if it is absent, or of a kind that is not audited.
pub(super) fn facts_of(names: &Names<'_>, key: &[u8], stored: Option<&Bytes>) -> Stated {
    let row = Row { names, key, stored };
    match key.first().copied().unwrap_or_default() {
        keys::UserKey::NUMBER => row.stated(people::user),
        keys::UserRolesKey::NUMBER => row.stated(people::memberships),
        keys::UserGroupKey::NUMBER => row.stated(people::group),
        keys::RoleKey::NUMBER => row.stated(people::role),
        keys::FactorsKey::NUMBER => row.stated(people::factors),
        keys::TokenKey::NUMBER => row.stated(people::token),
        keys::DesktopWorkspacesKey::NUMBER => row.stated(people::sync_layout),
        keys::GrantKey::NUMBER => row.stated(access::grant),
        keys::WorkspaceKey::NUMBER => row.stated(access::workspace),
        keys::PolicyGroupKey::NUMBER => access::security_policy(&row),
        keys::NamespaceKey::NUMBER => row.stated(access::namespace),
        keys::WebhookKey::NUMBER => row.stated(access::webhook),
        keys::ClusterKey::NUMBER => row.stated(settings::cluster),
        keys::NodeKey::NUMBER => row.stated(settings::node),
        keys::DeviceKey::NUMBER => row.stated(settings::device),
        keys::DatasourceKey::NUMBER => row.stated(settings::datasource),
        keys::PolicyKey::NUMBER => row.stated(settings::versioning),
        keys::ConnectorKey::NUMBER => row.stated(settings::connector),
        keys::SignInRulesKey::NUMBER => Ok(settings::sign_in(&row.or_default()?)),
        keys::MailSettingsKey::NUMBER => Ok(settings::mail(&row.or_default()?)),
        keys::OrganisationKey::NUMBER => Ok(settings::organisation(&row.or_default()?)),
        keys::OfficeKey::NUMBER => Ok(settings::office(&row.or_default()?)),
        keys::ScannerKey::NUMBER => Ok(settings::scanner(&row.or_default()?)),
        keys::AuditSettingsKey::NUMBER => Ok(settings::audit(&row.or_default()?)),
        keys::AuditArchiveKey::NUMBER => settings::audit_archive(names, &row.or_default()?),
        _ => Ok(Facts::default()),
    }
}

/// A row before or after a command.
struct Row<'a> {
    names: &'a Names<'a>,
    key: &'a [u8],
    stored: Option<&'a Bytes>,
}

impl Row<'_> {
    fn stated<K: StateKey>(&self, state: fn(&Names<'_>, &K, &K::Record) -> Stated) -> Stated {
        let Some(stored) = self.stored else { return Ok(Facts::default()) };
        state(self.names, &K::from_bytes(self.key)?, &decoded(stored)?)
    }

    fn or_default<R: prost::Message + Default>(&self) -> Result<R, StateError> {
        Ok(self.stored.map(decoded).transpose()?.unwrap_or_default())
    }
}

impl Facts {
    fn of(object: impl Into<String>) -> Self {
        Self { object: object.into(), all: Vec::new() }
    }

    fn with(mut self, fact: Fact) -> Self {
        self.all.push(fact);
        self
    }

    fn text(self, field: &str, value: impl Into<String>) -> Self {
        self.with(Fact::new(field, value.into()))
    }

    fn list<T: Borrow<str>>(self, field: &str, items: impl IntoIterator<Item = T>) -> Self {
        self.text(field, Vec::from_iter(items).join(", "))
    }

    fn flag(self, field: &str, is_set: bool) -> Self {
        let shown = if is_set { "yes" } else { "no" };
        self.with(Fact { is_default: !is_set, ..Fact::new(field, shown.to_owned()) })
    }

    /// Adds a limit or an amount, for which 0 means that none is set.
    fn number(self, field: &str, number: impl Into<u64>) -> Self {
        let number = Some(number.into()).filter(|number| *number != 0);
        self.text(field, number.map(|number| number.to_string()).unwrap_or_default())
    }

    fn time(self, field: &str, stamp: u64) -> Self {
        self.text(field, time(stamp))
    }

    /// Adds a value of which the log shows only that it is set or replaced.
    fn secret(self, field: &str, value: impl AsRef<[u8]>) -> Self {
        let hidden = value.as_ref().to_vec();
        let shown = if hidden.is_empty() { "" } else { "set" };
        self.with(Fact { hidden, ..Fact::new(field, shown.to_owned()) })
    }

    /// Adds records by their names. They are compared by their ids, because names are not unique.
    fn named<'a>(
        self,
        field: &str,
        names: &Names<'_>,
        ids: impl IntoIterator<Item = &'a Bytes>,
    ) -> Stated {
        let ids = Vec::from_iter(ids);
        let shown = ids.iter().map(|id| names.of_id(id)).collect::<Result<Vec<_>, _>>()?;
        let hidden = ids.iter().flat_map(|id| id.iter().copied()).collect();
        Ok(self.with(Fact { hidden, ..Fact::new(field, shown.join(", ")) }))
    }

    fn visibility(self, names: &Names<'_>, rules: &Visibility) -> Stated {
        let said = Vec::from_iter(statements(names.state(), rules)?).join(", ");
        Ok(self.text("visibility", names.in_text(&said)?))
    }
}

impl Fact {
    fn new(field: &str, shown: String) -> Self {
        Self { field: field.to_owned(), is_default: shown.is_empty(), shown, ..Self::default() }
    }

    fn at(self, datasource: u64, entry: &Bytes) -> Self {
        Self { datasource, entry: entry.clone(), ..self }
    }
}

/// Writes a stamp in UTC, to the second. It is empty for 0, which means never.
fn time(stamp: u64) -> String {
    let seconds = i64::try_from(stamp / 1_000_000).unwrap_or(i64::MAX);
    if stamp == 0 {
        return String::new();
    }
    Timestamp::from_second(seconds).map_or_else(|_| seconds.to_string(), |time| time.to_string())
}

/// Writes the name of an enum's value in lower case, without the prefix that all its values have.
fn word(name: &str, prefix: &str) -> String {
    name.strip_prefix(prefix).unwrap_or(name).to_ascii_lowercase().replace('_', " ")
}
