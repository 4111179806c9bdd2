//! Authentication and authorization: passwords, tokens and proofs of rights.
//!
//! Secrets are wrapped in [`skep_ports::secret::Secret`], which is redacted when printed.
//! Everything is denied unless a rule allows it.

pub mod attempts;
pub mod authenticator;
pub mod credentials;
pub(crate) mod duties;
pub(crate) mod gate;
pub(crate) mod oauth;
pub mod password;
pub(crate) mod password_checks;
pub(crate) mod remembered;
pub mod resealing;
pub mod rights;
pub(crate) mod same_site;
pub(crate) mod sign_in_queue;
pub(crate) mod signing_keys;
pub(crate) mod steps;
pub(crate) mod ticket;
pub(crate) mod time_bounds;
pub mod token;
pub(crate) mod totp;
