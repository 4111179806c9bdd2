//! S3's checksums: computing and combining them, and their forms in headers, XML and records.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use crc_fast::CrcAlgorithm;
use http::HeaderMap;
use ring::digest::{Context, SHA1_FOR_LEGACY_USE_ONLY, SHA256};
use s3s::S3ErrorCode as Code;
use s3s::crypto::{Checksum as _, Md5};

use super::call::set_header;
use super::failure::{S3Failure, S3Result, refuse};

pub(super) const HEADER_PREFIX: &str = "x-amz-checksum-";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Algorithm {
    Crc32,
    Crc32c,
    Crc64Nvme,
    Sha1,
    Sha256,
}

impl Algorithm {
    pub(super) const ALL: [Self; 5] =
        [Self::Crc32, Self::Crc32c, Self::Crc64Nvme, Self::Sha1, Self::Sha256];

    pub(super) fn named(name: &str) -> S3Result<Self> {
        Self::ALL.into_iter().find(|it| it.name().eq_ignore_ascii_case(name)).ok_or_else(|| {
            let known = Self::ALL.map(Self::name).join(", ");
            S3Failure::new(Code::NotImplemented, format!("the checksum {name} is none of {known}"))
        })
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Crc32 => "CRC32",
            Self::Crc32c => "CRC32C",
            Self::Crc64Nvme => "CRC64NVME",
            Self::Sha1 => "SHA1",
            Self::Sha256 => "SHA256",
        }
    }

    pub(super) fn header(self) -> String {
        format!("{HEADER_PREFIX}{}", self.name().to_ascii_lowercase())
    }

    /// Returns the algorithm of the checksum that a request has in a header or announces.
    pub(super) fn sent_in(headers: &HeaderMap) -> S3Result<Option<Self>> {
        let announced = super::call::header(headers, "x-amz-trailer").map(str::to_ascii_lowercase);
        let names = headers.keys().map(http::HeaderName::as_str).chain(announced.as_deref());
        let mut sent = names
            .filter_map(|name| name.strip_prefix(HEADER_PREFIX))
            .filter(|name| !["algorithm", "mode", "type"].contains(name));
        match (sent.next(), sent.next()) {
            (first, None) => first.map(Self::named).transpose(),
            _ => refuse(Code::InvalidRequest, "the request has more than one checksum"),
        }
    }

    /// Returns the kind and the length in bytes, if this is a CRC.
    pub(super) fn crc(self) -> Option<(CrcAlgorithm, usize)> {
        match self {
            Self::Crc32 => Some((CrcAlgorithm::Crc32IsoHdlc, 4)),
            Self::Crc32c => Some((CrcAlgorithm::Crc32Iscsi, 4)),
            Self::Crc64Nvme => Some((CrcAlgorithm::Crc64Nvme, 8)),
            Self::Sha1 | Self::Sha256 => None,
        }
    }

    pub(super) fn begin(self) -> RunningChecksum {
        let sha = if self == Self::Sha1 { &SHA1_FOR_LEGACY_USE_ONLY } else { &SHA256 };
        match self.crc() {
            Some((kind, length)) => {
                RunningChecksum::Crc(Box::new(crc_fast::Digest::new(kind)), length)
            }
            None => RunningChecksum::Sha(Box::new(Context::new(sha))),
        }
    }
}

pub(super) enum RunningChecksum {
    Crc(Box<crc_fast::Digest>, usize),
    Sha(Box<Context>),
}

impl RunningChecksum {
    pub(super) fn add(&mut self, bytes: &[u8]) {
        match self {
            Self::Crc(crc, _) => crc.update(bytes),
            Self::Sha(sha) => sha.update(bytes),
        }
    }

    pub(super) fn finish(self) -> Vec<u8> {
        match self {
            Self::Crc(crc, length) => crc_bytes(crc.finalize(), length),
            Self::Sha(sha) => sha.finish().as_ref().to_vec(),
        }
    }
}

/// The checksum of an object or a part.
#[derive(Clone, Debug)]
pub(super) struct ObjectChecksum {
    pub(super) algorithm: Algorithm,
    pub(super) digest: Vec<u8>,
    /// The number of parts, if this is a checksum of their checksums.
    pub(super) parts: Option<usize>,
}

impl ObjectChecksum {
    /// Parses the form in a record. Returns `None` if there is no checksum that S3 knows.
    pub(super) fn of_record(text: &str) -> Option<Self> {
        let (name, value) = text.split_once(':')?;
        let (digest, parts) = value.split_once('-').unwrap_or((value, ""));
        let (algorithm, digest) =
            (Algorithm::named(name).ok()?, hex_simd::decode_to_vec(digest).ok()?);
        Some(Self { algorithm, digest, parts: parts.parse().ok() })
    }

    pub(super) fn for_record(&self) -> String {
        format!("{}:{}{}", self.algorithm.name(), hex(&self.digest), self.suffix())
    }

    /// Derives an object's checksum from the digests and sizes of its parts.
    pub(super) fn joined(
        algorithm: Algorithm,
        parts: &[(Vec<u8>, u64)],
        is_composite: bool,
    ) -> Self {
        let Some((kind, length)) = algorithm.crc().filter(|_| !is_composite) else {
            let mut running = algorithm.begin();
            parts.iter().for_each(|(digest, _)| running.add(digest));
            return Self { algorithm, digest: running.finish(), parts: Some(parts.len()) };
        };
        let whole = parts.iter().filter(|it| it.1 > 0).fold(0, |before, (digest, size)| {
            let part = digest.iter().fold(0_u64, |sum, byte| (sum << 8) | u64::from(*byte));
            crc_fast::checksum_combine(kind, before, part, *size)
        });
        Self { algorithm, digest: crc_bytes(whole, length), parts: None }
    }

    /// Returns the form in headers and XML.
    pub(super) fn shown(&self) -> String {
        STANDARD.encode(&self.digest) + &self.suffix()
    }

    pub(super) fn kind(&self) -> &'static str {
        kind_name(self.parts.is_some())
    }

    /// Fails unless a client has sent this checksum. It may leave out the number of parts.
    pub(super) fn check(&self, sent: &str) -> S3Result<()> {
        if sent == self.shown() || sent == STANDARD.encode(&self.digest) {
            return Ok(());
        }
        let (name, found) = (self.algorithm.name(), self.shown());
        refuse(Code::BadDigest, format!("nothing was stored: the {name} is {found}, not {sent}"))
    }

    pub(super) fn add_to(&self, headers: &mut HeaderMap) {
        set_header(headers, self.algorithm.header(), &self.shown());
        set_header(headers, "x-amz-checksum-type", self.kind());
    }

    fn suffix(&self) -> String {
        self.parts.map(|parts| format!("-{parts}")).unwrap_or_default()
    }
}

pub(super) fn kind_name(is_composite: bool) -> &'static str {
    if is_composite { "COMPOSITE" } else { "FULL_OBJECT" }
}

fn crc_bytes(crc: u64, length: usize) -> Vec<u8> {
    crc.to_be_bytes()[size_of::<u64>() - length..].to_vec()
}

pub(super) fn hex(bytes: impl AsRef<[u8]>) -> String {
    hex_simd::encode_to_string(bytes, hex_simd::AsciiCase::Lower)
}

pub(super) fn md5(bytes: &[u8]) -> [u8; 16] {
    Md5::checksum(bytes)
}

/// Adds a checksum from a record to one of the XML messages that have a field for each algorithm.
macro_rules! with_checksum {
    ($message:expr, $record:expr) => {{
        let mut message = $message;
        if let Some(checksum) = $crate::s3::checksum::ObjectChecksum::of_record($record) {
            [
                message.checksum_crc32,
                message.checksum_crc32c,
                message.checksum_crc64nvme,
                message.checksum_sha1,
                message.checksum_sha256,
            ] = $crate::s3::checksum::Algorithm::ALL
                .map(|it| (it == checksum.algorithm).then(|| checksum.shown()));
        }
        message
    }};
}
pub(super) use with_checksum;
