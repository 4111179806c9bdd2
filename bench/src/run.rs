//! Runs the benchmark: starts each cluster in turn and measures its rows in alternating rounds.

mod stage;
pub(crate) mod studies;

use std::collections::BTreeMap;
use std::process::{Command, ExitCode};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};
use time::OffsetDateTime;
use time::macros::format_description;
use tokio::signal::unix::{SignalKind, signal};

use crate::child::exit_with_parent;
use crate::cli::RunOptions;
use crate::fault::Fault;
use crate::machine::Machine;
use crate::results::{Results, RowResult, tally};
use crate::row::{Family, Row, Workload, all, select};
use crate::{output, peer, report, table, work_folder};
use stage::Stage;

/// The file size from which a row of writes fills gigabytes.
const BULKY_FILE_BYTES: u64 = 100 << 10;

/// Runs the selected rows and prints the results.
///
/// # Errors
/// If the run as a whole fails. Failed rows appear in the results and set the exit code.
fn run_rows(options: &RunOptions) -> Result<ExitCode, Fault> {
    let rows = select(all(), options.rows.as_deref(), options.long)?;
    if options.list {
        return Ok(list(&rows.iter().map(Row::id).collect::<Vec<_>>(), options));
    }
    // Report a mistake in these options before any cluster starts.
    peer::side(&options.target)?;
    let (rows, run) = supervised(options, measure(options, &rows))?;
    let results = Results { rows, ..run };
    show(&results, options.json)?;
    if let Some(folder) = &options.results {
        report::write(&results, folder)?;
        if !options.json {
            output::line(&format!("written to {}", folder.join("RESULTS.md").display()));
        }
    }
    let (_met, _missed, failed) = tally(&results.rows);
    Ok(if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn list(rows: &[String], options: &RunOptions) -> ExitCode {
    let text = if options.json { serde_json::json!(rows).to_string() } else { rows.join("\n") };
    output::line(&text);
    ExitCode::SUCCESS
}

/// Does the work in the locked folder, unless a signal ends it. Also describes the run.
fn supervised<T>(
    options: &RunOptions,
    work: impl Future<Output = Result<T, Fault>>,
) -> Result<(T, Results), Fault> {
    options.parent.map_or(Ok(()), exit_with_parent)?;
    let _own = work_folder::take(&options.dir)?;
    work_folder::check_room_for(options)?;
    let description = describe(options)?;
    // A single thread leaves the other cores to the servers. It also ties children to the main
    // thread, since the kernel signals them when the spawning thread exits.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| Fault::io("start", "a runtime", error))?;
    let found = runtime.block_on(async {
        let mut ending = Vec::new();
        for kind in [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()] {
            ending.push(signal(kind).map_err(|error| Fault::io("listen for", "signals", error))?);
        }
        let signals = ending.iter_mut().map(|signal| Box::pin(signal.recv()));
        let ended = futures_util::future::select_all(signals);
        // Ctrl-C also reaches the servers, so the work may fail at the same moment.
        tokio::select! {
            biased;
            _signal = ended => Err(Fault::new("interrupted; stopped all child processes")),
            found = work => found,
        }
    })?;
    Ok((found, description))
}

/// Describes a run that begins now.
pub(crate) fn describe(options: &RunOptions) -> Result<Results, Fault> {
    let date = OffsetDateTime::now_utc()
        .format(format_description!("[year]-[month]-[day] [hour]:[minute] UTC"));
    Ok(Results {
        commit: format!("{} ({})", options.commit, build_of(options)?),
        date: date.unwrap_or_default(),
        machine: Machine::detect(&options.dir)?,
        seconds: options.seconds,
        rounds: options.rounds,
        rows: Vec::new(),
    })
}

/// Returns the kind of build that the binary reports, such as `release with PGO`.
fn build_of(options: &RunOptions) -> Result<String, Fault> {
    let binary = options.binary()?;
    let ran = Command::new(binary).arg("version").output();
    let ran = ran.map_err(|error| Fault::io("start", binary.display(), error))?;
    let text = String::from_utf8_lossy(&ran.stdout);
    let build = text.lines().find_map(|line| line.strip_prefix("build: "));
    Ok(build.unwrap_or("unknown build").to_owned())
}

async fn measure(options: &RunOptions, rows: &[Row]) -> Result<Vec<RowResult>, Fault> {
    let bar = ProgressBar::new(u64::try_from(rows.len()).unwrap_or(u64::MAX));
    let style =
        ProgressStyle::with_template("{spinner} {pos}/{len} rows [{bar:30}] {elapsed} {wide_msg}");
    bar.set_style(
        style.unwrap_or_else(|_bad_template| ProgressStyle::default_bar()).progress_chars("=> "),
    );
    bar.enable_steady_tick(Duration::from_millis(200));
    let mut found = Vec::with_capacity(rows.len());
    let mut peaks = BTreeMap::new();
    for group in rows.chunk_by(share_stage) {
        let Some(first) = group.first() else { continue };
        let nodes = first.setting.nodes;
        bar.set_message(format!("starting {nodes} nodes"));
        match Stage::start(options, nodes).await {
            Ok(mut stage) => {
                let peak = peaks.entry(nodes).or_default();
                stage.run(group, &bar, &mut found, peak).await;
            }
            Err(fault) => {
                let failed = |row: &Row| RowResult {
                    fault: Some(format!("the setup failed: {fault}")),
                    ..RowResult::new(row)
                };
                found.extend(group.iter().map(failed));
            }
        }
    }
    bar.finish_and_clear();
    Ok(found)
}

/// Returns whether consecutive rows run on the same clusters. A row that writes gigabytes gets its
/// own, because written data uses disk space until its cluster is deleted.
fn share_stage(one: &Row, next: &Row) -> bool {
    // A killed node must miss the writes of its rows, so that its restart has to catch up.
    let is_bulky = |row: &Row| {
        row.family == Family::Large
            || (matches!(row.work, Workload::Put(BULKY_FILE_BYTES..)) && !row.setting.one_dead)
    };
    one.setting.nodes == next.setting.nodes && !is_bulky(one) && !is_bulky(next)
}

fn show(results: &Results, as_json: bool) -> Result<(), Fault> {
    if as_json {
        output::line(
            &serde_json::to_string_pretty(results)
                .map_err(|error| Fault::new(error.to_string()))?,
        );
        return Ok(());
    }
    output::line(&format!(
        "commit {}, {} rounds of {} s\n{}",
        results.commit,
        results.rounds,
        results.seconds,
        results.machine.line()
    ));
    for family in Family::ALL {
        let rows: Vec<&RowResult> =
            results.rows.iter().filter(|row| row.family == family).collect();
        if rows.is_empty() {
            continue;
        }
        output::line(&format!("\n== {} ==", family.title()));
        output::line(table::terminal(&rows).trim_end());
        for (id, why) in report::remarks(&rows) {
            output::line(&format!("{id}: {why}"));
        }
    }
    let (met, missed, failed) = tally(&results.rows);
    output::line(&format!("\naims: {met} met, {missed} missed; rows failed: {failed}"));
    Ok(())
}
