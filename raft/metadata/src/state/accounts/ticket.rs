//! The rule that says whether a ticket (a secret that is exchanged for tokens) can be spent.
//! Gateways and the state machine share this rule.

use crate::wire::meta::v1::{SentInvitation, TokenKind, TokenRecord, UserRecord};

impl TokenKind {
    /// Returns true for the kinds that authenticate requests.
    #[must_use]
    pub fn signs_in(self) -> bool {
        matches!(
            self,
            Self::Personal | Self::Session | Self::Access | Self::Document | Self::Editor
        )
    }
}

impl UserRecord {
    /// Returns true if an invitation may set this user's password.
    #[must_use]
    pub fn can_be_invited(&self) -> bool {
        self.connected.is_none() && (self.first_sign_in == 0 || self.awaits_invitation)
    }

    /// Returns the latest invitation, unless it was accepted or revoked. It may have expired, and
    /// may have gone to a former address.
    #[must_use]
    pub fn open_invitation(&self) -> Option<&SentInvitation> {
        let sent = self.invitation.as_deref().filter(|_| self.can_be_invited() && !self.disabled);
        sent.filter(|sent| sent.user_revision == self.revision)
    }

    /// Returns the stamp of the open invitation, if it went to the present address.
    #[must_use]
    pub fn invited_at(&self) -> Option<u64> {
        self.open_invitation().filter(|sent| sent.email == self.email).map(|sent| sent.sent_at)
    }
}

impl TokenRecord {
    /// Returns true if this is a ticket that its user can spend at the stamp `now`.
    #[must_use]
    pub fn is_valid_ticket(&self, user: &UserRecord, now: u64) -> bool {
        let mailed_to = self.ticket.as_ref().map_or("", |details| details.email.as_str());
        !self.kind().signs_in()
            && now < self.expires_at
            && !user.disabled
            && self.user_revision == user.revision
            && (mailed_to.is_empty() || mailed_to == user.email)
            && (self.kind() != TokenKind::Invitation || user.can_be_invited())
    }
}
