//! The cipher for encryption at rest: AES-256 in counter mode, with one key per file or record.
//!
//! Counter mode keeps lengths and offsets, so any range can be read alone. It does not
//! authenticate: the checksums of each format find damage. **A [`Keystream`] must never encrypt
//! different bytes at the same offset.** Every writer therefore draws a new salt and only appends.
//!
//! No function is generic, so the cipher is optimised even where its callers are not.

mod key;
mod keystream;
mod prefix;
#[cfg(feature = "rocksdb")]
mod rocks_env;
#[cfg(test)]
mod tests;

pub use key::{DiskKey, Purpose, fill_random};
pub use keystream::Keystream;
pub use prefix::{PREFIX_BYTES, PrefixError, is_encrypted};
#[cfg(feature = "rocksdb")]
pub use rocks_env::encrypted_env;
