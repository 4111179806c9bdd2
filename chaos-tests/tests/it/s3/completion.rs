//! Kills the node of a multipart upload at each step. The object is whole or absent, the upload can
//! be finished through another node, and no part's bytes stay behind.

use bytes::Bytes;
use reqwest::Method;
use skep_chaos_tests::client::{Client, Outcome};
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::content::random_bytes;
use skep_chaos_tests::processes::failpoints;
use skep_chaos_tests::skipped::{is_short_run, skip};
use skep_chaos_tests::wait::wait_for;

use super::LIMIT;
use crate::collection::{start_with_short_retention, wait_until_no_shard_is_left};

const VICTIM: usize = 1;
const PART_BYTES: usize = 5 << 20;
const STEPS_OF_A_PART: [&str; 3] =
    ["chunk-before-send", "chunk-acknowledged", "content-before-commit"];

struct UploadInParts {
    token: String,
    url: String,
    bytes: Bytes,
    /// The XML of the parts that were acknowledged.
    parts: Vec<String>,
}

impl UploadInParts {
    /// Sends a request, and returns the ETag followed by the body.
    async fn send(
        &self,
        to: &Client,
        method: Method,
        query: &str,
        body: Bytes,
    ) -> Result<String, String> {
        let request =
            to.anonymous(method, &format!("{}{query}", self.url)).bearer_auth(&self.token);
        let answer = request.body(body).send().await.map_err(|error| error.to_string())?;
        let etag = answer.headers().get("etag").map_or("", |it| it.to_str().unwrap()).to_owned();
        let (status, text) = (answer.status(), answer.text().await.unwrap_or_default());
        if status.is_success() { Ok(etag + &text) } else { Err(text) }
    }

    /// Sends whatever has not been acknowledged yet.
    async fn finish(&mut self, to: &Client) -> Result<String, String> {
        while let Some(part) = self.bytes.chunks(PART_BYTES).nth(self.parts.len()) {
            let (number, part) = (self.parts.len() + 1, self.bytes.slice_ref(part));
            let etag = self.send(to, Method::PUT, &format!("&partNumber={number}"), part).await?;
            self.parts
                .push(format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>"));
        }
        let list =
            format!("<CompleteMultipartUpload>{}</CompleteMultipartUpload>", self.parts.concat());
        self.send(to, Method::POST, "", list.into()).await
    }
}

async fn die_at(cluster: &mut Cluster, step: &str) {
    cluster.kill(VICTIM);
    cluster.start_armed(VICTIM, &format!("{step}:1"));
    cluster.wait_node_ready(VICTIM).await;
    let (steady, path) = (cluster.client(0), format!("/common-files/all/{step}"));
    let token = wait_for("a token", LIMIT, async || steady.token().await).await;
    let bytes = random_bytes(1, PART_BYTES + 1_000);
    let mut upload = UploadInParts { token, url: format!("/io{path}"), bytes, parts: Vec::new() };
    let open = async || upload.send(&steady, Method::POST, "?uploads", Bytes::new()).await;
    let opened = wait_for("an upload", LIMIT, open).await;
    upload.url += &format!("?uploadId={}", &opened.split_once("<UploadId>").unwrap().1[..32]);
    // One of these parts will be replaced, and the other is never used.
    for query in ["&partNumber=1", "&partNumber=9"] {
        let send = async || upload.send(&steady, Method::PUT, query, random_bytes(2, 9_000)).await;
        wait_for("a part", LIMIT, send).await;
    }
    wait_for(step, LIMIT, async || {
        let answer = upload.finish(&cluster.client(VICTIM)).await;
        cluster.has_ended(VICTIM).then_some(()).ok_or_else(|| format!("{answer:?}"))
    })
    .await;
    let whole = upload.bytes.clone();
    let found = wait_for("a read", LIMIT, async || steady.get(&path).await).await;
    assert!(found == (step == "multipart-joined").then(|| whole.clone()), "{step}");
    wait_for("the completion", LIMIT, async || upload.finish(&steady).await).await;
    cluster.start_again(VICTIM).await;
    let found = wait_for("a read", LIMIT, async || cluster.client(VICTIM).get(&path).await).await;
    assert!(found == Some(whole), "{step}");
    cluster.wait_repaired(0, LIMIT).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn death_at_each_step_of_a_multipart_upload_leaves_no_part() {
    let test = "death_at_each_step_of_a_multipart_upload_leaves_no_part";
    if is_short_run(test) {
        return;
    }
    let mut steps = failpoints();
    if steps.is_empty() {
        return skip(test, "the binary was built without the feature failpoints");
    }
    steps.retain(|it| it.starts_with("multipart-") || STEPS_OF_A_PART.contains(&it.as_str()));
    let environment = vec![("SKEP_COLLECTION_ORPHAN_SECONDS".to_owned(), "15".to_owned())];
    let mut cluster =
        start_with_short_retention(ClusterOptions { environment, ..ClusterOptions::nodes(3) })
            .await;
    for step in steps {
        die_at(&mut cluster, &step).await;
    }
    assert_eq!(cluster.client(0).delete("/common-files/all").await, Outcome::Acknowledged);
    wait_until_no_shard_is_left(&cluster).await;
}
