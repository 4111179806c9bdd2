//! Spends tickets and ends sessions. A *ticket* is a secret that is exchanged for tokens, such as a
//! refresh token or a password reset.
//!
//! Invariants: one write spends a ticket and stores the tokens that it is exchanged for (its
//! *successors*). A ticket can be spent only once. The exception is a refresh token, which keeps
//! working for a short time so that a client can retry if the response was lost.

use skep_placement::ids::RecordId;

use crate::command::access::rights_revision;
use crate::command::accounts::{token, user};
use crate::keys::TokenKey;
use crate::state::limits;
use crate::state::rejection::{Stop, id, invalid, refuse, required};
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::{
    Done, EndSessions, RejectionCode, SetPassword, SpendTicket, TokenKind, TokenRecord, UserRecord,
};

/// Spends a ticket, sets the password if there is one, and stores the successors.
pub(super) fn spend(
    transaction: &mut Transaction<'_>,
    command: &SpendTicket,
) -> Result<Done, Stop> {
    let ended = || refuse(RejectionCode::TokenExpired, "");
    let key = TokenKey { hash: id(&command.hash, "hash of the ticket")? };
    let ticket = transaction.get(&key)?.ok_or_else(ended)?;
    let (user_key, account) = user::existing(transaction, &ticket.user)?;
    if !ticket.is_valid_ticket(&account, transaction.stamp()) {
        return Err(ended());
    }
    if command.tokens.len() > limits::SUCCESSORS_MAX {
        return Err(invalid("the ticket has too many successors"));
    }
    if ticket.kind() != TokenKind::Refresh {
        token::remove(transaction, &ticket)?;
    } else if !is_spent(&ticket) {
        spend_family(transaction, user_key.user, &ticket.family)?;
    }
    let mut user_revision = account.revision;
    if !command.password_phc.is_empty() {
        // Revoke personal tokens as well, because someone who knew the old password may have
        // created one.
        let set = SetPassword {
            user: account.id,
            password_phc: command.password_phc.clone(),
            revision_was: user_revision,
            end_tokens: true,
        };
        user_revision = user::set_password(transaction, &set)?.number;
        token::note_first_sign_in(transaction, &ticket.user)?;
        if account.email_unconfirmed && ticket.kind() == TokenKind::Invitation {
            let (_, saved) = user::existing(transaction, &ticket.user)?;
            transaction.put(&user_key, &UserRecord { email_unconfirmed: false, ..saved });
        }
    }
    for issued in &command.tokens {
        let given = required(issued.token.as_ref(), "token")?;
        let successor = TokenRecord { user: ticket.user.clone(), user_revision, ..given.clone() };
        token::add(transaction, &successor, issued.lifetime_seconds)?;
    }
    Ok(Done::default())
}

fn is_spent(ticket: &TokenRecord) -> bool {
    ticket.ticket.as_ref().is_some_and(|details| details.spent_at != 0)
}

/// Marks all refresh tokens of a session as spent. A session has several if a refresh was retried.
/// If only the presented token were spent, a thief could keep using one of the others without being
/// noticed.
fn spend_family(
    transaction: &mut Transaction<'_>,
    user: RecordId,
    family: &[u8],
) -> Result<(), Stop> {
    for mut record in token::all_of(transaction, user)? {
        if record.family == family && record.kind() == TokenKind::Refresh && !is_spent(&record) {
            token::remove(transaction, &record)?;
            record.ticket.get_or_insert_default().spent_at = transaction.stamp();
            token::add(transaction, &record, limits::REFRESH_GRACE_SECONDS)?;
        }
    }
    Ok(())
}

/// Deletes the tokens and tickets of one session, or of all sessions of a user.
pub(super) fn end_sessions(
    transaction: &mut Transaction<'_>,
    command: &EndSessions,
) -> Result<Done, Stop> {
    let mut count = 0;
    for record in token::all_of(transaction, id(&command.user, "user id")?)? {
        let is_named = command.family.is_empty() || record.family == command.family;
        let is_revoked = command.revokes_tokens && record.s3_access_key.is_empty();
        let stays = (record.kind() == TokenKind::Personal && !is_revoked)
            || record.kind() == TokenKind::Invitation
            || (!command.except.is_empty() && record.family == command.except);
        if is_named && !stays {
            token::remove(transaction, &record)?;
            count += 1;
        }
    }
    if count == 0 && !command.family.is_empty() {
        return Err(refuse(RejectionCode::NotFound, "there is no such session"));
    }
    if command.revokes_tokens {
        // A request in flight must not create a successor for one of these tokens.
        rights_revision::raise(transaction);
    }
    Ok(Done { count, ..Done::default() })
}
