//! Hands queued mail to the SMTP server. Every node does this. A node first claims a mail (reserves
//! it for a limited time), so that two nodes do not send it at once.
//!
//! Invariant: a mail leaves the queue only after the server has accepted it, or when we give up on
//! it. A node that dies in between causes a duplicate, never a loss.

use std::time::Duration;

use futures_util::future::BoxFuture;
use lettre::address::{AddressError, Envelope};
use lettre::transport::smtp;
use lettre::transport::smtp::extension::Extension;
use skep_admission::out_of_line;
use skep_metadata::wire::meta::v1::sign_in_command::What;
use skep_metadata::wire::meta::v1::{MailRecord, MailSettings, QueuedMail};
use skep_ports::error_code::Failure;
use skep_ports::outside::{ExchangeFault, OutsideServer, contain, error_line};
use skep_raft::workers::WorkerName;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::access_token::{MailTokenError, MailTokenRequest};
use super::{MESSAGE_PURPOSE, PASSWORD_PURPOSE, REFRESH_TOKEN_PURPOSE, address, refusal, session};
use crate::limits;
use crate::service::Service;
use crate::service::jobs::worker::cluster_context;

/// The reason why the SMTP server did not take a mail.
#[derive(Debug, thiserror::Error)]
pub(super) enum DeliveryError {
    #[error(transparent)]
    Smtp(#[from] smtp::Error),
    #[error("cannot find the server: {0}")]
    Lookup(#[from] std::io::Error),
    #[error(transparent)]
    Address(#[from] AddressError),
    #[error("the server lacks SMTPUTF8, which the part of this address before the @ needs")]
    RecipientNotAscii,
    #[error(transparent)]
    Sealed(#[from] Failure),
    #[error(transparent)]
    Token(#[from] MailTokenError),
    #[error(transparent)]
    Exchange(#[from] ExchangeFault),
}

impl DeliveryError {
    /// Returns true if the server works, but cannot use the recipient's mailbox at present.
    fn is_mailbox_busy(&self) -> bool {
        let Self::Smtp(error) = self else { return false };
        error.status().is_some_and(|code| matches!(code.to_string().as_str(), "450" | "452"))
    }

    /// Returns true if the server refuses this mail for good.
    fn is_final(&self) -> bool {
        let Self::Smtp(error) = self else { return matches!(self, Self::RecipientNotAscii) };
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
        let outages = self.node().outages();
        let Some(settings) = view.mail_settings()? else {
            outages.set_mail(None);
            return Ok(false);
        };
        let worker = self.metadata().worker(WorkerName::Mail);
        let queued = view.mails_queued()?;
        worker.set_queue(queued);
        if queued == 0 {
            outages.set_mail(None);
        }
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
        let claim =
            self.claim_mail(QueuedMail { due_at: key.due_at.0, id: mail.id.clone() }).await?;
        let ended = CancellationToken::new();
        let delivery = async {
            let sent = self.deliver(&settings, &mail, limits::SMTP_ACCEPT_WAIT).await;
            ended.cancel();
            sent
        };
        let (sent, claim) = tokio::join!(delivery, self.keep_mail_claimed(claim, &ended));
        let outage = sent.as_ref().err().filter(|it| !it.is_final() && !it.is_mailbox_busy());
        outages.set_mail(outage.map(|error| error_line(error)));
        if let Err(error) = sent {
            let will_retry = !error.is_final() && mail.attempts < limits::MAIL_ATTEMPTS;
            let error = format!("to {}: {}", mail.to, error_line(&error));
            tracing::warn!(mail = %key.mail, %error, will_retry, "a mail was not sent");
            OutsideServer::Mail.count_failure();
            worker.failed(error);
            if will_retry {
                return Ok(true);
            }
        }
        self.propose_for_cluster(What::FinishMail(claim), &cluster_context("mail")).await?;
        worker.done(1);
        Ok(true)
    }

    /// Postpones a mail, and returns its new place in the queue.
    async fn claim_mail(&self, mail: QueuedMail) -> Result<QueuedMail, Failure> {
        let context = cluster_context("mail");
        let done = self.propose_for_cluster(What::ClaimMail(mail.clone()), &context).await?;
        Ok(QueuedMail { due_at: done.number, ..mail })
    }

    /// Renews a claim until the delivery has ended, and returns the last one. A renewal counts as
    /// an attempt, and so lasts twice as long. It is never cancelled, because only its answer says
    /// where the mail is.
    async fn keep_mail_claimed(
        &self,
        mut claim: QueuedMail,
        ended: &CancellationToken,
    ) -> QueuedMail {
        let mut renewals = 0;
        while ended.run_until_cancelled(sleep(limits::MAIL_SEARCH)).await.is_some() {
            let left = Duration::from_micros(claim.due_at.saturating_sub(self.now_micros()));
            if left < limits::MAIL_CLAIM_MARGIN && renewals < limits::MAIL_CLAIM_RENEWALS {
                renewals += 1;
                self.node().outages().set_mail(Some("the server is slow to answer".to_owned()));
                match self.claim_mail(claim.clone()).await {
                    Ok(renewed) => claim = renewed,
                    Err(failure) => tracing::info!(%failure, "a mail may be sent twice"),
                }
            }
        }
        claim
    }

    pub(super) async fn deliver(
        &self,
        settings: &MailSettings,
        mail: &MailRecord,
        accept_wait: Duration,
    ) -> Result<(), DeliveryError> {
        let from = address::sender(&settings.from)?.email;
        let to = address::recipient(&mail.to)?;
        let needs_utf_8 = !to.user().is_ascii();
        let envelope = Envelope::new(Some(from), vec![to]).expect("there is a recipient");
        let message = self.unseal_stored(MESSAGE_PURPOSE, &mail.message_sealed)?;
        let open = async {
            let secret = self.smtp_secret(settings).await?;
            session::open(settings, secret).await
        };
        let mut session = contain(limits::SMTP_WAIT, Box::pin(open)).await??;
        if needs_utf_8 && !session.server_info().supports_feature(Extension::SmtpUtfEight) {
            return Err(DeliveryError::RecipientNotAscii);
        }
        contain(accept_wait, Box::pin(session.send(&envelope, &message))).await??;
        let _accepted_anyway = contain(limits::SMTP_QUIT_WAIT, Box::pin(session.abort())).await;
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
