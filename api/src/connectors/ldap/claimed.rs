//! Turns the text of a provider's claim into the value that a directory stores.
//!
//! Active Directory stores GUIDs and SIDs as bytes, which providers send as text or in base64.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use uuid::Uuid;

use crate::limits;

pub(super) enum ClaimedValue {
    Text(String),
    Binary(Vec<u8>),
}

impl ClaimedValue {
    /// Returns `None` if no entry can have this value.
    pub(super) fn parse(attribute: &str, text: &str) -> Option<Self> {
        if !(1..=limits::NAME_BYTES).contains(&text.len()) {
            return None;
        }
        let bytes = match attribute.to_ascii_lowercase().as_str() {
            "objectguid" | "ms-ds-consistencyguid" => guid(text),
            "objectsid" => sid(text),
            _ => return Some(Self::Text(text.to_owned())),
        };
        bytes.or_else(|| STANDARD.decode(text).ok()).map(Self::Binary)
    }

    pub(super) fn bytes(&self) -> &[u8] {
        match self {
            Self::Text(text) => text.as_bytes(),
            Self::Binary(bytes) => bytes,
        }
    }

    /// Servers also ignore spaces, accents and more, by which one person could pass for another.
    pub(super) fn matches(&self, stored: &[u8]) -> bool {
        match self {
            Self::Text(text) => text.as_bytes().eq_ignore_ascii_case(stored),
            Self::Binary(bytes) => bytes.as_slice() == stored,
        }
    }
}

fn guid(text: &str) -> Option<Vec<u8>> {
    Some(Uuid::try_parse(text).ok()?.to_bytes_le().to_vec())
}

/// Parses a SID such as `S-1-5-21-7-8-9-1104`. Those of all accounts have the authority 5.
fn sid(text: &str) -> Option<Vec<u8>> {
    let parts: Vec<&str> = text.strip_prefix("S-1-5-")?.split('-').collect();
    let mut bytes = vec![1, u8::try_from(parts.len()).ok()?, 0, 0, 0, 0, 0, 5];
    for part in parts {
        bytes.extend(part.parse::<u32>().ok()?.to_le_bytes());
    }
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::{ProptestConfig, proptest};
    use proptest::test_runner::RngSeed;

    use super::ClaimedValue;

    #[test]
    fn ids_are_read_as_windows_stores_them() {
        let guid = [4, 3, 2, 1, 6, 5, 8, 7, 9, 10, 11, 12, 13, 14, 15, 16];
        let sid = [1, 2, 0, 0, 0, 0, 0, 5, 32, 0, 0, 0, 32, 2, 0, 0];
        for (attribute, text, stored) in [
            ("objectGUID", "01020304-0506-0708-090A-0b0c0d0e0f10", guid),
            ("mS-DS-ConsistencyGuid", "BAMCAQYFCAcJCgsMDQ4PEA==", guid),
            ("objectSid", "S-1-5-32-544", sid),
        ] {
            assert!(ClaimedValue::parse(attribute, text).unwrap().matches(&stored), "{text}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn a_sid_is_read_exactly_or_not_at_all(text in "S-1-5(-([1-9][0-9]{0,10}|é)?){0,3}") {
            if let Some(value) = ClaimedValue::parse("objectSid", &text) {
                let (parts, _) = value.bytes()[8..].as_chunks::<4>();
                let parts = parts.iter().map(|it| u32::from_le_bytes(*it).to_string());
                assert_eq!(format!("S-1-5-{}", parts.collect::<Vec<_>>().join("-")), text);
            }
        }
    }
}
