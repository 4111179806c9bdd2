//! Names the cause and the next step when a connection fails although the peer may be running.

use std::error::Error;
use std::io;

use rustls::CertificateError;
use time::{Date, OffsetDateTime};

/// A known cause of a failed connection. It travels inside an [`io::Error`].
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum Diagnosis {
    #[error("the lookup of {address} is slow: check the name servers in /etc/resolv.conf")]
    SlowLookup { address: String },
    #[error(
        "the lookup of {address} failed ({why}): check the address, and the name servers in \
         /etc/resolv.conf"
    )]
    FailedLookup { address: String, why: String },
    #[error(
        "its certificate has expired or is not valid yet by this machine's date, {today}: correct \
         the clock that is wrong, and the nodes renew their certificates within seconds"
    )]
    Clocks { today: Date },
    #[error(
        "its certificate cannot be parsed (BadEncoding), as after a boot in 1970: restart that \
         node with this release, which replaces it"
    )]
    Unparsable,
}

impl Diagnosis {
    /// Replaces the error of a TLS handshake if its cause is known.
    pub(super) fn explain_handshake(error: io::Error) -> io::Error {
        let inner = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
        let Some(rustls::Error::InvalidCertificate(problem)) = inner else { return error };
        let diagnosis = match problem {
            CertificateError::ExpiredContext { .. }
            | CertificateError::NotValidYetContext { .. } => {
                Self::Clocks { today: OffsetDateTime::now_utc().date() }
            }
            CertificateError::BadEncoding => Self::Unparsable,
            _ => return error,
        };
        io::Error::new(error.kind(), diagnosis)
    }

    /// Returns true if a diagnosis is among the causes of an error.
    pub fn is_cause_of(error: &(dyn Error + 'static)) -> bool {
        let inner = error.downcast_ref::<io::Error>().and_then(io::Error::get_ref);
        inner.is_some_and(|inner| inner.is::<Self>())
            || error.source().is_some_and(Self::is_cause_of)
    }
}
