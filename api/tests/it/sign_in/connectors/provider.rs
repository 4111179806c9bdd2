//! Tests what the claims of an OpenID provider do to an account. The provider is a stand-in whose
//! code is the ID token itself. Its UserInfo endpoint answers with the token's claim `userinfo`.

use axum::Router;
use axum::routing::{get, post};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::{HeaderMap, StatusCode};
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use ring::rand::SystemRandom;
use ring::signature::{Ed25519KeyPair, KeyPair};
use serde_json::{Value, json};
use skep_api::app::AppOptions;
use tokio::net::TcpListener;

use super::{Account, CONNECTOR, DAY_SECONDS, account_of, call, merged, problem_of, token_of};
use crate::harness::{Node, TestResponse};
use crate::sign_in::{between, browse, is_accepted, visit};

pub(super) struct Provider {
    pub(super) node: Node,
    issuer: String,
    key: EncodingKey,
}

impl Provider {
    pub(super) async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let issuer = format!("http://{}", listener.local_addr().expect("an address"));
        let secret = Ed25519KeyPair::generate_pkcs8(&SystemRandom::new()).expect("a key");
        let pair = Ed25519KeyPair::from_pkcs8(secret.as_ref()).expect("a key");
        let keys =
            json!({"keys": [{"kty": "OKP", "x": URL_SAFE_NO_PAD.encode(pair.public_key())}]});
        let discovery = json!({
            "issuer": issuer, "authorization_endpoint": format!("{issuer}/authorize"),
            "token_endpoint": format!("{issuer}/token"), "jwks_uri": format!("{issuer}/keys"),
            "userinfo_endpoint": format!("{issuer}/userinfo"), "scopes_supported": ["groups"],
        });
        let redeem = async |form: String| {
            let code = between(&form, "&code=", '&');
            json!({"id_token": code, "access_token": code}).to_string()
        };
        let routes = Router::new()
            .route("/.well-known/openid-configuration", get(discovery.to_string()))
            .route("/keys", get(keys.to_string()))
            .route("/userinfo", get(user_info))
            .route("/token", post(redeem));
        tokio::spawn(axum::serve(listener, routes).into_future());
        let public_url = Some("http://here".to_owned());
        let node = Node::start_unspread(AppOptions { public_url, ..AppOptions::default() }).await;
        let provider = Self { node, issuer, key: EncodingKey::from_ed_der(secret.as_ref()) };
        provider.configure(json!({"AllowedGroups": ["/staff"], "AdminGroups": ["/it"]})).await;
        provider
    }

    pub(super) fn draft(&self, more: &Value) -> Value {
        json!({"Settings": merged(json!({"Url": self.issuer, "ClientId": "skep"}), more)})
    }

    pub(super) async fn configure(&self, more: Value) -> Value {
        call(&self.node, "PUT", CONNECTOR, self.draft(&more)).await
    }

    /// Signs Ana in with these claims, and returns the status of the last page.
    pub(super) async fn sign_in(&self, more: Value) -> u16 {
        let begun = visit(&self.node, "/login/with/sso").await;
        let cookie = between(begun.header("set-cookie"), "", ';');
        let callback = format!("GET {}", self.callback(&begun, &more));
        browse(&self.node, &callback, &[("cookie", &cookie)], String::new()).await.status.as_u16()
    }

    /// Returns the path to which the provider sends Ana's browser back.
    pub(super) fn callback(&self, begun: &TestResponse, more: &Value) -> String {
        let usual = json!({
            "iss": self.issuer, "aud": "skep", "sub": "1", "exp": u32::MAX,
            "nonce": parameter(begun, "nonce"), "preferred_username": "ana",
            "userinfo": {"sub": "1"},
        });
        let code =
            jsonwebtoken::encode(&Header::new(Algorithm::EdDSA), &merged(usual, more), &self.key);
        let state = parameter(begun, "state");
        format!("/login/with/sso/callback?code={}&state={state}", code.expect("a token"))
    }

    pub(super) async fn sync(&self) -> Value {
        call(&self.node, "POST", &format!("{CONNECTOR}/sync"), json!({})).await
    }
}

/// Returns a parameter of the redirect to the provider.
pub(super) fn parameter(begun: &TestResponse, name: &str) -> String {
    between(begun.header("location"), &format!("&{name}="), '&')
}

async fn user_info(headers: HeaderMap) -> Result<String, StatusCode> {
    let payload = between(headers["authorization"].to_str().expect("a text"), ".", '.');
    let json = URL_SAFE_NO_PAD.decode(payload).expect("a token");
    let claims: Value = serde_json::from_slice(&json).expect("claims");
    match &claims["userinfo"] {
        Value::Null => Err(StatusCode::UNAUTHORIZED),
        answer => Ok(answer.to_string()),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn claims_that_cannot_be_stored_suspend_the_account_until_they_can() {
    let provider = Provider::start().await;
    let node = &provider.node;
    let usual = json!({"groups": ["/staff", "/it"]});
    assert_eq!(provider.sign_in(usual.clone()).await, 200);
    let token = token_of(node, "ana").await;
    let many: Vec<_> =
        (0..64).map(|it| format!("/list-{it}")).chain(["/staff".to_owned()]).collect();
    let unchanged = Account::with(&["it", "staff"]).admin();
    let demoted = Account::with(&["staff"]);
    for (claims, account) in [
        (json!({"groups": many}), &demoted),
        (json!({"groups": ["/staff", "x".repeat(20_000)]}), &demoted),
        (json!({"groups": ["/staff"], "preferred_username": "a/na"}), &demoted),
        (json!({"groups": ["/staff"], "preferred_username": null}), &unchanged),
        (json!({"_claim_names": {"groups": "src1"}}), &unchanged),
    ] {
        assert!(provider.sign_in(claims.clone()).await >= 400, "{claims}");
        assert!(!is_accepted(node, &token).await, "{claims}");
        assert_eq!(account_of(node, "ana").await, account.clone().disabled());
        let problem = problem_of(node).await;
        assert!(problem.starts_with("ana: "), "{problem}");
        assert_eq!(provider.sync().await["Problems"], json!([problem]));

        assert_eq!(provider.sign_in(usual.clone()).await, 200);
        assert!(is_accepted(node, &token).await, "{claims}");
        assert_eq!(account_of(node, "ana").await, unchanged);
        assert_eq!(provider.sync().await["Problems"], json!([]));
    }
    provider.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_refused_sign_in_revokes_tokens_only_after_the_days_of_a_leaver() {
    let provider = Provider::start().await;
    let node = &provider.node;
    let usual = json!({"groups": ["/staff"]});
    assert_eq!(provider.sign_in(usual.clone()).await, 200);
    let token = token_of(node, "ana").await;
    for (days, returns) in [(1, true), (91, false)] {
        assert_eq!(provider.sign_in(json!({})).await, 403);
        assert!(!is_accepted(node, &token).await);
        node.skip_seconds(days * DAY_SECONDS).await;
        assert_eq!(provider.sync().await["Problems"], json!([]));
        assert_eq!(provider.sign_in(usual.clone()).await, 200);
        assert_eq!(is_accepted(node, &token).await, returns, "{days}");
    }
    provider.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_suspension_does_not_undo_an_administrators_lock() {
    let provider = Provider::start().await;
    let node = &provider.node;
    let usual = json!({"groups": ["/staff"]});
    assert_eq!(provider.sign_in(usual.clone()).await, 200);
    call(node, "PUT", "/a/user/ana", json!({"Attributes": {"locks": "[\"logout\"]"}})).await;
    assert_eq!(provider.sign_in(json!({"_claim_names": {"groups": "src1"}})).await, 401);
    assert_eq!(provider.sign_in(usual).await, 403);
    assert!(account_of(node, "ana").await.is_disabled);
    provider.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unusable_user_info_fails_only_a_sign_in_that_needs_it() {
    let provider = Provider::start().await;
    let of_another = json!({"sub": "2", "groups": ["/it"]});
    for (answer, status) in [(Value::Null, 503), (json!("a page"), 401), (of_another, 401)] {
        let enough = json!({"groups": ["/staff"], "userinfo": answer});
        assert_eq!(provider.sign_in(enough.clone()).await, 200, "{answer}");
        for lack in [json!({"groups": null}), json!({"preferred_username": null})] {
            assert_eq!(provider.sign_in(merged(enough.clone(), &lack)).await, status, "{lack}");
            assert_eq!(account_of(&provider.node, "ana").await, Account::with(&["staff"]));
        }
    }
    provider.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_domain_counts_only_if_the_provider_has_verified_that_address() {
    let provider = Provider::start().await;
    provider.configure(json!({"AllowedDomains": ["example.org"], "Roles": []})).await;
    let verified = |email| json!({"sub": "1", "email": email, "email_verified": true});
    for (claims, status) in [
        (json!({"xms_edov": true, "userinfo": null}), 200),
        (json!({"xms_edov": "1"}), 200),
        (json!({"xms_edov": false}), 403),
        (json!({"xms_edov": true, "email_verified": false}), 403),
        (json!({}), 403),
        (json!({"userinfo": null}), 503),
        (json!({"userinfo": verified("ana@example.org")}), 200),
        (json!({"userinfo": verified("ana@example.net")}), 403),
    ] {
        let all = merged(json!({"email": "ana@example.org"}), &claims);
        assert_eq!(provider.sign_in(all).await, status, "{claims}");
    }
    provider.node.stop().await;
}
