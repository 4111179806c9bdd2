//! Parses lists of disks, such as `4x16TB, 8 TB`.

use skep_placement::limits::DEVICES_MAX;

use crate::cli::amount;

/// The smallest disk. Anything less is surely a wrong unit.
const DISK_BYTES_MIN: u64 = 1_000_000;
/// The largest disk. The sizes of all devices then still add up to a `u64`.
const DISK_BYTES_MAX: u64 = 1 << 50;

/// Returns the size of each disk in bytes.
pub(super) fn parse(text: &str) -> Result<Vec<u64>, String> {
    let mut disks = Vec::new();
    for item in text.split(',').map(str::trim) {
        let (number, size) = item.split_once(['x', 'X', '×', '*']).unwrap_or(("1", item));
        let bytes = amount::size_with_unit(size)?;
        if !(DISK_BYTES_MIN..=DISK_BYTES_MAX).contains(&bytes) {
            return Err(format!("`{item}` is no disk: it must have between 1 MB and 1 PiB"));
        }
        disks.extend(std::iter::repeat_n(bytes, count(number)?));
        if disks.len() > DEVICES_MAX {
            return Err(format!("a cluster can have at most {DEVICES_MAX} disks"));
        }
    }
    Ok(disks)
}

/// Parses a number of disks or nodes.
pub(super) fn count(text: &str) -> Result<usize, String> {
    let text = text.trim();
    let number = text.parse().ok().filter(|number| (1..=DEVICES_MAX).contains(number));
    number.ok_or_else(|| format!("`{text}` is not a count from 1 to {DEVICES_MAX}"))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    #[test]
    fn wrong_lists_are_refused_with_the_reason() {
        for (text, reason) in [
            ("4x16", "has no unit"),
            ("14,5TB", "has no unit"),
            ("0x16TB", "not a count"),
            ("16TBx4", "has no unit"),
            ("16B", "is no disk"),
            ("4000x1T,4000x1T", "at most 4096"),
            ("", "not a size"),
        ] {
            assert!(parse(text).unwrap_err().contains(reason), "{text}: {:?}", parse(text));
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn every_list_is_read_back(
            items in prop::collection::vec((1..9_usize, " ?[xX×*] ?", 1..999_u64), 1..5),
            comma in " ?, ?",
        ) {
            let mut texts = Vec::new();
            let mut disks = Vec::new();
            for (count, times, terabytes) in items {
                texts.push(format!("{count}{times}{terabytes}TB"));
                disks.extend(vec![terabytes * 10_u64.pow(12); count]);
            }
            prop_assert_eq!(parse(&texts.join(&comma)), Ok(disks));
        }

        #[test]
        fn any_text_gives_disks_or_a_reason(text in "[0-9x×,. TGiB-]{0,12}") {
            prop_assert!(!parse(&text).is_ok_and(|disks| disks.is_empty()));
        }
    }
}
