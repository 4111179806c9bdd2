//! Tests the log at its default level, at which a request gets its span only when it logs.

use std::time::Duration;

use reqwest::Method;
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::wait::wait_for;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_line_names_its_request() {
    let environment = vec![("SKEP_LOG_LEVEL".to_owned(), "info".to_owned())];
    let cluster = Cluster::start(ClusterOptions { environment, ..ClusterOptions::nodes(1) }).await;
    let request = cluster.client(0).request(Method::GET, "/public/secret/x?secret");
    request.header("x-request-id", "marked").send().await.unwrap();
    let fields = "request{request_id=marked method=GET path=/public/*/x remote=127.0.0.1}: \
                  skep_api::server::middleware: answered";
    let is_logged = async || cluster.logs().contains(fields).then_some(()).ok_or_else(String::new);
    wait_for("the request's line", Duration::from_secs(30), is_logged).await;
}
