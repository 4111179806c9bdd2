//! Recognises tokens and checks them against their stored records.

use std::sync::{Arc, LazyLock};

use skep_metadata::state::rights::Facts;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{Credential, CredentialKind, TokenKind, TokenRecord};
use skep_placement::ids::{RecordId, Stamp};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;

use super::{AccessSession, IdentityBinding, SignInMethod, SignedIn, identity_of, quota_of};
use crate::auth::time_bounds::check_confirmed;

/// Authenticates a token by its hash.
pub(crate) fn by_token_hash(
    view: &SystemView,
    hash: [u8; 32],
    now_micros: u64,
) -> Result<SignedIn, Failure> {
    static NO_FACTS: LazyLock<Arc<Facts>> = LazyLock::new(Arc::default);
    let record = unexpired(view, &hash, now_micros)?;
    check_issuers(view, &record, now_micros)?;
    let id = RecordId::try_from(record.user.as_ref()).map_err(|_bad_id| bad_token())?;
    let user = view.shared_user(id)?.ok_or_else(bad_token)?;
    check_confirmed(view, &user, now_micros)?;
    if record.kind() == TokenKind::Document && !record.family.is_empty() {
        // No single token stands for a session, because OAuth clients keep exchanging theirs.
        let is_of_session = |token: &TokenRecord| {
            token.family == record.family && keeps_session_open(token, now_micros)
        };
        if !view.tokens_of(id)?.iter().any(is_of_session) {
            return Err(bad_token());
        }
    }
    let bound = if record.kind() != TokenKind::Personal {
        IdentityBinding::ToRevision
    } else {
        IdentityBinding::ToUser
    };
    if bound == IdentityBinding::ToRevision && record.user_revision != user.revision {
        return Err(Failure::new(
            ErrorCode::Unauthorized,
            "the account has changed since this session began; sign in again",
        ));
    }
    let quota = quota_of(&user);
    let family = RecordId::try_from(record.family.as_ref()).ok();
    let session = family.filter(|_| record.kind() == TokenKind::Access).map(|family| {
        AccessSession { family, token_expires_at: record.expires_at, user_revision: user.revision }
    });
    Ok(SignedIn {
        identity: identity_of(&user, bound, record.scopes.clone())?,
        method: SignInMethod::Token { hash, session, credential: credential_of(&record) },
        facts: Arc::clone(&NO_FACTS),
        quota,
    })
}

/// Returns the credential of a token. All tokens of a session have the same one.
pub(crate) fn credential_of(token: &TokenRecord) -> Credential {
    let (kind, id) = match token.kind() {
        TokenKind::Personal => (CredentialKind::Token, &token.id),
        TokenKind::Document | TokenKind::Editor => (CredentialKind::Editor, &token.id),
        _ if token.family.is_empty() => (CredentialKind::Session, &token.id),
        _ => (CredentialKind::Session, &token.family),
    };
    Credential::new(kind, RecordId::try_from(id.as_ref()).unwrap_or_default())
}

/// Returns true if a session lasts because of this token. A document token does not count, or else
/// using it would prolong its session indefinitely.
pub(crate) fn keeps_session_open(token: &TokenRecord, now_micros: u64) -> bool {
    matches!(token.kind(), TokenKind::Session | TokenKind::Access | TokenKind::Refresh)
        && now_micros < token.expires_at
}

/// Checks the tokens and administrators with which a token ends. Returns the length of the chain
/// of tokens, including this one. The chain is finite, because an issuer is older than its token.
pub(crate) fn check_issuers(
    view: &SystemView,
    token: &TokenRecord,
    now_micros: u64,
) -> Result<usize, Failure> {
    if let Ok(impersonator) = RecordId::try_from(token.impersonator.as_ref()) {
        view.shared_user(impersonator)?
            .filter(|user| user.admin && !user.disabled)
            .filter(|user| [0, user.revision].contains(&token.impersonator_revision))
            .ok_or_else(bad_token)?;
    }
    let Ok(hash) = token.issuer_hash.as_ref().try_into() else { return Ok(1) };
    let issuer = unexpired(view, hash, now_micros)?;
    Ok(check_issuers(view, &issuer, now_micros)? + 1)
}

/// Returns the record of a token that signs its user in, and that is neither revoked nor expired.
fn unexpired(
    view: &SystemView,
    hash: &[u8; 32],
    now_micros: u64,
) -> Result<Arc<TokenRecord>, Failure> {
    let is_valid = |record: &Arc<TokenRecord>| {
        record.kind().signs_in() && (record.expires_at == 0 || now_micros < record.expires_at)
    };
    view.shared_token(*hash)?.filter(is_valid).ok_or_else(bad_token)
}

/// Returns true if the password has a token's form: two parts of 43 characters. People do not
/// choose such passwords.
pub(crate) fn looks_like_token(password: &Secret) -> bool {
    password.expose().split_once('.').is_some_and(|(first, second)| {
        [first, second].iter().all(|part| {
            part.len() == 43
                && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
        })
    })
}

pub(super) fn bad_token() -> Failure {
    Failure::new(
        ErrorCode::Unauthorized,
        "the access token is wrong, revoked or expired; sign in again",
    )
}

/// Returns true if less than half of a sliding token's window remains.
pub(crate) fn wants_extension(record: &TokenRecord, now: Stamp) -> bool {
    let window = record.auto_refresh_seconds.saturating_mul(1_000_000);
    window > 0 && record.expires_at != 0 && record.expires_at.saturating_sub(now.0) < window / 2
}

#[cfg(test)]
mod tests {
    use skep_metadata::wire::meta::v1::TokenRecord;
    use skep_placement::ids::Stamp;

    use super::{looks_like_token, wants_extension};
    use crate::auth::token;
    use skep_ports::Random;
    use skep_ports::secret::Secret;

    struct Nines;

    impl Random for Nines {
        fn fill(&self, buffer: &mut [u8]) {
            buffer.fill(9);
        }
    }

    #[test]
    fn only_tokens_look_like_tokens() {
        assert!(looks_like_token(&token::draw(&Nines)));
        for password in ["hunter2", "a.b", "correct horse. battery", ""] {
            assert!(!looks_like_token(&Secret::new(password.to_owned())), "{password}");
        }
    }

    #[test]
    fn sliding_tokens_are_extended_in_the_second_half_of_their_window() {
        let record = TokenRecord {
            auto_refresh_seconds: 100,
            expires_at: 100_000_000,
            ..TokenRecord::default()
        };
        assert!(!wants_extension(&record, Stamp(49_000_000)));
        assert!(wants_extension(&record, Stamp(51_000_000)));
        assert!(!wants_extension(
            &TokenRecord { auto_refresh_seconds: 0, ..record },
            Stamp(99_000_000)
        ));
    }
}
