//! JSON in which no member is repeated. `serde_json::Value` would keep only the last, and so could
//! drop a denial or a condition.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};

#[derive(Deserialize)]
#[serde(untagged, expecting = "a member is repeated")]
pub(super) enum Json {
    Text(String),
    List(Vec<Json>),
    Object(Members),
    Flag(#[expect(dead_code, reason = "only refused conditions have one")] bool),
    Number(#[expect(dead_code, reason = "only refused conditions have one")] f64),
    Null,
}

impl Json {
    /// Returns the items of a list. A policy may leave out the brackets around a single one.
    pub(super) fn items(self) -> Vec<Self> {
        if let Self::List(items) = self { items } else { vec![self] }
    }
}

#[derive(Default)]
pub(super) struct Members(pub(super) BTreeMap<String, Json>);

impl<'de> Deserialize<'de> for Members {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self::default())
    }
}

impl<'de> Visitor<'de> for Members {
    type Value = Self;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Self, A::Error> {
        while let Some((name, value)) = map.next_entry::<String, Json>()? {
            if self.0.insert(name, value).is_some() {
                return Err(A::Error::custom("a member is repeated"));
            }
        }
        Ok(self)
    }
}
