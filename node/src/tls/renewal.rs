//! Certificate renewal. Every node has the master key and the sealed CA key, so it signs its own
//! new certificate.

use rustls_pki_types::CertificateDer;
use time::{Duration, OffsetDateTime};

use super::authority::{Authority, PublicKeyInfo};
use super::{NodeCredentials, TlsError};

/// How long before its expiry a certificate is renewed.
pub const RENEW_BEFORE: Duration = Duration::days(30);

/// Returns the expiry time of a certificate.
///
/// # Errors
/// [`TlsError::Malformed`] if it cannot be parsed.
pub fn ends_at(certificate: &CertificateDer<'_>) -> Result<OffsetDateTime, TlsError> {
    let parsed = x509_parser::parse_x509_certificate(certificate);
    let (_rest, parsed) = parsed.map_err(|error| TlsError::Malformed(error.to_string()))?;
    let seconds = parsed.validity().not_after.timestamp();
    OffsetDateTime::from_unix_timestamp(seconds)
        .map_err(|error| TlsError::Malformed(error.to_string()))
}

/// Returns true if a certificate is due for renewal.
///
/// # Errors
/// [`TlsError::Malformed`] if it cannot be parsed.
pub fn is_due(certificate: &CertificateDer<'_>, now: OffsetDateTime) -> Result<bool, TlsError> {
    Ok(ends_at(certificate)? - now < RENEW_BEFORE)
}

/// Signs a new certificate for the same node and the same key.
///
/// # Errors
/// [`TlsError`] if the credentials cannot be read.
pub fn renew(
    credentials: &NodeCredentials,
    authority: &Authority,
    now: OffsetDateTime,
) -> Result<NodeCredentials, TlsError> {
    let public_key = PublicKeyInfo::of(&credentials.key_pair()?)?;
    let certificate = authority.issue(credentials.name()?, &public_key, now)?;
    Ok(NodeCredentials {
        certificate,
        authority: authority.certificate().clone(),
        key: credentials.key.clone(),
    })
}
