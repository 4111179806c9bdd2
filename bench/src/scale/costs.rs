//! Counts what an idle second and a single request cost, to find what grows with the cluster.
//!
//! The nodes are not limited. Requests are sent one at a time, so that no batch hides their calls.

use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use super::catalog::{SINGLE_LOADS, ScaleLoad};
use super::clients::LoadClients;
use super::load::{CALLS, count, counters};
use super::subject::ScaleSubject;
use crate::fault::Fault;
use crate::output;
use crate::preload::Preload;
use crate::processes;
use crate::workload::as_f64;

const IDLE_WATCH: Duration = Duration::from_secs(20);
/// The time for which each kind of request is sent, by the slowed clock. A node repeats its last
/// metrics for 200 ms, so a shorter time would count no calls.
const REQUESTS_WATCH: Duration = Duration::from_millis(350);
/// The unmeasured requests through each node, which open its connections to the others.
const WARM_UP_REQUESTS: usize = 8;

/// The cost of an idle second for the mean node, or of a request for all nodes together.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct UnitCost {
    pub(super) unit: String,
    pub(super) work: NodeWork,
    /// The mean number of a node's connections with its peers afterwards.
    pub(super) connections: f64,
    /// The most memory of any node afterwards, without mapped files.
    pub(super) memory_bytes: u64,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct NodeWork {
    pub(super) cpu_micros: f64,
    pub(super) calls: f64,
    pub(super) sends: f64,
}

impl NodeWork {
    /// Adds a multiple of other work.
    fn plus(self, factor: f64, other: Self) -> Self {
        Self {
            cpu_micros: self.cpu_micros + factor * other.cpu_micros,
            calls: self.calls + factor * other.calls,
            sends: self.sends + factor * other.sends,
        }
    }

    fn per(self, units: f64) -> Self {
        Self::default().plus(units.recip(), self)
    }
}

pub(super) async fn measure(
    subject: &mut ScaleSubject,
    slowdown: u32,
) -> Result<Vec<UnitCost>, Fault> {
    let nodes = count(subject.side.pids.len());
    let wait = async {
        tokio::time::sleep(IDLE_WATCH).await;
        Ok(())
    };
    let (idle, ()) = work_during(subject, wait).await?;
    let idle = idle.per(IDLE_WATCH.as_secs_f64());
    let mut costs = vec![cost(subject, "idle second".to_owned(), idle.per(nodes))?];
    for load in SINGLE_LOADS {
        subject.prepare(load).await?;
        let work = request_work(subject, load, slowdown, idle).await?;
        costs.push(cost(subject, load.name().replace("/c1", ""), work)?);
    }
    Ok(costs)
}

/// Returns the work of one request. `idle` is that of a second without any.
async fn request_work(
    subject: &ScaleSubject,
    load: ScaleLoad,
    slowdown: u32,
    idle: NodeWork,
) -> Result<NodeWork, Fault> {
    let nodes = subject.side.pids.len();
    let mut connections: Vec<_> = (0..nodes).map(|node| subject.side.connection(node)).collect();
    let clients = LoadClients::new(subject, load);
    clients.run_singly(&mut connections, |served| served == WARM_UP_REQUESTS * nodes).await?;
    let send = async {
        let begun = Instant::now();
        let is_done = |_served| begun.elapsed() > REQUESTS_WATCH * slowdown;
        Ok((clients.run_singly(&mut connections, is_done).await?, begun.elapsed()))
    };
    // At full speed, the idle work of many nodes would outweigh that of a single client.
    subject.set_slowdown(slowdown).await?;
    let measured = work_during(subject, send).await;
    subject.set_slowdown(1).await?;
    let (work, (served, time)) = measured?;
    output::progress(&format!("{}: counted {served} requests", load.name()));
    Ok(work.plus(-(time / slowdown).as_secs_f64(), idle).per(count(served)))
}

/// Returns the work that all nodes do meanwhile, without that of reading their metrics.
async fn work_during<T>(
    subject: &ScaleSubject,
    task: impl Future<Output = Result<T, Fault>>,
) -> Result<(NodeWork, T), Fault> {
    let read = || {
        let sends = subject.preload.as_deref().map_or(Ok(0), Preload::sends)?;
        let cpu_micros = 1e6 * processes::counters(&subject.side.pids).cpu_seconds;
        Ok::<_, Fault>(NodeWork { cpu_micros, calls: 0.0, sends: as_f64(sends) })
    };
    let calls_before = counters(subject).await?.remove(CALLS).unwrap_or(0.0);
    let before = read()?;
    let outcome = task.await?;
    let work = read()?.plus(-1.0, before);
    let calls = counters(subject).await?.remove(CALLS).unwrap_or(0.0) - calls_before;
    Ok((NodeWork { calls, ..work }, outcome))
}

fn cost(subject: &ScaleSubject, unit: String, work: NodeWork) -> Result<UnitCost, Fault> {
    let connections = subject.peer_connections()?.unwrap_or(0.0);
    let memory_bytes = processes::anonymous_bytes(&subject.side.pids);
    Ok(UnitCost { unit, work, connections, memory_bytes })
}
