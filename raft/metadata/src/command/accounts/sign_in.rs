//! The commands for signing in: tickets (single-use secrets that are exchanged for tokens),
//! sessions, second factors, and the mail that carries tickets.

mod factor;
mod mail;
mod ticket;

use skep_placement::ids::RecordId;

use super::connector;
use crate::command::{AuditDescription, hex};
use crate::keys::{FactorsKey, MailCountKey, OidcKey, SignInRulesKey};
use crate::state::limits;
use crate::state::rejection::{Stop, invalid, required};
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::sign_in_command::What;
use crate::wire::meta::v1::{
    Done, OidcKeyRecord, SignInCommand, SignInRules, TokenKind, TokenRecord, UserProfile,
};

/// Dispatches a command to its handler.
pub(crate) fn apply(
    transaction: &mut Transaction<'_>,
    command: &SignInCommand,
) -> Result<Done, Stop> {
    match required(command.what.as_ref(), "operation")? {
        What::SpendTicket(command) => ticket::spend(transaction, command),
        What::EndSessions(command) => ticket::end_sessions(transaction, command),
        What::PutFactor(command) => factor::put(transaction, command),
        What::UseFactor(command) => factor::attempt(transaction, command),
        What::DeleteFactor(command) => factor::delete(transaction, command),
        What::PutRules(rules) => put_rules(transaction, rules),
        What::PutOidcKey(key) => put_oidc_key(transaction, key),
        What::PutMailSettings(settings) => mail::put_settings(transaction, settings),
        What::QueueMails(command) => mail::queue(transaction, command),
        What::ClaimMail(queued) => mail::claim(transaction, queued),
        What::FinishMail(queued) => mail::finish(transaction, queued),
        What::Connector(command) => connector::apply(transaction, command),
    }
}

fn put_rules(transaction: &mut Transaction<'_>, rules: &SignInRules) -> Result<Done, Stop> {
    let profiles = [UserProfile::Admin, UserProfile::Standard, UserProfile::Shared].map(i32::from);
    let named = &rules.second_factor_profiles;
    if named.len() > profiles.len() || !named.iter().all(|profile| profiles.contains(profile)) {
        return Err(invalid("a second factor can be required of admin, standard and shared"));
    }
    transaction.put(&SignInRulesKey {}, rules);
    Ok(Done::default())
}

/// Stores the first key that is proposed, so that gateways that race end up with the same one.
fn put_oidc_key(transaction: &mut Transaction<'_>, key: &OidcKeyRecord) -> Result<Done, Stop> {
    if !(1..=limits::TEXT_BYTES_MAX).contains(&key.pkcs8_sealed.len()) {
        return Err(invalid("the signing key has an invalid length"));
    }
    if transaction.get(&OidcKey {})?.is_none() {
        transaction.put(&OidcKey {}, key);
    }
    Ok(Done::default())
}

/// Deletes the records of a user who is being deleted.
pub(crate) fn forget_user(transaction: &mut Transaction<'_>, user: RecordId) {
    transaction.delete(&FactorsKey { user });
    transaction.delete(&MailCountKey { user });
}

/// Describes a command for the audit log. Routine renewals of tokens are not recorded.
pub(crate) fn about(command: &SignInCommand) -> Option<AuditDescription<'static>> {
    let (action, subject) = match command.what.as_ref()? {
        What::SpendTicket(spend) if spend.password_phc.is_empty() => {
            return spend.tokens.iter().find_map(|issued| about_token(issued.token.as_ref()?));
        }
        What::SpendTicket(_) => ("set-password", "with a ticket".to_owned()),
        What::EndSessions(end) => ("sign-out", hex(&end.user)),
        What::PutFactor(put) => ("add-factor", hex(&put.user)),
        What::UseFactor(used) if factor::is_wrong(used) => ("wrong-code", hex(&used.user)),
        What::UseFactor(used) => ("use-factor", hex(&used.user)),
        What::DeleteFactor(delete) => ("remove-factor", hex(&delete.user)),
        What::PutRules(rules) => {
            let profiles: Vec<_> = rules.second_factor_profiles().collect();
            let pkce = if rules.requires_pkce { "; PKCE required" } else { "" };
            let rsa = if rules.signs_with_rsa { "; RS256" } else { "" };
            ("put-sign-in-rules", format!("second factor required of {profiles:?}{pkce}{rsa}"))
        }
        What::Connector(command) => return connector::about(command),
        What::PutMailSettings(settings) => ("put-mail-settings", settings.host.clone()),
        What::QueueMails(queue) if !queue.mails.is_empty() => {
            let addresses: Vec<_> = queue.mails.iter().map(|mail| mail.to.as_str()).collect();
            ("send-mail", addresses.join(", "))
        }
        What::QueueMails(_) | What::PutOidcKey(_) | What::ClaimMail(_) | What::FinishMail(_) => {
            return None;
        }
    };
    Some(AuditDescription { action, subject, path: None })
}

/// Describes the creation of a token for the audit log.
pub(crate) fn about_token(token: &TokenRecord) -> Option<AuditDescription<'static>> {
    let (action, subject) = match token.kind() {
        TokenKind::Session | TokenKind::Code => ("sign-in", &token.client),
        TokenKind::Access | TokenKind::Refresh | TokenKind::SignInStep => return None,
        TokenKind::Unspecified
        | TokenKind::Personal
        | TokenKind::Document
        | TokenKind::Editor
        | TokenKind::Reset
        | TokenKind::Invitation => ("make-token", &token.label),
    };
    Some(AuditDescription { action, subject: subject.clone(), path: None })
}
