//! Runs the study that a flag such as `--scale` asks for.

use std::process::ExitCode;

use futures_util::future::LocalBoxFuture;

use super::{list, supervised};
use crate::cli::RunOptions;
use crate::fault::Fault;
use crate::study::Study;
use crate::{
    ageing, backup, counts, delay, encryption, large, refusals, rivals, scale, scanning, sockets,
    training, versioning, webhooks,
};

/// Measures the named rows of a study.
type Measure = for<'a> fn(&'a RunOptions, &'a [String]) -> LocalBoxFuture<'a, Result<Study, Fault>>;

/// Runs the study that the options ask for, or else the usual rows.
pub(crate) fn run(options: &RunOptions) -> Result<ExitCode, Fault> {
    check_combination(options)?;
    if options.study.train {
        return supervised(options, training::run(options)).map(|_| ExitCode::SUCCESS);
    }
    let Some((all, measure)) = chosen(options) else { return super::run_rows(options) };
    let rows = selected(all, options.rows.as_deref())?;
    if options.list {
        return Ok(list(&rows, options));
    }
    let (study, run) = supervised(options, measure(options, &rows))?;
    study.publish(&run, options)?;
    Ok(if study.failures.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Returns the rows of the study that the options ask for, and the function that measures them.
fn chosen(options: &RunOptions) -> Option<(Vec<String>, Measure)> {
    let flags = &options.study;
    let with_rivals = options.rivals.is_some();
    let studies: [(bool, Vec<String>, Measure); 13] = [
        (flags.ageing, ageing::row_names(), |o, r| Box::pin(ageing::study(o, r))),
        (flags.backup.is_some(), backup::row_names(), |o, r| Box::pin(backup::study(o, r))),
        (flags.counts, counts::row_names(), |o, r| Box::pin(counts::study(o, r))),
        (flags.delay.is_some(), delay::row_names(), |o, r| Box::pin(delay::study(o, r))),
        (flags.encryption, encryption::STUDY.row_names(), |o, r| Box::pin(encryption::study(o, r))),
        (flags.large, large::row_names(), |o, r| Box::pin(large::study(o, r))),
        (flags.refusals, refusals::STUDY.row_names(), |o, r| Box::pin(refusals::study(o, r))),
        (flags.scale, scale::row_names(with_rivals), |o, r| Box::pin(scale::study(o, r))),
        (flags.scanning, scanning::STUDY.row_names(), |o, r| Box::pin(scanning::study(o, r))),
        (flags.sockets, sockets::row_names(), |o, r| Box::pin(sockets::study(o, r))),
        (flags.versioning, versioning::STUDY.row_names(), |o, r| Box::pin(versioning::study(o, r))),
        (flags.webhooks, webhooks::STUDY.row_names(), |o, r| Box::pin(webhooks::study(o, r))),
        (with_rivals && !flags.scale, rivals::row_names(), |o, r| Box::pin(rivals::study(o, r))),
    ];
    studies.into_iter().find_map(|(is_chosen, rows, measure)| is_chosen.then_some((rows, measure)))
}

/// Refuses the options that only some studies take.
fn check_combination(options: &RunOptions) -> Result<(), Fault> {
    let flags = &options.study;
    if options.rivals.is_some() && flags.is_any() && !flags.scale {
        return Err(Fault::new("--rivals can be used with no other study than --scale"));
    }
    let is_study = flags.is_any() || options.rivals.is_some();
    let compares = flags.counts || flags.delay.is_some() || flags.scale;
    if options.before.is_some() && is_study && (!compares || options.rivals.is_some()) {
        return Err(Fault::new(
            "only the usual rows, --counts, --delay and --scale without --rivals compare commits",
        ));
    }
    Ok(())
}

/// Returns the rows that a word of the filter names in full or up to a slash or, failing that, in
/// part.
fn selected(all: Vec<String>, filter: Option<&str>) -> Result<Vec<String>, Fault> {
    let Some(filter) = filter else { return Ok(all) };
    let words = || filter.split(',').map(str::trim).filter(|word| !word.is_empty());
    let names = |word: &str, row: &str| {
        let begins = |row: &str| row == word || row.starts_with(&format!("{word}/"));
        if all.iter().any(|other| begins(other)) { begins(row) } else { row.contains(word) }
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
        let selected = |filter| super::selected(crate::scale::row_names(false), Some(filter));
        assert_eq!(
            selected("3n, idle").unwrap(),
            ["3n/costs", "3n/get/2k/c64", "3n/mixed/2k/c64", "3n/mixed/2k/c256", "idle"]
        );
        assert_eq!(selected("16k").unwrap(), ["12n/mixed/16k/c64"]);
        assert!(selected("7n").unwrap_err().to_string().contains("idle, footprint"));
    }
}
