//! The digests that clients send with an upload, and their verification.
//!
//! Invariant: a body that does not match ends with an error, so nothing commits it.

use std::task::{Poll, ready};

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use futures_util::{StreamExt, stream};
use md5::{Digest as _, Md5};
use ring::digest::{Context, SHA1_FOR_LEGACY_USE_ONLY, SHA256, SHA512};
use skep_ports::{BodyError, ByteStream};

/// A hash function that Skep can verify.
#[derive(Debug)]
pub(crate) struct DigestAlgorithm {
    /// The name in a stored checksum.
    pub(crate) name: &'static str,
    /// Another name, from the registry of RFC 9530.
    alias: &'static str,
    length_bytes: usize,
    begin: fn() -> RunningDigest,
}

/// All algorithms. A version keeps the first one that its client has sent.
pub(crate) static ALGORITHMS: [DigestAlgorithm; 5] = [
    algorithm(["SHA1", "SHA"], 20, || RunningDigest::sha(&SHA1_FOR_LEGACY_USE_ONLY)),
    algorithm(["SHA256", "SHA256"], 32, || RunningDigest::sha(&SHA256)),
    algorithm(["SHA512", "SHA512"], 64, || RunningDigest::sha(&SHA512)),
    algorithm(["ADLER32", "ADLER"], 4, || RunningDigest::Adler32(adler2::Adler32::new())),
    algorithm(["MD5", "MD5"], 16, || RunningDigest::Md5(Md5::new())),
];

const fn algorithm(
    [name, alias]: [&'static str; 2],
    length_bytes: usize,
    begin: fn() -> RunningDigest,
) -> DigestAlgorithm {
    DigestAlgorithm { name, alias, length_bytes, begin }
}

/// The digests that a body must have, at most one for each of [`ALGORITHMS`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Digests([Option<Vec<u8>>; 5]);

impl Digests {
    /// Adds the digests of a list such as `SHA1:0a1b MD5:2c3d` or `sha-256=:Chs=:, md5=:LD0=:`.
    /// Unknown algorithms are skipped, but one must be known.
    pub(crate) fn add_list(&mut self, list: &str) -> Result<(), &'static str> {
        let mut is_verified = false;
        for item in list.split([',', ' ']).filter(|item| !item.is_empty()) {
            let (name, value) = item.split_once([':', '=']).ok_or("expected ALGORITHM:DIGEST")?;
            let name = name.replace('-', "").to_ascii_uppercase();
            let mut slots = ALGORITHMS.iter().zip(&mut self.0);
            if let Some((known, slot)) = slots.find(|(it, _)| name == it.name || name == it.alias) {
                let value = value.split(';').next().unwrap_or_default().trim_matches(':');
                let digest = decode(value, known.length_bytes).ok_or("the digest is malformed")?;
                if *slot.get_or_insert_with(|| digest.clone()) != digest {
                    return Err("it contradicts another digest of the request");
                }
                is_verified = true;
            }
        }
        is_verified.then_some(()).ok_or("use SHA-1, SHA-256, SHA-512, MD5 or Adler-32")
    }

    /// Removes the MD5, for a writer that computes it anyway.
    pub(crate) fn take_md5(&mut self) -> Option<[u8; 16]> {
        let [.., md5] = &mut self.0;
        md5.take()?.try_into().ok()
    }

    /// Returns the checksum to store with a version, such as `SHA1:0a1b`.
    pub(crate) fn checksum(&self) -> Option<String> {
        let mut slots = ALGORITHMS.iter().zip(&self.0);
        slots.find_map(|(known, digest)| Some(format!("{}:{}", known.name, hex(digest.as_ref()?))))
    }

    /// Wraps a body so that it ends with an error unless it has all these digests.
    pub(crate) fn verify(self, mut body: ByteStream) -> ByteStream {
        for (known, digest) in ALGORITHMS.iter().zip(self.0) {
            if let Some(digest) = digest {
                body = verified(body, known, digest);
            }
        }
        body
    }
}

/// Formats bytes as lower-case hexadecimal digits.
pub(crate) fn hex(bytes: &[u8]) -> String {
    hex_simd::encode_to_string(bytes, hex_simd::AsciiCase::Lower)
}

/// Decodes hexadecimal digits or base64, which differ in length. Only Adler-32 is a number, whose
/// leading zeros clients leave out.
fn decode(text: &str, length_bytes: usize) -> Option<Vec<u8>> {
    if let (4, Ok(number)) = (length_bytes, u32::from_str_radix(text, 16)) {
        return Some(number.to_be_bytes().to_vec());
    }
    if text.len() == 2 * length_bytes
        && let Ok(bytes) = hex_simd::decode_to_vec(text)
    {
        return Some(bytes);
    }
    STANDARD_NO_PAD.decode(text.trim_end_matches('=')).ok().filter(|it| it.len() == length_bytes)
}

fn verified(mut body: ByteStream, known: &'static DigestAlgorithm, digest: Vec<u8>) -> ByteStream {
    let mut running = Some((known.begin)());
    Box::pin(stream::poll_fn(move |context| {
        let Some(unfinished) = &mut running else { return Poll::Ready(None) };
        Poll::Ready(match ready!(body.poll_next_unpin(context)) {
            Some(piece) => Some(piece.inspect(|bytes| unfinished.update(bytes))),
            None => {
                let is_wrong = running.take().is_some_and(|whole| whole.finish() != digest);
                is_wrong.then_some(Err(BodyError::WrongDigest(known.name)))
            }
        })
    }))
}

enum RunningDigest {
    Sha(Box<Context>),
    Md5(Md5),
    Adler32(adler2::Adler32),
}

impl RunningDigest {
    fn sha(algorithm: &'static ring::digest::Algorithm) -> Self {
        Self::Sha(Box::new(Context::new(algorithm)))
    }

    fn update(&mut self, bytes: &[u8]) {
        match self {
            Self::Sha(state) => state.update(bytes),
            Self::Md5(state) => state.update(bytes),
            Self::Adler32(state) => state.write_slice(bytes),
        }
    }

    fn finish(self) -> Vec<u8> {
        match self {
            Self::Sha(state) => state.finish().as_ref().to_vec(),
            Self::Md5(state) => state.finalize().to_vec(),
            Self::Adler32(state) => state.checksum().to_be_bytes().to_vec(),
        }
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;
    use proptest::prelude::{ProptestConfig, any, prop_assert_eq, proptest};
    use proptest::test_runner::RngSeed;

    use super::{ALGORITHMS, Digests, hex};

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..Default::default() })]
        #[test]
        fn both_encodings_give_one_digest(bytes in any::<[u8; 64]>(), junk in "[é:= ,;0a]{0,40}") {
            for known in &ALGORITHMS {
                let (digest, mut read) = (&bytes[..known.length_bytes], Digests::default());
                let stored = format!("{}:{}", known.name, hex(digest));
                let list = format!("{stored}, x=1, {}=:{}:", known.alias, STANDARD.encode(digest));
                prop_assert_eq!(read.add_list(&list), Ok(()));
                read.add_list(&format!("{}:{junk}", known.name)).ok();
                prop_assert_eq!(read.checksum(), Some(stored));
            }
        }
    }
}
