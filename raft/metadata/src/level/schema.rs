//! Finds the level that a message needs, by comparing it with the frozen schema of each released
//! level. Anything that is added to a `.proto` file therefore needs the newest level by itself.
//!
//! A schema has the lines `MESSAGE NUMBER NAME TYPE [LABEL]` and `ENUM NUMBER NAME`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use prost::Message;
use prost::encoding::{WireType, decode_key, decode_varint};

use super::Level;
use crate::wire::meta::v1::{Command, Query, cluster_command};

/// The schemas of the levels below the newest, in ascending order. These files never change.
static RELEASED: LazyLock<[Schema; Level::NEWEST.0 as usize - 1]> = LazyLock::new(|| {
    [
        include_str!("../../proto/level-1.txt"),
        include_str!("../../proto/level-2.txt"),
        include_str!("../../proto/level-3.txt"),
        include_str!("../../proto/level-4.txt"),
        include_str!("../../proto/level-5.txt"),
    ]
    .map(Schema::parse)
});

impl Command {
    /// Returns the level that the cluster must have before this command may be proposed.
    #[must_use]
    pub fn needed_level(&self) -> Level {
        match self.on_cluster() {
            Some(cluster_command::What::Init(_) | cluster_command::What::RaiseLevel(_)) => {
                Level::ONE
            }
            Some(_) | None => lowest_level("Command", &self.encode_to_vec()),
        }
    }
}

impl Query {
    /// Returns the level that the cluster must have before this query may be sent.
    #[must_use]
    pub fn needed_level(&self) -> Level {
        lowest_level("Query", &self.encode_to_vec())
    }
}

fn lowest_level(message: &'static str, bytes: &[u8]) -> Level {
    let mut levels = (Level::ONE.0..).zip(RELEASED.iter());
    let found = levels.find(|(_, schema)| schema.check(message, bytes).is_some());
    found.map_or(Level::NEWEST, |(level, _)| Level(level))
}

/// The messages and enums of one level.
#[derive(Default)]
struct Schema {
    /// The type of each field, by message and number.
    fields: BTreeMap<(&'static str, u32), &'static str>,
    enums: BTreeMap<&'static str, BTreeSet<u64>>,
}

impl Schema {
    fn parse(text: &'static str) -> Self {
        let mut schema = Self::default();
        for line in text.lines() {
            let mut words = line.split(' ');
            let owner = words.next().unwrap_or_default();
            let number = words.next().and_then(|number| number.parse::<u32>().ok());
            let number = number.expect("each line of a frozen schema has a number");
            let Some(kind) = words.nth(1) else {
                schema.enums.entry(owner).or_default().insert(number.into());
                continue;
            };
            schema.fields.insert((owner, number), kind);
            // An entry of a map is encoded as a message with two fields.
            let pair = kind.strip_prefix("map<").and_then(|rest| rest.strip_suffix('>'));
            if let Some((key, value)) = pair.and_then(|pair| pair.split_once(',')) {
                schema.fields.extend([((kind, 1), key), ((kind, 2), value)]);
            }
        }
        schema
    }

    /// Returns `None` if an encoded value has a field or an enum value that this schema lacks.
    fn check(&self, kind: &'static str, mut bytes: &[u8]) -> Option<()> {
        if kind.starts_with(char::is_lowercase) && !kind.starts_with("map<") {
            return Some(());
        }
        let values = self.enums.get(kind);
        while !bytes.is_empty() {
            if let Some(values) = values {
                values.get(&decode_varint(&mut bytes).ok()?)?;
            } else {
                let (number, value) = take_field(&mut bytes)?;
                self.check(self.fields.get(&(kind, number))?, value)?;
            }
        }
        Some(())
    }
}

/// Removes the first field from an encoded message, and returns its number and its encoded value.
fn take_field<'a>(bytes: &mut &'a [u8]) -> Option<(u32, &'a [u8])> {
    let (number, wire_type) = decode_key(bytes).ok()?;
    let length = match wire_type {
        WireType::Varint => bytes.iter().position(|byte| *byte < 0x80)? + 1,
        WireType::ThirtyTwoBit => 4,
        WireType::SixtyFourBit => 8,
        WireType::LengthDelimited => usize::try_from(decode_varint(bytes).ok()?).ok()?,
        WireType::StartGroup | WireType::EndGroup => return None,
    };
    Some((number, bytes.split_off(..length)?))
}

#[cfg(test)]
mod tests {
    use prost::Message;
    use prost::encoding::uint64;

    use super::{Command, Level, Schema, lowest_level};

    #[test]
    fn a_field_needs_the_first_level_that_has_it() {
        let mut bytes = Command { fence: 1, ..Command::default() }.encode_to_vec();
        assert_eq!(lowest_level("Command", &bytes), Level::ONE);
        bytes.extend(Command { even_if_frozen: true, ..Command::default() }.encode_to_vec());
        assert_eq!(lowest_level("Command", &bytes), Level::TWO);
        let unreleased_field = 9_999;
        uint64::encode(unreleased_field, &1, &mut bytes);
        assert_eq!(lowest_level("Command", &bytes), Level::NEWEST);
    }

    #[test]
    fn additions_are_found_at_any_depth() {
        let schema = Schema::parse(
            "A 1 inner A\nA 2 colours Colour repeated\nA 3 named map<string,A>\nA 4 empty Empty\n\
             A 5 data bytes\nColour 1 RED",
        );
        let cases: [(&str, &[u8], &[u8]); 6] = [
            ("a field", &[0x2a, 2, 0x30, 1], &[0x2a, 0, 0x30, 1]),
            ("a nested field", &[0x0a, 2, 0x2a, 0], &[0x0a, 2, 0x30, 1]),
            ("an enum value", &[0x10, 1], &[0x10, 2]),
            ("a packed enum value", &[0x12, 2, 1, 1], &[0x12, 2, 1, 2]),
            ("a field in a map", &[0x1a, 4, 0x12, 2, 0x10, 1], &[0x1a, 4, 0x12, 2, 0x30, 1]),
            ("the first field of a message", &[0x22, 0], &[0x22, 2, 0x08, 1]),
        ];
        for (case, old, new) in cases {
            assert_eq!(
                (schema.check("A", old), schema.check("A", new)),
                (Some(()), None),
                "{case}"
            );
        }
    }
}
