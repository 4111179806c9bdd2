//! Reads a directory's messages, and checks their size and nesting before `ldap3` parses them.
//!
//! Source: RFC 4511, section 5.1.

use std::io;

use tokio::io::{AsyncRead, AsyncReadExt};

use crate::limits::{DIRECTORY_MESSAGE_BYTES, DIRECTORY_MESSAGE_DEPTH};

const SEQUENCE: u8 = 0x30;
const CONSTRUCTED: u8 = 0x20;
const LONG_LENGTH: u8 = 0x80;
/// The memory that a parsed element takes beside its contents.
pub(super) const ELEMENT_BYTES: usize = 64;

/// A message that is safe to parse.
pub(super) struct LdapMessage {
    pub(super) bytes: Vec<u8>,
    /// An estimate of its size in memory once it is parsed.
    pub(super) parsed_bytes: usize,
}

impl LdapMessage {
    /// Reads one message, and no byte beyond it.
    pub(super) async fn read(server: &mut (impl AsyncRead + Unpin)) -> io::Result<Self> {
        let mut bytes = vec![0_u8; 2];
        server.read_exact(&mut bytes).await?;
        if bytes[0] != SEQUENCE {
            return Err(not_ldap());
        }
        let head = 2 + usize::from(bytes[1].saturating_sub(LONG_LENGTH));
        bytes.resize(head, 0);
        server.read_exact(&mut bytes[2..]).await?;
        let (length, _) = split_length(&bytes[1..]).ok_or_else(not_ldap)?;
        if length > DIRECTORY_MESSAGE_BYTES {
            return Err(too_large());
        }
        bytes.resize(head + length, 0);
        server.read_exact(&mut bytes[head..]).await?;
        Ok(Self { parsed_bytes: check(&bytes)?, bytes })
    }
}

/// Fails unless `bytes` are whole elements of little depth. Returns their size once parsed.
pub(super) fn check(bytes: &[u8]) -> io::Result<usize> {
    let elements = count_elements(bytes, DIRECTORY_MESSAGE_DEPTH).ok_or_else(not_ldap)?;
    Ok(bytes.len() + elements * ELEMENT_BYTES)
}

fn count_elements(mut bytes: &[u8], depth_left: usize) -> Option<usize> {
    let mut count = 0;
    while let Some((tag, rest)) = bytes.split_first() {
        let (length, rest) = split_length(rest)?;
        let (contents, rest) = rest.split_at_checked(length)?;
        if tag & CONSTRUCTED != 0 {
            count += count_elements(contents, depth_left.checked_sub(1)?)?;
        }
        count += 1;
        bytes = rest;
    }
    Some(count)
}

/// Returns the length at the start of `bytes`, and what follows it.
fn split_length(bytes: &[u8]) -> Option<(usize, &[u8])> {
    let (first, rest) = bytes.split_first()?;
    let Some(digits) = first.checked_sub(LONG_LENGTH) else {
        return Some((usize::from(*first), rest));
    };
    let (digits, rest) = rest.split_at_checked(usize::from(digits))?;
    let append = |sum: usize, digit: &u8| Some(sum.checked_mul(256)? + usize::from(*digit));
    Some((digits.iter().try_fold(0, append)?, rest))
}

pub(super) fn not_ldap() -> io::Error {
    io::Error::other("its answer is not valid LDAP")
}

pub(super) fn too_large() -> io::Error {
    io::Error::other("its answer is too large")
}
