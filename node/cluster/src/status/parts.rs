//! Shows a spread datasource as one row, and suggests spreading where it would help.

use skep_metadata::system_view::SystemView;
use skep_ports::{ClusterStatus, DatasourceStatus};

/// The number of nodes from which one Raft group for all homes leaves some of them idle.
const NODES_FOR_SPREADING: usize = 4;

/// Replaces the rows of parts with one row for each datasource.
pub(super) fn sum_up(status: &mut ClusterStatus, system: &SystemView) {
    let rows = &mut status.datasources;
    for record in system.datasources().unwrap_or_default().iter().filter(|it| it.parent != 0) {
        let Some(place) = rows.iter().position(|row| row.id == record.id) else { continue };
        let part = rows.remove(place);
        if !record.is_forming
            && let Some(whole) = rows.iter_mut().find(|row| row.id == record.parent)
        {
            add(whole, &part);
        }
    }
}

/// Reports parts that are not ready, and homes that should be spread.
pub(super) fn advise(status: &mut ClusterStatus, system: &SystemView) {
    if system.awaits_parts() == Ok(true) {
        status.settled = false;
        let advice = "parts are being added; until then, new homes go to the existing ones";
        status.advice.push(advice.to_owned());
    }
    for part in system.serving_datasources().unwrap_or_default() {
        if part.closed_homes.iter().any(|closed| closed.to != part.id) {
            status.settled = false;
            let name = part.name;
            status.advice.push(format!("a home in {name} is closed until its move has ended"));
        }
    }
    if status.nodes.len() < NODES_FOR_SPREADING {
        return;
    }
    for record in system.whole_datasources().unwrap_or_default() {
        if !record.is_spread && system.has_homes(record.whole()) == Ok(true) {
            let name = record.name;
            status.advice.push(format!(
                "one Raft group serves all homes in {name}; `skep datasource spread {name}` lets \
                 more nodes share that work"
            ));
        }
    }
}

fn add(whole: &mut DatasourceStatus, part: &DatasourceStatus) {
    whole.available &= part.available;
    whole.deleted_at_least |= part.deleted_at_least;
    whole.entries += part.entries;
    whole.logical_bytes += part.logical_bytes;
    whole.stored_bytes += part.stored_bytes;
    whole.chunks += part.chunks;
    whole.versions += part.versions;
    whole.condemned_bytes += part.condemned_bytes;
    whole.unlinked_bytes += part.unlinked_bytes;
    whole.deleted_bytes += part.deleted_bytes;
    whole.expired_bytes += part.expired_bytes;
    whole.old_version_bytes += part.old_version_bytes;
    whole.locks += part.locks;
    for (sum, more) in [
        (&mut whole.inlined, &part.inlined),
        (&mut whole.copies, &part.copies),
        (&mut whole.coded, &part.coded),
    ] {
        sum.logical_bytes += more.logical_bytes;
        sum.stored_bytes += more.stored_bytes;
    }
}
