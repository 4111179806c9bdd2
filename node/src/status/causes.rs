//! Reduces the faults of a cluster to their causes, each with its next step.
//!
//! Nodes report faults as sentences, so they are recognised by their words. Invariant: a fault is
//! left out only while one that explains it is listed. An unknown fault is a cause of its own.

use skep_api::ports::{ClusterStatus, WarningCause};

use super::NODE_REMOVED;
use super::verdict::StatusVerdict;

/// The number of similar faults that a cause spells out.
const NAMED_MAX: usize = 3;
/// The length beyond which a cause spells out no further fault.
const NAMED_BYTES_MAX: usize = 120;

const SILENT_NODE: &str = ") does not answer";
const FAULTY_NODE: &str = "which is faulty";
const FAILED_DEVICE: &str = " has failed: ";
const REINDEXING: &str = "is rebuilding its index";
const DAMAGED_REPLICA: &str = "is damaged, and is rebuilt";
const NO_QUORUM: &str = "has no quorum now";
const NO_LEADER: &str = "has no known leader";
const NO_VOTER: &str = "lacks a working voter";
const UNREADABLE: &str = "some files are unreadable";
const NO_ROOM: &str = "to leave room for uploads";
const NEARLY_FULL: &str = "nearly full";
const NO_REDUNDANCY: &str = "redundancy is not full";

/// The faults that are told together, and whose sentences do not say what to do.
const NEXT_STEPS: &[(&str, &str)] = &[
    (SILENT_NODE, "start the node; if it is gone for good, run `skep node replace NAME`"),
    (FAILED_DEVICE, "mount the disk again, or run `skep device replace ID`"),
    (" refuses writes: ", "check the disk and its file system"),
    (NO_QUORUM, "start the nodes that are down; run `skep recover` only if they are gone"),
    (NO_LEADER, "wait for the election; if this lasts, read the nodes' logs"),
    (NO_VOTER, "stop no node until this has passed"),
    ("than the cluster survives", "bring the failed nodes and disks back, and remove none"),
    ("all devices are nearly full", "add a disk with `skep device add`"),
    ("the data folder of node ", "enlarge that disk, or move other files off it"),
    ("the last backup to ", "mend the cause, and try it with `skep backup run TARGET`"),
    (NO_REDUNDANCY, "follow the repair with `skep progress`"),
];

/// The faults that follow from others or repeat them, each with those others.
const CONSEQUENCES: &[(&str, &[&str])] = &[
    (
        NO_VOTER,
        &[
            SILENT_NODE,
            DAMAGED_REPLICA,
            ") is behind in ",
            "cannot call",
            "cannot be called",
            "its log to sync",
            "its log too slowly",
        ],
    ),
    (NO_LEADER, &[SILENT_NODE, NO_QUORUM]),
    ("is unavailable through node", &[NO_QUORUM, FAULTY_NODE]),
    ("have shards on devices that do not answer", &[SILENT_NODE, FAILED_DEVICE, REINDEXING]),
    ("unreadable chunks, ", &[UNREADABLE]),
    ("needs a new HTTPS certificate", &["the HTTPS certificate of node "]),
    (
        NO_REDUNDANCY,
        &[SILENT_NODE, FAILED_DEVICE, REINDEXING, NO_VOTER, NO_QUORUM, UNREADABLE, NO_ROOM],
    ),
];

/// One or more faults of the same kind.
pub(crate) struct FaultCause<'a> {
    /// The words that the faults have in common.
    kind: String,
    faults: Vec<&'a str>,
    pub(crate) next_step: Option<&'static str>,
}

impl FaultCause<'_> {
    /// Names the first faults, and counts the others.
    pub(crate) fn text(&self) -> String {
        let fits = |count: &usize| self.faults[..*count].concat().len() <= NAMED_BYTES_MAX;
        let named = (1..=self.faults.len().min(NAMED_MAX)).rfind(fits).unwrap_or(1);
        let text = self.faults[..named].join("; ").replace(char::is_control, "?");
        match self.faults.len() - named {
            0 => text,
            more => format!("{text} (and {more} more like it)"),
        }
    }
}

/// Returns the causes of a status's faults, followed by the warnings that are no faults.
pub(crate) fn of_status(status: &ClusterStatus, now_seconds: u64) -> Vec<WarningCause> {
    let verdict = StatusVerdict::of(&serde_json::json!(status), now_seconds);
    let faults = verdict.faults();
    let warnings = status.warnings.iter().map(String::as_str);
    let remarks: Vec<&str> = warnings.filter(|text| !faults.contains(text)).collect();
    let mut causes = of(&faults);
    causes.extend(of(&remarks));
    causes.iter().map(|cause| WarningCause::new(&cause.faults, cause.next_step)).collect()
}

/// Returns the causes in the order of their first faults, but a shortage of room last.
pub(crate) fn of<'a>(faults: &[&'a str]) -> Vec<FaultCause<'a>> {
    // No member answers a removed node, so it cannot judge the cluster.
    let faults: &[&'a str] = if faults.contains(&NODE_REMOVED) { &[NODE_REMOVED] } else { faults };
    let is_present = |words: &&str| faults.iter().any(|fault| says(fault, words));
    let explained: Vec<&str> = CONSEQUENCES
        .iter()
        .filter(|(_, causes)| causes.iter().any(is_present))
        .map(|(words, _)| *words)
        .collect();
    let mut causes: Vec<FaultCause<'a>> = Vec::new();
    for &fault in faults {
        if explained.iter().any(|words| says(fault, words)) {
            continue;
        }
        let (kind, next_step) = match NEXT_STEPS.iter().find(|(words, _)| says(fault, words)) {
            // No node can be replaced without a quorum, which has its own advice.
            Some(&(SILENT_NODE, _)) if is_present(&NO_QUORUM) => (SILENT_NODE.to_owned(), None),
            Some(&(words, step)) => (words.to_owned(), Some(step)),
            None if says(fault, FAULTY_NODE) => (FAULTY_NODE.to_owned(), None),
            None => (fault.replace(char::is_numeric, ""), None),
        };
        match causes.iter().position(|cause| cause.kind == kind) {
            Some(place) => causes[place].faults.push(fault),
            None => causes.push(FaultCause { kind, faults: vec![fault], next_step }),
        }
    }
    causes.sort_by_key(|cause| cause.kind.contains(NEARLY_FULL));
    causes
}

/// Looks for `words` up to the first colon. The rest may quote a disk or an outside server.
fn says(fault: &str, words: &str) -> bool {
    fault.split_inclusive(": ").next().is_some_and(|start| start.contains(words))
}

#[cfg(test)]
mod tests {
    use skep_api::ports::DeviceStatus;

    use super::*;

    fn texts(faults: &[&str]) -> Vec<String> {
        of(faults).iter().map(FaultCause::text).collect()
    }

    #[test]
    fn a_consequence_is_listed_only_without_its_cause() {
        let faults = [
            "node 3 (n3) does not answer",
            "group 0 (system) lacks a working voter, or its voters are changing",
            "group 1 (pydiods1) lacks a working voter, or its voters are changing",
            "redundancy is not full",
        ];
        assert_eq!(texts(&faults), [faults[0]]);
        assert_eq!(texts(&faults[1..]), [format!("{} (and 1 more like it)", faults[1])]);
        assert_eq!(texts(&faults[3..]), [faults[3]]);
    }

    #[test]
    fn a_lost_quorum_comes_before_room_and_rules_out_a_replacement() {
        let faults = [
            "all devices are nearly full",
            "node 3 (n3) does not answer",
            "datasource files has no quorum now",
        ];
        assert_eq!(texts(&faults), [faults[1], faults[2], faults[0]]);
        assert_eq!(of(&faults)[0].next_step, None);
    }

    #[test]
    fn a_status_has_its_causes_and_then_its_remarks() {
        let warnings = [
            "pool 1 keeps one copy: files are lost if a device fails",
            "node 3 (n3) does not answer",
            "group 0 (system) lacks a working voter, or its voters are changing",
            "node 4 (n4) does not answer",
        ];
        let mut status = ClusterStatus {
            devices: vec![DeviceStatus { state: "active".into(), ..DeviceStatus::default() }],
            warnings: warnings.map(str::to_owned).into(),
            ..ClusterStatus::default()
        };
        status.can_fail.now = Some(0);
        let silent = WarningCause::new(&[warnings[1], warnings[3]], Some(NEXT_STEPS[0].1));
        assert_eq!(of_status(&status, 0), [silent, WarningCause::new(&warnings[..1], None)]);
    }

    #[test]
    fn the_removal_of_this_node_explains_all_faults() {
        let faults = ["datasource files has no quorum now", NODE_REMOVED, NO_REDUNDANCY];
        assert_eq!(texts(&faults), [NODE_REMOVED]);
        assert_eq!(of(&faults)[0].next_step, None);
    }

    #[test]
    fn quoted_words_explain_nothing() {
        let faults = ["node 1 reports: the relay (mail) does not answer", NO_REDUNDANCY];
        assert_eq!(texts(&faults), faults);
        assert_eq!(of(&faults)[0].next_step, None);
    }

    #[test]
    fn unknown_faults_are_joined_if_only_their_numbers_differ() {
        let faults = ["fan 1 stands", "a\nflood", "fan 12 stands"];
        assert_eq!(texts(&faults), ["fan 1 stands; fan 12 stands", "a?flood"]);
    }
}
