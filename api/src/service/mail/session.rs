//! Opens a connection to the SMTP server, up to the point at which it takes a mail.

use std::net::{IpAddr, SocketAddr};

use lettre::transport::smtp;
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS, Mechanism};
use lettre::transport::smtp::client::{AsyncSmtpConnection, Certificate, TlsParameters};
use lettre::transport::smtp::extension::ClientId;
use skep_metadata::wire::meta::v1::{MailSecurity, MailSettings};
use tokio::net::lookup_host;

use super::delivery::DeliveryError;
use crate::limits::SMTP_CONNECT_WAIT;
use crate::outside_tls::system_roots;

/// Connects, and signs in with a password or an access token if the settings name a user.
pub(super) async fn open(
    settings: &MailSettings,
    secret: String,
) -> Result<AsyncSmtpConnection, DeliveryError> {
    let (tls, usual_port) = match settings.security() {
        MailSecurity::Unspecified => (None, smtp::SUBMISSION_PORT),
        MailSecurity::Tls => (Some(tls_of(settings)?), smtp::SUBMISSIONS_PORT),
        MailSecurity::None => (None, smtp::SMTP_PORT),
    };
    let port = u16::try_from(settings.port).ok().filter(|port| *port > 0).unwrap_or(usual_port);
    let addresses: Vec<SocketAddr> = lookup_host((settings.host.clone(), port)).await?.collect();
    let server = addresses.as_slice();
    let wait = SMTP_CONNECT_WAIT.checked_div(u32::try_from(addresses.len()).unwrap_or(1));
    let name = hello_name(&settings.site_url).unwrap_or_default();
    let mut session = AsyncSmtpConnection::connect_tokio1(server, wait, &name, tls, None).await?;
    if settings.security() == MailSecurity::Unspecified {
        session.starttls(tls_of(settings)?, &name).await?;
    }
    if !settings.user.is_empty() {
        let mechanisms: &[Mechanism] =
            if settings.oauth.is_some() { &[Mechanism::Xoauth2] } else { DEFAULT_MECHANISMS };
        session.auth(mechanisms, &Credentials::new(settings.user.clone(), secret)).await?;
    }
    Ok(session)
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
    let mut builder = TlsParameters::builder(settings.host.clone());
    for root in system_roots() {
        builder = builder.add_root_certificate(Certificate::from_der(root.to_vec())?);
    }
    if !settings.authority_pem.is_empty() {
        let authority = Certificate::from_pem(settings.authority_pem.as_bytes())?;
        builder = builder.add_root_certificate(authority);
    }
    builder.build()
}
