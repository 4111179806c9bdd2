//! Renders a plan as text or as JSON.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use skep_cluster::bottlenecks;
use skep_placement::pool_layout::{Bottleneck, Fill, Veto, VetoReason};

use super::margin::Failures;
use super::model::{ClusterModel, PoolModel};
use super::outlook::{Moves, Outlook, Plan, PoolOutlook};
use crate::cli::output::bytes;

pub(super) fn lines(plan: &Plan) -> Vec<String> {
    let Some(after) = &plan.after else { return outlook_lines("Cluster", &plan.before) };
    [outlook_lines("Before", &plan.before), outlook_lines("After", after)].join(&String::new())
}

pub(super) fn json(plan: &Plan) -> Value {
    json!({"before": outlook_json(&plan.before), "after": plan.after.as_ref().map(outlook_json)})
}

fn outlook_lines(title: &str, outlook: &Outlook) -> Vec<String> {
    let model = &outlook.model;
    let mut lines = vec![format!(
        "{title}: {} in {}, with {}",
        counted(model.serving_nodes().count(), "node"),
        counted(zones(model), "zone"),
        counted(model.view.members().count(), "disk")
    )];
    for (pool, figures) in model.pools.iter().zip(&outlook.pools) {
        let mut rows = rows(model, pool, figures);
        if model.pools.len() > 1 {
            rows.insert(0, ("datasources", pool.datasources.join(", ")));
            lines.push(String::new());
        }
        lines.extend(rows.iter().map(|(label, text)| format!("  {label:<13}{text}")));
    }
    lines
}

fn rows(model: &ClusterModel, pool: &PoolModel, it: &PoolOutlook) -> Vec<(&'static str, String)> {
    let origin = if pool.state.automatic { "auto" } else { "fixed" };
    let usable = it.room.scheme_file_bytes;
    let mut room = format!("{} ({}) of files", bytes(usable), indicatif::DecimalBytes(usable));
    if !it.room.bottlenecks.is_empty() && it.room.file_bytes > usable + usable / 100 {
        room += &format!(", or {} with a weaker layout", bytes(it.room.file_bytes));
    }
    let mut rows =
        vec![("profile", format!("{} ({origin})", pool.state.scheme)), ("usable room", room)];
    if it.fill.needed_bytes > 0 {
        let excess = if percent(it.fill) > 100 { ", so the files do not fit" } else { "" };
        let stored = bytes(file_bytes(pool));
        rows.push(("stored", format!("{stored} of files; {} % full{excess}", percent(it.fill))));
    }
    let mut may_fail = failures(it.without_outage);
    if failures(it.without_loss) != may_fail {
        may_fail += &format!("; with an outage but no loss, {}", failures(it.without_loss));
    }
    rows.push(("may fail", may_fail));
    let limit = match it.room.bottlenecks.as_slice() {
        [] => "nothing; all disks fill up together".to_owned(),
        hardware => names(model, hardware),
    };
    rows.push(("limited by", limit));
    rows.extend(it.veto.as_ref().map(|veto| ("not taken", veto_text(model, veto))));
    rows.extend(it.moves.map(|moves| ("would move", moves_text(moves))));
    rows
}

/// Names the largest failures. Whatever survives some nodes also survives as many disks.
fn failures(Failures { disks, nodes, zones }: Failures) -> String {
    let mut choices = Vec::new();
    choices.extend((disks > nodes).then(|| counted(disks, "disk")));
    choices.extend((nodes > 0).then(|| counted(nodes, "node")));
    choices.extend((zones > 0).then(|| counted(zones, "zone")));
    if choices.is_empty() { "nothing".to_owned() } else { choices.join(" or ") }
}

fn veto_text(model: &ClusterModel, veto: &Veto) -> String {
    let cure = match veto.bottlenecks.as_slice() {
        [] => "add room".to_owned(),
        hardware => format!("enlarge {}", names(model, hardware)),
    };
    format!("{} {}; {cure}", veto.scheme, reason_text(veto.reason))
}

fn reason_text(reason: VetoReason) -> String {
    match reason {
        VetoReason::Capacity { percent } => format!("would leave {percent} % of the room"),
        VetoReason::Contents(fill) => format!("would be {} % full", percent(fill)),
        VetoReason::Unmeasured => "waits for the size of the files".to_owned(),
    }
}

fn moves_text(moves: Moves) -> String {
    let part = match moves {
        Moves { encodes_again: true, .. } => "all files, which are encoded again".to_owned(),
        Moves { percent: 0, bytes: 0, .. } => return "nothing".to_owned(),
        Moves { percent, .. } => format!("{percent} % of the shards"),
    };
    if moves.bytes == 0 { part } else { format!("{}: {part}", bytes(moves.bytes)) }
}

fn outlook_json(outlook: &Outlook) -> Value {
    let model = &outlook.model;
    let pools = model.pools.iter().zip(&outlook.pools);
    json!({
        "nodes": model.serving_nodes().count(),
        "zones": zones(model),
        "disks": model.view.members().count(),
        "pools": pools.map(|(pool, figures)| pool_json(model, pool, figures)).collect::<Vec<_>>(),
    })
}

fn pool_json(model: &ClusterModel, pool: &PoolModel, figures: &PoolOutlook) -> Value {
    let each = |hardware: &[Bottleneck]| -> Vec<String> {
        hardware.chunks(1).map(|one| names(model, one)).collect()
    };
    let veto = figures.veto.as_ref().map(|veto| {
        json!({
            "profile": veto.scheme.profile.to_string(),
            "protects_zones": veto.scheme.protects_zones,
            "reason": reason_text(veto.reason),
            "enlarge": each(&veto.bottlenecks),
        })
    });
    let moves = figures.moves.map(|Moves { bytes, percent, encodes_again }| {
        json!({"bytes": bytes, "percent": percent, "encodes_again": encodes_again})
    });
    json!({
        "datasources": pool.datasources,
        "profile": pool.state.scheme.profile.to_string(),
        "automatic": pool.state.automatic,
        "protects_zones": pool.state.scheme.protects_zones,
        "usable_bytes": figures.room.scheme_file_bytes,
        "usable_bytes_with_weaker_layout": figures.room.file_bytes,
        "stored_file_bytes": file_bytes(pool),
        "full_percent": percent(figures.fill),
        "may_fail": figures.without_outage,
        "may_fail_with_outage": figures.without_loss,
        "limited_by": each(&figures.room.bottlenecks),
        "not_taken": veto,
        "would_move": moves,
    })
}

fn names(model: &ClusterModel, hardware: &[Bottleneck]) -> String {
    bottlenecks::names(hardware, |id| model.nodes[&id].name.clone())
}

fn zones(model: &ClusterModel) -> usize {
    model.serving_nodes().map(|node| &node.zone).collect::<BTreeSet<_>>().len()
}

fn file_bytes(pool: &PoolModel) -> u64 {
    pool.contents.coded_bytes.saturating_add(pool.contents.copied_bytes)
}

fn percent(fill: Fill) -> u64 {
    u64::try_from(fill.permille().div_ceil(10)).unwrap_or(u64::MAX)
}

fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
