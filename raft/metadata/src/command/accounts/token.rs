//! Stores tokens, which authenticate requests, and tickets, which are exchanged for tokens.
//!
//! Invariants: a token is indexed by hash, id, user and (if it expires) expiry, and these rows are
//! written and deleted together. A user never has more tokens than one command can delete.

use bytes::Bytes;
use skep_placement::ids::{EntryId, RecordId, Stamp};

use super::user;
use crate::command::access::rights_revision;
use crate::keys::scope::TokenByScopeKey;
use crate::keys::{FactorsKey, TokenByIdKey, TokenByUserKey, TokenExpiryKey, TokenKey};
use crate::level::Level;
use crate::state::rejection::{Stop, id, invalid, refuse, required, text};
use crate::state::transaction::Transaction;
use crate::state::{limits, read, rights};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{
    DeleteToken, Done, ExpireTokens, ExtendToken, PutToken, RejectionCode, TokenKind, TokenRecord,
    UserRecord,
};

/// The maximum number of scopes per token.
const SCOPES_MAX: usize = 64;

/// Creates a token, provided that the account is unchanged since the user authenticated.
///
/// Changing a password or disabling an account therefore also fails the sign-ins in flight.
pub(crate) fn put(transaction: &mut Transaction<'_>, command: &PutToken) -> Result<Done, Stop> {
    let given = required(command.token.as_ref(), "token")?;
    if matches!(given.kind(), TokenKind::Access | TokenKind::Document) && !given.family.is_empty() {
        let tokens = all_of(transaction, id(&given.user, "user id")?)?;
        if !tokens.iter().any(|token| token.family == given.family) {
            return Err(refuse(RejectionCode::TokenExpired, "the session has ended"));
        }
    }
    if matches!(given.kind(), TokenKind::Session | TokenKind::Code)
        && given.second_factor_at == 0
        && transaction.get(&FactorsKey { user: id(&given.user, "user id")? })?.is_some()
    {
        return Err(refuse(RejectionCode::Stale, "a second factor was set up during the sign-in"));
    }
    add(transaction, given, command.lifetime_seconds)
}

/// Stores a token or a ticket. It never expires if `lifetime_seconds` is 0.
pub(crate) fn add(
    transaction: &mut Transaction<'_>,
    given: &TokenRecord,
    lifetime_seconds: u64,
) -> Result<Done, Stop> {
    let key = TokenKey { hash: id(&given.hash, "hash of the token")? };
    let token: RecordId = id(&given.id, "token id")?;
    let (user_key, user) = user::existing(transaction, &given.user)?;
    check(given)?;
    if given.user_revision != user.revision {
        return Err(refuse(RejectionCode::Stale, "the account has changed since it signed in"));
    }
    if transaction.get(&key)?.is_some() || transaction.get(&TokenByIdKey { token })?.is_some() {
        return Err(refuse(RejectionCode::AlreadyExists, "the token already exists"));
    }
    make_room(transaction, user_key.user, given.kind())?;
    // The owner of an external user controls the account until its first sign-in. Using a personal
    // token is not recorded as a sign-in, so issuing the token counts as one.
    let ends_control = given.kind() == TokenKind::Personal && !user.owner.is_empty();
    let begins_session = matches!(given.kind(), TokenKind::Session | TokenKind::Code);
    if begins_session {
        // Leave `changed_at` unchanged. Otherwise a sign-in would make the compare-and-set fail for
        // an administrator who is editing this user.
        transaction.put(&user_key, &UserRecord { last_sign_in: transaction.stamp(), ..user });
    }
    if ends_control || begins_session {
        note_first_sign_in(transaction, &given.user)?;
    }
    let record = TokenRecord {
        expires_at: if lifetime_seconds == 0 { 0 } else { transaction.stamp_in(lifetime_seconds) },
        created_at: transaction.stamp(),
        ..given.clone()
    };
    let hash = Bytes::copy_from_slice(&key.hash);
    transaction.put(&TokenByIdKey { token }, &hash);
    for entry in indexed_scopes(transaction.level(), &record) {
        transaction.put(&TokenByScopeKey { entry, token }, &());
    }
    transaction.put(&TokenByUserKey { user: user_key.user, token }, &hash);
    if record.expires_at != 0 {
        transaction
            .put(&TokenExpiryKey { expires_at: Stamp(record.expires_at), hash: key.hash }, &());
    }
    transaction.put(&key, &record);
    Ok(Done { created: true, number: record.expires_at, ..Done::default() })
}

/// Records that the user has taken over the account from the person who created it.
pub(crate) fn note_first_sign_in(
    transaction: &mut Transaction<'_>,
    user: &[u8],
) -> Result<(), Stop> {
    let (key, user) = user::existing(transaction, user)?;
    if user.first_sign_in == 0 {
        let now = transaction.stamp();
        transaction.put(&key, &UserRecord { first_sign_in: now, changed_at: now, ..user });
    }
    Ok(())
}

fn indexed_scopes(level: Level, token: &TokenRecord) -> Vec<EntryId> {
    let is_indexed = level >= Level::FOUR && token.kind() == TokenKind::Personal;
    if is_indexed { rights::scoped_ids(&token.scopes).collect() } else { Vec::new() }
}

fn check(given: &TokenRecord) -> Result<(), Stop> {
    if given.kind() == TokenKind::Unspecified {
        return Err(invalid("the token kind is not specified"));
    }
    text(&given.label, "label", limits::TEXT_BYTES_MAX)?;
    if !given.family.is_empty() {
        id::<RecordId>(&given.family, "session id")?;
    }
    let details = given.ticket.iter().flat_map(|of| {
        [&of.redirect_uri, &of.code_challenge, &of.nonce, &of.oauth_scope, &of.email]
    });
    for detail in details.chain([&given.client, &given.address, &given.user_agent]) {
        text(detail, "detail of the token", limits::TEXT_BYTES_MAX)?;
    }
    if given.scopes.len() > SCOPES_MAX {
        return Err(invalid(format!("a token has at most {SCOPES_MAX} scopes")));
    }
    given.scopes.iter().try_for_each(|scope| text(scope, "scope", limits::NAME_BYTES_MAX))
}

/// Limits a user's tokens, so that one command can delete them all.
///
/// At the limit, a new session evicts the oldest ones, which the client has probably abandoned. A
/// new personal token is rejected instead, because the existing ones may stay in use for years.
fn make_room(
    transaction: &mut Transaction<'_>,
    user: RecordId,
    kind: TokenKind,
) -> Result<(), Stop> {
    let hashes = hashes_of(transaction, user)?;
    if hashes.len() < limits::SESSIONS_PER_USER_MAX.min(limits::PERSONAL_TOKENS_PER_USER_MAX) {
        return Ok(());
    }
    let tokens =
        hashes.into_iter().map(|hash| read::expect(transaction.state(), &TokenKey { hash }));
    let mut alike = tokens
        .filter(|token| token.as_ref().map_or(true, |token| token.kind() == kind))
        .collect::<Result<Vec<_>, _>>()?;
    if kind == TokenKind::Personal && alike.len() >= limits::PERSONAL_TOKENS_PER_USER_MAX {
        let detail = format!(
            "a user can have at most {} personal tokens; revoke some first",
            limits::PERSONAL_TOKENS_PER_USER_MAX
        );
        return Err(refuse(RejectionCode::LimitReached, detail));
    }
    if kind != TokenKind::Personal && alike.len() >= limits::SESSIONS_PER_USER_MAX {
        // Evict spent refresh tokens first, so that a client that refreshes often does not sign out
        // the user's other clients.
        alike.sort_by_key(|token| {
            (token.ticket.as_ref().is_none_or(|details| details.spent_at == 0), token.created_at)
        });
        alike
            .iter()
            .take(limits::SESSIONS_EVICTED)
            .try_for_each(|oldest| remove(transaction, oldest))?;
    }
    Ok(())
}

/// Extends a token with sliding expiry. A revoked or expired token is never revived.
pub(crate) fn extend(
    transaction: &mut Transaction<'_>,
    command: &ExtendToken,
) -> Result<Done, Stop> {
    let key = TokenKey { hash: id(&command.hash, "hash of the token")? };
    let is_alive = |token: &TokenRecord| {
        token.expires_at > transaction.stamp() && token.auto_refresh_seconds != 0
    };
    let Some(token) = transaction.get(&key)?.filter(is_alive) else {
        return Err(refuse(RejectionCode::NotFound, "there is no such sliding token any more"));
    };
    transaction.delete(&TokenExpiryKey { expires_at: Stamp(token.expires_at), hash: key.hash });
    let expires_at = transaction.stamp_in(token.auto_refresh_seconds).max(token.expires_at);
    transaction.put(&TokenExpiryKey { expires_at: Stamp(expires_at), hash: key.hash }, &());
    transaction.put(&key, &TokenRecord { expires_at, ..token });
    Ok(Done { number: expires_at, ..Done::default() })
}

/// Deletes a token by its id, or all personal and editors' tokens of a user.
pub(crate) fn delete(
    transaction: &mut Transaction<'_>,
    command: &DeleteToken,
) -> Result<Done, Stop> {
    if command.id.is_empty() {
        return delete_personal(transaction, id(&command.user, "user id")?);
    }
    let not_found = || refuse(RejectionCode::NotFound, "there is no such token");
    let token: RecordId = id(&command.id, "token id")?;
    let hash = transaction.get(&TokenByIdKey { token })?.ok_or_else(not_found)?;
    let record = read::expect(
        transaction.state(),
        &TokenKey { hash: read::stored_id(&hash, "a token's hash")? },
    )?;
    if !command.user.is_empty() && command.user != record.user {
        return Err(not_found());
    }
    remove(transaction, &record)?;
    Ok(Done::default())
}

fn delete_personal(transaction: &mut Transaction<'_>, user: RecordId) -> Result<Done, Stop> {
    let mut tokens = all_of(transaction, user)?;
    tokens.retain(|token| matches!(token.kind(), TokenKind::Personal | TokenKind::Editor));
    tokens.iter().try_for_each(|token| remove(transaction, token))?;
    // A request in flight must not create a successor for one of these tokens.
    rights_revision::raise(transaction);
    Ok(Done { count: tokens.len() as u64, ..Done::default() })
}

/// Deletes expired tokens, oldest first.
pub(crate) fn expire(
    transaction: &mut Transaction<'_>,
    command: &ExpireTokens,
) -> Result<Done, Stop> {
    let stamp = transaction.stamp();
    let most = usize::try_from(command.limit).unwrap_or(usize::MAX).clamp(1, limits::PAGE_MAX);
    let ended = read::rows::<TokenExpiryKey>(transaction.state(), &[], Direction::Forward);
    let ended = ended
        .take_while(|row| row.as_ref().map_or(true, |(key, ())| key.expires_at.0 <= stamp))
        .take(most);
    let hashes = ended
        .map(|row| row.map(|(key, ())| key.hash))
        .collect::<Result<Vec<[u8; 32]>, StateError>>()?;
    let mut count = 0;
    for hash in hashes {
        let record = read::expect(transaction.state(), &TokenKey { hash })?;
        remove(transaction, &record)?;
        count += 1;
    }
    Ok(Done { count, ..Done::default() })
}

/// Revokes a user's sessions and, if `with_personal` is set, the personal tokens too.
pub(crate) fn end(
    transaction: &mut Transaction<'_>,
    user: RecordId,
    with_personal: bool,
) -> Result<(), StateError> {
    for record in all_of(transaction, user)? {
        if with_personal || record.kind() != TokenKind::Personal {
            remove(transaction, &record)?;
        }
    }
    Ok(())
}

/// Returns all tokens and tickets of a user.
pub(crate) fn all_of(
    transaction: &Transaction<'_>,
    user: RecordId,
) -> Result<Vec<TokenRecord>, StateError> {
    let hashes = hashes_of(transaction, user)?.into_iter();
    hashes.map(|hash| read::expect(transaction.state(), &TokenKey { hash })).collect()
}

fn hashes_of(transaction: &Transaction<'_>, user: RecordId) -> Result<Vec<[u8; 32]>, StateError> {
    let tokens = read::rows::<TokenByUserKey>(transaction.state(), &[&user], Direction::Forward);
    tokens.map(|row| read::stored_id(&row?.1, "a token's hash")).collect()
}

/// Deletes a token with its index rows.
pub(crate) fn remove(
    transaction: &mut Transaction<'_>,
    record: &TokenRecord,
) -> Result<(), StateError> {
    let hash = read::stored_id(&record.hash, "a token's hash")?;
    let token = read::stored_id(&record.id, "a token id")?;
    transaction.delete(&TokenKey { hash });
    transaction.delete(&TokenByIdKey { token });
    for entry in indexed_scopes(transaction.level(), record) {
        transaction.delete(&TokenByScopeKey { entry, token });
    }
    transaction
        .delete(&TokenByUserKey { user: read::stored_id(&record.user, "a user id")?, token });
    if record.expires_at != 0 {
        transaction.delete(&TokenExpiryKey { expires_at: Stamp(record.expires_at), hash });
    }
    Ok(())
}
