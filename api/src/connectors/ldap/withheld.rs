//! Notices the attributes that Active Directory leaves out, without an error, if the service
//! account may not read them.
//!
//! Invariant: a missing attribute means "unknown", never "open" or "in no group".

use futures_util::future::try_join_all;
use ldap3::{LdapError, ldap_escape};

use super::{LdapDirectory, LdapEntry};
use crate::connectors::error::ConnectorError;
use crate::limits::DIRECTORY_REQUESTS;

pub(in crate::connectors) const MEMBER_OF: &str = "memberOf";
/// The attributes that say whether an account is closed. Every user of a domain has both.
const WINDOWS_STATE: [&str; 2] = ["userAccountControl", "accountExpires"];

impl LdapDirectory {
    /// Returns for each user the attribute, if any, without which a leaver looks like anybody else.
    pub(in crate::connectors) async fn withheld(
        &self,
        users: &[LdapEntry],
    ) -> Result<Vec<Option<&'static str>>, ConnectorError> {
        let mut all = Vec::new();
        for batch in users.chunks(DIRECTORY_REQUESTS) {
            let mut checks = Vec::new();
            for user in batch {
                checks.push(self.withheld_of(user));
            }
            all.extend(try_join_all(checks).await?);
        }
        Ok(all)
    }

    async fn withheld_of(&self, user: &LdapEntry) -> Result<Option<&'static str>, ConnectorError> {
        // A connector of the kind `ldap` can lead to a domain too.
        if !self.schema.is_windows && user.values("primaryGroupID").is_empty() {
            return Ok(None);
        }
        // A filter such as `(!(memberOf=…))` selects everybody whose groups are withheld.
        if self.schema.filters_by_group() && user.values(MEMBER_OF).is_empty() {
            let domain = user.dn.to_ascii_lowercase().find(",dc=").map_or(0, |comma| comma + 1);
            let filter = format!("(member={})", ldap_escape(user.dn.as_str()));
            if self.finds(&user.dn[domain..], filter).await? == Some(true) {
                return Ok(Some(MEMBER_OF));
            }
        }
        Ok(WINDOWS_STATE.into_iter().find(|name| user.text(name).parse::<i64>().is_err()))
    }

    /// Returns true if a group in a member's `memberOf` may count, but does not show that member.
    pub(super) async fn hides(
        &self,
        group: &str,
        member: &LdapEntry,
    ) -> Result<bool, ConnectorError> {
        let (dn, counts) = (ldap_escape(member.dn.as_str()), &self.schema.group_filter);
        let filter = format!("(&(groupType=*)(|(member={dn})(!{counts})))");
        Ok(self.finds(group, filter).await? == Some(false))
    }

    /// Returns `None` if the server will not search there, as for a group of another domain.
    async fn finds(&self, base: &str, filter: String) -> Result<Option<bool>, ConnectorError> {
        match self.search(base, filter, vec!["cn".to_owned()]).await {
            Ok(found) => Ok(Some(!found.is_empty())),
            Err(ConnectorError::NoBase(_)) => Ok(Some(false)),
            Err(ConnectorError::Directory(error)) if is_referral(&error) => Ok(None),
            Err(error) => Err(error),
        }
    }
}

/// Returns an attribute that is withheld, if most users lack one. A single readable entry proves
/// nothing, because the service account may read its own.
pub(in crate::connectors) fn of_most(
    users: impl ExactSizeIterator<Item = Option<&'static str>>,
) -> Option<&'static str> {
    let half = users.len() / 2;
    users.flatten().nth(half)
}

fn is_referral(error: &LdapError) -> bool {
    const REFERRAL: u32 = 10;
    matches!(error, LdapError::LdapResult { result } if result.rc == REFERRAL)
}
