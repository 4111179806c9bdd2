//! A study compares whole clusters instead of running rows, and has a results page of its own.

pub(crate) mod comparison;
mod plot;

use std::fs;
use std::path::Path;

use comfy_table::CellAlignment;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

pub(crate) use plot::RatioPlot;

use crate::cli::RunOptions;
use crate::fault::Fault;
use crate::output;
use crate::results::Results;

/// The findings of a study.
#[derive(Debug)]
pub(crate) struct Study {
    /// The heading of the page, and the name of its files.
    pub(crate) name: &'static str,
    pub(crate) tables: Vec<StudyTable>,
    pub(crate) plot: RatioPlot,
    /// The measurements from which the tables follow.
    pub(crate) figures: Value,
    /// The rows that could not be measured, each with the reason.
    pub(crate) failures: Vec<String>,
}

/// A table with an explanation.
#[derive(Debug, Serialize)]
pub(crate) struct StudyTable {
    pub(crate) title: &'static str,
    pub(crate) legend: &'static str,
    pub(crate) header: Vec<&'static str>,
    pub(crate) lines: Vec<Vec<String>>,
}

impl StudyTable {
    /// Renders the table as Markdown that also reads well in a terminal.
    fn markdown(&self) -> String {
        let mut table = comfy_table::Table::new();
        table.load_style(comfy_table::presets::ASCII_MARKDOWN).set_header(&self.header);
        table.add_rows(&self.lines);
        for column in table.column_iter_mut().skip(1) {
            column.set_cell_alignment(CellAlignment::Right);
        }
        format!("\n## {}\n\n{}\n\n{table}\n", self.title, self.legend)
    }
}

/// Returns the word for the outcome of an aim.
pub(crate) fn verdict(is_met: bool) -> &'static str {
    if is_met { "met" } else { "MISSED" }
}

struct StudyTexts {
    heading: String,
    tables: String,
    record: String,
}

impl Study {
    /// Prints the findings, and stores them if the options name a folder.
    pub(crate) fn publish(&self, run: &Results, options: &RunOptions) -> Result<(), Fault> {
        let StudyTexts { heading, tables, record } = self.texts(run);
        output::line(&if options.json { record } else { heading + &tables });
        self.store(run, options)
    }

    /// Returns the figures that an earlier run has stored.
    pub(crate) fn stored_figures<T: DeserializeOwned>(
        name: &str,
        options: &RunOptions,
    ) -> Option<T> {
        let path = options.results.as_ref()?.join(format!("results/{}.json", name.to_lowercase()));
        let record: Value = serde_json::from_slice(&fs::read(path).ok()?).ok()?;
        T::deserialize(&record["figures"]).ok()
    }

    fn texts(&self, run: &Results) -> StudyTexts {
        let Results { commit, date, machine, rounds, .. } = run;
        let heading = format!(
            "# {}\n\nCommit {commit}, {date}, {rounds} rounds.\n{}.\n",
            self.name,
            machine.line()
        );
        let filled = self.tables.iter().filter(|table| !table.lines.is_empty());
        let failed = self.failures.iter().map(|why| format!("\nFAILED {why}\n"));
        let tables: String = filled.map(StudyTable::markdown).chain(failed).collect();
        let record = json!({
            "commit": commit, "date": date, "machine": machine, "figures": self.figures,
            "failures": self.failures,
        });
        StudyTexts { heading, tables, record: format!("{record:#}\n") }
    }

    /// Stores the findings if the options name a folder.
    pub(crate) fn store(&self, run: &Results, options: &RunOptions) -> Result<(), Fault> {
        let Some(folder) = &options.results else { return Ok(()) };
        let StudyTexts { heading, tables, record } = self.texts(run);
        let word = self.name.to_lowercase();
        let mut page = format!("{heading}\n[The method](README.md#{word}).\n");
        if !self.plot.groups.is_empty() {
            page += &format!("\n![{}](results/{word}.svg)\n", self.plot.title);
            store(&folder.join("results"), &format!("{word}.svg"), &self.plot.svg())?;
        }
        store(folder, &format!("{}.md", word.to_uppercase()), &(page + &tables))?;
        store(&folder.join("results"), &format!("{word}.json"), &record)
    }
}

fn store(folder: &Path, name: &str, text: &str) -> Result<(), Fault> {
    let written = fs::create_dir_all(folder).and_then(|()| fs::write(folder.join(name), text));
    written.map_err(|error| Fault::io("write", folder.join(name).display(), error))
}
