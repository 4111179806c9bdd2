//! Runs the study that a flag such as `--scale` asks for.

use std::process::ExitCode;
use std::time::Duration;

use super::{list, supervised};
use crate::cli::RunOptions;
use crate::fault::Fault;
use crate::study::Study;
use crate::{
    ageing, backup, counts, delay, encryption, large, rivals, scale, scanning, sockets, training,
    versioning, webhooks,
};

/// Runs the study that the options ask for, or else the usual rows.
pub(crate) fn run(options: &RunOptions) -> Result<ExitCode, Fault> {
    if options.train {
        return train(options);
    }
    if let Some(delay) = options.delay.map(Duration::from_millis) {
        let options = &with_few_rows(options, &delay::row_names());
        return conduct(options, delay::row_names(), async |rows| {
            delay::study(options, delay, rows).await
        });
    }
    if let Some(programs) = &options.backup {
        let options = &with_few_rows(options, &backup::row_names());
        return conduct(options, backup::row_names(), async |rows| {
            backup::study(options, &programs.join("minio"), rows).await
        });
    }
    if options.encryption {
        let options = &with_few_rows(options, &encryption::row_names());
        return conduct(options, encryption::row_names(), async |rows| {
            encryption::study(options, rows).await
        });
    }
    if options.scanning {
        let options = &with_few_rows(options, &scanning::row_names());
        return conduct(options, scanning::row_names(), async |rows| {
            scanning::study(options, rows).await
        });
    }
    if options.versioning {
        let options = &with_few_rows(options, &versioning::row_names());
        return conduct(options, versioning::row_names(), async |rows| {
            versioning::study(options, rows).await
        });
    }
    if options.webhooks {
        let options = &with_few_rows(options, &webhooks::row_names());
        return conduct(options, webhooks::row_names(), async |_| webhooks::study(options).await);
    }
    if options.ageing {
        let options = &with_few_rows(options, &ageing::row_names());
        return conduct(options, ageing::row_names(), async |rows| {
            ageing::study(options, rows).await
        });
    }
    if options.large {
        let options = &with_few_rows(options, &large::row_names());
        return conduct(options, large::row_names(), async |rows| {
            large::study(options, rows).await
        });
    }
    if options.sockets {
        let options = &with_few_rows(options, &sockets::row_names());
        return conduct(options, sockets::row_names(), async |rows| {
            sockets::study(options, rows).await
        });
    }
    if options.scale {
        let all = scale::row_names(options.rivals.is_some());
        return conduct(options, all, async |rows| scale::study(options, rows).await);
    }
    if let Some(programs) = &options.rivals {
        return conduct(options, rivals::row_names(), async |rows| {
            rivals::study(options, programs, rows).await
        });
    }
    if options.counts {
        return conduct(options, counts::row_names(), async |rows| {
            counts::study(options, rows).await
        });
    }
    super::run_rows(options)
}

fn train(options: &RunOptions) -> Result<ExitCode, Fault> {
    let options = &with_few_rows(options, &["training".to_owned()]);
    supervised(options, training::run(options)).map(|_| ExitCode::SUCCESS)
}

/// Names the rows of a study that writes little, so that it needs only the disk space of a few.
fn with_few_rows(options: &RunOptions, all: &[String]) -> RunOptions {
    RunOptions { rows: options.rows.clone().or_else(|| Some(all.join(","))), ..options.clone() }
}

/// Lists the selected rows of a study, or measures and publishes them.
fn conduct(
    options: &RunOptions,
    all: Vec<String>,
    measure: impl AsyncFnOnce(&[String]) -> Result<Study, Fault>,
) -> Result<ExitCode, Fault> {
    let rows = selected(all, options.rows.as_deref())?;
    if options.list {
        return Ok(list(&rows, options));
    }
    let (study, run) = supervised(options, measure(&rows))?;
    study.publish(&run, options)?;
    Ok(if study.failures.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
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
            ["3n/get/2k/c64", "3n/mixed/2k/c64", "3n/indexed-mixed/2k/c64", "idle"]
        );
        assert_eq!(selected("16k").unwrap(), ["12n-2+1/mixed/16k/c64", "12n/mixed/16k/c64"]);
        assert!(selected("7n").unwrap_err().to_string().contains("idle, footprint"));
    }
}
