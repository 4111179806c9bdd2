//! The further rule of each fault of a lived-in cluster. It is checked while the fault lasts.
//!
//! Where they can, the rules count bytes instead of seconds, so that they hold on a busy machine.

use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::{STATUS_LIMIT, check_caught_up, probes};
use crate::chaos::lived_in::{LOG_MIB, RECOVERY_LIMIT, STATUS_PAUSE};
use crate::chaos::lived_in::{check_room, log_mib, state_mib};
use crate::chaos::plan::Fault;
use crate::chaos::testbed::{DATASOURCE, Testbed};
use crate::chaos::workload::Workload;
use crate::chaos::{WAIT_LIMIT, eventually, require};
use crate::wait::try_wait_for;

/// The time without progress after which repair has done what it will do.
const REPAIR_REST: Duration = Duration::from_secs(8);
const SURGE_BYTES: u64 = (2 * LOG_MIB) << 20;
/// The multiple of the state's size that a returning node may receive before it has caught up.
const STATES_RECEIVED_MAX: u64 = 3;

pub(super) async fn check(
    kind: Fault,
    victim: usize,
    testbed: &Testbed,
    workload: &Workload,
) -> Result<(), String> {
    match kind {
        // A slow repair breaks no rule. The successor then joins in the middle of it.
        Fault::ReplaceNode => {
            timeout(WAIT_LIMIT, repair_leaves_room(testbed, workload)).await.unwrap_or(Ok(()))
        }
        Fault::LostIndex => serves_without_device(testbed, victim).await,
        Fault::PolicyChange => {
            workload.import.begin_surge();
            let kept_room = log_keeps_room(testbed, workload).await;
            let failure = workload.import.end_surge();
            kept_room?;
            failure.map_or(Ok(()), |failure| Err(format!("a write failed: {failure:?}")))
        }
        Fault::LongAbsence => catches_up(testbed, victim).await,
        _ => Ok(()),
    }
}

/// Watches the survivors until their repair queue stops shrinking.
async fn repair_leaves_room(testbed: &Testbed, workload: &Workload) -> Result<(), String> {
    // The queue grows at first, while the leader scans the chunks.
    sleep(REPAIR_REST).await;
    let mut before = u64::MAX;
    loop {
        sleep(REPAIR_REST).await;
        check_room(testbed, workload)?;
        let queue = testbed.status().await?["repair_queue"].as_u64().unwrap_or(0);
        if queue >= before {
            return Ok(());
        }
        before = queue;
    }
}

async fn serves_without_device(testbed: &Testbed, victim: usize) -> Result<(), String> {
    sleep(STATUS_LIMIT).await;
    let host = &testbed.hosts[victim];
    let served = probes::round(&host.client, &host.name, probes::file_bytes(testbed)).await;
    served.map_err(|why| format!("the rebuild of its index kept it down: {why}"))?;
    let status = testbed.neighbour(victim).status().await?;
    require(status["full_redundancy"] == false, "the status counted on its device")
}

/// Watches the leader's log itself, because a gateway's retries can hide that it refuses writes.
async fn log_keeps_room(testbed: &Testbed, workload: &Workload) -> Result<(), String> {
    let goal = workload.import.written_bytes() + SURGE_BYTES;
    let leader = testbed.leader(&testbed.status().await?, DATASOURCE).ok_or("no node leads")?;
    let leader = &testbed.hosts[leader];
    eventually("the writes of a surge", async || {
        if log_mib(leader) >= LOG_MIB {
            return Ok(Err(format!("the log of {} filled up, which stops writes", leader.name)));
        }
        require(workload.import.written_bytes() >= goal, "too few writes").map(Ok)
    })
    .await?
}

async fn catches_up(testbed: &Testbed, victim: usize) -> Result<(), String> {
    try_wait_for("it to catch up", RECOVERY_LIMIT, async || {
        sleep(STATUS_PAUSE).await;
        let Err(group) = check_caught_up(testbed.neighbour(victim)).await else {
            return Ok(Ok(()));
        };
        let received = testbed.hosts[victim].network()?.throttled_incoming_bytes()? >> 20;
        let state = state_mib(testbed);
        let why = format!("it is behind after {received} MiB, for a state of {state} MiB: {group}");
        if received > STATES_RECEIVED_MAX * state { Ok(Err(why)) } else { Err(why) }
    })
    .await?
}
