//! The requests to an OpenID provider.
//!
//! Keys are fetched for each token, so a rotation needs no care. Strangers cannot cause these
//! fetches, because tokens come only from the provider's own token endpoint.
//! Source: OpenID Connect Core 1.0, section 3.1, and Discovery 1.0; RFC 6749; RFC 7636.

mod claims;
mod id_token;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::{Client, RequestBuilder, StatusCode};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use skep_ports::secret::Secret;

use self::claims::MissingClaims;
use super::error::ConnectorError;
use super::matching::EntryClaim;
use super::person::{OutsidePerson, one_line};
use super::settings::{ConnectorSettings, DISCOVERY_PATH, is_protected, or_default};
use super::tls;
use crate::limits;
use crate::outside_http::{self, Proxy, is_loopback};

/// Some providers do not decode client secrets, so no more than necessary is encoded.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

#[derive(Deserialize)]
struct ProviderMetadata {
    issuer: String,
    authorization_endpoint: String,
    token_endpoint: String,
    jwks_uri: String,
    userinfo_endpoint: Option<String>,
    scopes_supported: Option<Vec<String>>,
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
}

/// An authorization code, with the values of the request that it answers.
pub(super) struct CodeGrant<'a> {
    pub(super) code: &'a str,
    pub(super) redirect_uri: &'a str,
    pub(super) verifier: &'a str,
    pub(super) nonce: &'a str,
}

/// The scopes that a sign-in asks for, unless the settings name them.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum ScopeChoice {
    /// Includes `groups` if the provider lists it.
    #[default]
    Listed,
    /// Follows a refusal. Keycloak also lists the scopes that only other applications may use.
    WithoutGroups,
}

/// The person who has signed in at a provider.
pub(super) enum ProviderIdentity {
    Own(OutsidePerson),
    InDirectory(EntryClaim),
}

/// A provider whose endpoints are known.
pub(super) struct OpenIdProvider {
    http: Client,
    metadata: ProviderMetadata,
    settings: ConnectorSettings,
    secret: Secret,
}

impl OpenIdProvider {
    pub(super) async fn discover(
        settings: &ConnectorSettings,
        secret: Secret,
    ) -> Result<Self, ConnectorError> {
        let url = format!("{}{DISCOVERY_PATH}", settings.issuer());
        let http = http_client(settings)?;
        let document = fetch(http.get(&url), &url).await?;
        let metadata: ProviderMetadata = serde_json::from_value(document)
            .map_err(|_incomplete| malformed(&url, StatusCode::OK))?;
        if metadata.issuer.trim_end_matches('/') != settings.issuer() {
            return Err(ConnectorError::OtherIssuer(one_line(&metadata.issuer)));
        }
        let used = [&metadata.authorization_endpoint, &metadata.token_endpoint, &metadata.jwks_uri];
        for url in used.into_iter().chain(&metadata.userinfo_endpoint) {
            if !is_protected(url) || (is_loopback(url) && !is_loopback(settings.issuer())) {
                return Err(ConnectorError::Unencrypted(one_line(url)));
            }
        }
        Ok(Self { http, metadata, settings: settings.clone(), secret })
    }

    pub(super) fn issuer(&self) -> &str {
        &self.metadata.issuer
    }

    /// Returns true if the scope `groups` is asked for only because the provider lists it.
    pub(super) fn guesses_groups_scope(&self) -> bool {
        self.settings.uses_groups()
            && self.settings.scopes.trim().is_empty()
            && self.metadata.scopes_supported.iter().flatten().any(|scope| scope == "groups")
    }

    /// Returns the address at which the browser signs in.
    pub(super) fn authorization_url(
        &self,
        choice: ScopeChoice,
        parameters: &[(&str, &str)],
    ) -> String {
        let has_groups = choice == ScopeChoice::Listed && self.guesses_groups_scope();
        let usual = if has_groups { "profile email groups" } else { "profile email" };
        let mut scopes = vec!["openid"];
        let chosen = or_default(&self.settings.scopes, usual).split([' ', ',']);
        scopes.extend(chosen.filter(|scope| !matches!(*scope, "" | "openid")));
        let mut url = reqwest::Url::parse(&self.metadata.authorization_endpoint)
            .expect("the discovery has checked the address");
        url.query_pairs_mut()
            .append_pair("response_type", "code")
            .append_pair("client_id", &self.settings.client_id)
            .append_pair("scope", &scopes.join(" "))
            .extend_pairs(parameters);
        url.into()
    }

    /// Redeems a code, and returns the person who signed in.
    pub(super) async fn identify(
        &self,
        grant: &CodeGrant<'_>,
        choice: ScopeChoice,
    ) -> Result<ProviderIdentity, ConnectorError> {
        let tokens = self.redeem(grant).await?;
        let token = tokens["id_token"].as_str().ok_or(ConnectorError::Token("it is missing"))?;
        let expected = id_token::ExpectedClaims {
            issuer: self.issuer(),
            client: &self.settings.client_id,
            nonce: grant.nonce,
        };
        let keys = self.keys().await?;
        let mut known = id_token::verify(token, &keys, &expected).map_err(ConnectorError::Token)?;
        self.complete(&mut known, tokens["access_token"].as_str().unwrap_or_default()).await?;
        if self.settings.has_directory() {
            return claims::entry(&known, &self.settings).map(ProviderIdentity::InDirectory);
        }
        // The request and its refusal pass through the browser, whose user can change both.
        let has_groups = |scopes: &str| scopes.split([' ', ',']).any(|it| it == "groups");
        let is_wanted = self.guesses_groups_scope() || has_groups(&self.settings.scopes);
        let is_granted = tokens["scope"].as_str().map_or(choice == ScopeChoice::Listed, has_groups);
        let mut person = claims::person(&known, &self.settings)?;
        person.may_lack_groups =
            is_wanted && !is_granted && claims::lack_groups(&known, &self.settings);
        Ok(ProviderIdentity::Own(person))
    }

    /// Asks the UserInfo endpoint for the claims that an ID token lacks.
    async fn complete(&self, known: &mut Value, access_token: &str) -> Result<(), ConnectorError> {
        let missing = claims::missing(known, &self.settings);
        let url = self.metadata.userinfo_endpoint.as_ref();
        let Some(url) = url.filter(|_| missing != MissingClaims::None) else { return Ok(()) };
        let more = fetch(self.http.get(url).bearer_auth(access_token), url).await;
        match more.and_then(|more| claims::add_missing(known, &more)) {
            Err(error) if missing == MissingClaims::Details => {
                tracing::debug!(%error, "a sign-in goes on with the claims of its ID token");
                Ok(())
            }
            outcome => outcome,
        }
    }

    /// Checks the keys, and the client's secret by sending it with a code that cannot be valid.
    pub(super) async fn probe(&self, redirect_uri: &str) -> Result<(), ConnectorError> {
        self.keys().await?;
        let code = "this-code-only-tests-the-connection-from-skep";
        match self.redeem(&CodeGrant { code, redirect_uri, verifier: code, nonce: "" }).await {
            Ok(_) | Err(ConnectorError::Grant(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }

    async fn keys(&self) -> Result<Vec<Value>, ConnectorError> {
        let url = &self.metadata.jwks_uri;
        let set = fetch(self.http.get(url), url).await?;
        set["keys"].as_array().filter(|it| !it.is_empty()).cloned().ok_or(ConnectorError::NoKeys)
    }

    async fn redeem(&self, grant: &CodeGrant<'_>) -> Result<Value, ConnectorError> {
        let url = &self.metadata.token_endpoint;
        let (status, answer) = send(self.token_request(grant), url).await?;
        let Some(error) = answer["error"].as_str().filter(|_| !status.is_server_error()) else {
            return if status.is_success() { Ok(answer) } else { Err(malformed(url, status)) };
        };
        let why = one_line(answer["error_description"].as_str().unwrap_or(error));
        let is_client = status == StatusCode::UNAUTHORIZED
            || matches!(error, "invalid_client" | "unauthorized_client");
        Err(if is_client { ConnectorError::Client(why) } else { ConnectorError::Grant(why) })
    }

    fn token_request(&self, grant: &CodeGrant<'_>) -> RequestBuilder {
        let (client, secret) = (self.settings.client_id.as_str(), self.secret.expose());
        let mut form = vec![
            ("grant_type", "authorization_code"),
            ("code", grant.code),
            ("redirect_uri", grant.redirect_uri),
            ("code_verifier", grant.verifier),
        ];
        let methods = self.metadata.token_endpoint_auth_methods_supported.as_ref();
        let mut request = self.http.post(&self.metadata.token_endpoint);
        if secret.is_empty() {
            form.push(("client_id", client));
        } else if methods.is_none_or(|all| all.iter().any(|it| it == "client_secret_basic")) {
            let [client, secret] = [client, secret].map(|it| utf8_percent_encode(it, RESERVED));
            request = request.basic_auth(client, Some(secret));
        } else {
            form.extend([("client_id", client), ("client_secret", secret)]);
        }
        request.form(&form)
    }
}

fn http_client(settings: &ConnectorSettings) -> Result<Client, ConnectorError> {
    let trust = tls::client_config(&settings.authority)?;
    outside_http::client(trust, Proxy::UnlessLoopback(settings.issuer()))
        .pool_max_idle_per_host(0)
        .connect_timeout(limits::CONNECTOR_WAIT)
        .timeout(limits::PROVIDER_WAIT)
        .build()
        .map_err(|cause| unreachable_at(settings.issuer(), cause))
}

async fn fetch(request: RequestBuilder, url: &str) -> Result<Value, ConnectorError> {
    let (status, answer) = send(request, url).await?;
    if status.is_success() { Ok(answer) } else { Err(malformed(url, status)) }
}

async fn send(request: RequestBuilder, url: &str) -> Result<(StatusCode, Value), ConnectorError> {
    let sent = request.header("accept", "application/json").send().await;
    let response = sent.map_err(|cause| unreachable_at(url, cause))?;
    let status = response.status();
    let body = outside_http::body(response, limits::PROVIDER_ANSWER_BYTES).await;
    let body = body.map_err(|cause| unreachable_at(url, cause))?;
    let answer = body.and_then(|body| serde_json::from_slice(&body).ok());
    Ok((status, answer.ok_or_else(|| malformed(url, status))?))
}

fn malformed(url: &str, status: StatusCode) -> ConnectorError {
    ConnectorError::Malformed { url: url.to_owned(), status: status.as_u16() }
}

fn unreachable_at(url: &str, cause: reqwest::Error) -> ConnectorError {
    ConnectorError::Unreachable { url: url.to_owned(), cause: Box::new(cause) }
}
