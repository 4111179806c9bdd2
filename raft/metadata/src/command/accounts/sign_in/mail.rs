//! The queue of outgoing mail.
//!
//! Invariant: a node claims a mail before sending it, and claiming only postpones the mail. If that
//! node dies, the mail becomes due again, so each mail is sent at least once. The exception is a
//! mail that keeps failing: it gives way if a ticket finds the queue full.

use skep_placement::ids::Stamp;

use crate::command::accounts::{token, user};
use crate::keys::{MailCountKey, MailKey, MailSettingsKey};
use crate::level::Level;
use crate::state::rejection::{Stop, id, invalid, refuse, required, text};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::Direction;
use crate::wire::meta::v1::{
    Done, IssuedToken, MailCount, MailRecord, MailSettings, QueueMails, QueuedMail, RejectionCode,
    SentInvitation, TokenKind, TokenRecord, UserRecord,
};

/// Replaces the SMTP settings. Mails that are waiting for a retry become due at once, because they
/// may have failed only because of the old settings.
pub(super) fn put_settings(
    transaction: &mut Transaction<'_>,
    settings: &MailSettings,
) -> Result<Done, Stop> {
    for value in [&settings.host, &settings.user, &settings.from, &settings.site_url] {
        text(value, "mail setting", limits::NAME_BYTES_MAX)?;
    }
    text(&settings.authority_pem, "certificate", limits::MAIL_AUTHORITY_BYTES_MAX)?;
    if settings.password_sealed.len() > limits::TEXT_BYTES_MAX {
        return Err(invalid("the SMTP password is too long"));
    }
    if let Some(oauth) = &settings.oauth {
        for value in [&oauth.token_url, &oauth.client_id, &oauth.scope] {
            text(value, "mail setting", limits::TEXT_BYTES_MAX)?;
        }
        if oauth.refresh_token_sealed.len() > limits::TEXT_BYTES_MAX {
            return Err(invalid("the refresh token is too long"));
        }
    }
    transaction.put(&MailSettingsKey {}, settings);
    let waiting = read::rows::<MailKey>(transaction.state(), &[], Direction::Backward)
        .take(limits::PAGE_MAX)
        .collect::<Result<Vec<_>, _>>()?;
    let due_at = Stamp(transaction.stamp());
    for (key, mail) in waiting {
        transaction.delete(&key);
        transaction.put(&MailKey { due_at, ..key }, &mail);
    }
    Ok(Done::default())
}

/// Queues mails, and stores the ticket (the single-use secret) that they contain.
pub(super) fn queue(transaction: &mut Transaction<'_>, command: &QueueMails) -> Result<Done, Stop> {
    let count = u64::try_from(command.mails.len()).unwrap_or(u64::MAX);
    // Notifications may fill only half of the queue, so that they cannot block password resets.
    let room = limits::MAILS_QUEUED_MAX / if command.ticket.is_some() { 1 } else { 2 };
    if read::count::<MailKey>(transaction.state(), &[])?.saturating_add(count) > room
        && !(command.ticket.is_some() && count == 1 && drop_failing_mail(transaction)?)
    {
        return Err(refuse(RejectionCode::LimitReached, "too many mails are waiting to be sent"));
    }
    if !command.sender.is_empty() {
        charge(transaction, &command.sender, count)?;
    }
    if let Some(ticket) = &command.ticket {
        add_ticket(transaction, ticket)?;
    }
    let due_at = Stamp(transaction.stamp());
    for mail in &command.mails {
        text(&mail.to, "address", limits::TEXT_BYTES_MAX)?;
        if mail.message_sealed.len() > limits::MAIL_BYTES_MAX {
            return Err(invalid("the mail is too long"));
        }
        transaction.put(&MailKey { due_at, mail: id(&mail.id, "mail id")? }, mail);
    }
    Ok(Done { count, ..Done::default() })
}

/// Drops the mail that is due last, if it has failed repeatedly. Returns true if it did. Otherwise
/// invitations to an address that the server always defers could block all password resets.
fn drop_failing_mail(transaction: &mut Transaction<'_>) -> Result<bool, Stop> {
    let last = read::rows::<MailKey>(transaction.state(), &[], Direction::Backward).next();
    let failing = last.transpose()?.filter(|(_, mail)| mail.attempts >= limits::MAIL_ATTEMPTS_KEPT);
    Ok(failing.inspect(|(key, _)| transaction.delete(key)).is_some())
}

fn charge(transaction: &mut Transaction<'_>, sender: &[u8], count: u64) -> Result<(), Stop> {
    let key = MailCountKey { user: user::existing(transaction, sender)?.0.user };
    let new_hour = MailCount { until: transaction.stamp_in(3_600), count: 0 };
    let mut hour =
        transaction.get(&key)?.filter(|hour| transaction.stamp() < hour.until).unwrap_or(new_hour);
    hour.count += count;
    if hour.count > limits::MAILS_PER_HOUR_MAX {
        let detail = format!("a user can send {} mails per hour", limits::MAILS_PER_HOUR_MAX);
        return Err(refuse(RejectionCode::LimitReached, detail));
    }
    transaction.put(&key, &hour);
    Ok(())
}

/// Stores a ticket, unless the user already has several valid ones. The limit keeps anyone from
/// flooding a mailbox. Invitations last for days, so only the recent ones count.
fn add_ticket(transaction: &mut Transaction<'_>, issued: &IssuedToken) -> Result<Done, Stop> {
    let ticket = required(issued.token.as_ref(), "ticket")?;
    let (key, account) = user::existing(transaction, &ticket.user)?;
    let mut alike = token::all_of(transaction, key.user)?;
    alike.retain(|other| {
        other.kind == ticket.kind && other.is_valid_ticket(&account, transaction.stamp())
    });
    let mut detail = "this user has already been sent several links that are still valid";
    let is_kept = ticket.kind() == TokenKind::Invitation && transaction.level() >= Level::FIVE;
    if is_kept {
        let since = transaction.stamp().saturating_sub(limits::INVITATION_RECENT_MICROS);
        // Strangers can have an invitation repeated, which must not use up the inviter's.
        let is_repeated = |it: &TokenRecord| it.ticket.as_ref().is_some_and(|it| it.is_repeated);
        alike.retain(|it| it.created_at > since && (is_repeated(ticket) || !is_repeated(it)));
        detail = "this user has just been sent several invitations; try again in an hour";
    }
    if alike.len() >= limits::MAILED_TICKETS_MAX {
        return Err(refuse(RejectionCode::LimitReached, detail));
    }
    if is_kept && ticket.ticket.as_ref().is_some_and(|details| details.email == account.email) {
        let invitation = Some(Box::new(SentInvitation {
            sent_at: transaction.stamp(),
            email: account.email.clone(),
            user_revision: account.revision,
        }));
        // `changed_at` stays, so that a form that is open for this user can still be saved.
        transaction.put(&key, &UserRecord { invitation, ..account });
    }
    token::add(transaction, ticket, issued.lifetime_seconds)
}

/// Counts an attempt and postpones the mail, by twice as long each time.
pub(super) fn claim(transaction: &mut Transaction<'_>, queued: &QueuedMail) -> Result<Done, Stop> {
    let (key, mut mail) = take(transaction, queued)?;
    let wait = limits::MAIL_RETRY_SECONDS << mail.attempts.min(limits::MAIL_RETRY_DOUBLINGS);
    mail.attempts = mail.attempts.saturating_add(1);
    let due_at = Stamp(transaction.stamp_in(wait));
    transaction.put(&MailKey { due_at, ..key }, &mail);
    Ok(Done { number: due_at.0, ..Done::default() })
}

/// Removes a mail that was sent or given up.
pub(super) fn finish(transaction: &mut Transaction<'_>, queued: &QueuedMail) -> Result<Done, Stop> {
    take(transaction, queued).map(|_taken| Done::default())
}

fn take(
    transaction: &mut Transaction<'_>,
    queued: &QueuedMail,
) -> Result<(MailKey, MailRecord), Stop> {
    let key = MailKey { due_at: Stamp(queued.due_at), mail: id(&queued.id, "mail id")? };
    let mail = transaction.get(&key)?.ok_or_else(|| refuse(RejectionCode::LeaseLost, ""))?;
    transaction.delete(&key);
    Ok((key, mail))
}
