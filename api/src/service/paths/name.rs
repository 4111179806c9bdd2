//! Applies the [rule for names](skep_metadata::state::name) to what clients send.
//!
//! The rule does not ask whether Windows can open a name, because that would only stop the users of
//! other systems.

use skep_metadata::state::name::{composed, fault, fault_of_new, folded_login};
use skep_ports::error_code::{ErrorCode, Failure};

/// Validates a name in a path. It keeps its bytes, because only the tree knows whether it refers to
/// an entry of the first format.
pub(crate) fn name_of(text: &str) -> Result<String, Failure> {
    refuse(fault(text)).map(|()| text.to_owned())
}

/// Validates a new name that is stored verbatim, and so must already be in NFC.
pub(crate) fn check_name(text: &str) -> Result<(), Failure> {
    refuse(fault_of_new(text))?;
    refuse((composed(text) != text).then_some("a name must be in Unicode's composed form (NFC)"))
}

/// Returns a new user's login in lower case, because people assume that case does not matter. It
/// cannot contain a colon, which is the separator in `Basic` credentials.
pub(crate) fn login_of(text: &str) -> Result<String, Failure> {
    let login = folded_login(text);
    check_name(&login).map_err(|failure| failure.at("the login"))?;
    let reserved = "the audit log uses the login operator for the command line";
    refuse((login == "operator").then_some(reserved))?;
    let ambiguous = "a login cannot contain a colon, or start or end with a space";
    refuse((login.contains(':') || login.trim() != login).then_some(ambiguous))?;
    Ok(login)
}

fn refuse(why: Option<&str>) -> Result<(), Failure> {
    why.map_or(Ok(()), |why| Err(Failure::new(ErrorCode::NameInvalid, why)))
}

#[cfg(test)]
mod tests {
    use super::{check_name, login_of, name_of};

    #[test]
    fn some_names_can_be_looked_up_but_not_stored_verbatim() {
        for old in ["a\u{1}b", "a\n", "a\u{7f}", "e\u{301}"] {
            assert!(name_of(old).is_ok() && check_name(old).is_err(), "{old:?}");
        }
        for good in [".hidden", " a ", "Acme Inc.", "...", "CON", "a\\b", &"名".repeat(255)] {
            assert!(check_name(good).is_ok(), "{good:?}");
        }
        assert!(name_of(&"名".repeat(256)).is_err());
    }

    #[test]
    fn logins_fit_paths_and_basic_credentials_and_are_in_lower_case() {
        assert_eq!(login_of("E\u{301}va@Example.org").as_deref(), Ok("\u{e9}va@example.org"));
        for bad in ["", "..", "a/b", "a:b", "a\nb", "alice ", " alice", "Operator"] {
            assert!(login_of(bad).is_err(), "{bad:?}");
        }
    }
}
