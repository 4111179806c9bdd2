//! Certificate renewal. Every node has the master key and the sealed CA key, so it signs its own
//! new certificate.
//!
//! Invariant: a new certificate is valid whenever the old one was, because the node's clock may be
//! wrong.

use std::ops::Range;

use rustls::client::danger::ServerCertVerifier;
use rustls_pki_types::{CertificateDer, UnixTime};
use time::{Duration, OffsetDateTime};

use super::authority::{Authority, EARLIEST_START, PublicKeyInfo};
use super::session::handshake_name;
use super::verify::{Expected, NodeVerifier};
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

/// Verifies a node's own certificate as a peer would whose clock shows `now`.
pub fn verify(credentials: &NodeCredentials, now: OffsetDateTime) -> Result<(), TlsError> {
    let cluster = credentials.name()?.cluster;
    let verifier = NodeVerifier::by_authority(&credentials.authority, cluster, Expected::AnyNode)?;
    let since_epoch = (now - OffsetDateTime::UNIX_EPOCH).try_into().unwrap_or_default();
    let now = UnixTime::since_unix_epoch(since_epoch);
    verifier.verify_server_cert(&credentials.certificate, &[], &handshake_name(), &[], now)?;
    Ok(())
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
    let validity = old.start.min(new.start).max(EARLIEST_START)..old.end.max(new.end);
    let certificate = authority.issue_for(credentials.name()?, &public_key, validity)?;
    Ok(NodeCredentials {
        certificate,
        authority: authority.certificate().clone(),
        key: credentials.key.clone(),
    })
}
