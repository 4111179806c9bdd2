//! Hands queued mail to the SMTP server. Every node does this. A node first claims a mail (reserves
//! it for a limited time), so that two nodes do not send it at once.
//!
//! Invariant: a mail leaves the queue only after the server has accepted it, or when we give up on
//! it. A node that dies in between causes a duplicate, never a loss.

use std::net::Ipv4Addr;

use lettre::address::{AddressError, Envelope};
use lettre::message::Mailbox;
use lettre::transport::smtp;
use lettre::transport::smtp::authentication::Credentials;
use lettre::transport::smtp::client::{Certificate, Tls, TlsParameters};
use lettre::{AsyncSmtpTransport, AsyncTransport, Tokio1Executor};
use skep_metadata::wire::meta::v1::sign_in_command::What;
use skep_metadata::wire::meta::v1::{MailRecord, MailSecurity, MailSettings, QueuedMail};
use skep_raft::workers::WorkerName;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::{MESSAGE_PURPOSE, PASSWORD_PURPOSE};
use crate::error_code::Failure;
use crate::limits;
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
    #[error("the SMTP server did not answer in time")]
    TimedOut(#[from] tokio::time::error::Elapsed),
}

impl DeliveryError {
    /// Returns true if the server refuses this mail for good (codes 550 to 559). Other permanent
    /// errors, such as a wrong password, are retried, because an administrator can fix them in the
    /// settings.
    fn is_final(&self) -> bool {
        let Self::Smtp(error) = self else { return false };
        error.status().is_some_and(|code| code.to_string().starts_with("55"))
    }
}

impl Service {
    /// Sends queued mail until `stop` is cancelled.
    ///
    /// Public: each mail was authorized when it was queued.
    pub async fn deliver_mail(self, stop: CancellationToken) {
        stop.run_until_cancelled(async {
            loop {
                match self.deliver_next_mail().await {
                    Ok(true) => continue,
                    Ok(false) => {}
                    Err(failure) => tracing::debug!(%failure, "the mail queue was not advanced"),
                }
                sleep(limits::MAIL_SEARCH).await;
            }
        })
        .await;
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
        let mut server = Smtp::builder_dangerous(&settings.host).tls(tls).port(usual_port);
        if let Ok(port @ 1..) = u16::try_from(settings.port) {
            server = server.port(port);
        }
        if !settings.user.is_empty() {
            let password = self.unseal_stored(PASSWORD_PURPOSE, &settings.password_sealed)?;
            let password = String::from_utf8_lossy(&password).into_owned();
            server = server.credentials(Credentials::new(settings.user.clone(), password));
        }
        let from = settings.from.parse::<Mailbox>()?.email;
        let envelope =
            Envelope::new(Some(from), vec![mail.to.parse()?]).expect("there is a recipient");
        let message = self.unseal_stored(MESSAGE_PURPOSE, &mail.message_sealed)?;
        let server: Smtp = server.build();
        timeout(limits::SMTP_WAIT, server.send_raw(&envelope, &message)).await??;
        Ok(())
    }
}

/// Returns the parameters that verify the SMTP server's name and certificate.
pub(super) fn tls_of(settings: &MailSettings) -> Result<TlsParameters, smtp::Error> {
    let authority = Certificate::from_pem(settings.authority_pem.as_bytes())?;
    TlsParameters::builder(settings.host.clone()).add_root_certificate(authority).build()
}
