//! Reads what the encoder writes with the `zip` crate.

use std::io::{Cursor, Read, Seek, SeekFrom, Write};

use zip::ZipArchive;

use super::{SEE_ZIP64, ZipEncoder, ZipEntry, ZipError};

fn entry(name: &str, size: u64) -> ZipEntry {
    ZipEntry { name: name.to_owned(), size, mtime_seconds: u64::MAX }
}

#[test]
fn a_file_is_intact_wherever_its_pieces_and_blocks_end() {
    for size in [0, 1, 65_534, 65_535, 65_536, 131_070, 131_071] {
        let bytes: Vec<u8> = (0..251).cycle().take(size).collect();
        for piece in [771, 65_534, 65_535, 65_536, 200_000] {
            let mut encoder = ZipEncoder::default();
            let mut zip = encoder.start(entry("a", size as u64)).unwrap();
            bytes.chunks(piece).for_each(|piece| zip.extend(encoder.write(piece).unwrap()));
            zip.extend(encoder.finish().unwrap());
            let mut found = Vec::new();
            let mut archive = ZipArchive::new(Cursor::new(zip)).unwrap();
            archive.by_name("a").unwrap().read_to_end(&mut found).unwrap();
            assert!(found == bytes, "{size} bytes in pieces of {piece}");
        }
    }
}

#[test]
fn a_wrong_size_or_an_overlong_name_is_refused() {
    let mut encoder = ZipEncoder::default();
    assert_eq!(encoder.start(entry(&"x".repeat(65_536), 0)), Err(ZipError::LongName));
    encoder.start(entry("a", 2)).unwrap();
    encoder.write(b"a").unwrap();
    assert_eq!(encoder.write(b"bc"), Err(ZipError::WrongSize));
    assert_eq!(encoder.finish(), Err(ZipError::WrongSize));
}

#[test]
fn the_number_of_entries_may_exceed_16_bits() {
    let mut encoder = ZipEncoder::default();
    let mut zip = Vec::new();
    for number in 0..65_537 {
        zip.extend(encoder.start(entry(&number.to_string(), 0)).unwrap());
    }
    zip.extend(encoder.finish().unwrap());
    assert_eq!(ZipArchive::new(Cursor::new(zip)).unwrap().len(), 65_537);
}

#[test]
fn sizes_and_offsets_may_exceed_32_bits() {
    let padded = SEE_ZIP64 - 5 * 65_533;
    for size in [padded - 1, padded, SEE_ZIP64, 5 << 30] {
        let mut file = tempfile::tempfile().unwrap();
        let mut encoder = ZipEncoder::default();
        file.write_all(&encoder.start(entry("large", size)).unwrap()).unwrap();
        // A hole stands for the blocks.
        let open = encoder.open.as_mut().unwrap();
        assert_eq!((open.is_padded(), open.is_large()), (size == padded, size >= padded));
        open.written = size;
        encoder.position += open.size_in_blocks();
        file.seek(SeekFrom::Start(encoder.position)).unwrap();
        file.write_all(&encoder.start(entry("next", 4)).unwrap()).unwrap();
        file.write_all(&encoder.write(b"next").unwrap()).unwrap();
        file.write_all(&encoder.finish().unwrap()).unwrap();
        let mut archive = ZipArchive::new(file).unwrap();
        assert_eq!(archive.by_name("large").unwrap().size(), size);
        assert_eq!(std::io::read_to_string(archive.by_name("next").unwrap()).unwrap(), "next");
    }
}
