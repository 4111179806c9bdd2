//! Finds the fields of a frozen schema that a command uses.

use std::collections::{BTreeMap, BTreeSet};

use prost::Message;
use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};
use skep_metadata::wire::meta::v1::Command;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Field<'a> {
    message: &'a str,
    name: &'a str,
    value_type: &'a str,
    /// True if the field selects a kind of command, or of step in a batch.
    pub(crate) is_kind: bool,
}

/// The fields of each message, by their numbers.
pub(crate) struct Fields<'a>(BTreeMap<&'a str, BTreeMap<u32, Field<'a>>>);

impl<'a> Fields<'a> {
    pub(crate) fn parse(schema: &'a str) -> Self {
        let mut messages: BTreeMap<_, BTreeMap<_, _>> = BTreeMap::new();
        for line in schema.lines() {
            if let [message, number, name, value_type, ..] = line.split(' ').collect::<Vec<_>>()[..]
            {
                let has_kinds = message.ends_with("Command") || message == "BatchStep";
                let is_kind = has_kinds && line.ends_with(" oneof");
                let field = Field { message, name, value_type, is_kind };
                messages.entry(message).or_default().insert(number.parse().unwrap(), field);
            }
        }
        Self(messages)
    }

    pub(crate) fn kinds(&self) -> BTreeSet<Field<'a>> {
        self.0.values().flat_map(BTreeMap::values).filter(|field| field.is_kind).copied().collect()
    }

    pub(crate) fn used_by(&self, command: &Command) -> BTreeSet<Field<'a>> {
        let mut used = BTreeSet::new();
        self.collect("Command", &command.encode_to_vec(), &mut used);
        used
    }

    fn collect(&self, message: &str, mut bytes: &[u8], used: &mut BTreeSet<Field<'a>>) {
        let Some(fields) = self.0.get(message) else { return };
        while !bytes.is_empty() {
            let (number, wire_type) = decode_key(&mut bytes).unwrap();
            let field = fields.get(&number);
            used.extend(field);
            if let (Some(field), WireType::LengthDelimited) = (field, wire_type) {
                let length = usize::try_from(decode_varint(&mut bytes).unwrap()).unwrap();
                self.collect(field.value_type, bytes.split_off(..length).unwrap(), used);
            } else {
                skip_field(wire_type, number, &mut bytes, DecodeContext::default()).unwrap();
            }
        }
    }
}
