//! Password resets and invitations: secrets (*tickets*) that arrive by mail and can be used once to
//! set a password.
//!
//! Invariant: using such a ticket sets the password but does not sign the user in, so a stolen
//! mailbox does not bypass a second factor.

use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::sign_in_command::What;
use skep_metadata::wire::meta::v1::{
    MailSettings, QueueMails, TicketDetails, TokenKind, TokenRecord, UserRecord,
};

use super::AccountProof;
use crate::auth::authenticator::Authenticator;
use crate::auth::password::Passwords;
use crate::auth::ticket::Ticket;
use crate::error_code::{ErrorCode, Failure};
use crate::limits;
use crate::request::context::RequestContext;
use crate::secret::Secret;
use crate::service::Service;
use crate::service::mail::{Mail, sender_name, settings_of};
use crate::service::people::Viewer;

impl Service {
    /// Mails a link for choosing a new password, if the account has a password and an address.
    ///
    /// Public: the answer is the same for every login, and takes one commit in either case.
    pub(crate) async fn request_reset(
        &self,
        authenticator: &Authenticator,
        login: &str,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let view = self.metadata().system(context.deadline()).await?;
        let settings = settings_of(&view)?;
        authenticator.count_reset(context.remote)?;
        let user = view.user_by_login(login)?;
        // Do not mail a reset link to an unconfirmed address. It may belong to the person who
        // created the account rather than to its user.
        let user = user.filter(|user| {
            !user.disabled && !user.password_phc.is_empty() && !user.email_unconfirmed
        });
        let text = format!(
            "Someone asked to reset the password of your account \"{login}\". If it was not you, \
             ignore this mail.\n\nThis link works once, within {} minutes:",
            limits::RESET_LIFETIME.as_secs() / 60
        );
        let queue = user
            .and_then(|user| self.ticket_mail(&settings, &user, TokenKind::Reset, text, context));
        match self.propose_for_cluster(What::QueueMails(queue.unwrap_or_default()), context).await {
            Err(failure) if failure.is_fault() || failure.code == ErrorCode::TooBusy => {
                Err(failure)
            }
            // Report success anyway, because an error would reveal that the account exists.
            _ => Ok(()),
        }
    }

    /// Invites a user who has never signed in, or whose owner has left. The proof is for the
    /// sender's own account.
    pub(crate) async fn invite(
        &self,
        proof: AccountProof,
        view: &SystemView,
        login: &str,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let sender = Viewer::asking(view, proof.who())?;
        let user = sender.user_named(login)?;
        if !sender.subjects.is_admin() && !sender.looks_after(&user) {
            let why = "only administrators and the person who added a user can invite them";
            return Err(Failure::new(ErrorCode::Forbidden, why));
        }
        if user.connected.is_some() {
            let why = "this account signs in through a connector, and needs no invitation";
            return Err(Failure::new(ErrorCode::Conflict, why));
        }
        if !user.can_be_invited() || user.disabled {
            let why = format!("{login} has already signed in, or is disabled");
            return Err(Failure::new(ErrorCode::Conflict, why));
        }
        let text = format!(
            "{} has created an account for you. Your username is \"{}\".\n\nChoose your password \
             with this link. It works once, within {} hours:",
            sender_name(&sender.user),
            user.login,
            limits::INVITATION_LIFETIME.as_secs() / 3_600
        );
        let mut queue = self
            .ticket_mail(&settings_of(view)?, &user, TokenKind::Invitation, text, context)
            .ok_or_else(|| {
                Failure::new(ErrorCode::BadRequest, format!("{login} has no valid email address"))
            })?;
        if !sender.subjects.is_admin() {
            queue.sender = sender.user.id;
        }
        self.propose_sign_in(&proof, What::QueueMails(queue), context).await.map(drop)
    }

    /// Spends a mailed ticket on a new password. All sessions and tokens of the account end.
    pub(crate) async fn set_password_by_ticket(
        &self,
        proof: AccountProof,
        passwords: &Passwords,
        ticket: &Ticket,
        password: Secret,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let password_phc = passwords.hash(password, self.random()).await?;
        self.spend(&proof, ticket, &[], password_phc, context).await.map(drop)
    }

    /// Generates a ticket and writes its mail. Returns `None` if the user has no valid address.
    fn ticket_mail(
        &self,
        settings: &MailSettings,
        user: &UserRecord,
        kind: TokenKind,
        text: String,
        context: &RequestContext,
    ) -> Option<QueueMails> {
        let (subject, lifetime) = match kind {
            TokenKind::Invitation => ("You are invited to Skep", limits::INVITATION_LIFETIME),
            _ => ("Reset your password", limits::RESET_LIFETIME),
        };
        let account = TokenRecord {
            user: user.id.clone(),
            user_revision: user.revision,
            ..TokenRecord::default()
        };
        let mut ticket = self.draw_in(&account, kind, lifetime, context);
        ticket.record.ticket =
            Some(TicketDetails { email: user.email.clone(), ..TicketDetails::default() });
        let path = format!("/user/reset-password/{}", ticket.secret.expose());
        let mail = Mail { to: user.email.clone(), subject: subject.to_owned(), text, path };
        let mails = vec![self.compose(settings, &mail)?];
        Some(QueueMails { mails, ticket: Some(ticket.issued()), ..QueueMails::default() })
    }
}
