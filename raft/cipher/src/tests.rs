//! The derivation, the keystream and the prefix.

use super::*;

fn key() -> DiskKey {
    DiskKey::derive(&[7; 32])
}

fn from_hex(text: &str) -> Vec<u8> {
    (0..text.len())
        .step_by(2)
        .map(|at| u8::from_str_radix(&text[at..at + 2], 16).unwrap())
        .collect()
}

/// The vectors were computed with `openssl enc -aes-256-ctr` and Python's `blake3`.
#[test]
fn version_1_is_frozen() {
    let prefix = from_hex(
        "736b65702d656e6301000000e7be3f2d08e40c75ffa09163532ddd6209090909\
         0909090909090909090909090909090909090909090909090909090944727e16",
    );
    for (purpose, offset, expected) in [
        (Purpose::Log, 0, "96b42f24106cb353d98a77c8661ca2cd396fc75e"),
        (Purpose::State, 5, "3d4c7ae87a11659199e26e8e074871502c553ad9"),
        (Purpose::Shard, 4_090, "3e8ee5d35ac8b07a21ba7187926bcda384b78e74"),
        (Purpose::Search, 4_294_967_293, "d601460c56225ecfdb818bccf73c84e7d4442c4e"),
        (Purpose::Backup, 68_719_476_729, "a684c583f38f3817c441523919bf467767f1a4ba"),
    ] {
        let mut bytes = [0; 20];
        key().open_file(purpose, &prefix).unwrap().apply(offset, &mut bytes);
        assert_eq!(bytes[..], from_hex(expected), "{purpose:?}");
    }
}

#[test]
fn any_range_can_be_decrypted_alone() {
    let stream = key().stream(Purpose::Shard, b"salt");
    let plain: Vec<u8> = (0..251).cycle().take(3_000).collect();
    let mut stored = plain.clone();
    stream.apply(0, &mut stored);
    for start in 0..300 {
        for length in [0, 1, 15, 16, 17, 128, 129, 2_500] {
            let mut part = vec![0; length];
            stream.apply_to(start as u64, &stored[start..start + length], &mut part);
            assert_eq!(part, plain[start..start + length]);
        }
    }
}

#[test]
fn every_file_has_its_own_keystream() {
    let start = || {
        let mut bytes = [0; 16];
        key().new_file(Purpose::Log).unwrap().1.apply(0, &mut bytes);
        bytes
    };
    assert_ne!(start(), start());
}

#[test]
fn damage_and_a_wrong_key_are_told_apart() {
    let (prefix, _stream) = key().new_file(Purpose::Log).unwrap();
    let fault = |bytes: &[u8]| key().open_file(Purpose::Log, bytes).err();
    assert_eq!(fault(&prefix), None);
    for at in 0..PREFIX_BYTES {
        assert_eq!(fault(&prefix[..at]), Some(PrefixError::Short));
        for bit in 0..8 {
            let mut damaged = prefix;
            damaged[at] ^= 1 << bit;
            let expected = if at < 12 { PrefixError::NotEncrypted } else { PrefixError::Damaged };
            assert_eq!(fault(&damaged), Some(expected), "byte {at}");
        }
    }
    let (foreign, _stream) = DiskKey::derive(&[8; 32]).new_file(Purpose::Log).unwrap();
    assert_eq!(fault(&foreign), Some(PrefixError::WrongKey));
}
