//! The study that measures small PUTs on a cluster with webhooks beside one without.

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use http::{Method, Request, Response};
use http_body_util::{BodyExt, Empty};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use serde_json::json;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use crate::cli::RunOptions;
use crate::fault::Fault;
use crate::protocol::skep::rest_path;
use crate::row::Row;
use crate::study::Study;
use crate::study::comparison::{Comparison, Contender, alternate};

pub(crate) const STUDY: Comparison = Comparison {
    name: "Webhooks",
    title: "With ten hooks ÷ without",
    legend: "Rates are the median of the rounds, with half their range.",
    sides: ["plain", "hooked"],
    rows: &["3n/put/4k/c64"],
    own_row: None,
    rate_min: 0.9,
    memory_max: None,
};
/// The hooks whose receiver answers. There is one more, whose receiver does not.
const ANSWERING_HOOKS: u64 = 9;
const SILENT_PATH: &str = "/silent";
const CATCH_UP_MAX: Duration = Duration::from_secs(60);

/// Measures the named rows.
pub(crate) async fn study(options: &RunOptions, names: &[String]) -> Result<Study, Fault> {
    let unbound = |error: std::io::Error| Fault::io("open", "a port for the receivers", error);
    let listener = TcpListener::bind("127.0.0.1:0").await.map_err(unbound)?;
    let address = listener.local_addr().map_err(unbound)?;
    let received = Arc::new(AtomicU64::new(0));
    let mut receiver = JoinSet::new();
    receiver.spawn(serve(listener, Arc::clone(&received)));
    let mut changes_due = 0;
    let measure = async |row: Option<&Row>| {
        let row = row.expect("the study has no row of its own");
        let plain = Contender::start(options, "plain", 3, &[]).await?;
        let hooked = Contender::start(options, "hooked", 3, &[]).await?;
        for path in (0..ANSWERING_HOOKS).map(|_| "/").chain([SILENT_PATH]) {
            let url = format!("http://{address}{path}");
            let new = json!({"Url": url, "Folder": rest_path(""), "Login": "admin"});
            hooked.side.send(Method::POST, "/a/skep/webhooks", &new).await?;
        }
        let mut pair = [(plain, 0), (hooked, ANSWERING_HOOKS)];
        let measured = alternate(&mut pair, options.rounds, async |(one, hooks)| {
            let done = one.round(row, options).await?;
            changes_due += *hooks * done.latencies.count();
            catch_up(&received, changes_due).await?;
            Ok(done)
        });
        measured.await
    };
    Ok(STUDY.study(names, measure).await)
}

/// Waits for the deliveries, which must not slow the other cluster's round.
async fn catch_up(received: &AtomicU64, changes_due: u64) -> Result<(), Fault> {
    let begun = Instant::now();
    while received.load(Ordering::Relaxed) < changes_due {
        if begun.elapsed() > CATCH_UP_MAX {
            return Err(Fault::new("the receivers did not get every PUT in time"));
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    Ok(())
}

/// Counts the changes of files that are posted, except to the silent path.
async fn serve(listener: TcpListener, received: Arc<AtomicU64>) {
    let mut connections = JoinSet::new();
    while let Ok((stream, _address)) = listener.accept().await {
        let received = Arc::clone(&received);
        let service = service_fn(move |request| receive(request, Arc::clone(&received)));
        connections.spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
    }
}

async fn receive(
    request: Request<Incoming>,
    received: Arc<AtomicU64>,
) -> Result<Response<Empty<Bytes>>, hyper::Error> {
    if request.uri().path() == SILENT_PATH {
        return pending().await;
    }
    let body = request.into_body().collect().await?.to_bytes();
    let count = String::from_utf8_lossy(&body).matches("\"size\":").count();
    received.fetch_add(count as u64, Ordering::Relaxed);
    Ok(Response::new(Empty::new()))
}
