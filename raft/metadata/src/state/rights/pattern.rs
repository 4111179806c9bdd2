//! The patterns of security policies. This is the only file that names the regular expression
//! engine, whose matching takes time linear in the text.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};

pub(super) use regex::escape;
use regex::{Regex, RegexBuilder};

use crate::state::limits;
use crate::state::policy_groups::{InvalidRule, at_most};

/// A compiled pattern. The forms that the default rules use need no regular expression.
#[derive(Debug)]
pub(super) enum Pattern {
    Exact(String),
    Prefix { prefix: String, length_min: usize },
    Expression(Regex),
}

impl Pattern {
    /// Compiles literal text with regular expressions between `<` and `>`. It matches whole texts.
    pub(super) fn template(template: &str) -> Result<Self, InvalidRule> {
        at_most(template.len(), limits::PATTERN_BYTES_MAX, "bytes in a pattern")?;
        let Some((start, rest)) = template.split_once('<') else {
            return Ok(Self::Exact(template.to_owned()));
        };
        if matches!(rest, ".*>" | ".+>") {
            let length_min = start.len() + usize::from(rest == ".+>");
            return Ok(Self::Prefix { prefix: start.to_owned(), length_min });
        }
        let mut expression = escape(start);
        for part in rest.split('<') {
            let (inside, after) = part
                .split_once('>')
                .ok_or_else(|| InvalidRule::new(format!("{template:?} lacks a closing >")))?;
            expression += &format!("(?:{inside}){}", escape(after));
        }
        Self::search(&whole(&expression))
    }

    /// Compiles a regular expression that may match anywhere in a text.
    pub(super) fn search(expression: &str) -> Result<Self, InvalidRule> {
        at_most(expression.len(), limits::PATTERN_BYTES_MAX, "bytes in a pattern")?;
        // Let `.` match line breaks, or a name that contains one would escape a rule with `.*`.
        RegexBuilder::new(expression)
            .dot_matches_new_line(true)
            .size_limit(limits::PATTERN_COMPILED_BYTES_MAX)
            .build()
            .map(Self::Expression)
            .map_err(|error| InvalidRule::new(format!("the pattern is invalid: {error}")))
    }

    /// Compiles like [`Pattern::search`], but only once for each expression.
    pub(super) fn cached(expression: &str) -> Result<Arc<Self>, InvalidRule> {
        static COMPILED: RwLock<BTreeMap<String, Arc<Pattern>>> = RwLock::new(BTreeMap::new());
        if let Some(known) = COMPILED.read().unwrap_or_else(PoisonError::into_inner).get(expression)
        {
            return Ok(Arc::clone(known));
        }
        let pattern = Arc::new(Self::search(expression)?);
        let mut compiled = COMPILED.write().unwrap_or_else(PoisonError::into_inner);
        if compiled.len() >= limits::PATTERNS_CACHED {
            compiled.clear();
        }
        compiled.insert(expression.to_owned(), Arc::clone(&pattern));
        Ok(pattern)
    }

    pub(super) fn anything() -> Self {
        Self::Prefix { prefix: String::new(), length_min: 0 }
    }

    /// Returns the first byte of all matching texts that are not empty, if it is known.
    pub(super) fn initial(&self) -> Option<u8> {
        match self {
            Self::Exact(start) | Self::Prefix { prefix: start, .. } => start.bytes().next(),
            Self::Expression(_) => None,
        }
    }

    /// Returns false if a template matches no text that begins with `start`.
    pub(super) fn may_match_below(&self, start: &str) -> bool {
        let agree = |one: &str, other: &str| one.starts_with(other) || other.starts_with(one);
        match self {
            Self::Exact(exact) => exact.starts_with(start),
            Self::Prefix { prefix, .. } => agree(prefix, start),
            // The literal beginning stands between the anchoring group and the next one.
            Self::Expression(expression) => {
                agree(expression.as_str().split("(?:").nth(1).unwrap_or_default(), &escape(start))
            }
        }
    }

    pub(super) fn matches(&self, text: &str) -> bool {
        match self {
            Self::Exact(exact) => exact == text,
            // `folder/<.*>` includes the folder, whose resource has no trailing slash.
            Self::Prefix { prefix, length_min } if text.len() + 1 == *length_min => {
                prefix.strip_suffix('/') == Some(text)
            }
            Self::Prefix { prefix, length_min } => {
                text.len() >= *length_min && text.starts_with(prefix.as_str())
            }
            Self::Expression(expression) => expression.is_match(text),
        }
    }
}

/// Anchors an expression, so that it matches only whole texts.
pub(super) fn whole(expression: &str) -> String {
    format!("^(?:{expression})$")
}
