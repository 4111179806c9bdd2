//! Remembers which of a directory's servers works, so that a failed one delays only one sign-in.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};

use skep_ports::secret::Secret;

use super::Connector;
use super::error::ConnectorError;
use super::ldap::{DirectoryUse, LdapDirectory};

#[derive(Clone, Copy)]
struct PreferredServer {
    /// The stamp of the settings whose list `position` refers to.
    changed_at: u64,
    position: usize,
}

#[derive(Default)]
pub(super) struct DirectoryServers {
    by_connector: Mutex<BTreeMap<String, PreferredServer>>,
}

impl DirectoryServers {
    /// Runs the requests of a sign-in, at the last good server if it still accepts connections.
    /// They are not repeated at another, because a wrong password would count twice.
    pub(super) async fn ask<T, F: Future<Output = Result<T, ConnectorError>>>(
        &self,
        connector: &Connector,
        secret: &Secret,
        requests: impl FnOnce(LdapDirectory) -> F,
    ) -> Result<T, ConnectorError> {
        let Connector { record, settings } = connector;
        let known = self.preferred().get(&record.name).copied();
        let known = known.filter(|it| it.changed_at == record.changed_at);
        let first = known.map_or(0, |it| it.position);
        let (mut position, directory) =
            LdapDirectory::open_from(first, settings, secret, DirectoryUse::SignIn).await?;
        let answer = requests(directory).await;
        if answer.as_ref().is_err_and(ConnectorError::is_about_one_server) {
            position += 1;
        }
        let preferred = PreferredServer { changed_at: record.changed_at, position };
        self.preferred().insert(record.name.clone(), preferred);
        answer
    }

    fn preferred(&self) -> MutexGuard<'_, BTreeMap<String, PreferredServer>> {
        self.by_connector.lock().expect("no holder of this lock panics")
    }
}
