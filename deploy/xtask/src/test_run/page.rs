//! The steps that build and test the web page. They are skipped if Node or Chromium is missing and
//! cannot be installed.

use super::counts::TestResults;
use super::{StepStatus, deployment_tools, steps};
use crate::cli::TestOptions;
use crate::fault::Fault;
use crate::packages;
use crate::web::Npm;

/// A step that needs Node.
#[derive(Clone, Copy, Debug)]
pub(crate) enum PageStep {
    /// Builds the page and checks its sizes.
    Build,
    /// Checks the page's types, and lints it.
    Lint,
    /// Runs Playwright against the binary that an earlier step has built.
    Browser,
}

pub(super) fn run(
    step: PageStep,
    options: &TestOptions,
    results: &mut TestResults,
) -> Result<StepStatus, Fault> {
    let Some(npm) = Npm::find()? else { return Ok(skip("Node and npm are missing", results)) };
    match step {
        PageStep::Build => npm.build().map(|()| StepStatus::Passed),
        PageStep::Lint => {
            npm.run(&["run", "check"])?;
            npm.run(&["run", "lint"])?;
            Ok(StepStatus::Passed)
        }
        PageStep::Browser => {
            let Some(chromium) = packages::chromium() else {
                return Ok(skip("Chromium is missing", results));
            };
            let mut command = npm.command(&["run", "e2e"]);
            command.env("SKEP_CHROMIUM", chromium);
            command.env("SKEP_TOOLS_PATH", deployment_tools::search_path()?);
            steps::count_tests(command, options, results).map(StepStatus::of)
        }
    }
}

fn skip(why: &str, results: &mut TestResults) -> StepStatus {
    results.counts.skipped += 1;
    StepStatus::Skipped(why.to_owned())
}
