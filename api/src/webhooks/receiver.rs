//! Signs a message and posts it. It follows no redirect, and never reads the answer's body.
//!
//! Source: the Standard Webhooks specification 1.0.0, with symmetric signatures.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures_util::FutureExt;
use hex_simd::AsciiCase;
use reqwest::{Client, Url};
use ring::hmac;
use serde::Serialize;
use skep_metadata::wire::meta::v1::WebhookRecord;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::outside::{contain, error_line};

use super::feed::WebhookFault;
use super::limits;
use super::message::WebhookMessage;
use crate::auth::resealing::WEBHOOK_PURPOSE;
use crate::outside_http::{self, Proxy};
use crate::outside_tls::client_config;
use crate::request::context::hash;
use crate::service::Service;
use crate::service::paths::instant;
use crate::service::people::identity::record_id;

/// The client for one hook's address, with the key of its signatures.
#[derive(Debug)]
pub(super) struct WebhookReceiver {
    client: Client,
    key: hmac::Key,
}

#[derive(Serialize)]
struct MessageData<'a> {
    webhook: String,
    folder: &'a str,
    #[serde(flatten)]
    message: &'a WebhookMessage,
}

impl WebhookReceiver {
    pub(super) fn of(service: &Service, record: &WebhookRecord) -> Result<Self, WebhookFault> {
        let key =
            service.unseal(WEBHOOK_PURPOSE, &record.secret_sealed).ok_or(WebhookFault::Sealed)?;
        let trust = client_config("").map_err(|error| unanswered(&error))?;
        let client = outside_http::client(trust, Proxy::UnlessLoopback(&record.url))
            .pool_idle_timeout(limits::CONNECTION_IDLE)
            .connect_timeout(limits::CONNECT_WAIT)
            .build()
            .map_err(|error| unanswered(&error))?;
        Ok(Self { client, key: hmac::Key::new(hmac::HMAC_SHA256, &key) })
    }

    /// Succeeds if the receiver answers with 2xx. Equal messages have equal ids.
    pub(super) async fn post(
        &self,
        service: &Service,
        record: &WebhookRecord,
        message: &WebhookMessage,
    ) -> Result<(), WebhookFault> {
        let now_micros = service.now_micros();
        let webhook = record_id(&record.id).to_string();
        let data = serde_json::to_string(&MessageData { webhook, folder: &record.folder, message })
            .expect("the message is serializable");
        let digest = hash(&[data.as_bytes()]);
        let id = format!("msg_{}", hex_simd::encode_to_string(&digest[..16], AsciiCase::Lower));
        let kind = message.type_name();
        let time = instant::show(message.changes().last().map_or(now_micros, |last| last.stamp));
        let body = format!(r#"{{"type":"{kind}","timestamp":"{time}","data":{data}}}"#);
        let seconds = now_micros / 1_000_000;
        let signature = hmac::sign(&self.key, format!("{id}.{seconds}.{body}").as_bytes());
        let request = self
            .client
            .post(record.url.as_str())
            .header("content-type", "application/json")
            .header("webhook-id", id)
            .header("webhook-timestamp", seconds)
            .header("webhook-signature", format!("v1,{}", STANDARD.encode(signature)))
            .body(body);
        let exchange = async move { request.send().await.map(|answer| answer.status()) };
        let status = contain(limits::ANSWER_WAIT, exchange.boxed())
            .await
            .map_err(|fault| unanswered(&fault))?
            .map_err(|error| unanswered(&error.without_url()))?;
        if status.is_success() { Ok(()) } else { Err(WebhookFault::Refused(status.as_u16())) }
    }
}

/// Returns a receiver's address in its normal form.
pub(super) fn checked_url(text: &str) -> Result<String, Failure> {
    let is_usable = |url: &Url| {
        matches!(url.scheme(), "http" | "https")
            && url.username().is_empty()
            && url.password().is_none()
    };
    Url::parse(text).ok().filter(is_usable).map(String::from).ok_or_else(|| {
        let why = "Url: send an http or https address without a user name or password";
        Failure::new(ErrorCode::BadRequest, why)
    })
}

fn unanswered(error: &(dyn std::error::Error + 'static)) -> WebhookFault {
    WebhookFault::Unanswered(error_line(&outside_http::innermost(error)))
}
