//! Signs in a program on a device through the person's browser.
//!
//! The program holds a secret, which the address for the browser contains in sealed form. When the
//! person signs in there, the secret becomes a ticket, which the program exchanges for a token.
//!
//! Invariants: nothing is stored before a password was entered, and the address alone never
//! yields the token.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use skep_metadata::wire::meta::v1::{TokenKind, TokenRecord};
use skep_ports::error_code::Failure;
use skep_ports::secret::Secret;

use crate::app::Caller;
use crate::auth::ticket::{self, Ticket};
use crate::auth::{steps, token};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::Service;

/// The client that the ticket names, and the purpose of the seal.
pub(super) const DEVICE_CLIENT: &str = "sync-client";
/// The start of a challenge. That of an OAuth client has no dot.
const PREFIX: &str = "device.";
/// The number of characters of the program's user agent that are shown.
const NAME_CHARACTERS: usize = 80;

/// A program's request for access.
#[derive(Clone, Debug)]
pub(crate) struct DeviceRequest {
    pub(crate) secret: Secret,
    /// The name that the program gives itself, and the address from which it has asked.
    pub(crate) label: String,
}

/// Public: a request grants nothing until a person signs in for it.
impl DeviceRequest {
    pub(crate) fn draw(service: &Service, context: &RequestContext) -> Self {
        let name: String = context.facts.user_agent.chars().take(NAME_CHARACTERS).collect();
        Self {
            secret: token::draw(service.random()),
            label: format!("“{name}” ({})", context.facts.address),
        }
    }

    /// Encodes the request as the `login_challenge` that the sign-in forms carry.
    pub(crate) fn challenge(&self, service: &Service) -> String {
        let text = format!("{} {} {}", service.now_micros(), self.secret.expose(), self.label);
        format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(service.seal(DEVICE_CLIENT, text.as_bytes())))
    }

    /// Decodes a challenge. Returns `None` if it is not that of a device.
    pub(crate) fn of_challenge(
        service: &Service,
        challenge: &str,
    ) -> Result<Option<Self>, Failure> {
        let sealed = challenge.strip_prefix(PREFIX);
        sealed.map(|sealed| Self::unsealed(service, sealed).ok_or_else(ticket::ended)).transpose()
    }

    fn unsealed(service: &Service, sealed: &str) -> Option<Self> {
        let text = service.unseal(DEVICE_CLIENT, &URL_SAFE_NO_PAD.decode(sealed).ok()?)?;
        let (drawn_at, rest) = str::from_utf8(&text).ok()?.split_once(' ')?;
        let (secret, label) = rest.split_once(' ')?;
        let age =
            Duration::from_micros(service.now_micros().saturating_sub(drawn_at.parse().ok()?));
        (age < limits::DEVICE_SIGN_IN_LIFETIME)
            .then(|| Self { secret: Secret::new(secret.to_owned()), label: label.to_owned() })
    }
}

/// Exchanges the ticket of a device for a personal token that does not expire.
pub(crate) async fn collect(caller: &Caller, ticket: &Ticket) -> Result<Secret, Failure> {
    if ticket.record.client != DEVICE_CLIENT {
        return Err(ticket::ended());
    }
    steps::check_renewable(caller.view(), &ticket.record)?;
    let (service, context) = (caller.service(), caller.context());
    let record = TokenRecord { label: ticket.record.label.clone(), ..TokenRecord::default() };
    let token = service.draw_in(&record, TokenKind::Personal, Duration::ZERO, context);
    service.spend(&caller.own()?, ticket, &[&token], String::new(), context).await?;
    Ok(token.secret)
}
