//! Parses credentials from request headers. It does not verify them.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::HeaderMap;
use http::header::AUTHORIZATION;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;

use crate::limits;
use crate::request::cookies::CookieNaming;

/// The cookie that holds a browser's session token.
pub const SESSION_COOKIE: &str = "skep_session";

/// The unverified credentials of a request.
#[derive(Clone, Debug)]
pub enum Credentials {
    /// The request has no credentials.
    None,
    /// An access token.
    Bearer(Secret),
    /// A login with its password, or with an access token in its place.
    Basic {
        /// The login as sent.
        login: String,
        /// The password or token as sent.
        password: Secret,
    },
}

impl Credentials {
    /// Returns the login, or an empty string if the credentials contain none.
    pub(crate) fn login(&self) -> &str {
        match self {
            Self::Basic { login, .. } => login,
            Self::None | Self::Bearer(_) => "",
        }
    }

    /// Reads the `Authorization` header. Source: RFC 6750, RFC 7617 (with UTF-8, or else Latin-1).
    ///
    /// # Errors
    /// [`ErrorCode::Unauthorized`] for a header that is malformed or of another scheme.
    pub fn from_headers(headers: &HeaderMap) -> Result<Self, Failure> {
        let Some(value) = headers.get(AUTHORIZATION) else { return Ok(Self::None) };
        let text = str::from_utf8(value.as_bytes()).ok().filter(|text| text.is_ascii());
        let text = text.ok_or_else(malformed)?;
        let (scheme, rest) = text.split_once(' ').ok_or_else(malformed)?;
        let rest = rest.trim();
        if scheme.eq_ignore_ascii_case("bearer") {
            return token(rest).map(Self::Bearer).ok_or_else(malformed);
        }
        if scheme.eq_ignore_ascii_case("basic") {
            return basic(rest).ok_or_else(malformed);
        }
        Err(Failure::new(
            ErrorCode::Unauthorized,
            format!("the scheme {scheme} is not supported; use Bearer or Basic"),
        ))
    }

    /// Wraps an access token received in a message. Returns `None` if it is malformed.
    pub(crate) fn bearer(text: &str) -> Option<Self> {
        token(text).map(Self::Bearer)
    }

    /// Reads the session cookie under the name that it has on this site.
    pub(crate) fn from_cookie(headers: &HeaderMap, naming: CookieNaming) -> Self {
        naming
            .read(headers, SESSION_COOKIE)
            .and_then(|value| token(&value))
            .map_or(Self::None, Self::Bearer)
    }
}

fn malformed() -> Failure {
    Failure::new(ErrorCode::Unauthorized, "the Authorization header is malformed")
}

fn token(text: &str) -> Option<Secret> {
    let is_plain = |byte: u8| {
        byte.is_ascii_alphanumeric()
            | (b'-'..=b'/').contains(&byte)
            | (byte == b'_')
            | (byte == b'~')
            | (byte == b'+')
            | (byte == b'=')
    };
    // Without branches, many bytes are tested at once.
    let plain = text.bytes().fold(true, |all, byte| all & is_plain(byte));
    (!text.is_empty() && text.len() <= limits::TOKEN_BYTES && plain)
        .then(|| Secret::new(text.to_owned()))
}

fn basic(encoded: &str) -> Option<Credentials> {
    if encoded.len() > 2 * (limits::PASSWORD_BYTES + limits::NAME_BYTES) {
        return None;
    }
    let decoded = zeroize::Zeroizing::new(STANDARD.decode(encoded).ok()?);
    // Some clients, such as Python's `requests`, send Latin-1 whatever the challenge asks for.
    let mut latin_1 = zeroize::Zeroizing::new(String::new());
    let text = match str::from_utf8(&decoded) {
        Ok(text) => text,
        Err(_not_utf_8) => {
            // A string that grows would leave copies of the password behind.
            latin_1.reserve(2 * decoded.len());
            latin_1.extend(decoded.iter().copied().map(char::from));
            latin_1.as_str()
        }
    };
    let (login, password) = text.split_once(':')?;
    let fits = password.len() <= limits::PASSWORD_BYTES
        && !login.is_empty()
        && login.len() <= limits::NAME_BYTES;
    fits.then(|| Credentials::Basic {
        login: login.to_owned(),
        password: Secret::new(password.to_owned()),
    })
}

#[cfg(test)]
mod tests {
    use http::{HeaderMap, HeaderValue, header};

    use super::Credentials;

    fn parsed(value: &str) -> Option<Credentials> {
        let mut headers = HeaderMap::new();
        headers
            .insert(header::AUTHORIZATION, HeaderValue::from_str(value).expect("an ASCII value"));
        Credentials::from_headers(&headers).ok()
    }

    #[test]
    fn basic_keeps_colons_of_the_password() {
        // "alice:a:b"
        let Some(Credentials::Basic { login, password }) = parsed("Basic YWxpY2U6YTpi") else {
            panic!("not parsed")
        };
        assert_eq!((login.as_str(), password.expose()), ("alice", "a:b"));
    }

    #[test]
    fn schemes_are_compared_without_case_and_unknown_ones_refused() {
        assert!(matches!(parsed("bearer abc.def"), Some(Credentials::Bearer(_))));
        assert!(parsed("Digest abc").is_none());
        assert!(parsed("Basic !!!").is_none());
        assert!(parsed("Bearer").is_none());
        assert!(parsed("Bearer a b").is_none());
    }

    #[test]
    fn the_session_cookie_is_found_among_others() {
        let mut headers = HeaderMap::new();
        headers.insert(header::COOKIE, HeaderValue::from_static("a=b; skep_session=x.y; c=d"));
        let Credentials::Bearer(found) =
            Credentials::from_cookie(&headers, super::CookieNaming::Plain)
        else {
            panic!("not found")
        };
        assert_eq!(found.expose(), "x.y");
        assert!(matches!(
            Credentials::from_cookie(&HeaderMap::new(), super::CookieNaming::Plain),
            Credentials::None
        ));
    }
}
