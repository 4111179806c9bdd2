//! The order in which people expect names: without case and accents, and numbers by their value.
//! `api/ui/src/files/order.ts` sorts in the same way.

use unicode_normalization::UnicodeNormalization;

/// Removes case and accents.
///
/// Public: it grants no access.
pub(crate) fn folded(name: &str) -> String {
    let is_accent = |sign: &char| ('\u{300}'..='\u{36f}').contains(sign);
    name.nfd().filter(|sign| !is_accent(sign)).flat_map(char::to_lowercase).collect()
}

/// Returns bytes that sort as the name should. Each number is prefixed with its length.
///
/// Public: it grants no access.
pub(crate) fn sort_key(name: &str) -> Vec<u8> {
    let mut key = Vec::new();
    for run in folded(name).as_bytes().chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit()) {
        let zeros = run.iter().take_while(|byte| **byte == b'0').count();
        if run[0].is_ascii_digit() {
            key.extend([b'0', u8::try_from(run.len() - zeros).unwrap_or(u8::MAX)]);
        }
        key.extend_from_slice(&run[zeros..]);
    }
    key
}

#[cfg(test)]
mod tests {
    use super::sort_key;

    #[test]
    fn numbers_sort_by_value_and_letters_without_case_or_accents() {
        let names = ["0", "9", "Äpfel", "b", "IMG_2.jpg", "img_003.jpg", "IMG_10.jpg", "Zoo"];
        assert!(names.map(sort_key).is_sorted());
    }
}
