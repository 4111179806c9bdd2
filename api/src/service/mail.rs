//! Outgoing mail: its settings, and the queue in the system group.
//!
//! Invariants: a mail is encoded once, so every attempt has the same `Message-ID`. Its link starts
//! with the configured URL, never with a `Host` header that an attacker could have chosen.

mod access_token;
mod address;
mod delivery;
mod refusal;
mod session;
pub(crate) mod share_mail;

use lettre::Message;
use lettre::message::Mailbox;
use lettre::message::header::ContentType;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::sign_in_command::What;
use skep_metadata::wire::meta::v1::{
    MailRecord, MailSecurity, MailSettings, QueueMails, UserRecord,
};
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::outside::error_line;
use skep_ports::secret::Secret;

use super::people::attributes::language_of;
use super::system_turns::CommandLane;
use super::{Service, id_bytes};
use crate::auth::rights::{Administer, Authorized, Cluster};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::language::Language;

pub(crate) const MESSAGE_PURPOSE: &str = "mail";
pub(crate) const PASSWORD_PURPOSE: &str = "SMTP password";
pub(crate) const REFRESH_TOKEN_PURPOSE: &str = "SMTP refresh token";

/// The secrets of the mail settings. `None` keeps the stored one.
pub(crate) struct MailSecrets {
    pub(crate) password: Option<Secret>,
    pub(crate) refresh_token: Option<Secret>,
}

/// A mail in plain text, for one recipient.
#[derive(Clone)]
pub(crate) struct Mail {
    /// The recipient's address.
    pub(crate) to: String,
    pub(crate) subject: String,
    pub(crate) text: String,
    /// A path on this site, which is appended as a full URL. It may be empty.
    pub(crate) path: String,
}

impl Service {
    /// Queues mails, skipping invalid addresses. They count against the hourly limit of `sender`.
    /// Returns false if mail is not set up.
    pub(super) async fn queue_mails(
        &self,
        sender: Option<RecordId>,
        mails: Vec<Mail>,
        context: &RequestContext,
    ) -> Result<bool, Failure> {
        let view = self.metadata().system(context.deadline()).await?;
        let Some(settings) = view.mail_settings()? else { return Ok(false) };
        let mails: Vec<_> = mails.iter().filter_map(|mail| self.compose(&settings, mail)).collect();
        if !mails.is_empty() {
            let sender = sender.map(|user| id_bytes(user.0)).unwrap_or_default();
            let queue = QueueMails { mails, sender, ticket: None };
            let deadline = context.continued().deadline();
            let mut turn = self
                .system_turns
                .wait(crate::request::account::id(), CommandLane::General, deadline)
                .await?;
            turn.note_sent();
            let queued = self.propose_for_cluster(What::QueueMails(queue), context).await;
            turn.end_without_change_of_rights();
            queued?;
        }
        Ok(true)
    }

    /// Replaces the settings. Stored secrets are kept only for the same servers.
    pub(crate) async fn put_mail_settings(
        &self,
        proof: Authorized<Administer, Cluster>,
        view: &SystemView,
        mut settings: MailSettings,
        secrets: MailSecrets,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        if settings.host.is_empty() {
            settings = MailSettings::default();
        } else {
            settings.site_url = address::ascii_url(&settings.site_url);
            check(&settings)?;
        }
        if !settings.user.is_empty() {
            let stored = view
                .mail_settings()?
                .filter(|was| was.host == settings.host && was.user == settings.user)
                .filter(|was| was.authority_pem == settings.authority_pem)
                .filter(|was| token_url(was) == token_url(&settings));
            if let Some(oauth) = &mut settings.oauth {
                let was = stored.as_ref().and_then(|was| was.oauth.clone()).unwrap_or_default();
                oauth.refresh_token_sealed = match secrets.refresh_token {
                    Some(token) => self.seal(REFRESH_TOKEN_PURPOSE, token.expose().as_bytes()),
                    None => was.refresh_token_sealed,
                };
            }
            settings.password_sealed = secrets
                .password
                .map(|password| self.seal(PASSWORD_PURPOSE, password.expose().as_bytes()))
                .or_else(|| stored.map(|was| was.password_sealed))
                .ok_or_else(|| bad_request("Password: enter it for this host and user"))?;
        }
        self.propose_sign_in(&proof, What::PutMailSettings(settings), context).await.map(drop)
    }

    /// Sends a mail at once, so that the administrator sees the SMTP server's answer.
    pub(crate) async fn send_test_mail(
        &self,
        proof: Authorized<Administer, Cluster>,
        view: &SystemView,
        to: String,
    ) -> Result<(), Failure> {
        let settings = settings_of(view)?;
        let language = language_for(self, view.user(proof.who().identity().user)?.as_ref());
        let subject = language.text("Test from Skep").to_owned();
        let text = language.text("Your mail settings work. Links in mails will start with:");
        let mail = Mail { to, subject, text: text.to_owned(), path: "/".to_owned() };
        let mail = self.compose(&settings, &mail);
        let mail = mail.ok_or_else(|| bad_request("To: this is not an email address"))?;
        self.deliver(&settings, &mail, limits::SMTP_TEST_ACCEPT_WAIT)
            .await
            .map_err(|error| bad_request(format!("the mail was not sent: {}", error_line(&error))))
    }

    /// Returns the name under which mails are sent, if the organisation has set one.
    pub(super) fn organisation_name(&self) -> Option<String> {
        let mut name = self.metadata().system_stale().organisation().ok()?.name;
        name.retain(|letter| !letter.is_control());
        Some(name).filter(|name| !name.is_empty())
    }

    /// Encodes and seals a mail. Returns `None` if its address is invalid.
    pub(super) fn compose(&self, settings: &MailSettings, mail: &Mail) -> Option<MailRecord> {
        let organisation = self.organisation_name();
        let mut from = address::sender(&settings.from).ok()?;
        from.name = from.name.or_else(|| organisation.clone());
        let to = address::recipient(&mail.to).ok()?;
        let id = RecordId(self.draw_id());
        let subject = mail.subject.chars().filter(|letter| !letter.is_control());
        let mut text = mail.text.clone();
        // Some servers take a dot between bare carriage returns for the end of the mail.
        text.retain(|letter| !letter.is_control() || matches!(letter, '\n' | '\t'));
        text.truncate(text.floor_char_boundary(limits::MAIL_TEXT_BYTES));
        if !mail.path.is_empty() {
            text = format!("{text}\n\n{}{}\n", settings.site_url, mail.path);
        }
        let links = self.metadata().system_stale().organisation().unwrap_or_default().links;
        let links = links.iter().map(|link| format!("{}: {}", link.label, link.url));
        let signature: Vec<String> = organisation.into_iter().chain(links).collect();
        if !signature.is_empty() {
            text = format!("{}\n\n-- \n{}\n", text.trim_end(), signature.join("\n"));
        }
        let message = Message::builder()
            .message_id(Some(format!("<{id}@{}>", from.email.domain())))
            .from(from)
            .to(Mailbox::new(None, to))
            .subject(subject.take(limits::NAME_BYTES).collect::<String>())
            .header(lettre::message::header::MIME_VERSION_1_0)
            .header(ContentType::TEXT_PLAIN)
            .body(text)
            .ok()?;
        let message_sealed = self.seal(MESSAGE_PURPOSE, &message.formatted());
        Some(MailRecord { id: id_bytes(id.0), to: mail.to.clone(), message_sealed, attempts: 0 })
    }
}

/// Returns the settings for a request that cannot do without mail.
pub(super) fn settings_of(view: &SystemView) -> Result<MailSettings, Failure> {
    let why = "this server is not set up to send mail; ask an administrator";
    view.mail_settings()?.ok_or_else(|| Failure::new(ErrorCode::Unsupported, why))
}

/// Returns true if a mail from `sender` may go to a user's address. An unconfirmed address may
/// belong to the user's owner, who entered it, so only the owner's mails go there. None do if
/// it may belong to a former owner.
pub(super) fn may_mail(sender: &UserRecord, user: &UserRecord) -> bool {
    !user.email_unconfirmed || (user.owner == sender.id && !user.awaits_invitation)
}

/// Returns the language of a mail: that of the first of `people` who has one, or else the
/// organisation's. The recipient comes before the sender.
pub(super) fn language_for<'a>(
    service: &Service,
    people: impl IntoIterator<Item = &'a UserRecord>,
) -> Language {
    let default = || Language::of(&service.metadata().system_stale().organisation().ok()?.language);
    people.into_iter().find_map(language_of).or_else(default).unwrap_or_default()
}

/// Names a user in a mail. The login is always shown, because users choose their display names.
pub(super) fn sender_name(user: &UserRecord) -> String {
    match user.display_name.as_str() {
        "" => user.login.clone(),
        name => format!("{name} ({})", user.login),
    }
}

fn check(settings: &MailSettings) -> Result<(), Failure> {
    let is_site = settings.site_url.parse::<http::Uri>().is_ok_and(|url| {
        matches!(url.scheme_str(), Some("http" | "https")) && url.query().is_none()
    });
    let is_local = matches!(settings.host.as_str(), "localhost" | "127.0.0.1" | "::1");
    let is_exposed = settings.security() == MailSecurity::None && !is_local;
    let pem = &settings.authority_pem;
    let is_certificate = || {
        pem.contains("-----BEGIN CERTIFICATE-----")
            && !pem.contains("PRIVATE KEY")
            && session::tls_of(settings).is_ok()
    };
    let is_https = |url: &str| url.parse::<http::Uri>().is_ok() && url.starts_with("https://");
    let oauth = settings.oauth.as_ref();
    let faults = [
        (!token_url(settings).is_none_or(is_https), "TokenUrl: it must start with https://"),
        (oauth.is_some_and(|oauth| oauth.client_id.is_empty()), "ClientId: OAuth needs it"),
        (oauth.is_some() && settings.user.is_empty(), "User: OAuth needs the mailbox's name"),
        (!pem.is_empty() && !is_certificate(), "Authority: send certificates in the PEM format"),
        (address::sender(&settings.from).is_err(), "From: this is not an email address"),
        (!is_site, "SiteUrl: give the URL at which people reach Skep, starting with https://"),
        (is_exposed && !settings.user.is_empty(), "Security: a password needs tls or starttls"),
    ];
    faults.into_iter().find(|fault| fault.0).map_or(Ok(()), |(_, why)| Err(bad_request(why)))
}

fn token_url(settings: &MailSettings) -> Option<&str> {
    settings.oauth.as_ref().map(|oauth| oauth.token_url.as_str())
}

fn bad_request(why: impl Into<String>) -> Failure {
    Failure::new(ErrorCode::BadRequest, why)
}
