//! The conditions attached to a request: lock tokens, a fencing number and WebDAV state lists. They
//! are copied into each tree command and evaluated when it is applied, never here.
//!
//! Source: RFC 4918, section 10.4.

use bytes::Bytes;
use http::HeaderMap;
use skep_metadata::wire::meta::v1::{Command, StateList, TreeCommand, command, tree_command};
use skep_ports::error_code::{ErrorCode, Failure};

use crate::limits;
use crate::request::headers::find;

/// The header in which non-WebDAV clients submit lock tokens, separated by commas.
pub const LOCK_TOKEN_HEADER: &str = "x-skep-lock-token";
/// The header that makes a request conditional on the lock with this fencing number.
pub const FENCE_HEADER: &str = "x-skep-fence";
/// The URI scheme of lock tokens as clients see them. Source: RFC 4918, appendix C.
const SCHEME: &str = "opaquelocktoken:";

/// The lock tokens, state lists and fencing number of a request.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RequestConditions {
    /// The submitted lock tokens, 16 bytes each.
    pub tokens: Vec<Bytes>,
    /// WebDAV state lists. If there are any, at least one must hold.
    pub lists: Vec<StateList>,
    /// The fencing number of the lock that the request relies on, or 0.
    pub fence: u64,
}

impl RequestConditions {
    /// Parses [`LOCK_TOKEN_HEADER`] and [`FENCE_HEADER`].
    ///
    /// # Errors
    /// [`ErrorCode::BadRequest`] if either is malformed.
    pub fn of_headers(headers: &HeaderMap) -> Result<Self, Failure> {
        let bad = |why: String| Failure::new(ErrorCode::BadRequest, why);
        let mut conditions = Self::default();
        if find(headers, LOCK_TOKEN_HEADER).is_none() && find(headers, FENCE_HEADER).is_none() {
            return Ok(conditions);
        }
        for value in headers.get_all(LOCK_TOKEN_HEADER) {
            let text = value.to_str().unwrap_or_default();
            for token in text.split(',').map(str::trim) {
                let token = token_of(token).ok_or_else(|| {
                    bad(format!("X-Skep-Lock-Token: {token:?} is not a lock token"))
                })?;
                conditions.submit(token)?;
            }
        }
        if let Some(value) = headers.get(FENCE_HEADER) {
            let fence = value
                .to_str()
                .ok()
                .and_then(|text| text.trim().parse().ok())
                .filter(|fence| *fence != 0);
            conditions.fence = fence.ok_or_else(|| {
                bad("X-Skep-Fence: invalid fencing number; send the number that was returned \
                     with the lock"
                    .to_owned())
            })?;
        }
        Ok(conditions)
    }

    /// Adds a lock token.
    ///
    /// # Errors
    /// [`ErrorCode::BadRequest`] if there are too many tokens.
    pub fn submit(&mut self, token: [u8; 16]) -> Result<(), Failure> {
        let token = Bytes::copy_from_slice(&token);
        if !self.tokens.contains(&token) {
            self.tokens.push(token);
        }
        if self.tokens.len() > limits::LOCK_TOKENS {
            let why = format!("a request may submit at most {} lock tokens", limits::LOCK_TOKENS);
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        Ok(())
    }

    /// Copies the conditions into a tree command. Other commands are left unchanged.
    pub(crate) fn put_into(&self, command: &mut Command) {
        let Some(command::What::Tree(TreeCommand { what: Some(what) })) = &command.what else {
            return;
        };
        use tree_command::What;
        // The request's fencing number does not apply to commands that acquire, refresh or release
        // a lock.
        let is_of_locks =
            matches!(what, What::SetLock(_) | What::RefreshLock(_) | What::RemoveLock(_));
        if matches!(what, What::OpenHidden(_)) {
            return;
        }
        command.fence = if is_of_locks { 0 } else { self.fence };
        command.lock_tokens.clone_from(&self.tokens);
        command.state_lists.clone_from(&self.lists);
    }
}

/// Formats a lock token for clients.
#[must_use]
pub fn shown(token: &[u8]) -> String {
    let id = <[u8; 16]>::try_from(token).unwrap_or_default();
    format!("{SCHEME}{}", uuid::Uuid::from_bytes(id))
}

/// Parses a lock token: a UUID, optionally prefixed with `opaquelocktoken:` or `urn:uuid:`.
#[must_use]
pub fn token_of(text: &str) -> Option<[u8; 16]> {
    let text = text.trim().trim_start_matches('<').trim_end_matches('>');
    let lower = text.to_ascii_lowercase();
    let id =
        lower.strip_prefix(SCHEME).or_else(|| lower.strip_prefix("urn:uuid:")).unwrap_or(&lower);
    uuid::Uuid::parse_str(id).ok().map(uuid::Uuid::into_bytes)
}

#[cfg(test)]
mod tests {
    use http::{HeaderMap, HeaderName, HeaderValue};
    use skep_metadata::wire::meta::v1::{
        Command, OpenHidden, RemoveLock, SetTimes, TreeCommand, command, tree_command,
    };

    use super::{RequestConditions, shown, token_of};

    const TOKEN: &str = "01234567-89ab-cdef-0123-456789abcdef";

    #[test]
    fn lock_tokens_round_trip() {
        let token = token_of(TOKEN).expect("a token");
        assert_eq!(shown(&token), format!("opaquelocktoken:{TOKEN}"));
        for text in [
            shown(&token),
            format!("<{}>", shown(&token)),
            format!("urn:uuid:{TOKEN}"),
            format!("OpaqueLockToken:{TOKEN}"),
        ] {
            assert_eq!(token_of(&text), Some(token), "{text}");
        }
        for text in ["", "DAV:no-lock", "opaquelocktoken:1"] {
            assert_eq!(token_of(text), None, "{text}");
        }
    }

    fn of(name: &'static str, value: &str) -> Result<RequestConditions, String> {
        let headers = HeaderMap::from_iter([(
            HeaderName::from_static(name),
            HeaderValue::from_str(value).expect("a value"),
        )]);
        RequestConditions::of_headers(&headers).map_err(|failure| failure.detail)
    }

    #[test]
    fn skep_headers_are_parsed_and_errors_name_the_header() {
        assert_eq!(of("x-skep-fence", "7").expect("a fence").fence, 7);
        assert_eq!(
            of("x-skep-lock-token", &format!("{TOKEN}, urn:uuid:{TOKEN}"))
                .expect("tokens")
                .tokens
                .len(),
            1
        );
        for (name, bad) in [
            ("x-skep-fence", "0"),
            ("x-skep-fence", "-1"),
            ("x-skep-lock-token", "mine"),
            ("x-skep-lock-token", ""),
        ] {
            assert!(
                of(name, bad).expect_err("refused").to_ascii_lowercase().starts_with(name),
                "{name}: {bad}"
            );
        }
    }

    #[test]
    fn changes_carry_conditions_but_hidden_folders_do_not() {
        let conditions =
            RequestConditions { tokens: vec![vec![1; 16].into()], lists: Vec::new(), fence: 9 };
        let carried = |what| {
            let what = Some(command::What::Tree(TreeCommand { what: Some(what) }));
            let mut command = Command { what, ..Command::default() };
            conditions.put_into(&mut command);
            (command.fence, command.lock_tokens.len())
        };
        assert_eq!(carried(tree_command::What::SetTimes(SetTimes::default())), (9, 1));
        assert_eq!(carried(tree_command::What::RemoveLock(RemoveLock::default())), (0, 1));
        assert_eq!(carried(tree_command::What::OpenHidden(OpenHidden::default())), (0, 0));
    }
}
