//! Refuses a protective field at a place where a call that gives access does not read it. Its
//! sender would believe in a password, an end, a limit or a scope that does not exist.
//!
//! Other unknown fields, and empty ones, stay ignored, because released programs send them.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};

use crate::error_code::{ErrorCode, Failure};

/// The protective fields of all calls. No answer may have one where its own call refuses it.
const PROTECTIVE: [&str; 14] = [
    "Password",
    "CreatePassword",
    "UpdatePassword",
    "PasswordEnabled",
    "PasswordRequired",
    "AccessStart",
    "AccessEnd",
    "ExpiresAt",
    "ExpireDate",
    "AutoRefresh",
    "MaxDownloads",
    "QuotaBytes",
    "RestrictToTargetUsers",
    "Scopes",
];

/// The objects whose keys people choose.
const MAPS: [&str; 3] = ["Attributes", "MetaStore", "TargetUsers"];

/// The protective fields that one call reads.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Protections {
    at_top: &'static [&'static str],
    /// The name of the object that holds the fields `in_card`.
    card: &'static str,
    in_card: &'static [&'static str],
    /// The names that are protective only in this call.
    also_refused: &'static [&'static str],
}

impl Protections {
    pub(crate) const NONE: Self = Self { at_top: &[], card: "", in_card: &[], also_refused: &[] };
    pub(crate) const LINK: Self = Self {
        at_top: &["CreatePassword", "UpdatePassword", "PasswordEnabled"],
        card: "ShareLink",
        in_card: &[
            "PasswordRequired",
            "AccessStart",
            "AccessEnd",
            "MaxDownloads",
            "QuotaBytes",
            "RestrictToTargetUsers",
        ],
        ..Self::NONE
    };
    pub(crate) const APP_LINK: Self = Self { at_top: &["password", "expireDate"], ..Self::NONE };
    pub(crate) const CELL: Self = Self { card: "Room", in_card: &["AccessEnd"], ..Self::NONE };
    pub(crate) const DOCUMENT_TOKEN: Self = Self { also_refused: &["Scope"], ..Self::NONE };
    pub(crate) const TOKEN: Self =
        Self { at_top: &["ExpiresAt", "AutoRefresh", "Scopes"], ..Self::DOCUMENT_TOKEN };
    pub(crate) const USER: Self = Self { at_top: &["Password"], ..Self::NONE };

    /// Checks a JSON body. It builds no tree, which would take many times the body's memory.
    pub(crate) fn check_json(&self, body: &[u8]) -> Result<(), Failure> {
        let scan = FieldScan { call: self, position: FieldPosition::Top };
        let scanned = scan.deserialize(&mut serde_json::Deserializer::from_slice(body));
        scanned.map(drop).map_err(|error| Failure::new(ErrorCode::BadRequest, error.to_string()))
    }

    /// Checks one parameter of a form.
    pub(crate) fn check_parameter(&self, name: &str, value: &str) -> Result<(), Failure> {
        if is_set(value) && self.would_ignore(FieldPosition::Top, name) {
            return Err(Failure::new(ErrorCode::BadRequest, self.refusal(name)));
        }
        Ok(())
    }

    fn would_ignore(&self, position: FieldPosition, name: &str) -> bool {
        let is_read = match position {
            FieldPosition::Top => self.at_top.contains(&name),
            FieldPosition::Card => self.in_card.contains(&name),
            FieldPosition::Map => true,
            FieldPosition::Elsewhere => false,
        };
        !is_read
            && PROTECTIVE.iter().chain(self.also_refused).any(|it| letters(it).eq(letters(name)))
    }

    fn refusal(&self, name: &str) -> String {
        let mut read: Vec<String> = self.at_top.iter().copied().map(str::to_owned).collect();
        read.extend(self.in_card.iter().map(|field| format!("{}.{field}", self.card)));
        let read = if read.is_empty() { "no such field".to_owned() } else { read.join(", ") };
        format!("{name:.64}: it would protect nothing here (this call reads {read}); correct it")
    }
}

/// Returns a name without its case and separators.
fn letters(name: &str) -> impl Iterator<Item = u8> {
    name.bytes().filter(|byte| !b"_- ".contains(byte)).map(|byte| byte.to_ascii_lowercase())
}

/// Returns false for the texts that stand for an absent value. Large numbers are sent as texts.
fn is_set(text: &str) -> bool {
    !matches!(text, "" | "0" | "false")
}

/// The kind of object that a field is in.
#[derive(Clone, Copy)]
enum FieldPosition {
    Top,
    Card,
    Map,
    Elsewhere,
}

/// Checks the fields within a JSON value, and yields true unless that value is empty.
#[derive(Clone, Copy)]
struct FieldScan<'a> {
    call: &'a Protections,
    position: FieldPosition,
}

impl<'de> DeserializeSeed<'de> for FieldScan<'_> {
    type Value = bool;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<bool, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for FieldScan<'_> {
    type Value = bool;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("any JSON")
    }

    fn visit_unit<E: Error>(self) -> Result<bool, E> {
        Ok(false)
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<bool, E> {
        Ok(value)
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<bool, E> {
        Ok(value != 0)
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<bool, E> {
        Ok(value != 0)
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<bool, E> {
        Ok(value != 0.0)
    }

    fn visit_str<E: Error>(self, value: &str) -> Result<bool, E> {
        Ok(is_set(value))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<bool, A::Error> {
        let inner = Self { position: FieldPosition::Elsewhere, ..self };
        let mut has_any = false;
        while let Some(has_value) = items.next_element_seed(inner)? {
            has_any |= has_value;
        }
        Ok(has_any)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<bool, A::Error> {
        let mut has_any = false;
        while let Some(name) = fields.next_key::<String>()? {
            let position = match self.position {
                FieldPosition::Top if name == self.call.card => FieldPosition::Card,
                _ if MAPS.contains(&name.as_str()) => FieldPosition::Map,
                _ => FieldPosition::Elsewhere,
            };
            let has_value = fields.next_value_seed(Self { position, ..self })?;
            if has_value && self.call.would_ignore(self.position, &name) {
                return Err(A::Error::custom(self.call.refusal(&name)));
            }
            has_any |= has_value;
        }
        Ok(has_any)
    }
}
