//! `/a/skep/mail` and `/a/mailer/send`: the SMTP settings, and mails that announce shares.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::{MailOauth, MailSecurity, MailSettings};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;
use utoipa::ToSchema;

use super::done;
use crate::app::Caller;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::rest::messages::DoneResponse;
use crate::service::mail::MailSecrets;
use crate::service::mail::share_mail::{Recipient, ShareMail};

/// The protection of the connection to the SMTP server.
#[derive(Clone, Copy, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
enum SmtpSecurity {
    #[default]
    StartTls,
    Tls,
    None,
}

/// The settings for outgoing mail.
#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
struct MailSettingsMessage {
    /// The SMTP server, or empty to send no mail.
    host: String,
    /// The port, or 0 for the usual one.
    port: u16,
    security: SmtpSecurity,
    /// The PEM certificate of a private authority that has signed the server's, or empty.
    authority: String,
    /// The SMTP user, or empty if the server needs none.
    user: String,
    /// The SMTP password. It is never returned. If absent, the stored one is kept.
    #[serde(skip_serializing_if = "Option::is_none")]
    password: Option<String>,
    /// The OAuth token endpoint for XOAUTH2, or empty. `Password` is then the client's secret.
    token_url: String,
    /// The id of the OAuth client.
    client_id: String,
    /// The scope of the access token, or empty.
    scope: String,
    /// The refresh token, or empty for client credentials. It is treated like `Password`.
    #[serde(skip_serializing_if = "Option::is_none")]
    refresh_token: Option<String>,
    /// The sender, such as `Skep <files@example.org>`.
    from: String,
    /// The start of the links in mails.
    site_url: String,
    /// The number of mails that wait to be sent. Read-only.
    queued: u64,
}

fn current_settings(caller: &Caller) -> Result<MailSettingsMessage, Failure> {
    let _may_administer = caller.administer()?;
    let stored = caller.view().mail_settings()?.unwrap_or_else(|| MailSettings {
        site_url: caller.app().options().public_url.clone().unwrap_or_default(),
        ..MailSettings::default()
    });
    let oauth = stored.oauth.clone().unwrap_or_default();
    Ok(MailSettingsMessage {
        security: match stored.security() {
            MailSecurity::Unspecified => SmtpSecurity::StartTls,
            MailSecurity::Tls => SmtpSecurity::Tls,
            MailSecurity::None => SmtpSecurity::None,
        },
        host: stored.host,
        port: u16::try_from(stored.port).unwrap_or(0),
        user: stored.user,
        authority: stored.authority_pem,
        password: None,
        token_url: oauth.token_url,
        client_id: oauth.client_id,
        scope: oauth.scope,
        refresh_token: None,
        from: stored.from,
        site_url: stored.site_url,
        queued: caller.view().mails_queued()?,
    })
}

/// Returns the mail settings, for administrators.
#[utoipa::path(
    get, path = "/a/skep/mail", tag = "mail", operation_id = "mail_settings",
    responses((status = 200, body = MailSettingsMessage))
)]
pub(crate) async fn settings(request: RestRequest) -> RestResult {
    Ok(answer(current_settings(&request.caller().await?)?))
}

/// Replaces the mail settings and retries the waiting mails, for administrators.
#[utoipa::path(
    put, path = "/a/skep/mail", tag = "mail", operation_id = "put_mail_settings",
    request_body = MailSettingsMessage,
    responses((status = 200, body = MailSettingsMessage), (status = 400, body = RestError))
)]
pub(crate) async fn put_settings(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let proof = caller.administer()?;
    let sent: MailSettingsMessage = request.json()?;
    let security = match sent.security {
        SmtpSecurity::StartTls => MailSecurity::Unspecified,
        SmtpSecurity::Tls => MailSecurity::Tls,
        SmtpSecurity::None => MailSecurity::None,
    };
    let oauth = MailOauth {
        token_url: sent.token_url,
        client_id: sent.client_id,
        scope: sent.scope,
        refresh_token_sealed: Bytes::new(),
    };
    let settings = MailSettings {
        host: sent.host,
        port: sent.port.into(),
        security: security.into(),
        user: sent.user,
        authority_pem: sent.authority,
        password_sealed: Bytes::new(),
        oauth: Some(oauth).filter(|oauth| !oauth.token_url.is_empty()),
        from: sent.from,
        site_url: sent.site_url.trim_end_matches('/').to_owned(),
    };
    let secrets = MailSecrets {
        password: sent.password.map(Secret::new),
        refresh_token: sent.refresh_token.map(Secret::new),
    };
    let context = caller.context();
    caller.service().put_mail_settings(proof, caller.view(), settings, secrets, context).await?;
    Ok(answer(current_settings(&caller.refreshed(context).await?)?))
}

/// The address to which a test mail is sent.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
struct TestMailRequest {
    to: String,
}

/// Sends a mail at once and reports the SMTP server's refusal, for administrators.
#[utoipa::path(
    post, path = "/a/skep/mail/test", tag = "mail", request_body = TestMailRequest,
    responses((status = 200, body = DoneResponse), (status = 400, body = RestError))
)]
pub(crate) async fn send_test(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let proof = caller.administer()?;
    let sent: TestMailRequest = request.json()?;
    caller.service().send_test_mail(proof, caller.view(), sent.to).await?;
    Ok(done("the SMTP server has accepted the mail"))
}

/// A mail by template. Clients cannot choose its subject, sender or content.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = mailerMail)]
struct TemplateMail {
    /// `PublicFile`, `PublicFolder` or `Cell`.
    template_id: String,
    /// `ShareUuid` or `LinkPath`, and optionally a `Message`.
    template_data: BTreeMap<String, String>,
    to: Vec<MailRecipient>,
}

/// A user by id or login or, for links, an email address.
#[derive(Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = mailerUser)]
struct MailRecipient {
    uuid: String,
    address: String,
}

/// Announces one of the caller's cells to its members, or one of the caller's links to anyone.
#[utoipa::path(
    post, path = "/a/mailer/send", tag = "mail", operation_id = "send_mail",
    request_body = TemplateMail,
    responses((status = 200, body = DoneResponse), (status = 404, body = RestError))
)]
pub(crate) async fn send(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let proof = caller.own()?;
    let TemplateMail { template_id, mut template_data, to } = request.json()?;
    if !matches!(template_id.as_str(), "PublicFile" | "PublicFolder" | "Cell") {
        let why = "TemplateId: use PublicFile, PublicFolder or Cell";
        return Err(Failure::new(ErrorCode::BadRequest, why).into());
    }
    let share = template_data
        .remove("ShareUuid")
        .or_else(|| Some(template_data.get("LinkPath")?.split_once("/public/")?.1.to_owned()));
    let recipients = to.into_iter().map(|to| {
        if to.uuid.is_empty() { Recipient::Address(to.address) } else { Recipient::User(to.uuid) }
    });
    let mail = ShareMail {
        share: share.unwrap_or_default(),
        recipients: recipients.collect(),
        note: template_data.remove("Message").unwrap_or_default(),
    };
    caller.service().mail_share(proof, caller.view(), mail, caller.context()).await?;
    Ok(done("the mail will be sent"))
}
