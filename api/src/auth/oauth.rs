//! The OAuth clients, and the validation of their authorization requests.
//!
//! Invariant: an authorization code is sent only to a redirect URI that is registered for its
//! client.
//! Source: RFC 6749, section 4.1; RFC 7636.

use axum::extract::Query;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use ring::digest::{SHA256, digest};
use serde::Deserialize;
use skep_metadata::wire::meta::v1::{SignInRules, TicketDetails};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;

use crate::limits;

/// The OAuth scopes. They select claims and tokens, and have no effect on rights.
pub(crate) const SCOPES: [&str; 6] =
    ["openid", "email", "profile", "pydio", "offline", "offline_access"];

/// The client id of a browser's session.
pub(crate) const WEB_CLIENT: &str = "cells-frontend";

/// The public client id that is built into ownCloud's desktop client.
const OWNCLOUD_CLIENT: &str = "xdXOt13JKxym1B1QcEncf2XDkLAexMBFwiT9j6EfhhHFJhs2KM9jbjTmf8JBXE69";

/// Returns a client's display name, or `None` if there is no such client.
pub(crate) fn client_name(client: &str) -> Option<&'static str> {
    match client {
        WEB_CLIENT => Some("Web page"),
        "cells-client" => Some("Cells Client"),
        "cells-sync" => Some("Cells Sync"),
        "cells-mobile" => Some("Cells mobile app"),
        OWNCLOUD_CLIENT => Some("ownCloud desktop client"),
        _ => None,
    }
}

fn is_registered(request: &Parameters, site: &str) -> bool {
    let uri = request.redirect_uri.as_str();
    let is_local = |port: u16| uri == format!("http://localhost:{port}/servers/callback");
    match request.client_id.as_str() {
        WEB_CLIENT => uri.strip_prefix(site) == Some("/auth/callback"),
        "cells-client" => is_local(3000) || uri.strip_prefix(site) == Some("/oauth2/oob"),
        "cells-sync" => is_local(3000) || (3636..=3666).any(is_local),
        "cells-mobile" => uri == "cellsauth://callback",
        // It listens on any free port. Source: RFC 8252, section 7.3.
        OWNCLOUD_CLIENT => uri.rsplit_once(':').is_some_and(|(host, port)| {
            matches!(host, "http://localhost" | "http://127.0.0.1") && port.parse::<u16>().is_ok()
        }),
        _ => false,
    }
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct Parameters {
    response_type: String,
    client_id: String,
    redirect_uri: String,
    scope: String,
    state: String,
    nonce: String,
    code_challenge: String,
    code_challenge_method: String,
    response_mode: String,
    prompt: String,
    request: String,
    request_uri: String,
}

/// An error that is sent to the client's redirect URI.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AuthorizationError {
    code: &'static str,
    why: &'static str,
}

impl From<AuthorizationError> for Failure {
    fn from(error: AuthorizationError) -> Self {
        Self::new(ErrorCode::BadRequest, error.why)
    }
}

/// A request of a registered client for an authorization code.
#[derive(Clone, Debug)]
pub(crate) struct Authorization(Box<Parameters>);

impl Authorization {
    /// Encodes a request's query as the `login_challenge` that the sign-in forms carry. It is
    /// revalidated at each step rather than stored, so anonymous clients cannot use up storage.
    pub(crate) fn challenge_of(query: &str) -> String {
        URL_SAFE_NO_PAD.encode(query)
    }

    /// Validates a challenge. `site` is the server's own URL.
    pub(crate) fn of_challenge(challenge: &str, site: &str) -> Result<Self, Failure> {
        let request = Self::of_registered(challenge, site)?;
        request.check(&SignInRules::default())?;
        Ok(request)
    }

    /// Validates only the client and its redirect URI, to which all other errors can then be sent.
    pub(crate) fn of_registered(challenge: &str, site: &str) -> Result<Self, Failure> {
        let refuse = |why| Err(Failure::new(ErrorCode::BadRequest, why));
        let Some(request) = parse(challenge) else {
            return refuse("the application's request is malformed or too long");
        };
        if !is_registered(&request, site) {
            return refuse("the application's client_id or redirect_uri is not registered");
        }
        Ok(Self(Box::new(request)))
    }

    /// Validates the other parameters. Source: OpenID Connect Core 1.0, section 3.1.2.6.
    pub(crate) fn check(&self, rules: &SignInRules) -> Result<(), AuthorizationError> {
        const INVALID: &str = "invalid_request";
        let sent = &self.0;
        let pkce = (sent.code_challenge_method.as_str(), sent.code_challenge.len());
        // Only Cells' clients may leave out PKCE, because not all of them know it.
        let may_omit_pkce = sent.client_id.starts_with("cells-") && !rules.requires_pkce;
        let (code, why) = if !sent.request.is_empty() {
            ("request_not_supported", "request objects are not supported")
        } else if !sent.request_uri.is_empty() {
            ("request_uri_not_supported", "request objects are not supported")
        } else if sent.response_type != "code" {
            let is_absent = sent.response_type.is_empty();
            let code = if is_absent { INVALID } else { "unsupported_response_type" };
            (code, "the application's response_type must be code")
        } else if !matches!(sent.response_mode.as_str(), "" | "query") {
            (INVALID, "the application's response_mode must be query")
        } else if !matches!((pkce, may_omit_pkce), (("S256", 43), _) | (("", 0), true)) {
            (INVALID, "the application's code_challenge must use the method S256")
        } else if sent.prompt.split(' ').any(|prompt| prompt == "none") {
            let code = if sent.prompt == "none" { "login_required" } else { INVALID };
            (code, "each application needs a sign-in of its own")
        } else {
            return Ok(());
        };
        Err(AuthorizationError { code, why })
    }

    pub(crate) fn client(&self) -> &str {
        &self.0.client_id
    }

    /// Returns the conditions to which the code is bound.
    pub(crate) fn details(&self) -> TicketDetails {
        let known: Vec<_> = self.0.scope.split(' ').filter(|word| SCOPES.contains(word)).collect();
        TicketDetails {
            redirect_uri: self.0.redirect_uri.clone(),
            code_challenge: self.0.code_challenge.clone(),
            nonce: self.0.nonce.clone(),
            oauth_scope: known.join(" "),
            ..TicketDetails::default()
        }
    }

    /// Returns the address that delivers the code to the client.
    pub(crate) fn redirect(&self, code: &Secret) -> String {
        self.answer(
            &format!("code={}", code.expose()),
            ("scope", self.details().oauth_scope.as_str()),
        )
    }

    /// Returns the address that reports an error to the client.
    pub(crate) fn refusal(&self, error: AuthorizationError) -> String {
        self.answer(&format!("error={}", error.code), ("error_description", error.why))
    }

    fn answer(&self, result: &str, (name, detail): (&str, &str)) -> String {
        let [detail, state] = [detail, self.0.state.as_str()]
            .map(|text| utf8_percent_encode(text, NON_ALPHANUMERIC).to_string());
        let url = format!("{}?{result}&{name}={detail}", self.0.redirect_uri);
        if state.is_empty() { url } else { format!("{url}&state={state}") }
    }
}

fn parse(challenge: &str) -> Option<Parameters> {
    let query = String::from_utf8(URL_SAFE_NO_PAD.decode(challenge).ok()?).ok()?;
    if query.len() > limits::AUTHORIZATION_BYTES {
        return None;
    }
    Some(Query::try_from_uri(&format!("/?{query}").parse().ok()?).ok()?.0)
}

/// Returns true if the PKCE verifier matches the code's challenge. If the code has no challenge,
/// the verifier must be empty. A client that sends a verifier has also sent a challenge, so an
/// attacker must have removed it (a PKCE downgrade).
pub(crate) fn verifier_fits(details: &TicketDetails, verifier: &str) -> bool {
    if details.code_challenge.is_empty() {
        return verifier.is_empty();
    }
    URL_SAFE_NO_PAD.encode(digest(&SHA256, verifier.as_bytes())) == details.code_challenge
}
