//! Tests what lifecycle rules delete, and what they announce.

mod documents;

use skep_metadata::wire::meta::v1::{
    ClusterCommand, CreateDatasource, Profile, cluster_command, command,
};
use skep_placement::ids::GroupId;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use super::{Office, request, texts_of};
use crate::harness::TestResponse;
use crate::people_fixtures::Person;

const DAY: u64 = 86_400;
const ONE_DAY: &str = "<Expiration><Days>1</Days></Expiration>";

/// Returns a configuration of enabled rules with these contents.
fn rules_of(rules: &[&str]) -> String {
    let rules: Vec<_> =
        rules.iter().map(|it| format!("<Rule><Status>Enabled</Status>{it}</Rule>")).collect();
    format!("<LifecycleConfiguration>{}</LifecycleConfiguration>", rules.concat())
}

/// A node with the bucket `logs`.
struct Logs(Office);

impl Logs {
    async fn open() -> Self {
        let office = Office::with(&[]).await;
        let what = Some(cluster_command::What::CreateDatasource(CreateDatasource {
            name: "buckets".to_owned(),
            profile: Some(Profile { automatic: true, ..Profile::default() }),
            bootstrap_node: 1,
            ..CreateDatasource::default()
        }));
        let create = command::What::Cluster(ClusterCommand { what });
        office.node.propose_command(GroupId::SYSTEM, create).await;
        let logs = Self(office);
        logs.call("PUT /logs", "").await;
        logs
    }

    /// Sends `METHOD address` as an SDK does.
    async fn send(&self, who: &Person, call: &str, body: &str) -> TestResponse {
        let (method, address) = call.split_once(' ').expect("a method and an address");
        let mut sent = request(&who.token, method, address, body);
        sent.headers_mut().insert("amz-sdk-invocation-id", 1.into());
        self.0.node.send(sent).await
    }

    async fn call(&self, call: &str, body: &str) -> TestResponse {
        let answer = self.send(&self.0.admin, call, body).await;
        assert!(answer.status.is_success(), "{call} {body}: {}", answer.text());
        answer
    }

    async fn listed(&self, query: &str, element: &str) -> Vec<String> {
        texts_of(&self.call(&format!("GET /logs?{query}"), "").await, element)
    }

    /// Waits until noon, so that no test runs across a midnight.
    async fn pass_days(&mut self, days: u64) {
        let now = self.0.node.clock.micros() / 1_000_000;
        self.0.node.skip_seconds((now / DAY + days) * DAY + DAY / 2 - now).await;
        self.0.admin.token = self.0.node.token().await;
        assert!(self.0.node.metadata.expire_objects().await, "the pass was held back");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn objects_and_uploads_expire_as_announced_and_stay_in_the_history() {
    let mut logs = Logs::open().await;
    logs.pass_days(1).await;
    let tag = "<Tag><Key>k</Key><Value>v</Value></Tag>";
    let sizes = "<ObjectSizeGreaterThan>2</ObjectSizeGreaterThan>\
                 <ObjectSizeLessThan>4</ObjectSizeLessThan>";
    let abort = "<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation>\
                 </AbortIncompleteMultipartUpload>";
    let rules = rules_of(&[
        "<Filter><Prefix>tmp/</Prefix></Filter><Expiration><Days>30</Days></Expiration>",
        &format!("<ID>a \"day\"</ID><Filter><Prefix>tmp/</Prefix></Filter>{ONE_DAY}{abort}"),
        &format!("<Filter>{tag}</Filter>{ONE_DAY}"),
        &format!("<Filter><And><Prefix>s</Prefix>{sizes}</And></Filter>{ONE_DAY}"),
    ]);
    logs.call("PUT /logs?lifecycle", &rules).await;
    for key in ["ss", "sss", "ssss", "tagged", "tmp/renewed", "tmp/e%CC%81", "top"] {
        logs.call(&format!("PUT /logs/{key}"), key).await;
    }
    logs.call("PUT /logs/tagged?tagging", &format!("<Tagging><TagSet>{tag}</TagSet></Tagging>"))
        .await;
    let midnight = (logs.0.node.clock.micros() / 1_000_000 / DAY + 2) * DAY;
    let date =
        httpdate::fmt_http_date(std::time::UNIX_EPOCH + std::time::Duration::from_secs(midnight));
    for (method, body) in [("PUT", "text"), ("GET", ""), ("HEAD", "")] {
        let answer = logs.call(&format!("{method} /logs/tmp/deep/a"), body).await;
        let notice = format!("expiry-date=\"{date}\", rule-id=\"a%20%22day%22\"");
        assert_eq!(answer.header("x-amz-expiration"), notice, "{method}");
    }
    assert!(!logs.call("GET /logs/top", "").await.headers.contains_key("x-amz-expiration"));
    assert_eq!(logs.call("POST /logs/tmp/up?uploads", "").await.header("x-amz-abort-date"), date);
    logs.call("POST /logs/up?uploads", "").await;
    logs.call("PUT /other", "").await;
    logs.call("POST /other/tmp/up?uploads", "").await;

    logs.pass_days(1).await;
    assert_eq!(logs.listed("list-type=2", "Key").await.len(), 8);
    let before = (logs.0.node.clock.micros() / 1_000_000 - 60).cast_signed();
    let before = OffsetDateTime::from_unix_timestamp(before).unwrap().format(&Rfc3339).unwrap();
    logs.call("PUT /logs/tmp/renewed", "again").await;
    logs.pass_days(1).await;
    let left = ["ss", "ssss", "tmp/renewed", "top"];
    assert_eq!(logs.listed("list-type=2", "Key").await, left);
    assert_eq!(logs.listed("uploads", "Key").await, ["up"]);
    assert_eq!(texts_of(&logs.call("GET /other?uploads", "").await, "Key"), ["tmp/up"]);
    let past = logs.0.dav(&logs.0.admin, "GET", &format!("logs@{before}/tmp/deep/a"), "").await;
    assert_eq!(past.text(), "text");

    // The leader starts a pass by itself when the rules change.
    let dated = "<Prefix>s</Prefix><Expiration><Date>2020-01-01T00:00:00Z</Date></Expiration>";
    logs.call("PUT /logs?lifecycle", &rules_of(&[dated])).await;
    let is_done = async || logs.listed("prefix=s", "Key").await.is_empty();
    logs.0.node.eventually("the pass", is_done).await;
    logs.0.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_versioned_bucket_gets_markers_and_keeps_what_is_held() {
    let mut logs = Logs::open().await;
    let versioning = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    logs.call("PUT /logs?versioning", versioning).await;
    let lock = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>\
                </ObjectLockConfiguration>";
    logs.call("PUT /logs?object-lock", lock).await;
    for key in ["a/free", "held"] {
        logs.call(&format!("PUT /logs/{key}"), key).await;
    }
    logs.call("PUT /logs/held?legal-hold", "<LegalHold><Status>ON</Status></LegalHold>").await;
    let older = "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>\
                 </NoncurrentVersionExpiration>";
    logs.call("PUT /logs?lifecycle", &rules_of(&[&format!("<Filter/>{ONE_DAY}{older}")])).await;
    logs.pass_days(2).await;
    assert_eq!(logs.listed("versions", "DeleteMarker").await.len(), 2);
    assert_eq!(logs.listed("versions", "Version").await.len(), 2);
    logs.pass_days(2).await;
    assert_eq!(logs.listed("versions", "Key").await, ["held", "held"]);
    assert_eq!(logs.listed("list-type=2", "KeyCount").await, ["0"]);
    logs.0.node.stop().await;
}
