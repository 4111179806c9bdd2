//! Writes `RESULTS.md`, `RESULTS.json` and the plots from the results of a run.

use std::fmt::Write;
use std::fs;
use std::path::Path;

use crate::fault::Fault;
use crate::results::{Results, RowResult, tally};
use crate::row::Family;
use crate::{svg, table};

/// A short explanation of the columns. `bench/README.md` has the details.
const LEGEND: &str = "\
    Each row is measured in rounds that alternate between Skep and the limit. All nodes are real \
    processes on one machine, which also runs the load generator. `rate` is the median of the \
    rounds, and `±` is half the range between the slowest and the fastest. Latencies cover all \
    rounds. `└ limit` is the simplest program that does the same work, with the same HTTP and TLS \
    hops, hash, codec and synced writes. `└ base` is a plainer workload on the same cluster. `CPU \
    s` is the servers' CPU time over all rounds and `gen s` the generator's. `MiB` is the peak \
    memory of the largest node, `syncs` counts fdatasync calls, and `disk ×` is the bytes written \
    to devices per byte of content. `3n` means three nodes, `3n-1` three nodes with one killed, \
    and `c64` 64 clients. Every byte of every GET is verified, and any failed request fails its \
    row.
";

/// Renders the whole report as Markdown.
pub fn markdown(results: &Results) -> String {
    let (met, missed, failed) = tally(&results.rows);
    let mut out = format!(
        "# Results\n\nCommit {}, {}, {} rounds of {} s.\n{}.\n\n\
         Aims: {met} met, {missed} missed; {failed} rows failed.\n\n{LEGEND}\n",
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
        let _infallible = writeln!(out, "## {}\n", family.title());
        if svg::plot(family, &rows).is_some() {
            let _infallible =
                writeln!(out, "![{}](results/{}.svg)\n", family.title(), family.word());
        }
        out.push_str(&table::markdown(&rows));
        out.push('\n');
        for (id, why) in remarks(&rows) {
            let _infallible = writeln!(out, "- `{id}`: {why}");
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

/// Writes everything into a folder.
///
/// # Errors
/// If a file cannot be written.
pub fn write(results: &Results, folder: &Path) -> Result<(), Fault> {
    let plots = folder.join("results");
    let put = |path: &Path, text: &str| {
        fs::write(path, text).map_err(|error| Fault::io("write", path.display(), error))
    };
    fs::create_dir_all(&plots).map_err(|error| Fault::io("create", plots.display(), error))?;
    put(&folder.join("RESULTS.md"), &markdown(results))?;
    let json =
        serde_json::to_string_pretty(results).map_err(|error| Fault::new(error.to_string()))?;
    put(&folder.join("RESULTS.json"), &(json + "\n"))?;
    for family in Family::ALL {
        let rows: Vec<&RowResult> =
            results.rows.iter().filter(|row| row.family == family).collect();
        let path = plots.join(format!("{}.svg", family.word()));
        match svg::plot(family, &rows) {
            Some(text) => put(&path, &text)?,
            None => drop(fs::remove_file(&path)),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::{markdown, write};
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
            "results/put.svg",
            "500/s",
            "`3n/stat/c1`: GET answered 503",
        ] {
            assert!(text.contains(part), "{part}: {text}");
        }
    }

    #[test]
    fn results_round_trip() {
        let folder = tempfile::tempdir().unwrap();
        write(&results(), folder.path()).unwrap();
        let text = std::fs::read_to_string(folder.path().join("RESULTS.json")).unwrap();
        let read: Results = serde_json::from_str(&text).unwrap();
        assert_eq!((read.rows.len(), read.commit.as_str()), (2, "abc"));
        assert!(
            folder.path().join("results/put.svg").exists()
                && !folder.path().join("results/tree.svg").exists()
        );
    }
}
