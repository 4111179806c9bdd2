//! Fetches the OAuth 2.0 access token for an SMTP server that takes XOAUTH2 instead of a password.
//!
//! Source: RFC 6749, sections 4.4 (client credentials) and 6 (refresh tokens).

use serde::Deserialize;
use skep_metadata::wire::meta::v1::MailOauth;

use crate::limits;
use crate::outside_http::{self, Proxy};
use crate::outside_tls::client_config;

/// The reason why there is no access token.
#[derive(Debug, thiserror::Error)]
pub(super) enum MailTokenError {
    #[error(transparent)]
    Tls(#[from] rustls::Error),
    #[error("TokenUrl cannot be reached: {}", outside_http::innermost(.0))]
    Request(#[from] reqwest::Error),
    #[error("TokenUrl gave no access token ({status}) {why}")]
    Refused { status: http::StatusCode, why: String },
}

/// A request for an access token, with its secrets unsealed.
pub(super) struct MailTokenRequest<'a> {
    pub(super) client: &'a MailOauth,
    pub(super) client_secret: String,
    /// The refresh token, or empty to ask in the client's own name.
    pub(super) refresh_token: String,
    pub(super) authority_pem: &'a str,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct MailTokenAnswer {
    access_token: String,
    error: String,
    error_description: String,
}

impl MailTokenRequest<'_> {
    pub(super) async fn send(&self) -> Result<String, MailTokenError> {
        let grant =
            if self.refresh_token.is_empty() { "client_credentials" } else { "refresh_token" };
        let mut form = vec![
            ("grant_type", grant),
            ("client_id", self.client.client_id.as_str()),
            ("client_secret", self.client_secret.as_str()),
            ("refresh_token", self.refresh_token.as_str()),
            ("scope", self.client.scope.as_str()),
        ];
        form.retain(|(_name, value)| !value.is_empty());
        let http =
            outside_http::client(client_config(self.authority_pem)?, Proxy::Never).build()?;
        let response = http.post(self.client.token_url.as_str()).form(&form).send().await?;
        let status = response.status();
        let body = outside_http::body(response, limits::MAIL_TOKEN_ANSWER_BYTES).await?;
        let answer: MailTokenAnswer =
            serde_json::from_slice(&body.unwrap_or_default()).unwrap_or_default();
        if answer.access_token.is_empty() {
            let mut why = format!("{} {}", answer.error, answer.error_description);
            why.truncate(why.floor_char_boundary(limits::MAIL_NOTE_BYTES));
            return Err(MailTokenError::Refused { status, why });
        }
        Ok(answer.access_token)
    }
}
