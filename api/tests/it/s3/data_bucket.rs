//! Tests that a sync which takes `data` for a bucket of its own is shown nothing to delete.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::hmac;
use serde_json::{Value, json};

use super::{Office, request, texts_of};
use crate::harness::{TestResponse, now_micros};
use crate::people_fixtures::text_of;

/// The queries of all kinds of listing.
const LISTINGS: [&str; 4] = ["list-type=1", "list-type=2", "versions", "uploads"];

impl Office {
    /// Lists a bucket as rclone, by a URL that a key pair has signed.
    async fn list_by_pair(&self, pair: &Value, bucket: &str, query: &str) -> TestResponse {
        self.list_with("rclone/v1.73.0", pair, bucket, query).await
    }

    async fn list_with(
        &self,
        agent: &str,
        pair: &Value,
        bucket: &str,
        query: &str,
    ) -> TestResponse {
        let operation = query.split('&').next().filter(|first| !first.contains('='));
        let operation = operation.map(|name| format!("?{name}")).unwrap_or_default();
        let expires = now_micros() / 1_000_000 + 600;
        let secret = text_of(&pair["SecretKey"]);
        let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, secret.as_bytes());
        let signed = format!("GET\n\n\n{expires}\n/{bucket}/{operation}");
        let signature = form_urlencoded::Serializer::new(String::new())
            .append_pair("AWSAccessKeyId", &text_of(&pair["AccessKey"]))
            .append_pair("Expires", &expires.to_string())
            .append_pair("Signature", &STANDARD.encode(hmac::sign(&key, signed.as_bytes())))
            .finish();
        let mut listing = request("", "GET", &format!("/{bucket}?{query}&{signature}"), "");
        listing.headers_mut().insert("user-agent", agent.parse().expect("the agent is text"));
        self.node.send(listing).await
    }

    /// Gives Ana the key `a` and an upload of `b` in `photos` and in `photos-old`. Returns a pair.
    async fn fill_photos(&self) -> Value {
        for slug in ["photos", "photos-old"] {
            let workspace = json!({
                "Label": slug,
                "RootNodes": {"r": {"Path": format!("pydiods1/{slug}")}},
                "Attributes": json!({"DEFAULT_RIGHTS": "rw"}).to_string(),
            });
            self.node.call_as(&self.admin, "PUT", &format!("/a/workspace/{slug}"), workspace).await;
            self.expect_s3(&self.ana, &format!("PUT {slug}/a text 200")).await;
            self.begin_parts(&format!("{slug}/b")).await;
        }
        self.node.call_as(&self.ana, "POST", "/a/auth/token/s3", json!({})).await
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_key_pair_cannot_list_data_without_naming_a_workspace() {
    let office = Office::with(&[]).await;
    let pair = office.fill_photos().await;
    let unnamed = ["", "&prefix=", "&prefix=/", "&prefix=phot", "&prefix=backup/"];
    for (listing, prefix) in LISTINGS.iter().flat_map(|it| unnamed.map(|prefix| (it, prefix))) {
        for delimiter in ["", "&delimiter=", "&delimiter=/", "&delimiter=%7C"] {
            let query = format!("{listing}{prefix}{delimiter}");
            let refused = office.list_by_pair(&pair, "data", &query).await;
            assert_eq!(texts_of(&refused, "Code"), ["InvalidRequest"], "{query}");
            assert!(refused.text().contains("the bucket io"), "{}", refused.text());
        }
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn data_lists_only_the_named_workspace_while_io_and_tokens_list_all() {
    let office = Office::with(&[]).await;
    let pair = office.fill_photos().await;
    for listing in LISTINGS {
        let name = if listing == "uploads" { "b" } else { "a" };
        let keys = |answer: TestResponse| {
            let mut keys = texts_of(&answer, "Key");
            keys.retain(|key| !key.ends_with('/'));
            keys
        };
        for prefix in ["photos", "photos/", "photos/&delimiter=/", &format!("photos/{name}")] {
            let query = format!("{listing}&prefix={prefix}");
            let listed = office.list_by_pair(&pair, "data", &query).await;
            assert_eq!(keys(listed), [format!("photos/{name}")], "{query}");
        }
        let all = [format!("photos-old/{name}"), format!("photos/{name}")];
        assert_eq!(keys(office.list_by_pair(&pair, "io", listing).await), all, "{listing}");
        let by_token = request(&office.ana.token, "GET", &format!("/data?{listing}"), "");
        assert_eq!(keys(office.node.send(by_token).await), all, "{listing}");
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn other_programs_may_list_only_the_top_level_of_data() {
    let office = Office::with(&[]).await;
    let pair = office.fill_photos().await;
    for listing in LISTINGS {
        let query = format!("{listing}&delimiter=/");
        let top = office.list_with("aws-cli/2.31.0", &pair, "data", &query).await;
        assert!(texts_of(&top, "Prefix").contains(&"photos/".to_owned()), "{}", top.text());
        assert!(texts_of(&top, "Key").is_empty(), "{}", top.text());
        for delimiter in ["", "&delimiter=%7C"] {
            let query = format!("{listing}{delimiter}");
            let refused = office.list_with("aws-cli/2.31.0", &pair, "data", &query).await;
            assert_eq!(texts_of(&refused, "Code"), ["InvalidRequest"], "{query}");
        }
    }
    office.node.stop().await;
}
