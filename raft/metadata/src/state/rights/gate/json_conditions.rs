//! The conditions of a resource policy, as in `{"KEY": {"type": "TYPE", "options": {…}}}`. Keys and
//! types are those of security policies on requests.

use serde_json::{Map, Value};

use super::InvalidRule;
use super::condition::{Condition, RequestTest};
use crate::state::limits;
use crate::state::policy_groups::at_most;
use crate::state::rights::Facts;
use crate::wire::meta::v1::PolicyCondition;

/// Parsed conditions, all of which must hold.
#[derive(Debug)]
pub struct JsonConditions(Vec<RequestTest>);

impl JsonConditions {
    /// Parses conditions.
    ///
    /// # Errors
    /// [`InvalidRule`] if they are too long or malformed, or are about files.
    pub fn parse(json: &str) -> Result<Self, InvalidRule> {
        at_most(json.len(), limits::PATTERN_BYTES_MAX, "bytes of conditions")?;
        let all: Map<String, Value> = serde_json::from_str(json)
            .map_err(|_other| InvalidRule::new("the conditions must be a JSON object"))?;
        let parse =
            |(key, given): (&String, &Value)| test_of(key, given).map_err(|why| why.at(key));
        all.iter().map(parse).collect::<Result<_, _>>().map(Self)
    }

    pub(crate) fn hold(&self, facts: &Facts, address: &str) -> bool {
        self.0.iter().all(|test| test.holds(facts, address))
    }
}

fn test_of(key: &str, given: &Value) -> Result<RequestTest, InvalidRule> {
    let (Some(Value::String(kind)), Some(options), Some(2)) =
        (given.get("type"), given.get("options"), given.as_object().map(Map::len))
    else {
        return Err(InvalidRule::new("a condition has the fields type and options"));
    };
    let condition = PolicyCondition {
        key: key.to_owned(),
        r#type: kind.clone(),
        options_json: options.to_string(),
    };
    match Condition::parse(&condition)? {
        Condition::Request(test) => Ok(test),
        Condition::Entry(_) => Err(InvalidRule::new("a resource policy cannot test files")),
    }
}
