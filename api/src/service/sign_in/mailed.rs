//! Password resets and invitations: secrets (*tickets*) that arrive by mail and can be used once to
//! set a password.
//!
//! Invariants:
//! - Using such a ticket sets the password but does not sign the user in, so a stolen mailbox does
//!   not bypass a second factor.
//! - A stranger can have an invitation repeated only to the address that it was sent to.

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
use crate::service::people::identity::record_id;
use crate::service::people::{Viewer, directory, help_desk};
use crate::service::{Service, id_bytes};

/// The words of a mail that ends with a ticket's link.
struct TicketWording {
    subject: String,
    text: String,
}

impl Service {
    /// Mails a link for choosing a new password to each account that has this login or address.
    /// An account whose invitation is open gets that again.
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
        let mail = |user: &UserRecord| {
            if can_reset(user) {
                reset_mail(self, &settings, user, context)
            } else {
                let mut queue = invitation_mail(self, &settings, user, None, context)?;
                queue.ticket.as_mut()?.token.as_mut()?.ticket.as_mut()?.is_repeated = true;
                Some(queue)
            }
        };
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
        let queue = invitation_mail(self, &settings_of(view)?, &user, Some(&sender.user), context);
        let mut queue = queue.ok_or_else(|| {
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

/// Invites the new address of a user whose invitation was open, because the change has ended its
/// link. All who may change that address may also invite the user. `sender` is `None` for an
/// operator. The change is stored, so a failure only leaves the user shown as not invited.
pub(in crate::service) async fn invite_new_address(
    service: &Service,
    was: &UserRecord,
    sender: Option<&UserRecord>,
    context: &RequestContext,
) {
    if was.open_invitation().is_none() {
        return;
    }
    let sending = async {
        let view = service.metadata().system(context.deadline()).await?;
        let user = view.user(record_id(&was.id))?;
        let user = user.filter(|is| is.email != was.email && is.open_invitation().is_some());
        let Some(user) = user else { return Ok(()) };
        let queue = invitation_mail(service, &settings_of(&view)?, &user, sender, context);
        let Some(mut queue) = queue else { return Ok(()) };
        if let Some(sender) = sender.filter(|sender| !sender.admin) {
            queue.sender = sender.id.clone();
        }
        service.propose_for_cluster(What::QueueMails(queue), context).await.map(drop)
    };
    let sent: Result<(), Failure> = Box::pin(sending).await;
    if let Err(failure) = sent {
        tracing::info!(%failure, "a corrected email address was not sent an invitation");
    }
}

/// Writes an invitation. Without a `sender`, it is in the organisation's name.
fn invitation_mail(
    service: &Service,
    settings: &MailSettings,
    user: &UserRecord,
    sender: Option<&UserRecord>,
    context: &RequestContext,
) -> Option<QueueMails> {
    let language = language_for(service, [user].into_iter().chain(sender));
    let site = site_name(service);
    let why = language.fill(
        "{0} has created an account for you. Your username is \"{1}\".",
        &[&sender.map_or_else(|| site.clone(), sender_name), &user.login],
    );
    let how = language.fill(
        "Choose your password with this link. It works once, within {0} days:",
        &[&(limits::INVITATION_LIFETIME.as_secs() / (24 * 3_600))],
    );
    let subject = language.fill("You are invited to {0}", &[&site]);
    let wording = TicketWording { subject, text: format!("{why}\n\n{how}") };
    service.ticket_mail(settings, user, TokenKind::Invitation, wording, context)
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

/// An unconfirmed address may belong to the person who created the account, not to its user.
fn can_reset(user: &UserRecord) -> bool {
    !user.disabled && !user.password_phc.is_empty() && !user.email_unconfirmed
}

/// Returns the accounts with this login or address whose password can be set by mail.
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
    users.retain(|user| can_reset(user) || user.invited_at().is_some());
    users.truncate(limits::RESET_ACCOUNTS);
    Ok(users)
}
