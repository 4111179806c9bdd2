//! Serializes an id as its text, for the calls between nodes.

use std::fmt::Display;
use std::str::FromStr;

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serializer};

pub(super) fn serialize<T: Display, S: Serializer>(id: &T, to: S) -> Result<S::Ok, S::Error> {
    to.collect_str(id)
}

pub(super) fn deserialize<'de, T: FromStr<Err: Display>, D: Deserializer<'de>>(
    from: D,
) -> Result<T, D::Error> {
    String::deserialize(from)?.parse::<T>().map_err(Error::custom)
}

/// Serializes a list of entry ids in the same way.
pub(super) mod each {
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};
    use skep_placement::ids::EntryId;

    pub(crate) fn serialize<S: Serializer>(ids: &[EntryId], to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(ids.iter().map(EntryId::to_string))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Vec<EntryId>, D::Error> {
        let texts = Vec::<String>::deserialize(from)?;
        texts.iter().map(|text| text.parse::<EntryId>().map_err(Error::custom)).collect()
    }
}
