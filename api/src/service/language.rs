//! The languages of the pages that outsiders see, and of mails. The English text is the key of its
//! translations.
//!
//! Invariant: the API, the logs and the audit stay in English, because programs read them.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::LazyLock;

use serde::Deserialize;

const ENGLISH: &str = "en";
const SOURCES: &[(&str, &str)] = &[
    (ENGLISH, "{}"),
    ("de", include_str!("language/de.json")),
    ("es", include_str!("language/es.json")),
    ("fr", include_str!("language/fr.json")),
    ("it", include_str!("language/it.json")),
    ("ja", include_str!("language/ja.json")),
    ("nl", include_str!("language/nl.json")),
];

static CATALOGUES: LazyLock<BTreeMap<&str, Catalogue>> = LazyLock::new(|| {
    let parse = |json| serde_json::from_str(json).expect("the tests load every catalogue");
    SOURCES.iter().map(|&(tag, json)| (tag, parse(json))).collect()
});

/// A language that has a catalogue. The default is English.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Language(&'static str);

#[derive(Deserialize)]
struct Catalogue {
    /// The texts of the previews, if the web page has no catalogue of its own for the language.
    readers: Option<serde_json::Value>,
    #[serde(flatten)]
    texts: BTreeMap<String, String>,
}

impl Default for Language {
    fn default() -> Self {
        Self(ENGLISH)
    }
}

impl Language {
    pub(crate) fn tags() -> Vec<&'static str> {
        SOURCES.iter().map(|source| source.0).collect()
    }

    /// Returns the language of a tag such as `fr` or `fr-CA`, or `None` if it has no catalogue.
    pub(crate) fn of(tag: &str) -> Option<Self> {
        let primary = tag.split(['-', '_']).next()?;
        SOURCES.iter().map(|it| Self(it.0)).find(|it| it.0.eq_ignore_ascii_case(primary))
    }

    pub(crate) fn tag(self) -> &'static str {
        self.0
    }

    pub(crate) fn is_english(self) -> bool {
        self.0 == ENGLISH
    }

    /// Translates a text. If the catalogue has no translation, the text stays in English.
    pub(crate) fn text(self, english: &str) -> &str {
        CATALOGUES[self.0].texts.get(english).map_or(english, String::as_str)
    }

    /// Translates a text, and puts values in place of its `{0}`, `{1}` and so on.
    pub(crate) fn fill(self, english: &str, values: &[&dyn Display]) -> String {
        let mut parts = self.text(english).split('{');
        let mut filled = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let (number, rest) = part.split_once('}').unwrap_or(("", part));
            let value = number.parse().ok().and_then(|index: usize| values.get(index));
            filled.extend(value.map(ToString::to_string));
            filled.push_str(rest);
        }
        filled
    }

    /// Translates a finished text, in which one value may have been filled in already. Returns
    /// `None` if the catalogue does not recognise it.
    pub(crate) fn recognise(self, english: &str) -> Option<String> {
        let texts = &CATALOGUES[self.0].texts;
        texts.get(english).cloned().or_else(|| {
            texts.keys().find_map(|key| {
                let (before, after) = key.split_once("{0}").filter(|it| !it.0.is_empty())?;
                Some(self.fill(key, &[&english.strip_prefix(before)?.strip_suffix(after)?]))
            })
        })
    }

    /// Returns the catalogue that a link's page hands to its previews, as JSON.
    pub(crate) fn reader_texts(self) -> Option<String> {
        CATALOGUES[self.0].readers.as_ref().map(ToString::to_string)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::Language;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn a_value_is_never_taken_for_a_placeholder(name in "[{}01a$]{0,8}") {
            let filled = Language::default().fill("{1} and {0}", &[&name, &name]);
            prop_assert_eq!(filled, format!("{name} and {name}"));
        }
    }
}
