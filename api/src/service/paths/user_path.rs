//! Paths as users see them: a workspace slug followed by names, without a leading slash. The empty
//! path is the root above all workspaces.

use std::borrow::Cow;
use std::sync::Arc;

use skep_metadata::state::name::is_composed;
use skep_ports::error_code::{ErrorCode, Failure};

use super::name::{check_name, name_of};
use crate::limits;

/// A path whose components are all valid names. It is cheap to clone.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct UserPath {
    names: Arc<[String]>,
    /// The index from which names are taken byte for byte. It is set only if that matters.
    exact_from: Option<u16>,
}

impl std::str::FromStr for UserPath {
    type Err = Failure;

    /// Parses `slug/dir/file`; slashes at both ends are trimmed, empty names in between are
    /// refused.
    fn from_str(text: &str) -> Result<Self, Failure> {
        let trimmed = text.trim_matches('/');
        if trimmed.is_empty() {
            return Ok(Self::default());
        }
        check_size(trimmed.bytes().filter(|byte| *byte == b'/').count() + 1, trimmed.len())?;
        let names: Result<Vec<String>, Failure> = trimmed.split('/').map(name_of).collect();
        Ok(Self::new(names.map_err(|failure| failure.at(&shortened(trimmed)))?.into()))
    }
}

impl std::fmt::Display for UserPath {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.names.join("/"))
    }
}

impl UserPath {
    fn new(names: Arc<[String]>) -> Self {
        Self { names, exact_from: None }
    }

    /// Returns a longer or shorter path, whose names are as exact as in this one.
    fn with_names(&self, names: Arc<[String]>) -> Self {
        match self.exact_from {
            Some(first) => Self::new(names).exact_after(first.into()),
            None => Self::new(names),
        }
    }

    /// Takes the names below the workspace byte for byte, as the keys of a bucket need.
    pub(crate) fn exact(self) -> Self {
        self.exact_after(1)
    }

    /// Takes all but the first `count` names byte for byte.
    pub(crate) fn exact_after(self, count: usize) -> Self {
        let matters = self.names.iter().skip(count).any(|name| !is_composed(name));
        Self { exact_from: u16::try_from(count).ok().filter(|_| matters), ..self }
    }

    /// Returns the number of names at the end that are taken byte for byte.
    pub(crate) fn exact_count(&self) -> usize {
        self.exact_from.map_or(0, |first| self.names.len().saturating_sub(first.into()))
    }

    /// Validates names that have been decoded separately, and returns their path.
    pub(crate) fn of_names<'a>(
        decoded: impl Iterator<Item = Result<Cow<'a, str>, Failure>>,
    ) -> Result<Self, Failure> {
        let (mut names, mut depth, mut bytes) = (Vec::new(), 0, 0);
        for name in decoded {
            let name = name?;
            let name = name_of(&name).map_err(|failure| failure.at(&format!("{name:?}")))?;
            bytes += usize::from(depth > 0) + name.len();
            depth += 1;
            if depth <= limits::PATH_DEPTH {
                names.push(name);
            }
        }
        check_size(depth, bytes).map(|()| Self::new(names.into()))
    }

    /// Returns true if the state machine treats these names alike at every level.
    pub(crate) fn is_plain(&self) -> bool {
        self.names.iter().all(|name| name.len() <= limits::NAME_BYTES && check_name(name).is_ok())
    }

    /// Returns the workspace slug, or `None` for the empty path.
    pub(crate) fn slug(&self) -> Option<&str> {
        self.names.first().map(String::as_str)
    }

    /// The names below the workspace.
    pub(crate) fn below(&self) -> &[String] {
        self.names.get(1..).unwrap_or_default()
    }

    /// The last name.
    pub(crate) fn last(&self) -> Option<&str> {
        self.names.last().map(String::as_str)
    }

    /// Returns the parent path, or `None` for the empty path.
    pub(crate) fn parent(&self) -> Option<Self> {
        let (_, rest) = self.names.split_last()?;
        Some(self.with_names(rest.into()))
    }

    /// Returns the path of the first `length` names.
    pub(crate) fn prefix(&self, length: usize) -> Self {
        self.with_names(self.names.iter().take(length).cloned().collect())
    }

    /// Validates `name` and returns the path of that child.
    pub(crate) fn child(&self, name: &str) -> Result<Self, Failure> {
        let mut names = self.names.to_vec();
        names.push(name_of(name)?);
        Ok(self.with_names(names.into()))
    }

    /// Appends several names, and copies the path only once.
    pub(crate) fn descendant(&self, below: &[String]) -> Result<Self, Failure> {
        let mut names = self.names.to_vec();
        for name in below {
            names.push(name_of(name)?);
        }
        Ok(self.with_names(names.into()))
    }

    /// Returns true if the path is `other` or one of its descendants.
    pub(crate) fn is_within(&self, other: &Self) -> bool {
        self.names.starts_with(&other.names)
    }

    /// Returns all components, including the slug.
    pub(crate) fn names(&self) -> &[String] {
        &self.names
    }
}

fn check_size(depth: usize, bytes: usize) -> Result<(), Failure> {
    let why = if depth > limits::PATH_DEPTH {
        format!("a path has at most {} names", limits::PATH_DEPTH)
    } else if bytes > limits::PATH_BYTES {
        format!("a path has at most {} bytes", limits::PATH_BYTES)
    } else {
        return Ok(());
    };
    Err(Failure::new(ErrorCode::NameInvalid, why))
}

fn shortened(text: &str) -> String {
    text.chars().take(120).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::{ProptestConfig, prop_assert_eq, proptest};

    use super::UserPath;
    use skep_ports::error_code::ErrorCode;

    fn parsed(text: &str) -> UserPath {
        text.parse().expect("a good path")
    }

    #[test]
    fn slashes_at_the_ends_are_trimmed() {
        for text in ["common-files/dir", "/common-files/dir/", "common-files/dir///"] {
            assert_eq!(parsed(text).to_string(), "common-files/dir");
        }
        assert_eq!(parsed("/").slug(), None);
        assert_eq!(parsed("").to_string(), "");
    }

    #[test]
    fn invalid_names_are_refused() {
        for text in [
            "a//b",
            "a/./b",
            "a/..",
            "..",
            "a/\0",
            &format!("a/{}", "x".repeat(256)),
            &"d/".repeat(300),
        ] {
            let failure = text.parse::<UserPath>().expect_err(text);
            assert_eq!(failure.code, ErrorCode::NameInvalid);
        }
        assert!("a/.hidden/x".parse::<UserPath>().is_ok());
    }

    #[test]
    fn parents_children_and_inclusion() {
        let path = parsed("ws/a/b");
        assert_eq!((path.slug(), path.last()), (Some("ws"), Some("b")));
        assert_eq!(path.below(), ["a", "b"]);
        assert_eq!(path.parent(), Some(parsed("ws/a")));
        assert_eq!(path.child("c").expect("a name"), parsed("ws/a/b/c"));
        assert!(path.child("c/d").is_err());
        assert!(
            path.is_within(&parsed("ws/a"))
                && path.is_within(&path)
                && !parsed("ws/ab").is_within(&parsed("ws/a"))
        );
        assert_eq!(parsed("").parent(), None);
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(200))]
        #[test]
        fn paths_round_trip(names in proptest::collection::vec("[^/\0]{1,40}", 0..6)) {
            let text = names.join("/");
            if let Ok(path) = text.parse::<UserPath>() {
                prop_assert_eq!(path.to_string().parse::<UserPath>().expect("printed"), path);
            }
        }
    }
}
