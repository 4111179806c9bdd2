//! Parses and evaluates the conditions of rules. Keys and types have their names from Pydio Cells.
//!
//! Invariant: time is the cluster's, whatever a client says.

use std::net::IpAddr;
use std::ops::Range;
use std::sync::Arc;

use ipnet::IpNet;
use jiff::Timestamp;
use serde_json::{Map, Value};

use super::InvalidRule;
use super::office_hours::OfficeHours;
use crate::state::name::composed;
use crate::state::rights::Facts;
use crate::state::rights::entry_rules::{FILE, FOLDER};
use crate::state::rights::pattern::{self, Pattern};
use crate::wire::meta::v1::{EntryProperty, EntryTest, PolicyCondition, RequestFacts};

/// Each type of condition, the option that holds its argument, and its meaning in words.
const TYPES: [(&str, &str, &str); 10] = [
    ("StringMatchCondition", "matches", "like"),
    ("StringNotMatchCondition", "matches", "like"),
    ("StringEqualCondition", "equals", "equal to"),
    ("BooleanCondition", "value", "equal to"),
    ("CIDRCondition", "cidr", "in"),
    ("GreaterThanCondition", "value", "greater than"),
    ("DateAfterCondition", "matches", "after"),
    ("DateWithinPeriodCondition", "matches", "within"),
    ("WithinPeriodCondition", "matches", "within"),
    ("OfficeHoursCondition", "matches", "within"),
];

/// The key of conditions on cookies.
pub(super) const COOKIES: &str = "CookiesString";

/// A parsed condition.
pub(super) enum Condition {
    /// A condition on the request, which the gateway evaluates.
    Request(RequestTest),
    /// A condition on a file, which the Raft group that stores the file evaluates.
    Entry(EntryTest),
}

#[derive(Debug)]
pub(super) struct RequestTest {
    test: FactTest,
    is_negated: bool,
}

#[derive(Debug)]
enum FactTest {
    Text(fn(&RequestFacts) -> &str, Arc<Pattern>),
    Address(Arc<Pattern>),
    Networks(Vec<IpNet>),
    /// The range is in seconds since the Unix epoch.
    Period(Range<u64>),
    Hours(OfficeHours),
}

impl RequestTest {
    /// Tests the request as if it came from `address`, which is one of [`Facts::addresses`].
    pub(super) fn holds(&self, facts: &Facts, address: &str) -> bool {
        let seconds = facts.now_micros / 1_000_000;
        let passes = match &self.test {
            FactTest::Text(fact, pattern) => pattern.matches(fact(&facts.request)),
            FactTest::Address(pattern) => pattern.matches(address),
            FactTest::Networks(networks) => address.parse::<IpAddr>().is_ok_and(|address| {
                networks.iter().any(|network| network.contains(&address.to_canonical()))
            }),
            FactTest::Period(period) => period.contains(&seconds),
            FactTest::Hours(hours) => hours.contains(seconds),
        };
        passes != self.is_negated
    }

    pub(super) fn is_on_time(&self) -> bool {
        matches!(self.test, FactTest::Period(_) | FactTest::Hours(_))
    }
}

impl Condition {
    pub(super) fn parse(condition: &PolicyCondition) -> Result<Self, InvalidRule> {
        let given = Arguments::of(condition)?;
        if let Some(property) = condition.key.strip_prefix("NodeMeta") {
            return entry_test(property, &given).map(Self::Entry);
        }
        let test = match (condition.key.as_str(), given.kind) {
            ("ServerTime" | "ClientTime", "OfficeHoursCondition") => {
                FactTest::Hours(OfficeHours::parse(&given.value, given.zone.as_deref())?)
            }
            ("ServerTime" | "ClientTime", _) => FactTest::Period(given.period()?),
            ("RemoteAddress", "CIDRCondition") => FactTest::Networks(given.networks()?),
            // Match the whole address: a substring search would find `::1` in `2001:db8::1`.
            ("RemoteAddress", _) => {
                FactTest::Address(Pattern::cached(&pattern::whole(&given.expression()?))?)
            }
            // The path is composed, so no other spelling would match.
            (key @ "RequestURI", _) => {
                FactTest::Text(fact_named(key)?, Pattern::cached(&composed(&given.expression()?))?)
            }
            (key, _) => FactTest::Text(fact_named(key)?, Pattern::cached(&given.expression()?)?),
        };
        Ok(Self::Request(RequestTest { test, is_negated: given.is_negated }))
    }
}

/// Describes a condition, as in "RemoteAddress is not in 10.0.0.0/8".
pub(super) fn in_words(condition: &PolicyCondition) -> String {
    let Ok(given) = Arguments::of(condition) else { return "a condition is invalid".to_owned() };
    let not = if given.is_negated { "not " } else { "" };
    format!("{} is {not}{} {}", condition.key, given.meaning, given.value)
}

fn fact_named(key: &str) -> Result<fn(&RequestFacts) -> &str, InvalidRule> {
    let fact: fn(&RequestFacts) -> &str = match key {
        "RequestMethod" => |request| &request.method,
        "RequestURI" => |request| &request.path,
        "HttpProtocol" => |request| &request.protocol,
        "UserAgent" => |request| &request.user_agent,
        "ContentType" => |request| &request.content_type,
        COOKIES => |request| &request.cookies,
        "RequestHost" => |request| &request.host,
        "RequestHostname" => |request| name_and_port(&request.host).0,
        "RequestPort" => |request| name_and_port(&request.host).1,
        _ => return Err(unknown_key()),
    };
    Ok(fact)
}

fn name_and_port(host: &str) -> (&str, &str) {
    host.rsplit_once(':').filter(|(_, port)| !port.ends_with(']')).unwrap_or((host, ""))
}

fn unknown_key() -> InvalidRule {
    InvalidRule::new("no condition has this key")
}

fn entry_test(key: &str, given: &Arguments<'_>) -> Result<EntryTest, InvalidRule> {
    let namespace = key.strip_prefix(':').unwrap_or_default();
    let (property, pattern, range) = match key {
        "Name" => (EntryProperty::Name, given.expression()?, 0..0),
        "Path" => (EntryProperty::Path, given.expression()?, 0..0),
        "Type" => (EntryProperty::Kind, format!("(?i){}", given.expression()?), 0..0),
        "Extension" => (EntryProperty::Extension, format!("(?i){}", given.expression()?), 0..0),
        "Size" if given.kind == "GreaterThanCondition" => {
            let bytes: u64 = given.value.parse().map_err(|_other| given.is_not("a size"))?;
            (EntryProperty::Size, String::new(), bytes.saturating_add(1)..u64::MAX)
        }
        "Size" => (EntryProperty::Size, given.expression()?, 0..0),
        "MTime" => (EntryProperty::Mtime, String::new(), given.period()?),
        _ if namespace.is_empty() => return Err(unknown_key()),
        _ => (EntryProperty::Note, given.expression()?, 0..0),
    };
    let compiled = Pattern::cached(&pattern)?;
    if property == EntryProperty::Kind && !compiled.matches(FILE) && !compiled.matches(FOLDER) {
        return Err(given.is_not("LEAF or COLLECTION"));
    }
    Ok(EntryTest {
        property: property.into(),
        namespace: namespace.to_owned(),
        negated: given.is_negated,
        pattern,
        from: range.start,
        until: range.end,
        composes: false,
    })
}

/// The type and the options of a condition.
struct Arguments<'a> {
    kind: &'a str,
    meaning: &'static str,
    value: String,
    zone: Option<String>,
    is_negated: bool,
}

impl<'a> Arguments<'a> {
    fn of(condition: &'a PolicyCondition) -> Result<Self, InvalidRule> {
        let kind = condition.r#type.as_str();
        let (_, option, meaning) = TYPES
            .into_iter()
            .find(|(name, ..)| *name == kind)
            .ok_or_else(|| InvalidRule::new(format!("{kind:?} is not a type of condition")))?;
        let options: Map<String, Value> = serde_json::from_str(&condition.options_json)
            .map_err(|_other| InvalidRule::new("the options must be a JSON object"))?;
        let (mut value, mut zone) = (None, None);
        let mut is_negated = kind == "StringNotMatchCondition";
        for (name, given) in options {
            match (name.as_str(), given) {
                ("not", Value::Bool(not)) => is_negated ^= not,
                ("zone", Value::String(text)) if kind == "OfficeHoursCondition" => {
                    zone = Some(text);
                }
                (_, Value::String(text)) if name == option => value = Some(text),
                (_, plain @ (Value::Bool(_) | Value::Number(_))) if name == option => {
                    value = Some(plain.to_string());
                }
                (_, _) => {
                    let why = format!("the option {name:?} is unknown, or has the wrong type");
                    return Err(InvalidRule::new(why));
                }
            }
        }
        let value =
            value.ok_or_else(|| InvalidRule::new(format!("the option {option:?} is missing")))?;
        Ok(Self { kind, meaning, value, zone, is_negated })
    }

    /// Converts a condition on a text to a regular expression, which is never empty.
    fn expression(&self) -> Result<String, InvalidRule> {
        match (self.kind, self.value.as_str()) {
            ("StringMatchCondition" | "StringNotMatchCondition", "") => {
                Err(self.is_not("a pattern"))
            }
            ("StringMatchCondition" | "StringNotMatchCondition", text) => Ok(text.to_owned()),
            ("StringEqualCondition", text) => Ok(pattern::whole(&pattern::escape(text))),
            ("BooleanCondition", "true") => Ok(pattern::whole("true")),
            // A checkbox that was never set has no value, which counts as false.
            ("BooleanCondition", "false") => Ok(pattern::whole("false|")),
            ("BooleanCondition", _) => Err(self.is_not("true or false")),
            _ => Err(self.does_not_fit()),
        }
    }

    fn networks(&self) -> Result<Vec<IpNet>, InvalidRule> {
        let networks: Result<_, _> = self.value.split(',').map(|net| net.trim().parse()).collect();
        networks.map_err(|_malformed| self.is_not("a network such as 10.0.0.0/8"))
    }

    fn period(&self) -> Result<Range<u64>, InvalidRule> {
        match self.kind {
            "DateAfterCondition" => seconds_of(&self.value)
                .map(|start| start..u64::MAX)
                .ok_or_else(|| self.is_not("a time such as 2030-01-31T18:00+0100")),
            "DateWithinPeriodCondition" | "WithinPeriodCondition" => self
                .value
                .split_once('/')
                .and_then(|(start, end)| Some(seconds_of(start)?..seconds_of(end)?))
                .filter(|period| !period.is_empty())
                .ok_or_else(|| self.is_not("a start and a later end, with a slash between them")),
            _ => Err(self.does_not_fit()),
        }
    }

    fn is_not(&self, expected: &str) -> InvalidRule {
        InvalidRule::new(format!("{:?} is not {expected}", self.value))
    }

    fn does_not_fit(&self) -> InvalidRule {
        InvalidRule::new(format!("a {} does not fit this key", self.kind))
    }
}

fn seconds_of(text: &str) -> Option<u64> {
    let time = Timestamp::strptime("%Y-%m-%dT%H:%M%z", text).or_else(|_other| text.parse());
    u64::try_from(time.ok()?.as_second()).ok()
}
