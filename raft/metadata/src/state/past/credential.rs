//! The credential that the change feed records with each change, and its text for clients.

use std::fmt;

use skep_placement::ids::RecordId;

use crate::wire::meta::v1::{Credential, CredentialKind};

const PASSWORD: &str = "password";

/// The kinds that have an id, with their names.
const NAMES: [(CredentialKind, &str); 4] = [
    (CredentialKind::Token, "token"),
    (CredentialKind::Session, "session"),
    (CredentialKind::Undo, "undo"),
    (CredentialKind::Editor, "editor"),
];

impl Credential {
    /// Returns the credential with this id. That of a password is the default id.
    #[must_use]
    pub fn new(kind: CredentialKind, id: RecordId) -> Self {
        let half = |bytes: Option<&[u8; 8]>| bytes.copied().map_or(0, u64::from_be_bytes);
        Self {
            kind: kind.into(),
            id_high: half(id.0.first_chunk()),
            id_low: half(id.0.last_chunk()),
        }
    }

    /// Returns the id of the token, session or job.
    #[must_use]
    pub fn id(&self) -> RecordId {
        RecordId(((u128::from(self.id_high) << 64) | u128::from(self.id_low)).to_be_bytes())
    }

    /// Parses `password`, or a kind and an id, such as `token:UUID`.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        if text == PASSWORD {
            return Some(Self::new(CredentialKind::Password, RecordId::default()));
        }
        let (name, id) = text.split_once(':')?;
        let (kind, _) = NAMES.into_iter().find(|(_, known)| *known == name)?;
        Some(Self::new(kind, id.parse().ok()?))
    }
}

impl fmt::Display for Credential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match NAMES.into_iter().find(|(kind, _)| *kind == self.kind()) {
            Some((_, name)) => write!(f, "{name}:{}", self.id()),
            None => f.write_str(PASSWORD),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Credential;

    #[test]
    fn credentials_survive_their_text() {
        for text in ["password", "session:00010203-0405-0607-0809-0a0b0c0d0e0f"] {
            assert_eq!(Credential::parse(text).unwrap().to_string(), text);
        }
        for text in ["", "token", "token:7", "key:00010203-0405-0607-0809-0a0b0c0d0e0f"] {
            assert_eq!(Credential::parse(text), None, "{text}");
        }
    }
}
