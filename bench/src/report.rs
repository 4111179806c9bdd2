//! Writes the default rows into their section of `RESULTS.md`.

use std::fmt::Write;
use std::path::Path;

use crate::fault::Fault;
use crate::results::{Results, RowResult, tally};
use crate::row::Family;
use crate::{results_page, table};

/// Renders the section as Markdown.
pub fn markdown(results: &Results) -> String {
    let (met, missed, failed) = tally(&results.rows);
    let mut out = format!(
        "Commit {}, {}, {} rounds of {} s.\n{}.\n\n\
         Aims: {met} met, {missed} missed; {failed} rows failed.\n\n\
         [The method](README.md#default-rows) explains the rows and the columns.\n",
        results.commit,
        results.date,
        results.rounds,
        results.seconds,
        results.machine.line()
    );
    for family in Family::ALL {
        let rows: Vec<&RowResult> =
            results.rows.iter().filter(|row| row.family == family).collect();
        if rows.is_empty() {
            continue;
        }
        let _infallible = writeln!(out, "\n### {}\n", family.title());
        out.push_str(&table::markdown(&rows));
        for (id, why) in remarks(&rows) {
            let _infallible = writeln!(out, "\n- `{id}`: {why}");
        }
    }
    out
}

/// Returns the id of each failed or skipped row, and the reason.
pub fn remarks<'a>(rows: &[&'a RowResult]) -> Vec<(&'a str, &'a str)> {
    let why = |row: &&'a RowResult| {
        row.fault.as_deref().or(row.skipped.as_deref()).map(|why| (row.id.as_str(), why))
    };
    rows.iter().filter_map(why).collect()
}

/// Replaces the section in the page of a folder.
///
/// # Errors
/// If the page cannot be written.
pub fn write(results: &Results, folder: &Path) -> Result<(), Fault> {
    results_page::store_section(folder, "Default rows", &markdown(results))
}

#[cfg(test)]
mod tests {
    use super::markdown;
    use crate::machine::Machine;
    use crate::results::tests::result;
    use crate::results::{Results, RowResult};

    fn results() -> Results {
        let machine = Machine {
            cpu: "C".into(),
            cores: 2,
            memory_gib: 8.0,
            kernel: "6".into(),
            file_system: "ext4".into(),
            sync_ms: 0.5,
        };
        let failed = RowResult {
            id: "3n/stat/c1".into(),
            fault: Some("GET answered 503".into()),
            ..result(1.0, 1.0)
        };
        let rows = vec![result(500.0, 1_000.0), failed];
        Results {
            commit: "abc".into(),
            date: "today".into(),
            machine,
            seconds: 2.0,
            rounds: 3,
            rows,
        }
    }

    #[test]
    fn the_report_names_commit_machine_and_failures() {
        let text = markdown(&results());
        for part in [
            "Commit abc",
            "2 cores of C",
            "1 rows failed",
            "500/s",
            "`3n/stat/c1`: GET answered 503",
        ] {
            assert!(text.contains(part), "{part}: {text}");
        }
    }
}
