//! The rule sets under which the write rule is checked.

/// The rules, and the planted faults.
#[derive(Clone, Copy, Debug)]
pub struct Rules {
    /// A write that restarts with fewer data shards uses a new write id.
    pub shrink_new_id: bool,
    /// A re-encoding is committed only when all its shards are durable. If false, a write quorum is
    /// enough.
    pub recode_full: bool,
    /// A re-encoding that started before the horizon is rejected.
    pub recode_checks_horizon: bool,
    /// A reader that misses an instance keeps refetching the manifest for as long as each refetch
    /// yields a different instance. If false, the reader refetches only once.
    pub refetch_while_new: bool,
    /// Planted fault when false: the commit does not list missing shards.
    pub names_missing: bool,
    /// Planted fault when false: a repair does not say which instance it repaired.
    pub repair_names_instance: bool,
    /// Planted fault when false: the worker deletes the old instance before its command has
    /// replaced it.
    pub replace_first: bool,
}

/// The write rule model.
#[derive(Clone, Copy, Debug)]
pub struct WriteRule {
    pub rules: Rules,
    /// Writer B and the reader take part.
    pub other: bool,
    pub reader: bool,
    /// Re-encoding workers, one or two.
    pub workers: usize,
}

impl WriteRule {
    /// Returns every rule set with its name.
    pub fn all() -> Vec<(&'static str, Self)> {
        let rules = Rules {
            shrink_new_id: true,
            recode_full: true,
            recode_checks_horizon: true,
            refetch_while_new: true,
            names_missing: true,
            repair_names_instance: true,
            replace_first: true,
        };
        let plain = WriteRule { rules, other: false, reader: false, workers: 2 };
        let reads = WriteRule { reader: true, ..plain };
        let other = WriteRule { other: true, workers: 1, ..plain };
        vec![
            ("repaired", plain),
            ("repaired, reader", reads),
            ("repaired, second writer", other),
            (
                "text: shrunk under the same write id",
                WriteRule { rules: Rules { shrink_new_id: false, ..rules }, ..plain },
            ),
            (
                "text: re-encoding committed at w",
                WriteRule { rules: Rules { recode_full: false, ..rules }, ..plain },
            ),
            (
                "text: late re-encoding after the sweep",
                WriteRule { rules: Rules { recode_checks_horizon: false, ..rules }, ..plain },
            ),
            (
                "text: reader fetches anew once",
                WriteRule { rules: Rules { refetch_while_new: false, ..rules }, ..reads },
            ),
            (
                "planted: missing shards not named",
                WriteRule { rules: Rules { names_missing: false, ..rules }, ..plain },
            ),
            (
                "planted: repair does not name the instance",
                WriteRule { rules: Rules { repair_names_instance: false, ..rules }, ..other },
            ),
            (
                "planted: old instance deleted before the record changes",
                WriteRule { rules: Rules { replace_first: false, ..rules }, ..plain },
            ),
        ]
    }
}
