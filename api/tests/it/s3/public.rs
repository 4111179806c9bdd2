//! Tests what strangers can read in a bucket with a policy.

mod documents;
mod ending;

use serde_json::{Value, json};
use skep_api::app::AppOptions;
use skep_metadata::wire::meta::v1::{
    ClusterCommand, CreateDatasource, Profile, cluster_command, command,
};
use skep_placement::ids::GroupId;

use super::{Office, request, texts_of};
use crate::harness::{Node, TestResponse};
use crate::people_fixtures::Person;

const BUCKET: &str = "arn:aws:s3:::media";

fn allow(action: &str, resource: &str) -> Value {
    json!({"Effect": "Allow", "Principal": "*", "Action": action, "Resource": resource})
}

fn policy_of(statements: &[Value]) -> String {
    json!({"Version": "2012-10-17", "Statement": statements}).to_string()
}

/// Returns the policy that lets everybody read and list `pub/` in `media`.
fn usual_policy() -> String {
    let mut listing = allow("s3:ListBucket", BUCKET);
    listing["Condition"] = json!({"StringLike": {"s3:prefix": "pub/*"}});
    policy_of(&[allow("s3:GetObject", &format!("{BUCKET}/pub/*")), listing])
}

/// A node with the bucket `media`, which the administrator Eve has made public.
struct Gallery {
    office: Office,
    eve: Person,
}

impl Gallery {
    async fn open() -> Self {
        let public_url = Some("http://here".to_owned());
        let node = Node::start_with(AppOptions { public_url, ..AppOptions::default() }).await;
        let what = Some(cluster_command::What::CreateDatasource(CreateDatasource {
            name: "buckets".to_owned(),
            profile: Some(Profile { automatic: true, ..Profile::default() }),
            bootstrap_node: 1,
            ..CreateDatasource::default()
        }));
        node.propose_command(GroupId::SYSTEM, command::What::Cluster(ClusterCommand { what }))
            .await;
        let admin = node.admin().await;
        let ana = node.person("ana").await;
        let bob = node.person("bob").await;
        let eve = node.person_with("eve", json!({"Attributes": {"profile": "admin"}})).await;
        let gallery = Self { office: Office { node, admin, ana, bob }, eve };
        gallery.change("PUT /media", "").await;
        for key in ["pub/a.png", "pub/b.txt", "pub-not/c", "secret"] {
            gallery.change(&format!("PUT /media/{key}"), key).await;
        }
        gallery.change("PUT /media?policy", &usual_policy()).await;
        gallery
    }

    /// Sends `METHOD address`, as an SDK if there is a token.
    async fn send(
        &self,
        token: &str,
        call: &str,
        headers: &[(&'static str, &str)],
        body: &str,
    ) -> TestResponse {
        let (method, address) = call.split_once(' ').expect("a method and an address");
        let mut sent = request(token, method, address, body);
        let of_sdk = (!token.is_empty()).then_some(("amz-sdk-invocation-id", "1"));
        for (name, value) in headers.iter().copied().chain(of_sdk) {
            sent.headers_mut().insert(name, value.parse().expect("a value"));
        }
        self.office.node.send(sent).await
    }

    async fn change(&self, call: &str, body: &str) -> TestResponse {
        let answer = self.send(&self.eve.token, call, &[], body).await;
        assert!(answer.status.is_success(), "{call}: {}", answer.text());
        answer
    }

    async fn get(&self, address: &str) -> TestResponse {
        self.send("", &format!("GET {address}"), &[], "").await
    }

    /// Checks the statuses of requests without credentials, each `METHOD address status`.
    async fn expect(&self, headers: &[(&'static str, &str)], script: &str) {
        for line in script.lines().map(str::trim) {
            let (call, status) = line.rsplit_once(' ').expect("a status");
            let answer = self.send("", call, headers, "").await;
            assert_eq!(answer.status.as_str(), status, "{line}: {}", answer.text());
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_public_bucket_is_in_the_report_of_shares() {
    let Gallery { office, eve } = Gallery::open().await;
    let filter = json!({"Owner": "eve", "NoPassword": true, "NoEnd": true});
    let report = office.node.call_as(&eve, "POST", "/a/skep/share/report", filter).await;
    let row = &report["Shares"][0];
    let shown = json!([row["Kind"], row["Paths"], row["Ended"]]);
    assert_eq!(shown, json!(["bucket", ["media/pub/*"], false]));
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn strangers_get_exactly_what_the_policy_names() {
    let gallery = Gallery::open().await;
    let script = "GET /media/pub/a.png 200
                  PUT /media/pub/a.png 403
                  DELETE /media/pub/a.png 403
                  HEAD /media/pub/a.png 200
                  GET /media//pub/a.png 200
                  GET /media/pub/a.png?v=3 200
                  GET /media/pub/absent 404
                  GET /media/pub/../secret 404
                  GET /media/pub/%2e%2e%2fsecret 404
                  GET /media/pub/..%5csecret 404
                  GET /media/secret 403
                  GET /media/pub-not/c 403
                  GET /io/media/secret 403
                  GET /media/pub/a.png?versionId=null 403
                  GET /media/pub/a.png?tagging 403
                  GET /media/pub/a.png?acl 403
                  GET /media/pub/a.png?response-content-type=text/html 400
                  GET /media 403
                  HEAD /media 403
                  GET /media?prefix=pub 403
                  GET /media?prefix=&prefix=s 403
                  GET /media?prefix=pub/&versions 403
                  GET /media?prefix=pub/&uploads 403
                  GET /media?policy 403
                  GET /media?location 403";
    gallery.expect(&[], script).await;
    let script = "PUT /media/pub/a.png 403
                  DELETE /media/pub/a.png 403
                  DELETE /media?policy 403
                  GET /media@2020-01-01T00:00:00Z/pub/a.png 403
                  GET / 403
                  GET /media/pub/a.png 200";
    gallery.expect(&[("amz-sdk-invocation-id", "1")], script).await;
    gallery.expect(&[("range", "bytes=1-2")], "GET /media/pub/a.png 206").await;
    gallery
        .expect(&[("access-control-request-method", "GET")], "OPTIONS /media/pub/a.png 200")
        .await;
    for query in ["prefix=pub/", "list-type=2&prefix=pub/&start-after=a", "prefix=pub/&prefix=s"] {
        let listing = gallery.get(&format!("/media?{query}")).await;
        assert_eq!(texts_of(&listing, "Key"), ["pub/a.png", "pub/b.txt"]);
        assert!(!listing.text().contains("eve"));
    }
    for (call, status) in
        [("GET /media/pub/a.png", 200), ("GET /media/secret", 403), ("PUT /media/pub/x", 403)]
    {
        assert_eq!(
            gallery.send(&gallery.office.bob.token, call, &[], "").await.status,
            status,
            "{call}"
        );
    }
    check_acls(&gallery).await;
    check_versions(&gallery).await;
    gallery.office.node.stop().await;
}

async fn check_acls(gallery: &Gallery) {
    for (call, acl, status) in [
        ("PUT /media/pub/new", "public-read", 200),
        ("POST /media/pub/new?uploads", "public-read", 200),
        ("PUT /media/pub/new?acl", "public-read", 200),
        ("PUT /media/pub/new?acl", "private", 501),
        ("PUT /io/media/pub/new?acl", "private", 501),
        ("PUT /media/pub/new", "public-read-write", 501),
        ("PUT /media/secret", "public-read", 501),
        ("PUT /media/secret?acl", "private", 200),
        ("PUT /media?acl", "public-read", 501),
    ] {
        let answer = gallery.send(&gallery.eve.token, call, &[("x-amz-acl", acl)], "").await;
        assert_eq!(answer.status, status, "{call} {acl}");
    }
}

async fn check_versions(gallery: &Gallery) {
    let enabled = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    gallery.change("PUT /media?versioning", enabled).await;
    let by_id =
        |it: TestResponse| format!("/media/pub/v?versionId={}", it.header("x-amz-version-id"));
    let old = by_id(gallery.change("PUT /media/pub/v", "old").await);
    let new = by_id(gallery.change("PUT /media/pub/v", "new").await);
    assert_eq!(gallery.get("/media/pub/v").await.text(), "new", "the current version");
    assert_eq!(gallery.get(&old).await.status, 403, "an older version");
    gallery.change(&format!("DELETE {new}"), "").await;
    assert_eq!(gallery.get("/media/pub/v").await.text(), "old", "a promoted version");
    gallery.change("DELETE /media/pub/v", "").await;
    assert_eq!(gallery.get("/media/pub/v").await.status, 404, "a deleted key");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_object_is_no_script_and_shadows_no_route() {
    let gallery = Gallery::open().await;
    let text = "text/plain; charset=utf-8";
    for (stored, served) in [
        ("", text),
        ("Application/X-JavaScript", text),
        ("image/png, text/ecmascript", text),
        ("multipart/x-mixed-replace; boundary=b", text),
        ("image/svg+xml", "image/svg+xml"),
        ("video/mp4", "video/mp4"),
    ] {
        let headers = [("content-type", stored), ("x-amz-tagging", "a=b")];
        gallery.send(&gallery.eve.token, "PUT /media/pub/x.js", &headers, "1").await;
        let answer = gallery.get("/media/pub/x.js").await;
        assert_eq!(answer.header("content-type"), served);
        assert_eq!(answer.header("x-content-type-options"), "nosniff");
        assert!(answer.header("content-security-policy").starts_with("sandbox;"));
        assert_eq!(answer.header("access-control-allow-origin"), "*");
        assert_eq!(answer.header("x-amz-tagging-count"), "");
    }
    let on_its_host =
        "GET /pub/a.png 200\nGET /?prefix=pub/ 200\nGET /secret 403\nGET /healthz 403";
    gallery.expect(&[("host", "media.here")], on_its_host).await;

    let routes = include_str!("../access/routes.txt")
        .lines()
        .filter(|line| line.starts_with(char::is_numeric));
    let paths = routes.filter_map(|line| line.split_whitespace().nth(9)?.strip_prefix('/'));
    let names = paths.filter_map(|path| path.split(['/', '?']).next());
    let names = names.filter(|name| name.len() > 2 && *name != "data");
    let names: std::collections::BTreeSet<&str> =
        names.chain(["admin", "service-worker.js", "www"]).collect();
    for name in names {
        gallery.change(&format!("PUT /{name}"), "").await;
        let policy = policy_of(&[allow("s3:GetObject", &format!("arn:aws:s3:::{name}/*"))]);
        let answer =
            gallery.send(&gallery.eve.token, &format!("PUT /{name}?policy"), &[], &policy).await;
        assert_eq!(answer.status, if name == "www" { 204 } else { 400 }, "{name}");
    }
    for host in ["here", "www.here"] {
        gallery.expect(&[("host", host)], "GET /healthz 200\nGET /dav/media/pub/a.png 401").await;
    }
    gallery.office.node.stop().await;
}
