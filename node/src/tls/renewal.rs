//! Certificate renewal. Every node has the master key and the sealed CA key, so it signs its own
//! new certificate.
//!
//! Invariant: a new certificate is valid whenever the old one was, because the node's clock may be
//! wrong.

use std::ops::Range;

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
    Ok(validity_of(certificate)?.end)
}

fn validity_of(certificate: &CertificateDer<'_>) -> Result<Range<OffsetDateTime>, TlsError> {
    let parsed = x509_parser::parse_x509_certificate(certificate);
    let (_rest, parsed) = parsed.map_err(|error| TlsError::Malformed(error.to_string()))?;
    let time_of = |seconds| {
        OffsetDateTime::from_unix_timestamp(seconds)
            .map_err(|error| TlsError::Malformed(error.to_string()))
    };
    let validity = parsed.validity();
    Ok(time_of(validity.not_before.timestamp())?..time_of(validity.not_after.timestamp())?)
}

/// Returns true if a certificate expires soon, or is not valid yet.
///
/// # Errors
/// [`TlsError::Malformed`] if it cannot be parsed.
pub fn is_due(certificate: &CertificateDer<'_>, now: OffsetDateTime) -> Result<bool, TlsError> {
    let validity = validity_of(certificate)?;
    Ok(now < validity.start || validity.end - now < RENEW_BEFORE)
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
    let (old, new) = (validity_of(&credentials.certificate)?, Authority::validity_from(now));
    let validity = old.start.min(new.start)..old.end.max(new.end);
    let certificate = authority.issue_for(credentials.name()?, &public_key, validity)?;
    Ok(NodeCredentials {
        certificate,
        authority: authority.certificate().clone(),
        key: credentials.key.clone(),
    })
}
