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
use crate::cluster::BenchCluster;
use crate::fault::Fault;
use crate::protocol::skep::rest_path;
use crate::row;
use crate::study::{RatioPlot, Study, StudyTable, alternate, verdict};
use crate::table::rate_with_spread;
use crate::workload::{PreparedData, round};

const ROW: &str = "3n/put/4k/c64";
const RATE_MIN: f64 = 0.9;
/// The hooks whose receiver answers. There is one more, whose receiver does not.
const ANSWERING_HOOKS: u64 = 9;
const SILENT_PATH: &str = "/silent";
const CATCH_UP_MAX: Duration = Duration::from_secs(60);

/// A cluster, and the number of changes that its receivers must get.
struct HookedCluster {
    cluster: BenchCluster,
    data: PreparedData,
    hooks: u64,
    changes_due: u64,
}

/// Returns the names of the study's rows.
pub(crate) fn row_names() -> Vec<String> {
    vec![ROW.to_owned()]
}

/// Measures the row.
pub(crate) async fn study(options: &RunOptions) -> Result<Study, Fault> {
    let row = row::all().into_iter().find(|row| row.id() == ROW).expect("it is in the catalogue");
    let unbound = |error: std::io::Error| Fault::io("open", "a port for the receivers", error);
    let listener = TcpListener::bind("127.0.0.1:0").await.map_err(unbound)?;
    let address = listener.local_addr().map_err(unbound)?;
    let received = Arc::new(AtomicU64::new(0));
    let mut receiver = JoinSet::new();
    receiver.spawn(serve(listener, Arc::clone(&received)));
    let mut plain = HookedCluster::start(options, "plain", 0).await?;
    let mut hooked = HookedCluster::start(options, "hooked", ANSWERING_HOOKS).await?;
    for path in (0..ANSWERING_HOOKS).map(|_| "/").chain([SILENT_PATH]) {
        let url = format!("http://{address}{path}");
        let new = json!({"Url": url, "Folder": rest_path(""), "Login": "admin"});
        hooked.cluster.side().send(Method::POST, "/a/skep/webhooks", &new).await?;
    }
    let measured = alternate([&mut plain, &mut hooked], options.rounds, async |one| {
        let done = round(&one.cluster.side(), &row, &mut one.data, options.seconds).await?;
        one.changes_due += one.hooks * done.latencies.count();
        one.catch_up(&received).await?;
        Ok(done)
    });
    let [plain, hooked] = measured.await?;
    let ratio = hooked.rate / plain.rate;
    Ok(Study {
        name: "Webhooks",
        tables: vec![StudyTable {
            title: "With ten hooks ÷ without",
            legend: "Rates are the median of the rounds, with half their range.",
            header: vec!["row", "no hook", "ten hooks", "rate ≥ 0.9"],
            lines: vec![vec![
                ROW.to_owned(),
                rate_with_spread(&plain, row.unit()),
                rate_with_spread(&hooked, row.unit()),
                format!("{ratio:.2} {}", verdict(ratio >= RATE_MIN)),
            ]],
        }],
        plot: RatioPlot { title: "", series: Vec::new(), groups: Vec::new() },
        figures: json!([{"row": ROW, "plain": plain, "hooked": hooked}]),
        failures: Vec::new(),
    })
}

impl HookedCluster {
    async fn start(options: &RunOptions, name: &str, hooks: u64) -> Result<Self, Fault> {
        let cluster =
            BenchCluster::start_with(options.binary()?, name, &options.dir, 3, &[]).await?;
        Ok(Self { cluster, data: PreparedData::default(), hooks, changes_due: 0 })
    }

    /// Waits for the deliveries, which must not slow the other cluster's round.
    async fn catch_up(&self, received: &AtomicU64) -> Result<(), Fault> {
        let begun = Instant::now();
        while received.load(Ordering::Relaxed) < self.changes_due {
            if begun.elapsed() > CATCH_UP_MAX {
                return Err(Fault::new("the receivers did not get every PUT in time"));
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        Ok(())
    }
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
