//! Adds the parts that spread datasources lack. The system group's leader creates a part, and the
//! part's own leader opens it. A new datasource is opened in the same way.
//!
//! Invariant: a part is opened only once it has all its voters and knows the quota that it shares.
//! Nobody waits for that, because new spaces go to the parts that are open.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use skep_metadata::state::limits::PART_ENTRIES_FULL;
use skep_metadata::wire::meta::v1::part_command::What;
use skep_metadata::wire::meta::v1::{
    AddParts, ClusterCommand, DatasourceRecord, MarkPart, command,
};
use skep_placement::ids::{DatasourceId, GroupId};
use tokio::time::{Instant, sleep, timeout};

use super::allowances::DivisionRound;
use super::{propose, unavailable};
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::placement::first_voters;
use crate::errors::ProposeError;

/// The pause between two looks while parts are forming.
const FORMING_PAUSE: Duration = Duration::from_millis(50);
/// The least pause between two looks otherwise, however often the system group changes.
const CHANGE_PAUSE: Duration = Duration::from_millis(250);
/// The greatest pause between two looks.
const IDLE_PAUSE: Duration = Duration::from_secs(10);
/// The interval at which a part is checked for being full or, while it forms, without a quorum.
const INSPECTION_INTERVAL: Duration = Duration::from_secs(600);

/// The time after which a new datasource opens with a majority of its voters. Unlike a part, it
/// has callers who wait, and a node that is down must not keep them out.
const ALL_VOTERS_WAIT: Duration = Duration::from_secs(5);

/// Runs until the node shuts down.
pub(crate) async fn run(context: Arc<Context>) {
    let mut stop = context.stop.subscribe();
    tokio::select! {
        _ = stop.wait_for(|stop| *stop) => {}
        () = keep_tending(&context) => {}
    }
}

/// Spreads a datasource in the cluster's own name.
pub(crate) async fn spread(
    context: &Arc<Context>,
    datasource: DatasourceId,
    deadline: Instant,
) -> Result<(), ProposeError> {
    let view = context.system(deadline).await.map_err(unavailable)?;
    let what = Some(view.spread_command(datasource).map_err(unavailable)?);
    let what = command::What::Cluster(ClusterCommand { what });
    propose(context, GroupId::SYSTEM, what, deadline).await.map(drop)
}

/// Waits until all parts are open. Returns false at the deadline.
pub(crate) async fn wait(context: &Context, deadline: Instant) -> bool {
    while Instant::now() < deadline {
        if context.system(deadline).await.is_ok_and(|view| view.awaits_parts() == Ok(false)) {
            return true;
        }
        sleep(FORMING_PAUSE).await;
    }
    false
}

async fn keep_tending(context: &Arc<Context>) {
    let mut applied = context.system_applied.subscribe();
    let mut inspected_at = BTreeMap::new();
    loop {
        applied.borrow_and_update();
        let mut parts = context.system_stale().datasources().unwrap_or_default();
        parts.retain(|part| part.is_spread || part.awaits_voters);
        for part in &parts {
            let last = inspected_at.entry(part.id).or_insert_with(Instant::now);
            let waited = last.elapsed();
            if waited >= INSPECTION_INTERVAL {
                *last = Instant::now();
            }
            if let Err(error) = tend(context, part, waited).await {
                tracing::debug!(part = part.name, %error, "a part will be looked after later");
            }
        }
        if parts.iter().any(|part| part.is_forming || part.awaits_voters) {
            sleep(FORMING_PAUSE).await;
        } else {
            sleep(CHANGE_PAUSE).await;
            let _changed = timeout(IDLE_PAUSE, applied.changed()).await;
        }
    }
}

/// Takes the step that a part needs from this node, if any. `waited` is the time since this node
/// first saw or last inspected it.
async fn tend(
    context: &Arc<Context>,
    part: &DatasourceRecord,
    waited: Duration,
) -> Result<(), ProposeError> {
    let inspects = waited >= INSPECTION_INTERVAL;
    let leads = |group| context.replica(group).is_some_and(|replica| replica.leads());
    let (leads_part, leads_system) = (leads(GroupId(part.id)), leads(GroupId::SYSTEM));
    let round = DivisionRound { context, deadline: Instant::now() + limits::DEFAULT_DEADLINE };
    let lacks_parts = leads_system
        && part.parent == 0
        && context.system_stale().missing_parts(part.whole()).map_err(unavailable)? > 0;
    let what = if part.awaits_voters {
        let has_voters = if waited < ALL_VOTERS_WAIT {
            first_voters::are_complete
        } else {
            first_voters::are_majority
        };
        if !leads_part || !has_voters(context, GroupId(part.id)) {
            return Ok(());
        }
        What::Open(part.id)
    } else if lacks_parts {
        What::Add(AddParts { datasource: part.id, bootstrap_node: context.options.node.0 })
    } else if part.is_forming && leads_part && first_voters::are_complete(context, GroupId(part.id))
    {
        round.read(part).await?;
        // The first part may still believe that the whole quota is its own.
        round.read(&DatasourceRecord { id: part.parent, ..part.clone() }).await?;
        What::Open(part.id)
    } else if inspects && part.is_forming && leads_system && round.read(part).await.is_err() {
        What::Discard(part.id)
    } else if inspects
        && leads_part
        && (round.read(part).await?.entries >= PART_ENTRIES_FULL) != part.is_full
    {
        What::Mark(MarkPart { part: part.id, is_full: !part.is_full })
    } else {
        return Ok(());
    };
    tracing::info!(part = part.name, ?what, "changing the parts of a datasource");
    let what = command::What::Cluster(ClusterCommand { what: Some(what.into()) });
    propose(context, GroupId::SYSTEM, what, Instant::now() + limits::DEFAULT_DEADLINE)
        .await
        .map(drop)
}
