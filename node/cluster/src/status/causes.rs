//! Reduces the faults of a cluster to their causes, each with its next step.
//!
//! Invariant: a fault is left out only while one that explains it is listed. A fault of an unknown
//! kind is a cause of its own.

use skep_ports::{ClusterStatus, Warning, WarningCause, WarningKind, WarningSeverity};

use super::verdict::StatusVerdict;

/// The number of similar faults that a cause spells out.
const NAMED_MAX: usize = 3;
/// The length beyond which a cause spells out no further fault.
const NAMED_BYTES_MAX: usize = 120;

/// Names the first faults of a cause, and counts the others.
pub fn summary(WarningCause { warnings, .. }: &WarningCause) -> String {
    let fits = |count: &usize| warnings[..*count].concat().len() <= NAMED_BYTES_MAX;
    let named = (1..=warnings.len().min(NAMED_MAX)).rfind(fits).unwrap_or(1);
    let text = warnings[..named].join("; ").replace(char::is_control, "?");
    match warnings.len() - named {
        0 => text,
        more => format!("{text} (and {more} more like it)"),
    }
}

/// Returns the causes of a status's faults, followed by the warnings that are no faults.
pub fn of_status(status: &ClusterStatus, now_seconds: u64) -> Vec<WarningCause> {
    let verdict = StatusVerdict::of(&serde_json::json!(status), now_seconds);
    let is_remark = |warning: &&Warning| warning.kind.severity() == WarningSeverity::Remark;
    let remarks: Vec<&Warning> = status.warnings.iter().filter(is_remark).collect();
    [of(&verdict.faults()), of(&remarks)].concat()
}

/// Returns the causes in the order of their first faults, but a shortage of room last.
pub fn of(faults: &[&Warning]) -> Vec<WarningCause> {
    use WarningKind::{
        AllDevicesFull, DeviceNearlyFull, NoQuorum, NodeRemoved, NodeSilent, RoomShort,
        TooManyFailures, Unknown,
    };
    let is_present = |kind: &WarningKind| faults.iter().any(|fault| fault.kind == *kind);
    // No member answers a removed node, so it cannot judge the cluster.
    let is_removed = is_present(&NodeRemoved);
    let mut causes: Vec<WarningCause> = Vec::new();
    for &&Warning { kind, ref text } in faults {
        if kind.causes().iter().any(is_present) || (is_removed && kind != NodeRemoved) {
            continue;
        }
        if let Some(cause) = causes.iter_mut().find(|it| it.kind == kind && kind != Unknown) {
            cause.warnings.push(text.clone());
            continue;
        }
        // These faults would make the step fail, and have their own advice.
        let obstacles: &[WarningKind] = match kind {
            NodeSilent => &[NoQuorum, WarningKind::NotServed, TooManyFailures],
            TooManyFailures => &[NoQuorum],
            _ => &[],
        };
        let step = kind.next_step().filter(|_| !obstacles.iter().any(is_present));
        let next_step = step.map(str::to_owned);
        causes.push(WarningCause { kind, warnings: vec![text.clone()], next_step });
    }
    causes.sort_by_key(|cause| matches!(cause.kind, AllDevicesFull | DeviceNearlyFull | RoomShort));
    causes
}

#[cfg(test)]
mod tests {
    use skep_ports::DeviceStatus;

    use super::*;

    fn texts(faults: &[&Warning]) -> Vec<String> {
        of(faults).iter().map(summary).collect()
    }

    #[test]
    fn a_consequence_is_listed_only_without_its_cause() {
        let [system, files] = [0, 1].map(|group| Warning::voter_missing(group, "name"));
        let (silent, reduced) = (Warning::node_silent(3, "n3"), Warning::redundancy_reduced());
        let faults = [&silent, &system, &files, &reduced];
        assert_eq!(texts(&faults), [silent.to_string()]);
        assert_eq!(texts(&faults[1..]), [format!("{system} (and 1 more like it)")]);
        assert_eq!(texts(&faults[3..]), [reduced.to_string()]);
        let removed = Warning::node_removed();
        assert_eq!(texts(&[&silent, &removed, &reduced]), [removed.to_string()]);
    }

    #[test]
    fn a_lost_quorum_comes_before_room_and_rules_out_a_replacement() {
        let faults = [
            &Warning::all_devices_full(),
            &Warning::node_silent(3, "n3"),
            &Warning::no_quorum("files"),
        ];
        assert_eq!(texts(&faults), [1, 2, 0].map(|place| faults[place].to_string()));
        assert_eq!(of(&faults)[0].next_step, None);
        let beyond = Warning::too_many_failures(1);
        assert_eq!(of(&[&beyond, faults[2]])[0].next_step, None);
        assert_eq!(of(&[&beyond, faults[1]])[1].next_step, None);
    }

    #[test]
    fn a_status_has_its_causes_and_then_its_remarks() {
        let [third, fourth] = [3, 4].map(|node| Warning::node_silent(node, "n"));
        let warnings = vec![Warning::one_copy(1), third, Warning::voter_missing(0, "n"), fourth];
        let mut status = ClusterStatus {
            devices: vec![DeviceStatus { state: "active".into(), ..DeviceStatus::default() }],
            warning_kinds: warnings.iter().map(|warning| warning.kind).collect(),
            warnings,
            ..ClusterStatus::default()
        };
        status.can_fail.now = Some(0);
        let found: Vec<_> =
            of_status(&status, 0).iter().map(|it| (it.kind, it.warnings.len())).collect();
        assert_eq!(found, [(WarningKind::NodeSilent, 2), (WarningKind::OneCopy, 1)]);
    }

    #[test]
    fn a_fault_without_a_kind_explains_nothing_and_stands_alone() {
        let old = Warning::join(["node 3 (n3) does not answer", "a\nflood"], []);
        let faults = [&old[0], &old[1], &Warning::redundancy_reduced()];
        assert_eq!(texts(&faults), [&old[0].text, "a?flood", &faults[2].text]);
    }
}
