//! Tests the OpenID Connect provider with the requests of Cells' clients.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::signature::{
    ECDSA_P256_SHA256_FIXED, RSA_PKCS1_2048_8192_SHA256, RsaPublicKeyComponents, UnparsedPublicKey,
};
use serde_json::{Value, json};

use super::factors::enrol;
use super::{
    ADMIN, Fields, answer_step, between, browse, cookie_of, encoded, hidden, is_accepted, renew,
    submit, visit,
};
use crate::harness::{Node, PASSWORD, TestResponse};
use crate::people_fixtures::text_of;

const CALLBACK: &str = "http://localhost:3000/servers/callback";
const CLIENT: Fields<'static> = &[("client_id", "cells-client"), ("redirect_uri", CALLBACK)];

async fn authorize(node: &Node, fields: Fields<'_>) -> TestResponse {
    let fixed = "response_type=code&scope=openid+profile+offline&state=a%26b&nonce=n1";
    visit(node, &format!("/oidc/oauth2/auth?{fixed}&{}", encoded(fields))).await
}

async fn enter_password(node: &Node, fields: Fields<'_>) -> TestResponse {
    let page = visit(node, authorize(node, fields).await.header("location")).await;
    let challenge = hidden(&page, "login_challenge");
    submit(node, "/login", &[ADMIN, &[("login_challenge", &challenge)]].concat()).await
}

async fn code_for(node: &Node, fields: Fields<'_>) -> String {
    between(enter_password(node, fields).await.header("location"), "?code=", '&')
}

async fn exchange(node: &Node, code: &str, fields: Fields<'_>) -> Value {
    let grant = [("grant_type", "authorization_code"), ("code", code)];
    submit(node, "/oidc/oauth2/token", &[&grant, fields].concat()).await.json()
}

async fn sign_in(node: &Node) -> Value {
    exchange(node, &code_for(node, CLIENT).await, CLIENT).await
}

async fn refresh(node: &Node, tokens: &Value) -> Value {
    let token = text_of(&tokens["refresh_token"]);
    let grant = [("grant_type", "refresh_token"), ("refresh_token", &token), CLIENT[0]];
    submit(node, "/oidc/oauth2/token", &grant).await.json()
}

async fn works(node: &Node, tokens: &Value) -> bool {
    is_accepted(node, &text_of(&tokens["access_token"])).await
}

fn is_refused(answer: &Value) -> bool {
    answer["error"] == "invalid_grant" && answer["status_code"] == 400
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_id_token_verifies_with_the_published_key() {
    let node = Node::start().await;
    let tokens = sign_in(&node).await;
    let provider = visit(&node, "/oidc/.well-known/openid-configuration").await.json();
    let keys = visit(&node, &text_of(&provider["jwks_uri"])).await.json();
    let decode = |text: &str| URL_SAFE_NO_PAD.decode(text).unwrap();
    let [x, y] = ["x", "y"].map(|name| decode(&text_of(&keys["keys"][0][name])));
    let key = UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, [vec![4], x, y].concat());
    let id_token = text_of(&tokens["id_token"]);
    let (signed, signature) = id_token.rsplit_once('.').unwrap();
    key.verify(signed.as_bytes(), &decode(signature)).unwrap();
    let claims: Value = serde_json::from_slice(&decode(&between(signed, ".", '.'))).unwrap();
    let shown = ["iss", "aud", "name", "nonce", "groupPath"].map(|name| &claims[name]);
    assert_eq!(json!(shown), json!([provider["issuer"], ["cells-client"], "admin", "n1", "/"]));
    let access = text_of(&tokens["access_token"]);
    let info = node.rest(&access, "GET", "/oidc/userinfo", &Value::Null).await;
    assert_eq!(info.json()["sub"], claims["sub"]);
    for other in [id_token, text_of(&tokens["refresh_token"]), code_for(&node, CLIENT).await] {
        assert!(!is_accepted(&node, &other).await);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn codes_go_only_to_registered_addresses() {
    let node = Node::start().await;
    for (client, uri, status) in [
        ("cells-mobile", "cellsauth://callback", 303),
        ("cells-sync", "http://localhost:3666/servers/callback", 303),
        ("cells-sync", "http://localhost:3667/servers/callback", 400),
        ("cells-sync", "http://localhost:3636@evil/servers/callback", 400),
        ("cells-client", "http://localhost:3636/servers/callback", 400),
        ("cells-client", "http://here.evil/oauth2/oob", 400),
        ("unknown", CALLBACK, 400),
    ] {
        let fields = [("client_id", client), ("redirect_uri", uri)];
        assert_eq!(authorize(&node, &fields).await.status, status, "{uri}");
        let forged = URL_SAFE_NO_PAD.encode(format!("response_type=code&{}", encoded(&fields)));
        let form = [ADMIN, &[("login_challenge", &forged)]].concat();
        assert_eq!(submit(&node, "/login", &form).await.status, status, "{uri}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_code_is_bound_to_its_client_address_and_verifier() {
    let node = Node::start().await;
    // These are the values of RFC 7636, appendix B.
    let verifier = ("code_verifier", "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk");
    let challenge = ("code_challenge", "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM");
    let (client, uri) = (CLIENT[0], CLIENT[1]);
    let code = code_for(&node, &[client, uri, challenge, ("code_challenge_method", "S256")]).await;
    for wrong in [
        [("client_id", "cells-sync"), uri, verifier],
        [client, ("redirect_uri", "http://here/oauth2/oob"), verifier],
        [client, uri, ("code_verifier", "")],
        [client, uri, ("code_verifier", challenge.1)],
    ] {
        assert!(is_refused(&exchange(&node, &code, &wrong).await), "{wrong:?}");
    }
    assert!(works(&node, &exchange(&node, &code, &[client, uri, verifier]).await).await);
    let unprotected = code_for(&node, CLIENT).await;
    assert!(is_refused(&exchange(&node, &unprotected, &[client, uri, verifier]).await));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_code_works_once_and_for_one_minute() {
    let node = Node::start().await;
    let (code, unused) = (code_for(&node, CLIENT).await, code_for(&node, CLIENT).await);
    let tokens = exchange(&node, &code, CLIENT).await;
    assert!(is_refused(&exchange(&node, &code, CLIENT).await));
    assert!(!works(&node, &tokens).await, "the second use ends the session");
    node.skip_seconds(61).await;
    assert!(is_refused(&exchange(&node, &unused, CLIENT).await));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_code_for_pasting_is_shown_after_the_second_factor() {
    let node = Node::start().await;
    let recovery = enrol(&node, &node.admin().await).await;
    let client = [CLIENT[0], ("redirect_uri", "http://here/oauth2/oob")];
    let page = enter_password(&node, &client).await;
    let signed = answer_step(&node, &page, ("code", &recovery[0])).await;
    assert!(signed.header("location").ends_with("&state=a%26b"), "{signed:?}");
    assert_eq!(signed.header("set-cookie"), "");
    let code = between(&visit(&node, signed.header("location")).await.text(), "\"secret\">", '<');
    assert!(works(&node, &exchange(&node, &code, &client).await).await);
    assert_eq!(visit(&node, "/oauth2/oob?code=call+this+number").await.status, 401);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_spent_refresh_token_works_briefly_and_later_ends_its_family() {
    let node = Node::start().await;
    let (first, unrelated) = (sign_in(&node).await, sign_in(&node).await);
    let _lost = refresh(&node, &first).await;
    let second = refresh(&node, &first).await;
    node.skip_seconds(31).await;
    let third = refresh(&node, &second).await;
    assert!(works(&node, &third).await);
    assert!(is_refused(&refresh(&node, &first).await));
    assert!(!works(&node, &third).await);
    assert!(is_refused(&refresh(&node, &third).await));
    assert!(works(&node, &unrelated).await);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_retry_cannot_split_a_session_in_two() {
    let node = Node::start().await;
    let first = sign_in(&node).await;
    let (owners, thiefs) = (refresh(&node, &first).await, refresh(&node, &first).await);
    let thiefs = refresh(&node, &thiefs).await;
    node.skip_seconds(31).await;
    assert!(is_refused(&refresh(&node, &owners).await));
    assert!(!works(&node, &thiefs).await);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn revocation_and_a_new_password_end_access_and_refresh_tokens() {
    let node = Node::start().await;
    for kind in ["access_token", "refresh_token", "password"] {
        let tokens = sign_in(&node).await;
        if let Some(token) = tokens[kind].as_str() {
            assert_eq!(submit(&node, "/oidc/oauth2/revoke", &[("token", token)]).await.status, 200);
        } else {
            let change = json!({"OldPassword": PASSWORD, "Password": "another password"});
            node.call_as(&node.admin().await, "PUT", "/a/user/admin", change).await;
        }
        assert!(!works(&node, &tokens).await, "{kind}");
        assert!(is_refused(&refresh(&node, &tokens).await), "{kind}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_callback_opens_a_session_for_the_web_client_only() {
    let node = Node::start().await;
    let web = [("client_id", "cells-frontend"), ("redirect_uri", "http://here/auth/callback")];
    let page = visit(&node, enter_password(&node, &web).await.header("location")).await;
    assert!(page.text().contains("Continue as admin") && page.header("set-cookie").is_empty());
    let code = hidden(&page, "code");
    let (fields, foreign) = ([("code", code.as_str())], [("origin", "http://elsewhere")]);
    assert_eq!(browse(&node, "POST /auth/callback", &foreign, encoded(&fields)).await.status, 403);
    let cookie = cookie_of(&submit(&node, "/auth/callback", &fields).await);
    assert_eq!(renew(&node, &cookie).await.status, 200);
    assert_eq!(submit(&node, "/auth/callback", &fields).await.status, 401);
    for (client, verifier, opens) in [(&web[..], "", true), (&web, "x", false), (CLIENT, "", false)]
    {
        let code = code_for(&node, client).await;
        let info = json!({"type": "authorization_code", "code": code, "code_verifier": verifier});
        let answer =
            node.rest("none", "POST", "/a/frontend/session", &json!({"AuthInfo": info})).await;
        assert_eq!(
            is_accepted(&node, answer.json()["JWT"].as_str().unwrap_or("none")).await,
            opens
        );
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_revocation_of_a_token_without_a_session_is_refused_and_not_ignored() {
    let node = Node::start().await;
    node.write("common-files/a", "alpha").await;
    let file = json!({"Path": "common-files/a"});
    let made = node.call_as(&node.admin().await, "POST", "/a/auth/token/document", file).await;
    let token = made["AccessToken"].as_str().expect("a token");
    assert_eq!(submit(&node, "/oidc/oauth2/revoke", &[("token", token)]).await.status, 400);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn errors_go_to_the_client_and_a_request_may_be_posted() {
    let node = Node::start().await;
    for (field, error) in [
        (("prompt", "none"), "login_required"),
        (("prompt", "none login"), "invalid_request"),
        (("code_challenge", "plain"), "invalid_request"),
        (("request", "x"), "request_not_supported"),
        (("request_uri", "x"), "request_uri_not_supported"),
    ] {
        let answer = authorize(&node, &[CLIENT[0], CLIENT[1], field]).await;
        let target = answer.header("location");
        assert!(target.starts_with(&format!("{CALLBACK}?error={error}&")), "{target}");
        assert!(target.ends_with("&state=a%26b"), "{target}");
    }
    for (kind, expected) in [("code", "/login?"), ("token", "error=unsupported_response_type")] {
        let fields = [CLIENT[0], CLIENT[1], ("response_type", kind)];
        let answer = submit(&node, "/oidc/oauth2/auth", &fields).await;
        assert!(answer.header("location").contains(expected), "{answer:?}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_rules_can_choose_rs256_and_require_pkce() {
    let node = Node::start().await;
    let (admin, path) = (node.admin().await, "/a/skep/sign-in/rules");
    let rules = json!({"SecondFactorProfiles": [], "SignWithRs256": true});
    node.call_as(&admin, "PUT", path, rules).await;
    let id_token = text_of(&sign_in(&node).await["id_token"]);
    let keys = visit(&node, "/oidc/.well-known/jwks.json").await.json();
    let decode = |text: &str| URL_SAFE_NO_PAD.decode(text).unwrap();
    let [n, e] = ["n", "e"].map(|name| decode(&text_of(&keys["keys"][1][name])));
    let (signed, signature) = id_token.rsplit_once('.').unwrap();
    let key = RsaPublicKeyComponents { n, e };
    key.verify(&RSA_PKCS1_2048_8192_SHA256, signed.as_bytes(), &decode(signature)).unwrap();

    let challenge = between(authorize(&node, CLIENT).await.header("location"), "=", '&');
    let rules = json!({"SecondFactorProfiles": [], "RequirePkce": true});
    assert_eq!(node.call_as(&admin, "PUT", path, rules).await["SignWithRs256"], json!(true));
    assert!(authorize(&node, CLIENT).await.header("location").contains("error=invalid_request"));
    let form = [ADMIN[0], ADMIN[1], ("login_challenge", challenge.as_str())];
    assert_eq!(submit(&node, "/login", &form).await.status, 400);
    node.stop().await;
}
