//! The warnings of a status, grouped by their cause.

use serde::Serialize;
use utoipa::ToSchema;

/// One or more warnings of the same kind.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[non_exhaustive]
pub struct WarningCause {
    /// The warnings, without those that merely follow from them.
    pub warnings: Vec<String>,
    /// The operator's next step, if one is known and the warnings do not name it.
    pub next_step: Option<String>,
}

impl WarningCause {
    /// Groups these warnings.
    #[must_use]
    pub fn new(warnings: &[&str], next_step: Option<&str>) -> Self {
        Self {
            warnings: warnings.iter().copied().map(str::to_owned).collect(),
            next_step: next_step.map(str::to_owned),
        }
    }
}
