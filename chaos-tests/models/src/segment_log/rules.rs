//! The rule sets and bounds under which the segment log is checked.

/// The way recovery makes the accepted batches durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Start {
    /// Truncates a bad tail, syncs and starts a new segment. Does nothing if the tail is valid.
    Text,
    /// The last segment is synced at every start.
    SyncLast,
    /// Starts a new segment on every start. The new segment repeats the last valid batch, and its
    /// header records its first batch number. Older segments are ignored from that number on.
    NewSegment,
}

/// The rules, and the planted faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Rules {
    pub start: Start,
    /// Each batch starts at a sector boundary.
    pub aligned: bool,
    /// A segment is synced and then renamed. If false, it is created under its final name.
    pub rename: bool,
    /// Every batch is written twice before its sync.
    pub twice: bool,
    /// Planted fault when false: the next batch is written before the last one is synced.
    pub one_at_a_time: bool,
    /// Planted fault when true: recovery treats the first bad batch as the tail without checking
    /// for a valid batch after it.
    pub no_look_behind: bool,
}

/// The maximum number of each event in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Bounds {
    pub batches: u8,
    pub crashes: u8,
    pub power_cuts: u8,
    pub failed_syncs: u8,
    pub damages: u8,
}

/// The segment log model.
#[derive(Clone, Copy, Debug)]
pub struct SegmentLog {
    pub rules: Rules,
    pub bounds: Bounds,
}

impl SegmentLog {
    /// Returns every rule set with its name.
    pub fn all() -> Vec<(&'static str, Self)> {
        let rules = Rules {
            start: Start::NewSegment,
            aligned: true,
            rename: true,
            twice: false,
            one_at_a_time: true,
            no_look_behind: false,
        };
        let bounds = Bounds { batches: 4, crashes: 1, power_cuts: 2, failed_syncs: 0, damages: 0 };
        let good = SegmentLog { rules, bounds };
        let rules_of = |rules| SegmentLog { rules, bounds };
        let sync_failure = Bounds { failed_syncs: 1, ..bounds };
        let damage = Bounds { damages: 1, crashes: 1, power_cuts: 1, ..bounds };
        vec![
            ("repaired", good),
            ("repaired, failed sync", SegmentLog { rules, bounds: sync_failure }),
            ("repaired, one damage", SegmentLog { rules, bounds: damage }),
            (
                "repaired, one damage, batches written twice",
                SegmentLog { rules: Rules { twice: true, ..rules }, bounds: damage },
            ),
            (
                "text: bad header of a new segment",
                rules_of(Rules { start: Start::SyncLast, rename: false, ..rules }),
            ),
            (
                "text: valid tail not synced at start",
                rules_of(Rules { start: Start::Text, ..rules }),
            ),
            (
                "text: tail synced at start, failed sync",
                SegmentLog {
                    rules: Rules { start: Start::SyncLast, ..rules },
                    bounds: sync_failure,
                },
            ),
            (
                "tail synced at start, no failed sync",
                rules_of(Rules { start: Start::SyncLast, ..rules }),
            ),
            ("text: batches not aligned", rules_of(Rules { aligned: false, ..rules })),
            (
                "planted: next batch before the sync",
                rules_of(Rules { one_at_a_time: false, ..rules }),
            ),
            (
                "planted: no look behind a bad batch",
                SegmentLog { rules: Rules { no_look_behind: true, ..rules }, bounds: damage },
            ),
        ]
    }
}
