//! The filters and attributes with which a directory is read. Source: RFC 4515.

use hex_simd::AsciiCase;
use ldap3::ldap_escape;

use super::SoughtName;
use super::entry::{LdapEntry, PASSWORD_CHANGES, STATE_ATTRIBUTES};
use super::withheld::MEMBER_OF;
use crate::connectors::error::ConnectorError;
use crate::connectors::person::{OutsideGroup, OutsidePerson};
use crate::connectors::settings::{ConnectorKind, ConnectorSettings, or_default};

const LDAP_USERS: &str = "(|(objectClass=person)(objectClass=posixAccount))";
const LDAP_GROUPS: &str = "(|(objectClass=groupOfNames)(objectClass=groupOfUniqueNames)\
                           (objectClass=posixGroup)(objectClass=group))";
const WINDOWS_USERS: &str = "(&(objectCategory=person)(objectClass=user))";
/// Selects the groups of Active Directory that are no mere mailing lists.
pub(in crate::connectors) const SECURITY_GROUPS: &str =
    "(&(objectClass=group)(groupType:1.2.840.113556.1.4.803:=2147483648))";
const PRINCIPAL_NAME: &str = "userPrincipalName";

/// A connector's settings, with the usual values filled in.
pub(in crate::connectors) struct DirectorySchema {
    pub(super) base: String,
    pub(super) group_base: String,
    pub(in crate::connectors) group_filter: String,
    pub(super) uses_groups: bool,
    pub(super) short_group_names: Vec<String>,
    pub(super) is_windows: bool,
    user_filter: String,
    pub(super) id: String,
    login: String,
    name: String,
    email: String,
}

impl DirectorySchema {
    pub(in crate::connectors) fn of(settings: &ConnectorSettings) -> Self {
        let is_windows = settings.kind == ConnectorKind::ActiveDirectory;
        let (users, groups, id, login) = if is_windows {
            (WINDOWS_USERS, "(objectClass=group)", "objectGUID", "sAMAccountName")
        } else {
            (LDAP_USERS, LDAP_GROUPS, "entryUUID", "uid")
        };
        let filter =
            |text: &str| if text.starts_with('(') { text.to_owned() } else { format!("({text})") };
        Self {
            base: settings.base_dn.clone(),
            group_base: or_default(&settings.group_base_dn, &settings.base_dn).to_owned(),
            group_filter: filter(or_default(&settings.group_filter, groups)),
            uses_groups: settings.uses_groups(),
            short_group_names: settings.short_group_names(),
            is_windows,
            user_filter: filter(or_default(&settings.user_filter, users)),
            id: or_default(&settings.id_attribute, id).to_owned(),
            login: or_default(&settings.login_field, login).to_owned(),
            name: or_default(&settings.name_field, "displayName").to_owned(),
            email: or_default(&settings.email_field, "mail").to_owned(),
        }
    }

    pub(in crate::connectors) fn users(&self) -> String {
        format!("(&{}({}=*))", self.user_filter, self.login)
    }

    pub(super) fn users_with(&self, attribute: &str, value: &[u8]) -> String {
        format!("(&{}{})", self.users(), equality(attribute, value))
    }

    /// Returns the filter for the users who may have a name. The caller must check that they do.
    pub(super) fn users_named(&self, attribute: &str, name: &SoughtName) -> String {
        if name.typed.is_ascii() && name.folded.is_ascii() {
            return self.users_with(attribute, name.folded.as_bytes());
        }
        let spellings = [&name.folded, &name.typed];
        let mut tests = spellings.map(|it| equality(attribute, it.as_bytes())).concat();
        let id = hex_simd::decode_to_vec(&name.likely_subject).unwrap_or_default();
        if !id.is_empty() {
            tests += &equality(&self.id, &id);
        }
        format!("(&{}(|{tests}))", self.users())
    }

    /// Returns the attributes in which a typed name is looked for, in order.
    pub(super) fn attributes_for_name(&self, name: &str) -> Vec<String> {
        let mut attributes = vec![self.login.clone()];
        if name.contains('@') {
            attributes.extend(self.is_windows.then(|| PRINCIPAL_NAME.to_owned()));
            attributes.push(self.email.clone());
        }
        attributes
    }

    /// Returns the filter for the groups of which a user or a group is a direct member.
    pub(super) fn groups_of(&self, member: &LdapEntry) -> String {
        let dn = ldap_escape(member.dn.as_str());
        let mut tests = format!("(member={dn})");
        if !self.is_windows {
            tests += &format!("(uniqueMember={dn})");
            if !member.text("uid").is_empty() {
                tests += &format!("(memberUid={})", ldap_escape(member.text("uid")));
            }
        } else if let Some(sid) = member.primary_group() {
            tests += &equality("objectSid", &sid);
        }
        format!("(&{}(|{tests}))", self.group_filter)
    }

    pub(super) fn groups_named(&self, name: &str) -> String {
        format!("(&{}(cn={}))", self.group_filter, ldap_escape(name))
    }

    pub(super) fn user_attributes(&self) -> Vec<String> {
        let chosen = [&self.id, &self.login, &self.name, &self.email].map(String::as_str);
        let all = chosen.into_iter().chain(["cn", "uid", PRINCIPAL_NAME]).chain(STATE_ATTRIBUTES);
        let mut names: Vec<_> = all.chain(PASSWORD_CHANGES).map(str::to_owned).collect();
        names.extend((self.is_windows || self.filters_by_group()).then(|| MEMBER_OF.to_owned()));
        names.sort();
        names.dedup();
        names
    }

    pub(super) fn group_attributes(&self) -> Vec<String> {
        let names = [self.id.as_str(), "cn"].into_iter();
        names.chain(self.is_windows.then_some(MEMBER_OF)).map(str::to_owned).collect()
    }

    /// Returns true if the filter for users tests their groups.
    pub(super) fn filters_by_group(&self) -> bool {
        self.user_filter.to_ascii_lowercase().contains("(memberof")
    }

    /// Returns the groups below the base that an entry of a domain names as its own.
    pub(super) fn groups_named_by<'a>(&self, member: &'a LdapEntry) -> Vec<&'a str> {
        let plain = |dn: &str| dn.trim().to_lowercase().replace(", ", ",");
        let base = plain(&self.group_base);
        let named = member.values(MEMBER_OF).iter().filter_map(|dn| str::from_utf8(dn).ok());
        named.filter(|dn| self.is_windows && plain(dn).ends_with(&base)).collect()
    }

    pub(super) fn missing_id(&self, entry: &LdapEntry) -> Option<ConnectorError> {
        self.id_of(entry).is_none().then(|| ConnectorError::MissingAttribute {
            dn: entry.dn.clone(),
            attribute: self.id.clone(),
        })
    }

    pub(super) fn person(&self, entry: &LdapEntry, now_micros: u64) -> OutsidePerson {
        OutsidePerson {
            subject: self.id_of(entry).unwrap_or_default(),
            login: entry.text(&self.login).to_owned(),
            display_name: or_default(entry.text(&self.name), entry.text("cn")).to_owned(),
            email: entry.text(&self.email).to_owned(),
            is_locked: entry.is_locked(now_micros),
            ..OutsidePerson::default()
        }
    }

    pub(super) fn group(&self, entry: &LdapEntry) -> OutsideGroup {
        OutsideGroup {
            id: self.id_of(entry).unwrap_or_else(|| entry.dn.to_lowercase()),
            name: or_default(entry.text("cn"), &entry.dn).to_owned(),
            full_name: entry.dn.clone(),
            has_namesake: false,
        }
    }

    fn id_of(&self, entry: &LdapEntry) -> Option<String> {
        entry.values(&self.id).first().map(|id| hex_simd::encode_to_string(id, AsciiCase::Lower))
    }
}

fn equality(attribute: &str, value: &[u8]) -> String {
    let bytes: Vec<_> = value.iter().map(|byte| format!("\\{byte:02x}")).collect();
    format!("({attribute}={})", bytes.concat())
}

#[cfg(test)]
mod tests {
    use ldap3::SearchEntry;
    use proptest::prelude::{ProptestConfig, proptest};
    use proptest::test_runner::RngSeed;

    use super::{ConnectorKind, ConnectorSettings, DirectorySchema, LdapEntry};

    fn windows() -> DirectorySchema {
        let kind = ConnectorKind::ActiveDirectory;
        DirectorySchema::of(&ConnectorSettings { kind, ..ConnectorSettings::default() })
    }

    fn entry(name: &str, value: &str) -> LdapEntry {
        LdapEntry::from(SearchEntry {
            dn: "CN=A (B)".to_owned(),
            attrs: [(name.to_owned(), vec![value.to_owned()])].into(),
            bin_attrs: [("objectSid".to_owned(), vec![vec![255, 9, 9, 0, 0]])].into(),
        })
    }

    #[test]
    fn only_closed_accounts_count_as_locked() {
        for (name, value, is_locked) in [
            ("useraccountcontrol", "514", true),
            ("userAccountControl", "66048", false),
            ("accountExpires", "0", false),
            ("accountExpires", "9223372036854775807", false),
            ("accountExpires", "130000000000000000", true),
            ("shadowExpire", "1", true),
            ("shadowExpire", "-1", false),
            ("shadowExpire", "99999", false),
            ("nsAccountLock", "TRUE", true),
            ("pwdAccountLockedTime", "20240101000000Z", false),
        ] {
            assert_eq!(entry(name, value).is_locked(1_700_000_000_000_000), is_locked, "{value}");
        }
    }

    #[test]
    fn the_primary_group_is_found_by_its_sid() {
        assert_eq!(
            windows().groups_of(&entry("primaryGroupID", "513")),
            r"(&(objectClass=group)(|(member=CN=A \28B\29)(objectSid=\ff\01\02\00\00)))"
        );
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn no_login_changes_the_shape_of_a_filter(login in r"[a-cé()*\\=|\x00 ]{1,12}") {
            let [plain, odd] =
                ["x", login.as_str()].map(|it| windows().users_with("uid", it.as_bytes()));
            let shape = |filter: &str| filter.matches(['(', ')', '*']).collect::<String>();
            assert!(ldap3::parse_filter(&odd).is_ok(), "{odd}");
            assert_eq!(shape(&odd), shape(&plain));
        }
    }
}
