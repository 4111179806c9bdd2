//! The names under which clients know the duties.

use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::Duty;
use utoipa::ToSchema;

/// A part of an administrator's work that a role can carry.
#[derive(Clone, Copy, Debug, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
#[schema(as = skepDuty)]
pub(crate) enum DutyName {
    HelpDesk,
    Auditor,
}

impl DutyName {
    pub(crate) fn of_all(duties: impl IntoIterator<Item = Duty>) -> Vec<Self> {
        let name = |duty| match duty {
            Duty::Unspecified => None,
            Duty::HelpDesk => Some(Self::HelpDesk),
            Duty::Auditor => Some(Self::Auditor),
        };
        duties.into_iter().filter_map(name).collect()
    }
}

impl From<DutyName> for Duty {
    fn from(name: DutyName) -> Self {
        match name {
            DutyName::HelpDesk => Self::HelpDesk,
            DutyName::Auditor => Self::Auditor,
        }
    }
}
