//! An entry of a directory, and the ways in which servers mark an account as closed.

use ldap3::SearchEntry;
use skep_metadata::state::name::folded_login;

use super::message::ELEMENT_BYTES;
use crate::auth::time_bounds::DAY_MICROS;

/// The attributes that show whether an account is closed or locked, and its primary group.
pub(super) const STATE_ATTRIBUTES: [&str; 8] = [
    "userAccountControl",
    "accountExpires",
    "lockoutTime",
    "shadowExpire",
    "nsAccountLock",
    "pwdAccountLockedTime",
    "objectSid",
    "primaryGroupID",
];
/// The attributes that change with the password: in Active Directory, OpenLDAP, FreeIPA, and the
/// last two in 389 Directory Server.
pub(super) const PASSWORD_CHANGES: [&str; 5] =
    ["pwdLastSet", "pwdChangedTime", "krbLastPwdChange", "pwdUpdateTime", "passwordExpirationTime"];
const ACCOUNT_DISABLED: u64 = 2;
/// The time from 1601, where Windows starts counting, to the Unix epoch.
const WINDOWS_EPOCH_MICROS: u64 = 11_644_473_600_000_000;
/// OpenLDAP's mark for a lock by an administrator. Anybody can cause the other locks by guessing.
const LOCKED_FOR_GOOD: &str = "000001010000Z";

pub(in crate::connectors) struct LdapEntry {
    pub(super) dn: String,
    attributes: Vec<(String, Vec<Vec<u8>>)>,
}

impl From<SearchEntry> for LdapEntry {
    fn from(entry: SearchEntry) -> Self {
        // A binary id is among the texts if it happens to be valid UTF-8.
        let texts = entry.attrs.into_iter().map(|(name, values)| {
            (name, values.into_iter().map(String::into_bytes).collect::<Vec<_>>())
        });
        Self { dn: entry.dn, attributes: texts.chain(entry.bin_attrs).collect() }
    }
}

impl LdapEntry {
    /// Returns an estimate of the entry's size in memory.
    pub(super) fn size_bytes(&self) -> usize {
        let names = self.attributes.iter().map(|(name, _)| name.len());
        let values = self.attributes.iter().flat_map(|(_, values)| values).map(Vec::len);
        names.chain(values).chain([self.dn.len()]).map(|length| length + ELEMENT_BYTES).sum()
    }

    pub(super) fn values(&self, attribute: &str) -> &[Vec<u8>] {
        let found = self.attributes.iter().find(|(name, _)| name.eq_ignore_ascii_case(attribute));
        found.map(|(_, values)| values.as_slice()).unwrap_or_default()
    }

    /// Returns the first value, or an empty text.
    pub(super) fn text(&self, attribute: &str) -> &str {
        self.values(attribute).first().and_then(|it| str::from_utf8(it).ok()).unwrap_or_default()
    }

    pub(super) fn has_name(&self, attribute: &str, folded: &str) -> bool {
        self.values(attribute).iter().any(|it| folded_login(&String::from_utf8_lossy(it)) == folded)
    }

    pub(super) fn is_locked(&self, now_micros: u64) -> bool {
        let number = |attribute: &str| self.text(attribute).parse::<u64>().unwrap_or(0);
        number("userAccountControl") & ACCOUNT_DISABLED != 0
            || (1..now_micros + WINDOWS_EPOCH_MICROS).contains(&(number("accountExpires") / 10))
            || (1..=now_micros / DAY_MICROS).contains(&number("shadowExpire"))
            || self.text("nsAccountLock").eq_ignore_ascii_case("true")
            || self.text("pwdAccountLockedTime") == LOCKED_FOR_GOOD
    }

    /// Returns a text that changes when a password that was refused may have become right.
    pub(in crate::connectors) fn password_state(&self) -> String {
        let attributes = PASSWORD_CHANGES.into_iter().chain(STATE_ATTRIBUTES);
        format!("{:?}", attributes.map(|it| self.values(it)).collect::<Vec<_>>())
    }

    /// Returns true if only a change of the password can make a refused one right, and the entry
    /// will show that change. OpenLDAP refuses a locked account as it does a wrong password.
    pub(super) fn shows_password_changes(&self) -> bool {
        PASSWORD_CHANGES.into_iter().any(|attribute| !self.values(attribute).is_empty())
            && self.values("pwdAccountLockedTime").is_empty()
    }

    /// Returns the SID of the primary group in Active Directory, which does not list its members.
    pub(super) fn primary_group(&self) -> Option<Vec<u8>> {
        let (domain, _user) = self.values("objectSid").first()?.split_last_chunk::<4>()?;
        let group = self.text("primaryGroupID").parse::<u32>().ok()?.to_le_bytes();
        Some([domain, group.as_slice()].concat())
    }
}
