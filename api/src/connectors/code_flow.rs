//! Sends a browser to an OpenID provider, and signs it in when it returns with a code.
//!
//! Invariant: the state between the two is only in a sealed cookie. Any node can therefore take the
//! second request, strangers store nothing, and a code works only in the browser that asked for it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures_util::FutureExt;
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};
use skep_metadata::system_view::SystemView;
use skep_ports::error_code::{ErrorCode, Failure};
use tokio::time::Instant;

use super::Connector;
use super::accounts::ConnectorAccounts;
use super::error::ConnectorError;
use super::oidc::{CodeGrant, OpenIdProvider, ProviderIdentity, ScopeChoice};
use super::person::one_line;
use super::settings::or_default;
use super::turns::ConnectorTurns;
use crate::app::{App, Caller};
use crate::auth::authenticator::SignedIn;
use crate::auth::token;
use crate::outside_http::is_loopback;
use crate::request::context::RequestContext;
use crate::{limits, metrics};

const PURPOSE: &str = "sign-in at a provider";

/// Providers with the time of their discovery, by the name and the stamp of their connector.
type DiscoveredProviders = BTreeMap<(String, u64), (Instant, Arc<OpenIdProvider>)>;

#[derive(Default)]
pub(super) struct KnownProviders {
    turns: ConnectorTurns,
    discovered: Mutex<DiscoveredProviders>,
}

impl KnownProviders {
    fn recent(&self) -> MutexGuard<'_, DiscoveredProviders> {
        let mut known = self.discovered.lock().expect("no holder of this lock panics");
        known.retain(|_, (since, _)| since.elapsed() < limits::PROVIDER_REMEMBERED);
        known
    }
}

/// The query with which a provider sends the browser back.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct ProviderAnswer {
    code: String,
    state: String,
    iss: Option<String>,
    error: String,
    error_description: String,
}

/// A sign-in that waits for the provider.
#[derive(Serialize, Deserialize)]
pub(crate) struct CodeFlow {
    connector: String,
    /// The secret from which the state, the nonce and the PKCE verifier derive.
    seed: String,
    began_at: u64,
    #[serde(default)]
    scopes: ScopeChoice,
    /// The page to open afterwards.
    pub(crate) next: String,
    /// The request of the client for which the user signs in, if any.
    pub(crate) challenge: String,
}

impl CodeFlow {
    pub(crate) fn new(app: &App, connector: String) -> Self {
        Self {
            connector,
            seed: hashed(token::draw(app.random()).expose()),
            began_at: app.service().now_micros(),
            scopes: ScopeChoice::Listed,
            next: String::new(),
            challenge: String::new(),
        }
    }

    /// Returns the end of the cookie's name, which sets it apart from a browser's other sign-ins.
    pub(crate) fn cookie_suffix(&self) -> String {
        format!("_{:.8}", self.derived("cookie"))
    }

    pub(crate) fn to_cookie(&self, app: &App) -> String {
        let json = serde_json::to_vec(self).expect("texts and numbers can be serialized");
        URL_SAFE_NO_PAD.encode(app.service().seal(PURPOSE, &json))
    }

    /// Returns the flow in a cookie, if this is the answer to it.
    pub(crate) fn of_cookie(
        app: &App,
        cookie: &str,
        connector: &str,
        answer: &ProviderAnswer,
    ) -> Option<Self> {
        URL_SAFE_NO_PAD
            .decode(cookie)
            .ok()
            .and_then(|sealed| app.service().unseal(PURPOSE, &sealed))
            .and_then(|json| serde_json::from_slice::<Self>(&json).ok())
            .filter(|flow| flow.connector == connector && flow.derived("state") == answer.state)
            .filter(|flow| {
                let age = app.service().now_micros().saturating_sub(flow.began_at);
                u128::from(age) < limits::STEP_LIFETIME.as_micros()
            })
    }

    /// Returns the flow to begin instead, if the provider has refused a scope that was a guess.
    pub(crate) async fn second_try(
        &self,
        app: &App,
        answer: &ProviderAnswer,
        context: &RequestContext,
    ) -> Result<Option<Self>, Failure> {
        if answer.error != "invalid_scope" || self.scopes == ScopeChoice::WithoutGroups {
            return Ok(None);
        }
        let connector =
            self.connector_in(&app.service().metadata().system(context.deadline()).await?)?;
        let _turn = app.connectors().providers.turns.wait(&self.connector, context.remote).await?;
        Ok(provider_of(app, &connector).await?.guesses_groups_scope().then(|| Self {
            scopes: ScopeChoice::WithoutGroups,
            next: self.next.clone(),
            challenge: self.challenge.clone(),
            ..Self::new(app, self.connector.clone())
        }))
    }

    /// Returns the address at the provider to which the browser must go.
    pub(crate) async fn begin(
        &self,
        app: &App,
        site: &str,
        context: &RequestContext,
    ) -> Result<String, Failure> {
        let connector =
            self.connector_in(&app.service().metadata().system(context.deadline()).await?)?;
        check_site(app, site)?;
        let _turn = app.connectors().providers.turns.wait(&self.connector, context.remote).await?;
        let provider = provider_of(app, &connector).await?;
        Ok(provider.authorization_url(
            self.scopes,
            &[
                ("redirect_uri", redirect_uri(site, &self.connector).as_str()),
                ("state", self.derived("state").as_str()),
                ("nonce", self.derived("nonce").as_str()),
                ("code_challenge", hashed(&self.derived("verifier")).as_str()),
                ("code_challenge_method", "S256"),
            ],
        ))
    }

    /// Returns the person who has signed in. The caller is good only for opening a session.
    pub(crate) async fn finish(
        &self,
        app: &App,
        site: &str,
        answer: &ProviderAnswer,
        context: &RequestContext,
    ) -> Result<Caller, Failure> {
        if !answer.error.is_empty() {
            let why = one_line(or_default(&answer.error_description, &answer.error));
            return Err(ConnectorError::Grant(why).at_sign_in());
        }
        let turn = app.connectors().providers.turns.wait(&self.connector, context.remote).await?;
        let service = app.service();
        let view = service.metadata().system(context.continued().deadline()).await?;
        let connector = self.connector_in(&view)?;
        let provider = provider_of(app, &connector).await?;
        // Source: RFC 9207.
        if answer.iss.as_deref().is_some_and(|issuer| issuer != provider.issuer()) {
            return Err(ConnectorError::Token("it comes from another issuer").at_sign_in());
        }
        let grant = CodeGrant {
            code: &answer.code,
            redirect_uri: &redirect_uri(site, &self.connector),
            verifier: &self.derived("verifier"),
            nonce: &self.derived("nonce"),
        };
        let person = connector.ask(service, Box::pin(provider.identify(&grant, self.scopes))).await;
        drop(turn);
        metrics::sign_in("provider", person.is_ok());
        let accounts = ConnectorAccounts { service, connector: &connector, view: &view, context };
        let (user, newer) = match person {
            Ok(ProviderIdentity::Own(person)) => {
                context.asked_as(&one_line(&person.login));
                accounts.admit(&person).await?
            }
            Ok(ProviderIdentity::InDirectory(claim)) => {
                let admitted = claim.admit(app, &connector.settings, context).boxed().await;
                admitted.inspect_err(|_| context.asked_as(&one_line(&claim.value)))?
            }
            Err(error) => {
                context.asked_as(&format!("connector:{}", self.connector));
                if let ConnectorError::Incomplete { subject, cause } = &error {
                    accounts.suspend_subject(subject, &cause.to_string()).await?;
                }
                return Err(error.at_sign_in());
            }
        };
        app.caller_for(SignedIn::by_ticket(&user)?, newer, context).await
    }

    fn connector_in(&self, view: &SystemView) -> Result<Connector, Failure> {
        let connector =
            Some(Connector::named(view, &self.connector)?).filter(Connector::has_button);
        connector.ok_or_else(|| Failure::new(ErrorCode::NotFound, "there is no such connector"))
    }

    fn derived(&self, purpose: &str) -> String {
        hashed(&format!("{purpose} {}", self.seed))
    }
}

/// Returns the address that must be registered at the provider. Each connector has its own, so that
/// the code of one provider is never sent to another.
pub(crate) fn redirect_uri(site: &str, connector: &str) -> String {
    format!("{site}/login/with/{connector}/callback")
}

/// Refuses to build a redirect URI from a host that the request has named.
pub(super) fn check_site(app: &App, site: &str) -> Result<(), Failure> {
    if app.options().public_url.is_some() || is_loopback(site) {
        return Ok(());
    }
    let why = "sign-in through a provider needs api.public_url in each node's configuration";
    Err(Failure::new(ErrorCode::BadRequest, why))
}

async fn provider_of(app: &App, connector: &Connector) -> Result<Arc<OpenIdProvider>, Failure> {
    let providers = &app.connectors().providers;
    let key = (connector.record.name.clone(), connector.record.changed_at);
    let known = providers.recent().get(&key).cloned();
    if let Some((_, provider)) = known {
        return Ok(provider);
    }
    let found = OpenIdProvider::discover(&connector.settings, connector.secret(app.service())?);
    let found = connector.ask(app.service(), Box::pin(found));
    let provider = Arc::new(found.await.map_err(ConnectorError::at_sign_in)?);
    providers.recent().insert(key, (Instant::now(), Arc::clone(&provider)));
    Ok(provider)
}

fn hashed(text: &str) -> String {
    URL_SAFE_NO_PAD.encode(digest(&SHA256, text.as_bytes()))
}
