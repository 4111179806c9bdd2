//! The stored form of a request's lock tokens and conditions. A job keeps them in its record and
//! attaches them to its commands, so that the state machine evaluates them when it applies each
//! command.

use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::{EntryPath, Precondition, StateList, StateTest};
use skep_placement::ids::EntryId;

use crate::request::conditions::{RequestConditions, shown, token_of};
use crate::service::id_bytes;

/// Lock tokens, a fencing number and state lists (the conditions of a WebDAV `If` header). This is
/// a stored format, so fields may only be added.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct StoredConditions {
    /// The lock tokens, as URIs.
    tokens: Vec<String>,
    /// The fencing number, or 0.
    fence: u64,
    lists: Vec<StoredStateList>,
    /// True if copied files keep their ETags.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) keeps_version_ids: bool,
    /// True if the item takes on the restrictions that its target path has lately had.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) inherits: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct StoredStateList {
    /// The id that `names` is relative to. `None` for a resource outside the group.
    base: Option<String>,
    names: Vec<String>,
    tests: Vec<StoredStateTest>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct StoredStateTest {
    negated: bool,
    /// The lock token as a URI, or empty.
    token: String,
    etag: String,
}

/// Extracts the `submitted` field from any kind of job parameters.
#[derive(Default, Deserialize)]
#[serde(default)]
struct AnyJobParameters {
    submitted: StoredConditions,
}

impl StoredConditions {
    pub(crate) fn of(conditions: &RequestConditions) -> Self {
        let lists = conditions.lists.iter().map(|list| StoredStateList {
            base: list
                .path
                .as_ref()
                .map(|path| EntryId::try_from(path.base.as_ref()).unwrap_or_default().to_string()),
            names: list.path.as_ref().map(|path| path.names.clone()).unwrap_or_default(),
            tests: list.tests.iter().map(tested).collect(),
        });
        Self {
            tokens: conditions.tokens.iter().map(|token| shown(token)).collect(),
            fence: conditions.fence,
            lists: lists.collect(),
            keeps_version_ids: false,
            inherits: false,
        }
    }

    /// Reads the conditions from a job's parameters. Errors are ignored here, because the job
    /// reports them when it parses its parameters.
    pub(crate) fn in_parameters(parameters_json: &str) -> Self {
        serde_json::from_str::<AnyJobParameters>(parameters_json).unwrap_or_default().submitted
    }

    pub(crate) fn is_nothing(&self) -> bool {
        *self == Self::default()
    }

    /// Returns all conditions, for the command that makes the result visible.
    pub(crate) fn whole(&self) -> RequestConditions {
        let lists = self.lists.iter().map(|list| StateList {
            path: list.base.as_ref().map(|base| {
                EntryPath::new(
                    id_bytes(base.parse::<EntryId>().unwrap_or_default().0),
                    list.names.clone(),
                )
            }),
            tests: list.tests.iter().map(test_of).collect(),
        });
        RequestConditions { lists: lists.collect(), fence: self.fence, ..self.tokens_only() }
    }

    /// Returns only the lock tokens, for staging and cleanup commands.
    pub(crate) fn tokens_only(&self) -> RequestConditions {
        let tokens = self.tokens.iter().filter_map(|token| token_of(token)).map(id_bytes);
        RequestConditions { tokens: tokens.collect(), ..RequestConditions::default() }
    }
}

fn tested(test: &StateTest) -> StoredStateTest {
    let token = if test.lock_token.is_empty() { String::new() } else { shown(&test.lock_token) };
    StoredStateTest { negated: test.negated, token, etag: test.etag.clone() }
}

fn test_of(test: &StoredStateTest) -> StateTest {
    let lock_token = token_of(&test.token).map(id_bytes).unwrap_or_default();
    StateTest { negated: test.negated, lock_token, etag: test.etag.clone() }
}

/// A precondition as stored in a job record. Fields may only be added.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StoredPrecondition {
    must_exist: bool,
    must_not_exist: bool,
    etags_any: Vec<String>,
    etags_none: Vec<String>,
    unmodified_since: u64,
    fence: u64,
}

impl From<Precondition> for StoredPrecondition {
    fn from(condition: Precondition) -> Self {
        let Precondition {
            must_exist,
            must_not_exist,
            etags_any,
            etags_none,
            unmodified_since,
            fence,
            // Only WebDAV requests store preconditions in a job, and WebDAV has no way to set these
            // fields, so they are not stored.
            entry: _,
            within: _,
            notes_unchanged_since: _,
            path_pin: _,
            parents_pin: _,
        } = condition;
        Self { must_exist, must_not_exist, etags_any, etags_none, unmodified_since, fence }
    }
}

impl From<StoredPrecondition> for Precondition {
    fn from(condition: StoredPrecondition) -> Self {
        let StoredPrecondition {
            must_exist,
            must_not_exist,
            etags_any,
            etags_none,
            unmodified_since,
            fence,
        } = condition;
        let rest = Self::default();
        Self { must_exist, must_not_exist, etags_any, etags_none, unmodified_since, fence, ..rest }
    }
}

#[cfg(test)]
mod tests {
    use skep_metadata::wire::meta::v1::{EntryPath, StateList, StateTest};

    use super::StoredConditions;
    use crate::request::conditions::RequestConditions;

    #[test]
    fn conditions_round_trip_through_job_parameters() {
        let path = EntryPath::new(vec![3; 16].into(), vec!["a".to_owned(), "ü".to_owned()]);
        let tests = vec![
            StateTest { negated: true, lock_token: vec![7; 16].into(), etag: String::new() },
            StateTest { etag: "v1".to_owned(), ..StateTest::default() },
            StateTest::default(),
        ];
        let lists = vec![
            StateList { path: Some(path), tests: tests.clone() },
            StateList { path: None, tests },
        ];
        let conditions = RequestConditions { tokens: vec![vec![7; 16].into()], lists, fence: 9 };
        let json = format!(
            "{{\"nodes\":[],\"submitted\":{}}}",
            serde_json::to_string(&StoredConditions::of(&conditions)).expect("plain fields")
        );
        let back = StoredConditions::in_parameters(&json);
        assert_eq!(back.whole(), conditions);
        assert_eq!(
            back.tokens_only(),
            RequestConditions { tokens: conditions.tokens, ..RequestConditions::default() }
        );
        for other in ["", "{}", "{\"nodes\":[\"a\"]}"] {
            assert!(StoredConditions::in_parameters(other).is_nothing(), "{other}");
        }
    }
}
