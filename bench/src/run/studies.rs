//! Runs the study that `--scale`, `--counts` or `--rivals` asks for.

use std::process::ExitCode;

use super::{list, supervised};
use crate::cli::RunOptions;
use crate::fault::Fault;
use crate::{counts, rivals, scale};

pub(super) fn run(options: &RunOptions) -> Result<ExitCode, Fault> {
    let all = match options.rivals {
        Some(_) => rivals::row_names(),
        None if options.counts => counts::row_names(),
        None => scale::row_names(),
    };
    let rows = selected(all, options.rows.as_deref())?;
    if options.list {
        return Ok(list(&rows, options));
    }
    let (study, run) = match &options.rivals {
        Some(programs) => supervised(options, rivals::study(options, programs, &rows))?,
        None if options.counts => supervised(options, counts::study(options, &rows))?,
        None => supervised(options, scale::study(options, &rows))?,
    };
    study.publish(&run, options)?;
    Ok(if study.failures.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Returns the rows that a word of the filter names in full or, failing that, in part.
fn selected(all: Vec<String>, filter: Option<&str>) -> Result<Vec<String>, Fault> {
    let Some(filter) = filter else { return Ok(all) };
    let words = || filter.split(',').map(str::trim).filter(|word| !word.is_empty());
    let names = |word: &str, row: &str| {
        if all.iter().any(|other| other == word) { row == word } else { row.contains(word) }
    };
    if let Some(word) = words().find(|word| !all.iter().any(|row| names(word, row))) {
        let known = format!("The rows are {}", all.join(", "));
        return Err(Fault::new(format!("no row matches `{word}`")).advise(known));
    }
    Ok(all.iter().filter(|row| words().any(|word| names(word, row))).cloned().collect())
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_full_name_selects_only_its_row() {
        let selected = |filter| super::selected(crate::scale::row_names(), Some(filter));
        assert_eq!(selected("12n, idle").unwrap(), ["12n", "idle"]);
        assert_eq!(selected("12").unwrap(), ["12n", "3n-to-12n"]);
        assert!(selected("7n").unwrap_err().to_string().contains("3n, 6n"));
    }
}
