//! A warning of the status: a sentence for people, and a kind for programs.
//!
//! Invariant: only the kind decides what a warning means. Its sentence may quote an outside server.

use std::fmt::{self, Display};

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::WarningKind;

/// A warning. It is sent as its sentence, and the kinds travel in a list of their own, in the same
/// order.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(transparent)]
pub struct Warning {
    /// The kind.
    #[serde(skip)]
    pub kind: WarningKind,
    /// The sentence.
    pub text: String,
}

impl Warning {
    /// Joins received sentences with their kinds. A sentence without one has the unknown kind.
    pub fn join(
        texts: impl IntoIterator<Item = impl Display>,
        kinds: impl IntoIterator<Item = WarningKind>,
    ) -> Vec<Self> {
        let mut kinds = kinds.into_iter();
        let mut kind = || kinds.next().unwrap_or_default();
        texts.into_iter().map(|text| Self { kind: kind(), text: text.to_string() }).collect()
    }

    /// Names the node that has made the finding.
    #[must_use]
    pub fn reported_by(self, node: u64) -> Self {
        Self { text: format!("node {node} reports: {self}"), ..self }
    }
}

impl Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// One or more warnings of the same kind.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct WarningCause {
    /// The name of the kind.
    #[schema(value_type = String)]
    pub kind: WarningKind,
    /// The warnings, without those that merely follow from them.
    pub warnings: Vec<String>,
    /// The operator's next step, if one is known and the warnings do not name it.
    pub next_step: Option<String>,
}
