//! Tests what the claims of an OpenID provider do to an account. The provider is a stand-in whose
//! code is the ID token itself.

use axum::Router;
use axum::routing::{get, post};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use ring::rand::SystemRandom;
use ring::signature::{Ed25519KeyPair, KeyPair};
use serde_json::{Value, json};
use skep_api::app::AppOptions;
use tokio::net::TcpListener;

use super::{Account, CONNECTOR, DAY_SECONDS, account_of, call, problem_of, token_of};
use crate::harness::Node;
use crate::sign_in::{between, browse, is_accepted, visit};

struct Provider {
    node: Node,
    issuer: String,
    key: EncodingKey,
}

impl Provider {
    async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let issuer = format!("http://{}", listener.local_addr().expect("an address"));
        let secret = Ed25519KeyPair::generate_pkcs8(&SystemRandom::new()).expect("a key");
        let pair = Ed25519KeyPair::from_pkcs8(secret.as_ref()).expect("a key");
        let keys =
            json!({"keys": [{"kty": "OKP", "x": URL_SAFE_NO_PAD.encode(pair.public_key())}]});
        let discovery = json!({
            "issuer": issuer, "authorization_endpoint": format!("{issuer}/authorize"),
            "token_endpoint": format!("{issuer}/token"), "jwks_uri": format!("{issuer}/keys"),
        });
        let redeem =
            async |form: String| json!({"id_token": between(&form, "&code=", '&')}).to_string();
        let routes = Router::new()
            .route("/.well-known/openid-configuration", get(discovery.to_string()))
            .route("/keys", get(keys.to_string()))
            .route("/token", post(redeem));
        tokio::spawn(axum::serve(listener, routes).into_future());
        let public_url = Some("http://here".to_owned());
        let node = Node::start_with(AppOptions { public_url, ..AppOptions::default() }).await;
        let settings = json!({
            "Url": issuer, "ClientId": "skep", "AllowedGroups": ["/staff"], "AdminGroups": ["/it"],
        });
        call(&node, "PUT", CONNECTOR, json!({"Settings": settings})).await;
        Self { node, issuer, key: EncodingKey::from_ed_der(secret.as_ref()) }
    }

    /// Signs Ana in with these claims, and returns the status of the last page.
    async fn sign_in(&self, more: Value) -> u16 {
        let begun = visit(&self.node, "/login/with/sso").await;
        let parameter = |name| between(begun.header("location"), &format!("&{name}="), '&');
        let mut claims = json!({
            "iss": self.issuer, "aud": "skep", "sub": "1", "exp": u32::MAX,
            "nonce": parameter("nonce"), "preferred_username": "ana",
        });
        for (name, value) in more.as_object().expect("an object") {
            claims[name] = value.clone();
        }
        let code = jsonwebtoken::encode(&Header::new(Algorithm::EdDSA), &claims, &self.key);
        let query = format!("code={}&state={}", code.expect("a token"), parameter("state"));
        let cookie = between(begun.header("set-cookie"), "", ';');
        let callback = format!("GET /login/with/sso/callback?{query}");
        browse(&self.node, &callback, &[("cookie", &cookie)], String::new()).await.status.as_u16()
    }

    async fn sync(&self) -> Value {
        call(&self.node, "POST", &format!("{CONNECTOR}/sync"), json!({})).await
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
