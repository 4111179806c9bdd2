//! The reasons why a provider or a directory gave no usable answer.

use std::error::Error;
use std::sync::LazyLock;

use skep_admission::log_allowance::LogAllowance;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::outside::{ExchangeFault, error_line};

use crate::outside_http::innermost;

/// The message for somebody who signs in during an outage. Its cause would name internal servers.
pub(crate) const OUTAGE: &str = "your organisation's sign-in service is not available; try again \
                                 later, or tell an administrator";

#[derive(Debug, thiserror::Error)]
pub(super) enum ConnectorError {
    #[error("cannot reach {url}: {}", explained(.cause.as_ref()))]
    Unreachable { url: String, cause: Box<dyn Error + Send + Sync> },
    #[error(transparent)]
    Exchange(#[from] ExchangeFault),
    #[error("the connection to the directory has ended: {0}")]
    Disconnected(String),
    #[error("Authority: expected certificates in PEM form")]
    Authority,
    #[error("the directory refuses the service account or its password: {0}")]
    ServiceAccount(Box<ldap3::LdapResult>),
    #[error("the directory has no entry {0}, or hides it from the service account")]
    NoBase(String),
    #[error("the directory gave only a part of its answer; raise the service account's limits")]
    Partial,
    #[error("the directory has too many users or groups; narrow the filters")]
    TooManyEntries,
    #[error("no user is in an allowed group; check the groups' names and their base DN")]
    NobodyAllowed,
    #[error("Directory: there is no enabled directory named {0}")]
    NoDirectory(String),
    #[error("DirectoryAttribute: no user has {0}, or the service account cannot read it")]
    UnseenAttribute(String),
    #[error("the directory failed: {0}")]
    Directory(#[source] Box<ldap3::LdapError>),
    #[error("the entry {dn} has no readable {attribute}")]
    MissingAttribute { dn: String, attribute: String },
    #[error(
        "the service account cannot read {0} of most users, so leavers cannot be recognised; let \
         it read all properties of users, as the group Pre-Windows 2000 Compatible Access may"
    )]
    Withheld(&'static str),
    #[error("{url} answered with the status {status}, and not as an OpenID provider does")]
    Malformed { url: String, status: u16 },
    #[error("the provider calls itself {0}; the address must be that issuer")]
    OtherIssuer(String),
    #[error("the provider's address {0} does not use HTTPS")]
    Unencrypted(String),
    #[error("the provider publishes no signing key; give it one for RS256 or ES256")]
    NoKeys,
    #[error("the provider refuses the client id or the secret: {0}")]
    Client(String),
    #[error("the provider refused the sign-in: {0}")]
    Grant(String),
    #[error("the provider's token was refused: {0}")]
    Token(&'static str),
    #[error("the provider did not send the claim {0}")]
    MissingClaim(String),
    /// The provider has vouched for a person, but has not said enough to decide on their access.
    #[error("{cause}")]
    Incomplete { subject: String, cause: Box<Self> },
    #[error(
        "several groups are named {name}, so that name admits nobody new; use the full name of \
         one: {}",
        .full_names.join(" or ")
    )]
    AmbiguousGroup { name: String, full_names: Vec<String> },
}

impl From<ldap3::LdapError> for ConnectorError {
    fn from(error: ldap3::LdapError) -> Self {
        Self::Directory(Box::new(error))
    }
}

impl ConnectorError {
    /// Returns true if the server works, and only this person's sign-in has failed.
    pub(super) fn is_about_person(&self) -> bool {
        matches!(self, Self::Grant(_) | Self::MissingClaim(_) | Self::Incomplete { .. })
    }

    /// Returns true if a request has failed that another server of the directory may answer.
    pub(super) fn is_about_one_server(&self) -> bool {
        matches!(self, Self::Exchange(_) | Self::Disconnected(_) | Self::Directory(_))
    }

    /// Returns the failure for somebody who is signing in, and logs the cause of an outage.
    pub(super) fn at_sign_in(self) -> Failure {
        if self.is_about_person() || matches!(self, Self::Token(_)) {
            return Failure::new(ErrorCode::Unauthorized, self.to_string());
        }
        static ALLOWANCE: LazyLock<LogAllowance> = LazyLock::new(LogAllowance::default);
        if ALLOWANCE.take(tokio::time::Instant::now()).is_some() {
            tracing::warn!(error = %error_line(&self), "a connector failed during a sign-in");
        }
        Failure::new(ErrorCode::Unavailable, OUTAGE)
    }

    /// Returns the failure for an administrator, who can correct the settings.
    pub(super) fn in_full(self) -> Failure {
        Failure::new(ErrorCode::BadRequest, error_line(&self))
    }
}

/// Returns the innermost cause, which is the only specific one, with advice for the common ones.
fn explained(error: &(dyn Error + 'static)) -> String {
    let error = innermost(error);
    let text = error.to_string();
    if text.contains("UnknownIssuer") || text.contains("CaUsedAsEndEntity") {
        "its certificate is not trusted; add it, or that of its authority".to_owned()
    } else if text.contains("unsupported extended operation") {
        "it does not offer StartTLS".to_owned()
    } else if text.contains("handshake eof") || text.contains("InvalidContentType") {
        "it does not answer with TLS; check the port, and that it has a certificate".to_owned()
    } else if error.is::<tokio::time::error::Elapsed>() {
        "it did not answer in time".to_owned()
    } else {
        text
    }
}
