//! Keeps the faults of mail servers, directories, providers and backup targets away from a node.
//!
//! Invariant: [`contain`] wraps only the exchange with such a server, never a use of the metadata
//! or of a device. A panic there must still stop the node.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::ConnectorRecord;
use tokio::time::{Instant, timeout};

use super::Warning;
use crate::limits;

/// The counter of failed attempts to use an outside server.
pub const OUTSIDE_FAILURES: &str = "skep_outside_failures_total";

/// The reason why an exchange has no result.
#[derive(Debug, thiserror::Error)]
pub enum ExchangeFault {
    /// The client has panicked with this message.
    #[error("the server's answer could not be handled (panic: {0})")]
    Panicked(String),
    /// The exchange was given up after this time.
    #[error("the server did not finish its answer in time ({0:?})")]
    TimedOut(Duration),
}

/// Runs an exchange with an outside server. After a fault, its connection must not be used again.
///
/// # Errors
/// The exchange has panicked, or has taken longer than `wait`.
pub async fn contain<T>(wait: Duration, exchange: BoxFuture<'_, T>) -> Result<T, ExchangeFault> {
    let ended = timeout(wait, AssertUnwindSafe(exchange).catch_unwind()).await;
    ended.map_err(|_elapsed| ExchangeFault::TimedOut(wait))?.map_err(|panic| {
        let formatted = panic.downcast_ref::<String>().map(String::as_str);
        let message = formatted.or_else(|| panic.downcast_ref::<&str>().copied());
        ExchangeFault::Panicked(error_line(&message.unwrap_or_default()))
    })
}

/// Returns an error as one short line. It may quote whatever a server has sent.
pub fn error_line(error: &dyn Display) -> String {
    let text = error.to_string();
    text[..text.floor_char_boundary(limits::OUTSIDE_ERROR_BYTES)].replace(char::is_control, " ")
}

/// A kind of outside server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutsideServer {
    /// An SMTP server, or the source of its access tokens.
    Mail,
    /// An LDAP directory.
    Directory,
    /// An OpenID provider.
    Provider,
    /// The bucket or folder of off-site backups.
    BackupTarget,
    /// The office editor.
    Editor,
    /// The virus scanner.
    Scanner,
    /// The receiver of a webhook.
    Webhook,
}

impl OutsideServer {
    /// Counts a failed attempt in the metrics.
    pub fn count_failure(self) {
        let server = match self {
            Self::Mail => "mail",
            Self::Directory => "directory",
            Self::Provider => "provider",
            Self::BackupTarget => "backup",
            Self::Editor => "editor",
            Self::Scanner => "scanner",
            Self::Webhook => "webhook",
        };
        metrics::counter!(OUTSIDE_FAILURES, "server" => server).increment(1);
    }
}

/// The servers at which a node's latest mail or sign-in has failed. Clones share them. The results
/// of synchronizations and backups are in the system group instead.
#[derive(Clone, Debug, Default)]
pub struct OutsideOutages(Arc<Mutex<KnownOutages>>);

#[derive(Debug, Default)]
struct KnownOutages {
    mail: Option<String>,
    scanner: Option<String>,
    scanner_weakness: Option<String>,
    connectors: BTreeMap<String, SignInOutage>,
    editor: Vec<Warning>,
}

#[derive(Debug)]
struct SignInOutage {
    error: String,
    seen_at: Instant,
    changed_at: u64,
    /// The stamp of a directory's synchronization. A later one has newer facts.
    synced_at: Option<u64>,
}

impl OutsideOutages {
    /// Notes why mail cannot be sent, or that nothing is in its way.
    pub fn set_mail(&self, error: Option<String>) {
        self.known().mail = error;
    }

    /// Replaces the warnings about the office editor.
    pub fn set_editor(&self, warnings: Vec<Warning>) {
        self.known().editor = warnings;
    }

    /// Notes why the virus scanner fails, or that it works.
    pub fn set_scanner(&self, error: Option<String>) {
        let was = std::mem::replace(&mut self.known().scanner, error.clone());
        if let (None, Some(error)) = (was, error) {
            tracing::warn!(%error, "the virus scanner fails");
        }
    }

    /// Notes why files can pass the virus scanner unread, or that none can.
    pub fn set_scanner_weakness(&self, weakness: Option<String>) {
        self.known().scanner_weakness = weakness;
    }

    /// Notes why a connector's server has failed during a sign-in, or that it has answered.
    pub fn set_connector(
        &self,
        server: OutsideServer,
        record: &ConnectorRecord,
        error: Option<String>,
    ) {
        let Some(error) = error else {
            self.known().connectors.remove(&record.name);
            return;
        };
        let outage = SignInOutage {
            error,
            seen_at: Instant::now(),
            changed_at: record.changed_at,
            synced_at: (server == OutsideServer::Directory).then_some(record.synced_at),
        };
        self.known().connectors.insert(record.name.clone(), outage);
    }

    /// Returns the warnings for the status.
    #[must_use]
    pub fn warnings(&self, view: &SystemView) -> Vec<Warning> {
        let records = view.connectors().unwrap_or_default();
        let mut known = self.known();
        known.connectors.retain(|_, it| it.seen_at.elapsed() < limits::SIGN_IN_OUTAGE_SHOWN);
        let connectors = records.iter().filter_map(|record| {
            let outage = known.connectors.get(&record.name)?;
            let is_current = outage.changed_at == record.changed_at
                && outage.synced_at.is_none_or(|stamp| stamp == record.synced_at);
            is_current.then(|| Warning::sign_in_failed(&record.name, &outage.error))
        });
        let mail = known.mail.iter().map(Warning::mail_waiting);
        let scanner = known.scanner.iter().map(Warning::scanner_failing);
        let scanner = scanner.chain(known.scanner_weakness.iter().map(Warning::scanner_weak));
        mail.chain(scanner).chain(connectors).chain(known.editor.iter().cloned()).collect()
    }

    fn known(&self) -> MutexGuard<'_, KnownOutages> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
