//! The study of size: what ten times as many files, people or changes cost.
//!
//! Each size has a kept cluster of its own. So every run measures both sizes in turn, with any
//! binary, and the cost of people is not mistaken for that of files.

mod backup_reads;
mod caller;
mod crowd;
mod files;
mod findings;
mod indexing;
mod journal;
mod people;
mod progress;
mod requests;
mod site;
mod undo;
mod upkeep;

use self::findings::{CostUnit, SizeCost};
use self::journal::RunJournal;
use self::progress::announced;
use self::site::{SitePair, Stock};
use crate::cli::RunOptions;
use crate::fault::Fault;
use crate::output;
use crate::study::Study;

const FILES_DEFAULT: u64 = 200_000;
const PEOPLE_DEFAULT: u64 = 500;
const FILES_PER_CHANGE: u64 = 20;
const FILES_PER_MEMBER: u64 = 100;
/// The aim for work that has to touch every file.
const LINEAR_AIM: f64 = 12.0;
/// The aim for what should not depend on the size.
const CONSTANT_AIM: f64 = 1.5;
const UNRELATED_USER_AIM: f64 = 1.3;
const NO_CHANGE_AIM: f64 = 2.0;

#[derive(Clone, Copy, Debug)]
enum SizePhase {
    Import,
    Requests,
    Backup,
    Scrub,
    Restart,
    Rebuild,
    Sweep,
    Memory,
    Index,
    Search,
    Pages,
    Undo,
    UndoMemory,
}

/// The rows that restart their clusters with other settings come late. The search is last, because
/// its index takes longer to build than the import.
const ROWS: [(&str, Stock, SizePhase); 15] = [
    ("files/import", Stock::Files, SizePhase::Import),
    ("files/requests", Stock::Files, SizePhase::Requests),
    ("files/backup", Stock::Files, SizePhase::Backup),
    ("files/scrub", Stock::Files, SizePhase::Scrub),
    ("files/restart", Stock::Files, SizePhase::Restart),
    ("files/rebuild", Stock::Files, SizePhase::Rebuild),
    ("files/sweep", Stock::Files, SizePhase::Sweep),
    ("files/memory", Stock::Files, SizePhase::Memory),
    ("files/index", Stock::Files, SizePhase::Index),
    ("files/search", Stock::Files, SizePhase::Search),
    ("members/pages", Stock::Members, SizePhase::Pages),
    ("people/requests", Stock::People, SizePhase::Requests),
    ("people/memory", Stock::People, SizePhase::Memory),
    ("changes/undo", Stock::Changes, SizePhase::Undo),
    ("changes/memory", Stock::Changes, SizePhase::UndoMemory),
];

/// Returns the names of the study's rows.
pub(crate) fn row_names() -> Vec<String> {
    ROWS.map(|(name, ..)| name.to_owned()).to_vec()
}

/// Measures the named rows, except those that an unfinished run has measured.
pub(crate) async fn study(options: &RunOptions, rows: &[String]) -> Result<Study, Fault> {
    let files = options.files.unwrap_or(FILES_DEFAULT).next_multiple_of(files::PER_FOLDER);
    let people = options.people.unwrap_or(PEOPLE_DEFAULT).next_multiple_of(people::PER_TEAM);
    let changes = (files / FILES_PER_CHANGE).next_multiple_of(files::PER_FOLDER);
    let mut journal = RunJournal::open(options)?;
    let mut costs = Vec::new();
    let mut fillings = Vec::new();
    let mut failures = Vec::new();
    let mut finished = Vec::new();
    for (stock, size) in [
        (Stock::Files, files),
        (Stock::Members, (files / FILES_PER_MEMBER).next_multiple_of(files::PER_FOLDER)),
        (Stock::People, people),
        (Stock::Changes, changes),
    ] {
        let mut pair = SitePair::new(options, stock, size);
        for (name, _, phase) in ROWS.into_iter().filter(|(_, of, _)| *of == stock) {
            let Some(place) = rows.iter().position(|row| row == name) else { continue };
            let label = format!("[{}/{}] {name}", place + 1, rows.len());
            let key = format!("{name}/{size}");
            if journal.costs(&key).is_empty() {
                pair.fill().await?;
                match announced(&label, measure(phase, &mut pair)).await {
                    Ok(found) => journal.record(&key, found)?,
                    Err(fault) => {
                        output::error(&format!("{name}: {fault}"));
                        failures.push(format!("{name}: {fault}"));
                        // The row may have left a node dead.
                        pair.stop();
                    }
                }
            } else {
                output::progress(&format!("{label}: taken from the unfinished run"));
            }
            for cost in journal.costs(&key) {
                output::progress(&format!("  {}", cost.line().join(" | ")));
                costs.push(cost.clone());
            }
            finished.push(key);
        }
        fillings.extend(pair.fillings()?.into_iter().filter(|it| it.done > 0));
    }
    if failures.is_empty() {
        journal.forget(&finished)?;
    }
    output::progress(&format!("the clusters are kept in {}", site::root(options).display()));
    Ok(findings::study(&costs, &fillings, failures))
}

async fn measure(phase: SizePhase, pair: &mut SitePair<'_>) -> Result<Vec<SizeCost>, Fault> {
    let cost = match phase {
        SizePhase::Requests => return requests::costs(pair).await,
        SizePhase::Sweep => return upkeep::sweep(pair).await,
        SizePhase::Index => return indexing::costs(pair).await,
        SizePhase::Pages => return crowd::costs(pair).await,
        SizePhase::Import => {
            let seconds = pair.fillings()?.map(|filling| vec![filling.seconds]);
            pair.cost("import", CostUnit::Seconds, LINEAR_AIM, seconds)
        }
        SizePhase::Backup => backup_reads::cost(pair).await?,
        SizePhase::Scrub => upkeep::scrub(pair).await?,
        SizePhase::Restart => upkeep::restart(pair).await?,
        SizePhase::Rebuild => upkeep::rebuild(pair).await?,
        SizePhase::Search => requests::search_cost(pair).await?,
        SizePhase::Undo => undo::time(pair).await?,
        SizePhase::UndoMemory => undo::memory(pair).await?,
        SizePhase::Memory => requests::memory(pair).await?,
    };
    Ok(vec![cost])
}
