//! Derives the steps of a job from its parameters and its position, to show them to people.

use serde::Serialize;
use skep_metadata::wire::meta::v1::{JobRecord, JobState};
use utoipa::ToSchema;

use super::position::JobPosition;
use super::record::{JobKind, RestoreParameters, TransferParameters};

/// The work of a job.
#[derive(Debug, Default)]
pub(crate) struct JobPlan {
    /// The target of a copy or move.
    pub target: String,
    /// The path and the state of each item, in the order in which they are processed.
    pub steps: Vec<(String, StepState)>,
}

/// The state of one item of a job.
#[derive(Clone, Copy, Debug, Serialize, ToSchema)]
pub(crate) enum StepState {
    Queued,
    Running,
    Finished,
    Error,
    /// The job was stopped here. The item may or may not have arrived.
    Interrupted,
    /// The job ended before it reached the item.
    Skipped,
}

/// Returns the plan of a job. It is empty if the record does not have the job's parameters.
pub(crate) fn plan_of(job: &JobRecord) -> JobPlan {
    if JobKind::of(job) == Some(JobKind::Restore) {
        let parameters = RestoreParameters::from_json(&job.parameters_json).ok();
        let step = parameters.map(|parameters| (parameters.node, state_of_current(job)));
        return JobPlan { target: String::new(), steps: step.into_iter().collect() };
    }
    let parameters = TransferParameters::from_json(&job.parameters_json).unwrap_or_default();
    let current = JobPosition::parse(&job.position_json).unwrap_or_default().item;
    let state_of = |item: usize| match item.cmp(&current) {
        std::cmp::Ordering::Less => StepState::Finished,
        std::cmp::Ordering::Equal => state_of_current(job),
        std::cmp::Ordering::Greater if super::has_ended(job) => StepState::Skipped,
        std::cmp::Ordering::Greater => StepState::Queued,
    };
    let steps = parameters.nodes.into_iter().enumerate().map(|(item, node)| (node, state_of(item)));
    JobPlan { target: parameters.target, steps: steps.collect() }
}

fn state_of_current(job: &JobRecord) -> StepState {
    match job.state() {
        JobState::Unspecified | JobState::Queued => StepState::Queued,
        JobState::Running => StepState::Running,
        JobState::Finished => StepState::Finished,
        JobState::Failed => StepState::Error,
        JobState::Cancelled => StepState::Interrupted,
    }
}
