//! Paths as users see them: a workspace slug followed by names, without a leading slash. The empty
//! path is the root above all workspaces.

use skep_metadata::level::Level;
use skep_metadata::state::name::composed;
use skep_metadata::system_view::SystemView;

use super::name::{check_name, name_of};
use crate::error_code::{ErrorCode, Failure};
use crate::limits;

/// A path whose components are all valid names.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct UserPath {
    names: Vec<String>,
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
        if trimmed.split('/').count() > limits::PATH_DEPTH {
            return Err(Failure::new(
                ErrorCode::NameInvalid,
                format!("a path has at most {} names", limits::PATH_DEPTH),
            ));
        }
        if trimmed.len() > limits::PATH_BYTES {
            let why = format!("a path has at most {} bytes", limits::PATH_BYTES);
            return Err(Failure::new(ErrorCode::NameInvalid, why));
        }
        let names: Result<Vec<String>, Failure> = trimmed.split('/').map(name_of).collect();
        Ok(Self { names: names.map_err(|failure| failure.at(&shortened(trimmed)))? })
    }
}

impl std::fmt::Display for UserPath {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.names.join("/"))
    }
}

impl UserPath {
    /// Returns true if the state machine treats these names alike at every level.
    pub(crate) fn is_plain(&self) -> bool {
        self.names.iter().all(|name| name.len() <= limits::NAME_BYTES && check_name(name).is_ok())
    }

    /// Applies the rule for new names during an upgrade, while the state machine does not.
    pub(crate) fn for_level(self, view: &SystemView) -> Result<Self, Failure> {
        if self.is_plain() || view.level()? >= Level::TWO {
            return Ok(self);
        }
        let path = Self { names: self.names.iter().map(|it| composed(it).into_owned()).collect() };
        path.names.iter().try_for_each(|name| check_name(name))?;
        if !path.is_plain() {
            let why = "a name has at most 255 bytes until the cluster's upgrade is finished";
            return Err(Failure::new(ErrorCode::NameInvalid, why));
        }
        Ok(path)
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
        Some(Self { names: rest.to_vec() })
    }

    /// Returns the path of the first `length` names.
    pub(crate) fn prefix(&self, length: usize) -> Self {
        Self { names: self.names.iter().take(length).cloned().collect() }
    }

    /// Validates `name` and returns the path of that child.
    pub(crate) fn child(&self, name: &str) -> Result<Self, Failure> {
        let mut names = self.names.clone();
        names.push(name_of(name)?);
        Ok(Self { names })
    }

    /// Appends several names, and copies the path only once.
    pub(crate) fn descendant(&self, below: &[String]) -> Result<Self, Failure> {
        let mut names = self.names.clone();
        for name in below {
            names.push(name_of(name)?);
        }
        Ok(Self { names })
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

fn shortened(text: &str) -> String {
    text.chars().take(120).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::{ProptestConfig, prop_assert_eq, proptest};

    use super::UserPath;
    use crate::error_code::ErrorCode;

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
