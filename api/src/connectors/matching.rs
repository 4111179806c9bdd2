//! Signs in the account of a directory's entry, for a person whom a provider has identified.
//!
//! Invariants:
//! - The provider only replaces the password. The directory is asked at each sign-in, and the
//!   account, its groups and its end remain the directory's.
//! - A claim that fits no entry, or several, signs nobody in and changes no account.

use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::UserRecord;
use skep_ports::error_code::{ErrorCode, Failure};

use super::accounts::{ConnectorAccounts, no_access};
use super::error::ConnectorError;
use super::ldap::{DirectoryUse, LdapDirectory};
use super::person::one_line;
use super::settings::ConnectorSettings;
use super::{Connector, contained};
use crate::app::{App, Caller};
use crate::limits;
use crate::request::context::RequestContext;

/// All that counts of a provider's claims, if it signs in the accounts of a directory.
pub(super) struct EntryClaim {
    /// The value that the entry's attribute must have.
    pub(super) value: String,
    /// The domain that the provider vouches for, or empty.
    pub(super) domain: String,
}

impl EntryClaim {
    /// Returns the entry's account, and a view that contains it.
    pub(super) async fn admit(
        &self,
        app: &App,
        provider: &ConnectorSettings,
        context: &RequestContext,
    ) -> Result<(UserRecord, SystemView), Failure> {
        if !provider.admits_domain(&self.domain) {
            return Err(no_access());
        }
        let service = app.service();
        let shared = app.connectors();
        let turn = shared.directory_turns.wait(&provider.directory, context.remote).await?;
        let view = service.metadata().system(context.continued().deadline()).await?;
        let connector = directory_of(&view, provider)?;
        let connector = connector.ok_or_else(|| no_directory(provider).at_sign_in())?;
        let secret = connector.secret(service)?;
        let search =
            shared.servers.ask(&connector, &secret, |directory: LdapDirectory| async move {
                let entry =
                    directory.find_claimed(&provider.directory_attribute, &self.value).await?;
                let Some(entry) = entry else { return Ok(None) };
                Ok(directory.people(&[entry], service.now_micros()).await?.pop())
            });
        let found = connector.ask(service, Box::pin(search)).await;
        drop(turn);
        let Some(person) = found.map_err(ConnectorError::at_sign_in)? else {
            let why = "the directory has no entry for you, or has several; ask an administrator";
            return Err(Failure::new(ErrorCode::Forbidden, why));
        };
        context.asked_as(&one_line(&person.login));
        let accounts = ConnectorAccounts { service, connector: &connector, view: &view, context };
        accounts.admit(&person).await
    }
}

/// Returns the reason why a provider cannot use the directory that it names, if there is one.
pub(super) fn problem_of(
    view: &SystemView,
    provider: &ConnectorSettings,
) -> Result<Option<ConnectorError>, Failure> {
    let is_missing = provider.has_directory() && directory_of(view, provider)?.is_none();
    Ok((is_missing && !provider.disabled).then(|| no_directory(provider)))
}

/// Fails if no entry shows the attribute, since nobody could then sign in. The directory's own
/// test covers the default, which is its id.
pub(super) async fn test_attribute(
    caller: &Caller,
    provider: &ConnectorSettings,
) -> Result<(), Failure> {
    let attribute = provider.directory_attribute.trim();
    if attribute.is_empty() || provider.disabled {
        return Ok(());
    }
    let connector = directory_of(caller.view(), provider)?;
    let connector = connector.ok_or_else(|| no_directory(provider).in_full())?;
    let secret = connector.secret(caller.service())?;
    let test = async {
        let directory =
            LdapDirectory::open(&connector.settings, &secret, DirectoryUse::ReadAll).await?;
        let is_shown = directory.shows(attribute).await?;
        if is_shown { Ok(()) } else { Err(ConnectorError::UnseenAttribute(attribute.to_owned())) }
    };
    contained(limits::DIRECTORY_READ_WAIT, Box::pin(test)).await.map_err(ConnectorError::in_full)
}

fn directory_of(
    view: &SystemView,
    provider: &ConnectorSettings,
) -> Result<Option<Connector>, Failure> {
    let named = Connector::all(view)?.into_iter().find(|it| it.record.name == provider.directory);
    Ok(named.filter(|it| it.settings.is_directory() && !it.settings.disabled))
}

fn no_directory(provider: &ConnectorSettings) -> ConnectorError {
    ConnectorError::NoDirectory(one_line(&provider.directory))
}
