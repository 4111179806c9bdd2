//! Tests chosen keys, and keys that are made for a bucket.

use std::net::Ipv4Addr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::hmac;
use serde_json::json;
use skep_api::auth::rights::Authorized;
use skep_api::request::context::RequestContext;
use skep_api::service::{KeySetup, set_up_key};
use skep_metadata::wire::meta::v1::{
    ClusterCommand, CreateDatasource, Profile, cluster_command, command,
};
use skep_placement::ids::{GroupId, RecordId};
use skep_ports::secret::Secret;

use super::{Office, request, texts_of};
use crate::harness::{TestResponse, now_micros};

/// Starts a node with the datasource of buckets, which a test node cannot create by itself.
pub(super) async fn start() -> Office {
    let office = Office::with(&[]).await;
    let what = Some(cluster_command::What::CreateDatasource(CreateDatasource {
        name: "buckets".to_owned(),
        profile: Some(Profile { automatic: true, ..Profile::default() }),
        bootstrap_node: 1,
        ..CreateDatasource::default()
    }));
    let create = command::What::Cluster(ClusterCommand { what });
    office.node.propose_command(GroupId::SYSTEM, create).await;
    office
}

/// Sets up `login key secret [bucket [r|rw [prefix]]]` as the operator.
pub(super) async fn set_up(office: &Office, line: &str) -> Result<RecordId, String> {
    let mut words = line.split(' ').map(str::to_owned);
    let setup = KeySetup {
        login: words.next().expect("a login"),
        chosen: words.next().zip(words.next().map(Secret::new)),
        bucket: words.next(),
        is_read_only: words.next().is_some_and(|it| it == "r"),
        prefix: words.next(),
        ..KeySetup::default()
    };
    let proof = Authorized::operator(&office.node.metadata.system_stale()).expect("a proof");
    let context = RequestContext::new("setup".into(), Ipv4Addr::LOCALHOST.into());
    let made = Box::pin(set_up_key(&office.node.app, proof, setup, &context)).await;
    made.map(|(_, token)| token.id).map_err(|failure| failure.detail)
}

/// Sends `METHOD address` with a key whose secret is `password`.
pub(super) async fn signed(office: &Office, key: &str, call: &str, body: &str) -> TestResponse {
    let (method, address) = call.split_once(' ').expect("a method");
    let expires = now_micros() / 1_000_000 + 600;
    let secret = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, b"password");
    let text = format!("{method}\n\n\n{expires}\n{address}");
    let signature = STANDARD.encode(hmac::sign(&secret, text.as_bytes())).replace('+', "%2B");
    let joint = if address.contains('?') { '&' } else { '?' };
    let url =
        format!("{address}{joint}AWSAccessKeyId={key}&Expires={expires}&Signature={signature}");
    office.node.send(request("", method, &url, body)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_setup_can_be_repeated_but_never_changes_a_key() {
    let office = start().await;
    let line = "ana app password media";
    let (first, second) = tokio::join!(set_up(&office, line), set_up(&office, line));
    assert_eq!(first.as_ref().unwrap(), &second.unwrap());
    assert_eq!(first, set_up(&office, line).await);
    for (line, reason) in [
        ("bob app password media", "another user"),
        ("ana app different media", "another secret"),
        ("ana app password other", "another bucket"),
        ("ana app password", "another bucket"),
        ("ana a/b password other", "an access key has"),
        ("ana gateway password other", "reserved"),
        ("ana new short other", "a secret has"),
        ("nobody new password other", "no user"),
        ("ana new password io", "a bucket's name"),
        ("ana new password common-files", "not created as a bucket"),
    ] {
        let refusal = set_up(&office, line).await.unwrap_err();
        assert!(refusal.contains(reason), "{line}: {refusal}");
    }
    assert!(office.node.metadata.system_stale().workspace_by_slug("other").unwrap().is_none());
    office.expect(&office.bob, "PROPFIND media 404").await;

    let all = json!({"RootNodes": {"all": {"Path": "buckets/"}}, "AllowOverlap": true});
    office.node.call_as(&office.admin, "PUT", "/a/workspace/rescue", all).await;
    set_up(&office, &format!("{} root password", office.admin.login)).await.unwrap();
    for name in ["one", "two", "three"] {
        let refused = signed(&office, "root", &format!("PUT /{name}/"), "").await;
        assert_eq!(texts_of(&refused, "Code"), ["InvalidRequest"]);
        assert!(refused.text().contains("rescue"), "{}", refused.text());
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_its_own_key_takes_data_for_a_bucket_and_configures_it() {
    let office = start().await;
    set_up(&office, "ana own password data").await.unwrap();
    set_up(&office, "ana plain password").await.unwrap();
    set_up(&office, "ana media password media").await.unwrap();
    let group = json!({"Uuid": "test", "ResourceGroup": "rest", "Policies": [{
        "id": "rule", "effect": "deny", "subjects": ["user:ana"], "actions": ["PUT"],
        "resources": ["s3:/data/ferm\u{e9}"],
    }]});
    office.node.call_as(&office.admin, "PUT", "/a/policy", group).await;
    for (key, call, status) in [
        ("own", "PUT /data/", 200),
        ("own", "PUT /data/common-files/a", 200),
        ("own", "PUT /data/ferm%C3%A9", 403),
        ("own", "PUT /data//ferme%CC%81", 403),
        ("own", "PUT /media/a", 403),
        ("own", "PUT /another/", 403),
        ("plain", "GET /data/common-files/a", 404),
        ("plain", "GET /io/data/common-files/a", 200),
        ("plain", "GET /data/", 400),
    ] {
        let answer = signed(&office, key, call, "").await;
        assert_eq!(answer.status, status, "{key}: {call}: {}", answer.text());
    }
    assert_eq!(texts_of(&signed(&office, "own", "GET /", "").await, "Name"), ["data"]);
    assert_eq!(
        texts_of(&signed(&office, "own", "GET /data/", "").await, "Key"),
        ["common-files/a"]
    );
    let enable = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    for (key, bucket, status) in
        [("plain", "media", 403), ("own", "media", 403), ("own", "data", 200)]
    {
        let answer = signed(&office, key, &format!("PUT /{bucket}/?versioning"), enable).await;
        assert_eq!(answer.status, status, "{key}: {}", answer.text());
    }
    office.node.stop().await;
}
