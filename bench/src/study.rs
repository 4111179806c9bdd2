//! A study compares whole clusters instead of running rows. It prints its tables, and records
//! them or their headline in `RESULTS.md`.

pub(crate) mod comparison;
mod plot;

use std::fs;

use comfy_table::CellAlignment;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

pub(crate) use plot::RatioPlot;

use crate::cli::{ROUNDS, RunOptions};
use crate::fault::Fault;
use crate::results::Results;
use crate::{output, results_page};

/// The studies whose tables, plots and figures are stored. Each of the others records one line.
const WITH_SECTION: [&str; 2] = ["Rivals", "Scaling"];

/// The findings of a study.
#[derive(Debug)]
pub(crate) struct Study {
    /// The heading in `README.md` and in the results, and the name of its files.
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
        format!("\n### {}\n\n{}\n\n{table}\n", self.title, self.legend)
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
        let heading = format!("Commit {commit}, {date}, {rounds} rounds.\n{}.\n", machine.line());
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
        let word = self.name.to_lowercase();
        if !WITH_SECTION.contains(&self.name) {
            let study = format!("[{}](README.md#{word})", self.name);
            let cells = [study, self.headline(), run.origin(), command(&word, options)];
            return results_page::store_line(folder, &cells);
        }
        let StudyTexts { heading, tables, record } = self.texts(run);
        let files = folder.join("results");
        let mut section = format!("{heading}\n[The method](README.md#{word}).\n");
        if !self.plot.groups.is_empty() {
            section += &format!("\n![{}](results/{word}.svg)\n", self.plot.title);
            results_page::write(&files, &format!("{word}.svg"), &self.plot.svg())?;
        }
        results_page::store_section(folder, self.name, &(section + &tables))?;
        results_page::write(&files, &format!("{word}.json"), &record)
    }

    /// Returns the range of the ratios, or else the first table's last line, and counts the aims.
    fn headline(&self) -> String {
        let last_line = || {
            let table = self.tables.first()?;
            let cells = table.header.iter().zip(table.lines.last()?);
            let cells: Vec<_> = cells.map(|(name, cell)| format!("{name}: {cell}")).collect();
            Some(format!("{} ({}).", table.title, cells.join("; ")))
        };
        let mut parts = Vec::from_iter(self.plot.range().or_else(last_line));
        let cells = self.tables.iter().flat_map(|table| &table.lines).flatten();
        let count = |is_met| cells.clone().filter(|cell| cell.ends_with(verdict(is_met))).count();
        let aims = count(true) + count(false);
        if aims > 0 {
            parts.push(format!("Aims met: {} of {aims}.", count(true)));
        }
        parts.extend(self.failures.iter().map(|why| format!("FAILED {why}.")));
        parts.join(" ").replace(['\n', '|'], " ")
    }
}

/// Returns the command that repeats the study with this lower-case name.
fn command(word: &str, options: &RunOptions) -> String {
    let flag = if options.study.large { "large" } else { word };
    let values = [
        options.study.delay.map(|millis| format!(" {millis}")),
        options.files.map(|files| format!(" --files {files}")),
        options.people.map(|people| format!(" --people {people}")),
        options.rows.as_ref().map(|rows| format!(" --rows {rows}")),
        (options.rounds != ROUNDS).then(|| format!(" --rounds {}", options.rounds)),
    ];
    format!("`cargo xtask bench --{flag}{}`", values.into_iter().flatten().collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::{RatioPlot, Study, StudyTable};

    #[test]
    fn a_headline_has_the_range_or_the_last_line_and_counts_the_aims() {
        let lines = [["a", "0.5 MISSED"], ["b", "2 met"]].map(|it| it.map(str::to_owned).to_vec());
        let header = vec!["row", "aim"];
        let mut study = Study {
            name: "Name",
            tables: vec![StudyTable { title: "Table", legend: "", header, lines: lines.to_vec() }],
            plot: RatioPlot { title: "Ratio", series: Vec::new(), groups: Vec::new() },
            figures: serde_json::Value::Null,
            failures: Vec::new(),
        };
        assert_eq!(study.headline(), "Table (row: b; aim: 2 met). Aims met: 1 of 2.");
        study.plot.groups = vec![("b".into(), vec![2.0, 0.1]), ("a".into(), vec![f64::NAN, 0.5])];
        study.failures.push("c:\ndied".to_owned());
        let expected =
            "Ratio: from 0.50 for `a` to 2.00 for `b`. Aims met: 1 of 2. FAILED c: died.";
        assert_eq!(study.headline(), expected);
    }
}
