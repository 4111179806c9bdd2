//! Sign-in through an organisation's own OpenID provider or LDAP directory.
//!
//! `oidc` and `ldap` only find out who a person is. `person` decides on their access, `statement`
//! compares it with their account, `accounts` stores the result, and the usual steps of a sign-in
//! follow.
//!
//! Invariant: an outage or a partial answer lets nobody in, and disables nobody.

mod accounts;
pub(crate) mod code_flow;
mod error;
mod labels;
mod ldap;
mod matching;
mod oidc;
mod passwords;
mod person;
mod recreated;
mod refused;
mod restrictions;
mod servers;
pub(crate) mod settings;
pub(crate) mod setup;
mod statement;
pub(crate) mod sync;
mod tls;
mod turns;

use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{ConnectorRecord, UserRecord};

use self::error::ConnectorError;
pub(crate) use self::error::OUTAGE;
use self::settings::ConnectorSettings;
use crate::app::App;
use crate::app::features::{DirectoryCheck, PasswordUse, WithConnectors};
use crate::auth::resealing::CONNECTOR_PURPOSE;
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::Service;
use skep_ports::Random;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::outside::{OutsideServer, contain, error_line};
use skep_ports::secret::Secret;

const MINUTE_MICROS: u64 = 60_000_000;

/// The caches and queues that all sign-ins through connectors share on a node.
pub(crate) struct Connectors {
    passwords: passwords::DirectoryPasswords,
    providers: code_flow::KnownProviders,
    servers: servers::DirectoryServers,
    directory_turns: turns::ConnectorTurns,
}

impl WithConnectors for App {
    type Connectors = Connectors;

    fn new_connectors(random: &dyn Random) -> Connectors {
        Connectors {
            passwords: passwords::DirectoryPasswords::new(random),
            providers: code_flow::KnownProviders::default(),
            servers: servers::DirectoryServers::default(),
            directory_turns: turns::ConnectorTurns::default(),
        }
    }

    fn ask_directory<'a>(
        &'a self,
        view: &'a SystemView,
        login: &str,
        password: &'a Secret,
        purpose: PasswordUse,
        context: &'a RequestContext,
    ) -> Result<Option<DirectoryCheck<'a>>, Failure> {
        let sign_in =
            passwords::DirectorySignIn::of(self, view, login, password, purpose, context)?;
        Ok(sign_in.map(|it| it.check().boxed()))
    }

    fn is_in_directory(view: &SystemView, user: &UserRecord) -> Result<bool, Failure> {
        Ok(Connector::of_user(view, user)?.is_some_and(|it| it.settings.is_directory()))
    }

    fn sync_due_connectors(&self) -> BoxFuture<'_, Result<(), Failure>> {
        sync::run_due(self.service()).boxed()
    }
}

impl std::fmt::Debug for Connectors {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Connectors").finish_non_exhaustive()
    }
}

/// A stored connector with its parsed settings.
pub(crate) struct Connector {
    pub(crate) record: ConnectorRecord,
    pub(crate) settings: ConnectorSettings,
}

impl Connector {
    pub(crate) fn all(view: &SystemView) -> Result<Vec<Self>, Failure> {
        view.connectors()?.into_iter().map(Self::of).collect()
    }

    pub(crate) fn named(view: &SystemView, name: &str) -> Result<Self, Failure> {
        let missing = || Failure::new(ErrorCode::NotFound, "there is no such connector");
        Self::of(view.connector(name)?.ok_or_else(missing)?)
    }

    /// Returns `None` for a local account, and for one whose connector was deleted.
    pub(crate) fn of_user(view: &SystemView, user: &UserRecord) -> Result<Option<Self>, Failure> {
        let Some(link) = &user.connected else { return Ok(None) };
        view.connector(&link.connector)?.map(Self::of).transpose()
    }

    /// Returns true if the sign-in page has a button for this connector.
    pub(crate) fn has_button(&self) -> bool {
        !self.settings.is_directory() && !self.settings.disabled
    }

    pub(crate) fn label(&self) -> &str {
        settings::or_default(&self.settings.label, &self.record.name)
    }

    fn of(record: ConnectorRecord) -> Result<Self, Failure> {
        let settings = serde_json::from_str(&record.settings_json).map_err(|error| {
            Failure::new(ErrorCode::Internal, format!("a stored connector is malformed: {error}"))
        })?;
        Ok(Self { record, settings })
    }

    fn owns(&self, user: &UserRecord) -> bool {
        user.connected.as_ref().is_some_and(|link| link.connector == self.record.name)
    }

    /// Returns true if the latest synchronization found unusually many leavers, and kept them.
    fn holds_back_leavers(&self) -> bool {
        self.record.sync_problem.starts_with(sync::TOO_MANY_LEAVERS)
    }

    /// Runs the requests of a sign-in, and reports a failure of the server to the operator.
    async fn ask<T>(
        &self,
        service: &Service,
        requests: ConnectorRequests<'_, T>,
    ) -> Result<T, ConnectorError> {
        let answer = contained(limits::CONNECTOR_SIGN_IN_WAIT, requests).await;
        let is_directory = self.settings.is_directory();
        let server = if is_directory { OutsideServer::Directory } else { OutsideServer::Provider };
        let outage = answer.as_ref().err().filter(|error| !error.is_about_person());
        if outage.is_some() {
            server.count_failure();
        }
        let error = outage.map(|error| error_line(error));
        service.node().outages().set_connector(server, &self.record, error);
        answer
    }

    fn secret(&self, service: &Service) -> Result<Secret, Failure> {
        let bytes = service.unseal_stored(CONNECTOR_PURPOSE, &self.record.secret_sealed)?;
        Ok(Secret::new(String::from_utf8_lossy(&bytes).into_owned()))
    }
}

type ConnectorRequests<'a, T> = BoxFuture<'a, Result<T, ConnectorError>>;

/// Runs requests to a provider or a directory. See [`contain`].
async fn contained<T>(
    wait: Duration,
    requests: ConnectorRequests<'_, T>,
) -> Result<T, ConnectorError> {
    contain(wait, requests).await?
}
