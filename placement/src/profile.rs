//! Redundancy profiles: the erasure code (k data and m parity shards), the failure domain, and the
//! choice of code by size.
//!
//! Invariant: every [`Code`] has at least one data shard and at most [`SHARDS_MAX`] shards.

use std::fmt;
use std::str::FromStr;

use crate::limits::{INLINE_LENGTH_BYTES_MAX, SHARDS_MAX, WHOLE_COPY_LENGTH_BYTES_MAX};

/// An erasure code with k data and m parity shards, any k of which recover the payload. The code
/// 1+m stores whole copies.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Code {
    data: u8,
    parity: u8,
}

impl Code {
    /// Creates the code k+m.
    ///
    /// # Errors
    /// [`InvalidCode`] if k is 0 or k+m exceeds [`SHARDS_MAX`].
    pub const fn new(data: u8, parity: u8) -> Result<Self, InvalidCode> {
        match data.checked_add(parity) {
            Some(total) if data >= 1 && total <= SHARDS_MAX => Ok(Self { data, parity }),
            Some(_) | None => Err(InvalidCode { data, parity }),
        }
    }

    /// Returns the number of data shards (k), which is at least 1.
    pub const fn data(self) -> u8 {
        self.data
    }

    /// Returns the number of parity shards (m).
    pub const fn parity(self) -> u8 {
        self.parity
    }

    /// Returns the total number of shards (k+m).
    pub const fn total(self) -> u8 {
        self.data + self.parity
    }

    /// Returns the write quorum w: the number of shards that must be durable in different failure
    /// domains before a chunk is acknowledged.
    ///
    /// An acknowledged chunk survives the loss of w−k devices, and of m once all shards are
    /// durable.
    pub const fn write_quorum(self) -> u8 {
        match self.parity {
            0 => self.data,
            1 => self.data + 1,
            parity => self.data + parity - 1,
        }
    }

    /// Returns the minimum number of failure domains for a write: one data shard plus all parity.
    pub const fn domains_min(self) -> u8 {
        1 + self.parity
    }

    /// Reduces k, if necessary, to fit the live domains, and keeps m. Returns `None` if there are
    /// fewer than 1+m.
    pub fn shrunk_to(self, domains_live: usize) -> Option<Self> {
        let domains = u8::try_from(domains_live).unwrap_or(u8::MAX);
        let data = domains.checked_sub(self.parity).filter(|data| *data >= 1)?;
        Some(Self { data: data.min(self.data), parity: self.parity })
    }

    /// The erasure code of whole copies with the same m.
    pub const fn whole_copies(self) -> Self {
        Self { data: 1, parity: self.parity }
    }

    /// Returns the erasure code for a content of `length` bytes, or `None` if it is stored inline.
    pub fn for_length(profile: Profile, length: u64) -> Option<Self> {
        match SizeClass::of(length) {
            SizeClass::Inline => None,
            SizeClass::WholeCopy => Some(profile.code.whole_copies()),
            SizeClass::Erasure => Some(profile.code),
        }
    }

    /// Returns the erasure code for a chunk of `length` bytes. Even a tiny chunk, such as the tail
    /// of a file, is stored on devices.
    pub fn for_chunk(profile: Profile, length: u64) -> Self {
        Self::for_length(profile, length).unwrap_or_else(|| profile.code.whole_copies())
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}+{}", self.data, self.parity)
    }
}

impl fmt::Debug for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for Code {
    type Err = InvalidProfile;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (data, parity) = text.split_once('+').ok_or(InvalidProfile::Form)?;
        let number = |digits: &str| digits.parse().map_err(|_no_number| InvalidProfile::Form);
        Ok(Self::new(number(data)?, number(parity)?)?)
    }
}

/// The kind of unit that is assumed to fail as a whole. Each shard of an instance is in a different
/// one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum FailureDomain {
    /// One data directory.
    Device,
    /// A server with all its devices.
    #[default]
    Node,
    /// A room, a rack, a site: whatever the operator calls a zone.
    Zone,
}

impl fmt::Display for FailureDomain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            FailureDomain::Device => "device",
            FailureDomain::Node => "node",
            FailureDomain::Zone => "zone",
        })
    }
}

impl FromStr for FailureDomain {
    type Err = InvalidProfile;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "device" => Ok(FailureDomain::Device),
            "node" => Ok(FailureDomain::Node),
            "zone" => Ok(FailureDomain::Zone),
            _ => Err(InvalidProfile::Domain),
        }
    }
}

/// An erasure code and the failure domain that its shards spread over. It is written as `2+1/node`;
/// the domain is optional when parsing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Profile {
    /// The erasure code for chunks that are too large for whole copies.
    pub code: Code,
    /// The kind of failure domain that shards spread over.
    pub domain: FailureDomain,
}

impl Profile {
    /// Returns the `auto` profile for a cluster of `nodes` nodes.
    ///
    /// `devices` matters only for a single node. Zero nodes are treated as one.
    pub fn auto(nodes: usize, devices: usize) -> Self {
        let (data, parity, domain) = match (nodes, devices) {
            (0 | 1, 0..=2) => (1, 0, FailureDomain::Device),
            (0 | 1, _) => (2, 1, FailureDomain::Device),
            (2, _) => (1, 1, FailureDomain::Node),
            (3..=5, _) => (2, 1, FailureDomain::Node),
            (6..=11, _) => (4, 2, FailureDomain::Node),
            (_, _) => (8, 3, FailureDomain::Node),
        };
        Self { code: Code { data, parity }, domain }
    }
}

impl fmt::Display for Profile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.code, self.domain)
    }
}

impl FromStr for Profile {
    type Err = InvalidProfile;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.split_once('/') {
            Some((code, domain)) => Ok(Self { code: code.parse()?, domain: domain.parse()? }),
            None => Ok(Self { code: text.parse()?, domain: FailureDomain::default() }),
        }
    }
}

/// The form in which a content is stored, depending on its length.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SizeClass {
    /// Stored in the metadata.
    Inline,
    /// Stored as 1+m whole copies.
    WholeCopy,
    /// Stored as k+m shards.
    Erasure,
}

impl SizeClass {
    /// The class of a content of `length` bytes.
    pub const fn of(length: u64) -> Self {
        if length <= INLINE_LENGTH_BYTES_MAX as u64 {
            SizeClass::Inline
        } else if length <= WHOLE_COPY_LENGTH_BYTES_MAX as u64 {
            SizeClass::WholeCopy
        } else {
            SizeClass::Erasure
        }
    }
}

/// An erasure code without data shards or with too many shards.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "invalid code {data}+{parity}: needs at least 1 data shard and at most {SHARDS_MAX} shards"
)]
pub struct InvalidCode {
    /// The requested number of data shards.
    pub data: u8,
    /// The requested number of parity shards.
    pub parity: u8,
}

/// An error while parsing a profile.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidProfile {
    /// The erasure code is not of the form k+m.
    #[error("a code is written k+m, like 2+1, with numbers from 0 to 255")]
    Form,
    /// The failure domain is unknown.
    #[error("a failure domain is one of device, node, zone")]
    Domain,
    /// The shard counts are out of range.
    #[error(transparent)]
    Code(#[from] InvalidCode),
}

#[cfg(test)]
mod tests {
    use super::*;

    fn code(text: &str) -> Code {
        text.parse().unwrap()
    }

    #[test]
    fn quorums_are_those_of_the_write_rule() {
        let quorums: Vec<u8> = ["1+0", "3+0", "1+1", "2+1", "1+2", "4+2", "8+3"]
            .map(|text| code(text).write_quorum())
            .to_vec();
        assert_eq!(quorums, [1, 3, 2, 3, 2, 5, 10]);
    }

    #[test]
    fn too_few_domains_reduce_data_shards_but_not_parity() {
        assert_eq!(code("2+1").shrunk_to(2), Some(code("1+1")));
        assert_eq!(code("4+2").shrunk_to(5), Some(code("3+2")));
        assert_eq!(code("4+2").shrunk_to(9), Some(code("4+2")));
        assert_eq!(code("4+2").shrunk_to(1000), Some(code("4+2")));
        assert_eq!(code("4+2").shrunk_to(2), None);
        assert_eq!(code("2+0").shrunk_to(1), Some(code("1+0")));
        assert_eq!(code("1+0").shrunk_to(0), None);
    }

    #[test]
    fn the_length_determines_the_size_class() {
        let profile: Profile = "4+2/zone".parse().unwrap();
        let of = |length| Code::for_length(profile, length).map(|code| code.to_string());
        assert_eq!(of(0), None);
        assert_eq!(of(4096), None);
        assert_eq!(of(4097).as_deref(), Some("1+2"));
        assert_eq!(of(131_072).as_deref(), Some("1+2"));
        assert_eq!(of(131_073).as_deref(), Some("4+2"));
        assert_eq!(Code::for_chunk(profile, 10), code("1+2"));
    }

    #[test]
    fn texts_round_trip_and_wrong_ones_are_refused() {
        for text in ["1+0/device", "2+1/node", "29+3/zone"] {
            assert_eq!(text.parse::<Profile>().unwrap().to_string(), text);
        }
        assert_eq!("2+1".parse::<Profile>().unwrap().domain, FailureDomain::Node);
        for text in ["", "2", "2+", "+1", "0+1", "30+3", "255+255", "2+1/rack", "2-1", "-2+1"] {
            assert!(text.parse::<Profile>().is_err(), "{text:?} was accepted");
        }
    }
}
