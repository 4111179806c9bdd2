//! The one rule for the names of entries, in all protocols.
//!
//! Systems encode accents in two ways, and both must lead to one entry. A new name is therefore
//! stored in Unicode's composed form (NFC). The first format stored names as they were sent, so a
//! lookup tries the exact bytes first.
//!
//! The keys of a bucket are the exception: their paths ask for the exact bytes only.
//!
//! At level 1 the gateway composes every name, so the second lookup never happens.

use std::borrow::Cow;

use skep_placement::ids::EntryId;
use unicode_normalization::{UnicodeNormalization, is_nfc};

use crate::keys::{CurrentKey, GoneKey};
use crate::level::Level;
use crate::state::files::path::{self, Located};
use crate::state::rejection::{Stop, refuse};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{CurrentRecord, RejectionCode};

/// A stored name and its record.
pub(crate) type Member<'a> = (Cow<'a, str>, CurrentRecord);

/// The way in which a name that is not composed is found and stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Spelling {
    /// It stands for its composed form, unless an entry has its exact bytes.
    Composed,
    /// It is a name of its own.
    Exact,
}

impl Spelling {
    /// Returns the name that a new entry gets.
    pub(crate) fn of_new(self, name: &str) -> Cow<'_, str> {
        match self {
            Self::Composed => composed(name),
            Self::Exact => Cow::Borrowed(name),
        }
    }
}

/// Returns true if a text is in NFC.
#[must_use]
pub fn is_composed(text: &str) -> bool {
    text.is_ascii() || is_nfc(text)
}

/// Returns a name in NFC.
#[must_use]
pub fn composed(name: &str) -> Cow<'_, str> {
    if is_composed(name) { Cow::Borrowed(name) } else { Cow::Owned(name.nfc().collect()) }
}

/// Returns the form in which a new login is stored: composed, and in lower case.
#[must_use]
pub fn folded_login(login: &str) -> String {
    login.to_lowercase().nfc().collect()
}

/// Returns the reason why no entry can have this name, or `None` if one can.
#[must_use]
pub fn fault(name: &str) -> Option<&'static str> {
    let most = limits::NAME_CHARACTERS_MAX;
    match name {
        "" => Some("a name in the path is empty"),
        "." | ".." => Some("the names . and .. are not allowed"),
        _ if name.len() > most && name.nfc().count() > most => {
            Some("a name has at most 255 characters")
        }
        _ if name.contains('/') => Some("a name cannot contain a slash"),
        _ if name.contains('\0') => Some("a name cannot contain NUL"),
        _ => None,
    }
}

/// Returns the reason why a new entry cannot get this name, or `None` if it can.
#[must_use]
pub fn fault_of_new(name: &str) -> Option<&'static str> {
    let why = "a name cannot contain control characters, such as a line break";
    fault(name).or_else(|| name.contains(char::is_control).then_some(why))
}

/// Finds the current member of a folder that a name refers to.
pub(crate) fn member<'a>(
    state: &dyn ReadState,
    folder: EntryId,
    name: &'a str,
    spelling: Spelling,
) -> Result<Option<Member<'a>>, StateError> {
    find(name, spelling, |name| read::get(state, &CurrentKey::new(folder, name)))
}

/// Looks up the exact name, and then the one that a new entry would get.
pub(crate) fn find(
    name: &str,
    spelling: Spelling,
    get: impl Fn(&str) -> Result<Option<CurrentRecord>, StateError>,
) -> Result<Option<Member<'_>>, StateError> {
    if let Some(current) = get(name)? {
        return Ok(Some((Cow::Borrowed(name), current)));
    }
    let Cow::Owned(other) = spelling.of_new(name) else { return Ok(None) };
    Ok(get(&other)?.map(|current| (Cow::Owned(other), current)))
}

/// Returns the name under which a write to `name` is stored in a folder.
///
/// A name of the first format stays as it is if the folder has it, if a restore brings it back, or
/// if a job copies it into a detached folder.
pub(crate) fn for_write(
    transaction: &Transaction<'_>,
    folder: &Located,
    name: &str,
    spelling: Spelling,
) -> Result<String, Stop> {
    let invalid = |why: String| Err(refuse(RejectionCode::NameInvalid, why));
    if transaction.level() < Level::TWO {
        return path::name_fault(name).map_or_else(|| Ok(name.to_owned()), invalid);
    }
    let fault = fault_of_new(name);
    if (fault.is_none() && is_nfc(name)) || !folder.is_within(EntryId::ROOT) {
        return Ok(name.to_owned());
    }
    if let Some((stored, _)) = member(transaction.state(), folder.entry, name, spelling)? {
        return Ok(stored.into_owned());
    }
    if transaction.get(&GoneKey::new(folder.entry, name))?.is_some() {
        return Ok(name.to_owned());
    }
    fault.map_or_else(|| Ok(spelling.of_new(name).into_owned()), |why| invalid(why.to_owned()))
}

#[cfg(test)]
mod tests {
    #[test]
    fn all_releases_of_a_level_compose_names_alike() {
        assert_eq!(unicode_normalization::UNICODE_VERSION.0, 18, "newer tables need a new level");
    }
}
