//! Property tests for reading and writing XML.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::RngSeed;
use s3s::dto::Delete;

use super::request::{SentBucket, SentGrants, SentParts, SentTags, parse_now};
use super::{document, stand_in};
use crate::service::paths::name::check_name;

/// Pieces of keys that mean something to XML or to the stand-ins.
const PIECES: [&str; 24] = [
    "log", "é", "𐀀", " ", "\t", "\n", "\r", "&", "<", ">", "\"", "'", "=", "]]", "&#xFFFF;",
    "&amp;", "<!--", "<Object>", "\u{1}", "\u{7f}", "\t\u{7f}", "FFFF", "\u{fffe}", "\u{ffff}",
];

#[derive(Clone, Copy, Debug)]
enum Spelling {
    Entities,
    Decimal,
    Hexadecimal,
    Cdata,
    AfterComment,
    AfterInstruction,
}

impl Spelling {
    const ALL: [Self; 6] = [
        Self::Entities,
        Self::Decimal,
        Self::Hexadecimal,
        Self::Cdata,
        Self::AfterComment,
        Self::AfterInstruction,
    ];

    fn of(self, text: &str) -> String {
        let escaped = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
        let escaped = escaped.replace('\r', "&#13;");
        let numbers = text.chars().map(u32::from);
        match self {
            Self::Cdata if text != "\r" => format!("<![CDATA[{text}]]>"),
            Self::Entities | Self::Cdata => escaped,
            Self::Decimal => numbers.map(|number| format!("&#{number};")).collect(),
            Self::Hexadecimal => numbers.map(|number| format!("&#x{number:x};")).collect(),
            Self::AfterComment => format!("<!-- <Key>'other</Key> -->{escaped}"),
            Self::AfterInstruction => format!("<?skip \"<Key> ?>{escaped}"),
        }
    }
}

#[derive(Debug)]
struct SpeltKey {
    key: String,
    xml: String,
}

fn spelt_key() -> impl Strategy<Value = SpeltKey> {
    vec((select(&PIECES[..]), select(&Spelling::ALL[..])), 0..8).prop_map(|pieces| SpeltKey {
        key: pieces.iter().map(|(piece, _)| *piece).collect(),
        xml: pieces.iter().map(|(piece, spelling)| spelling.of(piece)).collect(),
    })
}

fn deletion(keys: &[SpeltKey]) -> String {
    let object = |key: &SpeltKey| format!("<Object a='>'><Key>{}</Key></Object>\n", key.xml);
    format!("<?xml version='1.0'?><Delete>{}</Delete>", keys.iter().map(object).collect::<String>())
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..Default::default() })]

    #[test]
    fn a_key_is_read_exactly_however_it_is_spelt(keys in vec(spelt_key(), 1..5)) {
        let read: Delete = parse_now(deletion(&keys).as_bytes()).unwrap();
        let read: Vec<_> = read.objects.iter().map(|object| &object.key).collect();
        prop_assert_eq!(read, keys.iter().map(|spelt| &spelt.key).collect::<Vec<_>>());
    }

    #[test]
    fn a_cut_body_is_refused(keys in vec(spelt_key(), 1..5), end: Index) {
        let body = deletion(&keys).into_bytes();
        prop_assert!(parse_now::<Delete>(&body[..end.index(body.len())]).is_err());
    }

    #[test]
    fn a_damaged_body_is_no_other_message(keys in vec(spelt_key(), 1..5), at: Index, byte: u8) {
        let mut body = deletion(&keys).into_bytes();
        *at.get_mut(&mut body) = byte;
        prop_assert!(parse_now::<SentParts>(&body).ok().is_none_or(|parts| parts.0.is_empty()));
        prop_assert!(parse_now::<SentTags>(&body).is_err());
        prop_assert!(parse_now::<SentBucket>(&body).is_err());
        prop_assert!(parse_now::<SentGrants>(&body).is_err());
    }

    #[test]
    fn an_answer_shows_a_key_exactly_or_as_no_key_at_all(SpeltKey { key, .. } in spelt_key()) {
        let xml = document(|out| out.content("Key", &key));
        let parsed = roxmltree::Document::parse(&xml).unwrap();
        let shown = parsed.root_element().text().unwrap_or_default();
        if key.contains(stand_in::is_forbidden) {
            prop_assert!(stand_in::is_in(shown) && check_name(shown.trim()).is_err());
            prop_assert_eq!(stand_in::decode(shown), stand_in::decode(&key));
        } else {
            prop_assert_eq!(shown, key);
        }
    }
}
