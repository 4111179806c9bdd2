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
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;

use super::AccountProof;
use crate::app::Caller;
use crate::auth::authenticator::Authenticator;
use crate::auth::password::Passwords;
use crate::auth::ticket::Ticket;
use crate::limits;
use crate::request::account::run_blocking;
use crate::request::context::RequestContext;
use crate::service::mail::{Mail, language_for, sender_name, settings_of};
use crate::service::people::{Viewer, directory, help_desk};
use crate::service::{Service, id_bytes};

/// The words of a mail that ends with a ticket's link.
struct TicketWording {
    subject: String,
    text: String,
}

impl Service {
    /// Mails a link for choosing a new password to each account that has this login or address.
    ///
    /// Public: the answer is the same for every name, and takes a commit even if no account has it.
    pub(crate) async fn request_reset(
        &self,
        authenticator: &Authenticator,
        name: &str,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let view = self.metadata().system(context.deadline()).await?;
        let settings = settings_of(&view)?;
        authenticator.count_reset(context.remote)?;
        let service = self.clone();
        let name = name.to_owned();
        let users = run_blocking(move || resettable(&service, &view, &name)).await?;
        let mail = |user: &UserRecord| reset_mail(self, &settings, user, context);
        let mut queues: Vec<_> = users.iter().filter_map(mail).collect();
        if queues.is_empty() {
            queues.push(QueueMails::default());
        }
        for queue in queues {
            // Other refusals are not reported, because they would reveal that the account exists.
            if let Err(failure) = self.propose_for_cluster(What::QueueMails(queue), context).await
                && (failure.is_fault() || failure.code == ErrorCode::TooBusy)
            {
                return Err(failure);
            }
        }
        Ok(())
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
        let is_responsible = sender.subjects.is_admin() || sender.looks_after(&user);
        let mut assistance = None;
        if !is_responsible && sender.is_help_desk {
            assistance = Some(help_desk::assist(view, proof.who(), &user)?);
            help_desk::check_confirmed(&user)?;
        } else if !is_responsible {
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
        let language = language_for(self, [&user, &sender.user]);
        let why = language.fill(
            "{0} has created an account for you. Your username is \"{1}\".",
            &[&sender_name(&sender.user), &user.login],
        );
        let how = language.fill(
            "Choose your password with this link. It works once, within {0} hours:",
            &[&(limits::INVITATION_LIFETIME.as_secs() / 3_600)],
        );
        let subject = language.fill("You are invited to {0}", &[&site_name(self)]);
        let wording = TicketWording { subject, text: format!("{why}\n\n{how}") };
        let mut queue = self
            .ticket_mail(&settings_of(view)?, &user, TokenKind::Invitation, wording, context)
            .ok_or_else(|| {
                Failure::new(ErrorCode::BadRequest, format!("{login} has no valid email address"))
            })?;
        if !sender.subjects.is_admin() {
            queue.sender = sender.user.id;
        }
        let what = What::QueueMails(queue);
        match assistance {
            Some(assistance) => self.propose_sign_in(&assistance, what, context).await.map(drop),
            None => self.propose_sign_in(&proof, what, context).await.map(drop),
        }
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
        TicketWording { subject, text }: TicketWording,
        context: &RequestContext,
    ) -> Option<QueueMails> {
        let lifetime = match kind {
            TokenKind::Invitation => limits::INVITATION_LIFETIME,
            _ => limits::RESET_LIFETIME,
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
        let mail = Mail { to: user.email.clone(), subject, text, path };
        let mails = vec![self.compose(settings, &mail)?];
        Some(QueueMails { mails, ticket: Some(ticket.issued()), ..QueueMails::default() })
    }
}

/// Mails a link for choosing a new password, at the wish of an administrator or a help desk.
pub(crate) async fn send_reset(caller: &Caller, login: &str) -> Result<(), Failure> {
    let user = help_desk::account_named(caller, login)?;
    let proof = help_desk::assist(caller.view(), caller.who(), &user)?;
    help_desk::check_confirmed(&user)?;
    if user.disabled || user.password_phc.is_empty() {
        let why = format!("{login} has no password here, or is disabled");
        return Err(Failure::new(ErrorCode::Conflict, why));
    }
    let service = caller.service();
    let queue = reset_mail(service, &settings_of(caller.view())?, &user, caller.context());
    let mut queue = queue.ok_or_else(|| {
        Failure::new(ErrorCode::BadRequest, format!("{login} has no valid email address"))
    })?;
    if !caller.is_admin() {
        queue.sender = id_bytes(caller.user().0);
    }
    service.propose_sign_in(&proof, What::QueueMails(queue), caller.context()).await.map(drop)
}

fn reset_mail(
    service: &Service,
    settings: &MailSettings,
    user: &UserRecord,
    context: &RequestContext,
) -> Option<QueueMails> {
    let language = language_for(service, [user]);
    let why = language.fill(
        "Someone asked to reset the password of your account \"{0}\". If it was not you, \
         ignore this mail.",
        &[&user.login],
    );
    let minutes = limits::RESET_LIFETIME.as_secs() / 60;
    let how = language.fill("This link works once, within {0} minutes:", &[&minutes]);
    let subject = language.fill("Reset your password for {0}", &[&site_name(service)]);
    let wording = TicketWording { subject, text: format!("{why}\n\n{how}") };
    service.ticket_mail(settings, user, TokenKind::Reset, wording, context)
}

fn site_name(service: &Service) -> String {
    service.organisation_name().unwrap_or_else(|| "Skep".to_owned())
}

/// Returns the accounts with this login or address whose password can be reset by mail.
fn resettable(
    service: &Service,
    view: &SystemView,
    name: &str,
) -> Result<Vec<UserRecord>, Failure> {
    let mut users = Vec::from_iter(view.user_by_login(name)?);
    if name.contains('@') {
        for id in directory::of(service, view)?.users_at(name) {
            let other = view.user(id)?.filter(|user| users.first() != Some(user));
            users.extend(other);
        }
    }
    // An unconfirmed address may belong to the person who created the account, not to its user.
    users.retain(|user| !user.disabled && !user.password_phc.is_empty() && !user.email_unconfirmed);
    users.truncate(limits::RESET_ACCOUNTS);
    Ok(users)
}
