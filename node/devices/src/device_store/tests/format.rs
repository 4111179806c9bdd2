//! Frozen byte vectors for each version of the on-disk formats.

use super::*;
use crate::device_store::cipher::{RecordCipher, RecordNonce};
use crate::device_store::record::{ChecksumSeed, HEADER_LENGTH};

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn header(kind: RecordKind) -> (RecordHeader, ChecksumSeed) {
    let header = RecordHeader {
        kind,
        device: DeviceId(12),
        shard: shard(0x0301, 70_000).header,
        table_checksum: 0x0a0b_0c0d,
        synced: 8192,
    };
    (
        header,
        ChecksumSeed {
            salt: 0x1122_3344_5566_7788,
            location: Location { segment: 4, offset: 12_288 },
        },
    )
}

#[test]
fn record_header_is_frozen() {
    let (header, seed) = header(RecordKind::Shard);
    let bytes = header.encode(seed, RecordNonce::default());
    assert_eq!(bytes.len(), HEADER_LENGTH);
    assert_eq!(hex(&bytes), RECORD_V2);
    assert_eq!(RecordHeader::decode(&bytes, seed), Some(header));
}

#[test]
fn tombstone_round_trips_and_has_no_payload() {
    let (mut header, seed) = header(RecordKind::Tombstone(Location { segment: 3, offset: 4096 }));
    assert_eq!(
        RecordHeader::decode(&header.encode(seed, RecordNonce::default()), seed),
        None,
        "a tombstone with a payload is invalid"
    );
    header.shard.payload_length = 0;
    assert_eq!(
        RecordHeader::decode(&header.encode(seed, RecordNonce::default()), seed),
        Some(header)
    );
}

#[test]
fn misplaced_or_modified_header_is_rejected() {
    let (header, seed) = header(RecordKind::Shard);
    let bytes = header.encode(seed, RecordNonce::default());
    let elsewhere = [
        ChecksumSeed { salt: 1, ..seed },
        ChecksumSeed { location: Location { segment: 5, ..seed.location }, ..seed },
        ChecksumSeed { location: Location { offset: 16_384, ..seed.location }, ..seed },
    ];
    assert!(
        elsewhere.iter().all(|seed| RecordHeader::decode(&bytes, *seed).is_none()),
        "misdirected"
    );
    for bit in 0..bytes.len() * 8 {
        let mut changed = bytes;
        changed[bit / 8] ^= 1 << (bit % 8);
        assert_eq!(RecordHeader::decode(&changed, seed), None, "bit {bit}");
    }
}

#[test]
fn segment_header_is_frozen() {
    let DeviceIdentity { cluster, node, device } = identity();
    let header = SegmentHeader {
        class: SegmentClass::Small,
        number: 9,
        cluster,
        node,
        device,
        salt: 0x0102_0304_0506_0708,
    };
    let encrypted = KeyFingerprint::of(Some(&DiskKey::derive(&[7; 32])));
    for (key, frozen) in [(None, SEGMENT_V1), (encrypted, SEGMENT_V2)] {
        let bytes = header.encode(key);
        assert_eq!(hex(&bytes), frozen);
        assert_eq!(SegmentHeader::decode(&bytes), Some((header, key)));
        for bit in 0..bytes.len() * 8 {
            let mut changed = bytes.clone();
            changed[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(SegmentHeader::decode(&changed), None, "bit {bit}");
        }
    }
}

#[test]
fn record_encryption_is_frozen() {
    let nonce = RecordNonce([9; 12]);
    let cipher = RecordCipher::new(Some(&DiskKey::derive(&[7; 32])), key(1), nonce);
    let mut payload = *b"a payload";
    cipher.apply(0, &mut payload);
    assert_eq!(hex(&payload), "6c8dc177655ed3fc6a");
    assert_eq!(hex(&cipher.encrypt_table(&[1, 2])), "03531dd8b905d6c8");
    let (header, seed) = header(RecordKind::Shard);
    assert_eq!(header.encode(seed, nonce)[144..156], nonce.0);
}

const RECORD_V2: &str = concat!(
    "534b7368020001010c00000000000000050000000000000001000000000000000200000000000000",
    "800100000000000001000000000000000200000000000000010300000000000041450f0000000000",
    "03000000000000000a000000000000000100000001020100e022020070110100090000000d0c0b0a",
    "002000000000000000000000000000000000000000000000000000000000000000000000197d18cf",
);
const SEGMENT_V1: &str = concat!(
    "534b45505345470a0100020000000000070707070707070707070707070707070100000000000000",
    "0c00000000000000090000000000000008070605040302014d8ed25a",
);
const SEGMENT_V2: &str = concat!(
    "534b45505345470a0200020000000000070707070707070707070707070707070100000000000000",
    "0c0000000000000009000000000000000807060504030201e7be3f2d08e40c75ffa09163532ddd62",
    "741e7edd",
);
