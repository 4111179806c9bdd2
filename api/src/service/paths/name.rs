//! Validates the names of files, folders, workspaces and users, for all front ends.
//!
//! Invariant: no two accepted names differ only in Unicode normalization, and each can be opened on
//! every common operating system.

use unicode_normalization::{UnicodeNormalization, is_nfc};

use crate::error_code::{ErrorCode, Failure};
use crate::limits;

/// Normalizes a name to NFC and validates it. Systems encode accents in two ways, and both must
/// refer to the same entry.
pub(crate) fn name_of(text: &str) -> Result<String, Failure> {
    let name = if is_nfc(text) { text.to_owned() } else { text.nfc().collect() };
    match fault(&name) {
        Some(why) => Err(Failure::new(ErrorCode::NameInvalid, why)),
        None => Ok(name),
    }
}

/// Validates a name that is stored verbatim, and so must already be in NFC.
pub(crate) fn check_name(text: &str) -> Result<(), Failure> {
    let why = fault(text)
        .or_else(|| (!is_nfc(text)).then_some("a name must be in Unicode's composed form (NFC)"));
    why.map_or(Ok(()), |why| Err(Failure::new(ErrorCode::NameInvalid, why)))
}

fn fault(name: &str) -> Option<&'static str> {
    match name {
        "" => Some("a name in the path is empty"),
        "." | ".." => Some("the names . and .. are not allowed"),
        name if name.len() > limits::NAME_BYTES => Some("a name has at most 255 bytes"),
        name if name.contains('/') => Some("a name cannot contain a slash"),
        name if name.contains('\0') => Some("a name cannot contain NUL"),
        name if name.chars().any(char::is_control) => {
            Some("a name cannot contain control characters, such as a line break")
        }
        name if name.ends_with([' ', '.']) => {
            Some("a name cannot end in a space or a dot: Windows could not open it")
        }
        _ => None,
    }
}

/// Validates a new user's login. It must be in lower case, because people assume that case does not
/// matter. It cannot contain a colon, which is the separator in `Basic` credentials.
pub(crate) fn check_login(login: &str) -> Result<(), Failure> {
    check_name(login).map_err(|failure| failure.at("the login"))?;
    let bad = |why: String| Err(Failure::new(ErrorCode::NameInvalid, why));
    let lower: String = login.to_lowercase().nfc().collect();
    if lower != login {
        return bad(format!("a login must be in lower case: {lower}"));
    }
    if login == "operator" {
        return bad("the audit log uses the login operator for the command line".to_owned());
    }
    if login.contains(':')
        || login.starts_with(char::is_whitespace)
        || login.ends_with(char::is_whitespace)
    {
        return bad("a login cannot contain a colon, or start or end with a space".to_owned());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::{check_login, check_name, name_of};

    #[test]
    fn both_forms_of_an_accent_are_one_name() {
        assert_eq!(name_of("e\u{301}.txt").ok().as_deref(), Some("\u{e9}.txt"));
        assert_eq!(name_of("\u{e9}.txt").ok().as_deref(), Some("\u{e9}.txt"));
        assert!(check_name("e\u{301}").is_err() && check_name("\u{e9}").is_ok());
    }

    #[test]
    fn names_that_windows_cannot_open_are_rejected() {
        for bad in ["a\u{1}b", "a\n", "a ", "a.", "...", "a\u{7f}"] {
            assert!(name_of(bad).is_err(), "{bad:?}");
        }
        for good in [".hidden", " a", "a b", "a..b", "\u{1f469}\u{200d}\u{1f4bb}"] {
            assert!(name_of(good).is_ok(), "{good:?}");
        }
    }

    #[test]
    fn logins_fit_paths_and_basic_credentials_and_are_in_lower_case() {
        assert!(
            check_login("alice@example.org").is_ok() && check_login("\u{e9}lo\u{ef}se").is_ok()
        );
        for bad in [
            "",
            "..",
            "a/b",
            "a:b",
            "a\nb",
            "Alice",
            "ALICE",
            "alice ",
            " alice",
            "\u{c9}lo\u{ef}se",
        ] {
            assert!(check_login(bad).is_err(), "{bad:?}");
        }
    }
}
