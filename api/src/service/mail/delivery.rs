//! Hands queued mail to the SMTP server. Every node does this. A node first claims a mail (reserves
//! it for a limited time), so that two nodes do not send it at once.
//!
//! Invariant: a mail leaves the queue only after the server has accepted it, or when we give up on
//! it. A node that dies in between causes a duplicate, never a loss.

use std::net::{IpAddr, Ipv4Addr};

use futures_util::future::BoxFuture;
use lettre::address::{AddressError, Envelope};
use lettre::message::Mailbox;
use lettre::transport::smtp;
use lettre::transport::smtp::authentication::{Credentials, Mechanism};
use lettre::transport::smtp::client::{Certificate, Tls, TlsParameters};
use lettre::transport::smtp::extension::ClientId;
use lettre::{AsyncSmtpTransport, AsyncTransport, Tokio1Executor};
use skep_admission::out_of_line;
use skep_metadata::wire::meta::v1::sign_in_command::What;
use skep_metadata::wire::meta::v1::{MailRecord, MailSecurity, MailSettings, QueuedMail};
use skep_raft::workers::WorkerName;
use tokio::time::{Instant, sleep, timeout_at};
use tokio_util::sync::CancellationToken;

use super::access_token::{MailTokenError, MailTokenRequest};
use super::{MESSAGE_PURPOSE, PASSWORD_PURPOSE, REFRESH_TOKEN_PURPOSE, refusal};
use crate::error_code::Failure;
use crate::limits;
use crate::outside_tls::system_roots;
use crate::request::context::RequestContext;
use crate::service::Service;

type Smtp = AsyncSmtpTransport<Tokio1Executor>;

/// The reason why the SMTP server did not take a mail.
#[derive(Debug, thiserror::Error)]
pub(super) enum DeliveryError {
    #[error(transparent)]
    Smtp(#[from] smtp::Error),
    #[error(transparent)]
    Address(#[from] AddressError),
    #[error(transparent)]
    Sealed(#[from] Failure),
    #[error(transparent)]
    Token(#[from] MailTokenError),
    #[error("the SMTP server or TokenUrl did not answer in time")]
    TimedOut(#[from] tokio::time::error::Elapsed),
}

impl DeliveryError {
    /// Returns true if the server refuses this mail for good.
    fn is_final(&self) -> bool {
        let Self::Smtp(error) = self else { return false };
        error.status().is_some_and(|code| refusal::is_final(&code.to_string(), &error.to_string()))
    }
}

impl Service {
    /// Sends queued mail until `stop` is cancelled.
    ///
    /// Public: each mail was authorized when it was queued.
    pub async fn deliver_mail(self, stop: CancellationToken) {
        self.deliver_mail_boxed(stop).await;
    }

    /// Compiles the work in this crate. See [`out_of_line`].
    fn deliver_mail_boxed(self, stop: CancellationToken) -> BoxFuture<'static, ()> {
        out_of_line::boxed(move || async move {
            stop.run_until_cancelled(async {
                loop {
                    match self.deliver_next_mail().await {
                        Ok(true) => continue,
                        Ok(false) => {}
                        Err(failure) => {
                            tracing::debug!(%failure, "the mail queue was not advanced");
                        }
                    }
                    sleep(limits::MAIL_SEARCH).await;
                }
            })
            .await;
        })
    }

    /// Makes one attempt to send the mail that is due first. Returns false if none is due.
    ///
    /// Public: each mail was authorized when it was queued.
    ///
    /// # Errors
    /// Another node claimed the mail first, or the system group is unavailable.
    pub async fn deliver_next_mail(&self) -> Result<bool, Failure> {
        let view = self.metadata().system_stale();
        let Some(settings) = view.mail_settings()? else { return Ok(false) };
        let worker = self.metadata().worker(WorkerName::Mail);
        worker.set_queue(view.mails_queued()?);
        let now = self.now_micros().max(view.stamp()?);
        let Some((key, mail)) = view.next_mail()?.filter(|(key, _)| key.due_at.0 <= now) else {
            return Ok(false);
        };
        drop(view);
        if worker.is_paused() {
            return Ok(false);
        }
        worker.admit(1).await;
        let _busy = worker.busy();
        let context = RequestContext::new("mail".into(), Ipv4Addr::LOCALHOST.into());
        let claim = QueuedMail { due_at: key.due_at.0, id: mail.id.clone() };
        let due_at = self.propose_for_cluster(What::ClaimMail(claim), &context).await?.number;
        if let Err(error) = self.deliver(&settings, &mail).await {
            let will_retry = !error.is_final() && mail.attempts < limits::MAIL_ATTEMPTS;
            tracing::warn!(mail = %key.mail, %error, will_retry, "a mail was not sent");
            worker.failed(&error);
            if will_retry {
                return Ok(true);
            }
        }
        let finish = QueuedMail { due_at, id: mail.id };
        self.propose_for_cluster(What::FinishMail(finish), &context).await?;
        worker.done(1);
        Ok(true)
    }

    pub(super) async fn deliver(
        &self,
        settings: &MailSettings,
        mail: &MailRecord,
    ) -> Result<(), DeliveryError> {
        let (tls, usual_port) = match settings.security() {
            MailSecurity::Unspecified => (Tls::Required(tls_of(settings)?), smtp::SUBMISSION_PORT),
            MailSecurity::Tls => (Tls::Wrapper(tls_of(settings)?), smtp::SUBMISSIONS_PORT),
            MailSecurity::None => (Tls::None, smtp::SMTP_PORT),
        };
        let mut server = Smtp::builder_dangerous(&settings.host)
            .tls(tls)
            .port(usual_port)
            .hello_name(hello_name(&settings.site_url).unwrap_or_default());
        let deadline = Instant::now() + limits::SMTP_WAIT;
        if let Ok(port @ 1..) = u16::try_from(settings.port) {
            server = server.port(port);
        }
        if !settings.user.is_empty() {
            let secret = timeout_at(deadline, self.smtp_secret(settings)).await??;
            server = server.credentials(Credentials::new(settings.user.clone(), secret));
        }
        if settings.oauth.is_some() {
            server = server.authentication(vec![Mechanism::Xoauth2]);
        }
        let from = settings.from.parse::<Mailbox>()?.email;
        let envelope =
            Envelope::new(Some(from), vec![mail.to.parse()?]).expect("there is a recipient");
        let message = self.unseal_stored(MESSAGE_PURPOSE, &mail.message_sealed)?;
        let server: Smtp = server.build();
        timeout_at(deadline, server.send_raw(&envelope, &message)).await??;
        Ok(())
    }

    /// Returns the password for the SMTP server, or a new access token.
    async fn smtp_secret(&self, settings: &MailSettings) -> Result<String, DeliveryError> {
        let unseal = |purpose: &str, sealed: &[u8]| -> Result<String, Failure> {
            if sealed.is_empty() {
                return Ok(String::new());
            }
            let secret = self.unseal_stored(purpose, sealed)?;
            Ok(String::from_utf8_lossy(&secret).into_owned())
        };
        let password = unseal(PASSWORD_PURPOSE, &settings.password_sealed)?;
        let Some(client) = &settings.oauth else { return Ok(password) };
        let request = MailTokenRequest {
            client,
            client_secret: password,
            refresh_token: unseal(REFRESH_TOKEN_PURPOSE, &client.refresh_token_sealed)?,
            authority_pem: &settings.authority_pem,
        };
        Ok(request.send().await?)
    }
}

/// Returns the name for `EHLO`. Some relays hang up on a client that calls itself `[127.0.0.1]`.
fn hello_name(site_url: &str) -> Option<ClientId> {
    let url: http::Uri = site_url.parse().ok()?;
    let host = url.host()?.trim_matches(['[', ']']);
    Some(match host.parse::<IpAddr>() {
        Ok(IpAddr::V4(address)) => ClientId::Ipv4(address),
        Ok(IpAddr::V6(address)) => ClientId::Ipv6(address),
        Err(_name) => ClientId::Domain(host.to_owned()),
    })
}

/// Returns the parameters that verify the SMTP server's name and certificate.
pub(super) fn tls_of(settings: &MailSettings) -> Result<TlsParameters, smtp::Error> {
    let authority = Certificate::from_pem(settings.authority_pem.as_bytes())?;
    let mut builder = TlsParameters::builder(settings.host.clone());
    for root in system_roots() {
        builder = builder.add_root_certificate(Certificate::from_der(root.to_vec())?);
    }
    builder.add_root_certificate(authority).build()
}
