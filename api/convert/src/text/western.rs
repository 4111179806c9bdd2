//! Corrects two wrong guesses about Western European text. The detector takes a pound sign for a
//! Polish letter, and does not know Mac OS Roman, in which Excel for Mac can save CSV.

use encoding_rs::{Encoding, ISO_8859_2, MACINTOSH, WINDOWS_1250, WINDOWS_1252};

/// Returns the guess, unless the sample clearly has another Western encoding.
pub(super) fn corrected(guess: &'static Encoding, sample: &[u8]) -> &'static Encoding {
    if ![WINDOWS_1252, WINDOWS_1250, ISO_8859_2].contains(&guess) {
        return guess;
    }
    let guessed = characters(guess, sample);
    // Mac OS Roman has its small accented letters in this range.
    let has_mac_letter = (guessed.windows(3).zip(sample))
        .any(|(around, byte)| (0x87..=0x9f).contains(byte) && breaks_word(around));
    let has_mac_vowel = guessed.split(|sign| !sign.is_alphabetic()).any(lacks_first_vowel);
    if (has_mac_letter || has_mac_vowel)
        && !characters(MACINTOSH, sample).windows(3).any(breaks_word)
    {
        return MACINTOSH;
    }
    let western = characters(WINDOWS_1252, sample);
    let differs_in_a_word = guessed.windows(3).zip(western.windows(3)).any(|(around, other)| {
        around[1] != other[1] && (around[0].is_alphabetic() || around[2].is_alphabetic())
    });
    if differs_in_a_word || guessed == western { guess } else { WINDOWS_1252 }
}

/// Returns one character for each byte, with a space before the first and after the last.
fn characters(encoding: &'static Encoding, sample: &[u8]) -> Vec<char> {
    format!(" {} ", encoding.decode_without_bom_handling(sample).0).chars().collect()
}

/// Returns true if the second of three characters cannot continue the word before it.
fn breaks_word(around: &[char]) -> bool {
    let &[before, sign, after] = around else { return false };
    if sign.is_ascii() || !before.is_alphabetic() {
        return false;
    }
    let is_punctuation = sign.is_whitespace() || "’‘´–—…·•“”«»‹›™®\u{ad}".contains(sign);
    if sign.is_uppercase() {
        before.is_lowercase() || after.is_lowercase()
    } else {
        !sign.is_lowercase() && !is_punctuation && after.is_lowercase()
    }
}

/// Recognises words like "Jźrgen" and "Kšhler", in which the ü or ö of Mac OS Roman was taken for a
/// consonant. Slavic words begin with few such clusters: "dźwig", "Krško", "vštípit", "pštros".
fn lacks_first_vowel(word: &[char]) -> bool {
    let is_consonant = |letter: &char| letter.is_ascii() && !"aeiouyAEIOUY".contains(*letter);
    let (onset, rest) = word.split_at(word.iter().take_while(|it| is_consonant(it)).count());
    let (Some(before), [sign, after, ..]) = (onset.last(), rest) else { return false };
    is_consonant(after)
        && match (before.to_ascii_lowercase(), *sign, *after) {
            ('d', 'ź', 'w' | 'g') | ('p', 'š', 't') => false,
            ('l' | 'r' | 'v', 'š', _) => onset.len() > 3,
            (_, sign, _) => matches!(sign, 'ź' | 'š'),
        }
}
