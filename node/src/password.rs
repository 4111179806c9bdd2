//! Generates random passwords that are easy to transcribe.

use skep_chunks::clock::System;
use zeroize::Zeroizing;

/// Letters and digits, excluding those that look alike.
const ALPHABET: &[u8; 31] = b"abcdefghjkmnpqrstuvwxyz23456789";
/// The number of random characters, for 99 bits of entropy.
const LETTERS: usize = 20;
const GROUP: usize = 5;
/// The largest multiple of the alphabet's size that fits in a byte. Higher bytes are discarded to
/// avoid modulo bias.
const FAIR_BELOW: u8 = 248;

/// Generates a random password.
pub fn generate() -> Zeroizing<String> {
    let mut text = Zeroizing::new(String::with_capacity(LETTERS + LETTERS / GROUP));
    let mut byte = [0];
    let mut drawn = 0;
    while drawn < LETTERS {
        System.fill(&mut byte);
        if byte[0] < FAIR_BELOW {
            if drawn > 0 && drawn % GROUP == 0 {
                text.push('-');
            }
            text.push(char::from(ALPHABET[usize::from(byte[0]) % ALPHABET.len()]));
            drawn += 1;
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::generate;

    #[test]
    fn generated_passwords_differ() {
        let (one, two) = (generate(), generate());
        assert_ne!(one, two);
        assert_eq!(one.len(), 23);
        assert!(one.bytes().all(|letter| letter == b'-'
            || letter.is_ascii_lowercase()
            || letter.is_ascii_digit()));
    }
}
