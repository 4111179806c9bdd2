//! Tests the tags that change how a picture is drawn.

use std::io::Cursor;

use image::codecs::png::PngEncoder;
use image::{DynamicImage, GrayImage, ImageDecoder, ImageReader};

use super::tiff::TiffFile;
use crate::{Conversion, TiffPage, thumbnail_of_upright};

/// Faxes of 16 by 8 pixels at 200 by 100 dpi, lowest bit first. The first 4 columns are black.
const FAXES: [&[u8]; 3] = [
    include_bytes!("samples/plain.tif"),
    include_bytes!("samples/group4.tif"),
    include_bytes!("samples/big-tiled.tif"),
];

fn decoded(thumbnail: &[u8]) -> GrayImage {
    image::load_from_memory(thumbnail).expect("it is a picture").into_luma8()
}

#[test]
fn a_fax_looks_as_on_paper() {
    for fax in FAXES {
        for (pixels, side) in [(64, 16), (8, 8)] {
            let drawn = decoded(&Conversion::Thumbnail(pixels).run(fax.to_vec()));
            assert_eq!(drawn.dimensions(), (side, side));
            assert!(drawn.enumerate_pixels().all(|(x, _, grey)| (grey[0] < 128) == (x < side / 4)));
        }
    }
}

#[test]
fn damaged_tags_stay_within_bounds() {
    for fax in FAXES {
        for at in 4..fax.len() {
            for filling in [&[0][..], &[16], &[255], &[255; 8]] {
                let rest = fax.get(at + filling.len()..).unwrap_or_default();
                let damaged = [&fax[..at], filling, rest].concat();
                let file = TiffFile::of(&damaged).unwrap();
                assert!(file.reordered().is_none_or(|copy| copy.len() == damaged.len()));
                let mut sides = file.stretched(u32::MAX, 1, 64).into_iter().flatten();
                assert!(sides.all(|side| (1..=64).contains(&side)));
                let mut page = damaged.clone();
                let pages = TiffPage::isolate(&mut page, 1).pages();
                assert_eq!(page.len(), if pages == 0 { 0 } else { damaged.len() });
            }
        }
    }
}

#[test]
fn a_page_that_links_to_itself_counts_once() {
    let mut fax = FAXES[0].to_vec();
    let directory = usize::from(fax[4]);
    let link = directory + 2 + 12 * usize::from(fax[directory]);
    fax[link] = fax[4];
    assert_eq!(TiffPage::isolate(&mut fax, 1).pages(), 1);
    assert_eq!(fax, FAXES[0]);
}

#[test]
fn a_thumbnail_keeps_a_colour_profile_that_fits_it() {
    for picture in [DynamicImage::new_rgb8(16, 16), DynamicImage::new_rgba8(16, 16)] {
        for (space, length, is_kept) in
            [(b"RGB ", 500, true), (b"CMYK", 500, false), (b"RGB ", 100_000, false)]
        {
            let mut profile = vec![7; length];
            profile[16..20].copy_from_slice(space);
            let mut source = Vec::new();
            super::encode(&picture, Some(profile.clone()), PngEncoder::new(&mut source)).unwrap();
            let reader = ImageReader::new(Cursor::new(Conversion::Thumbnail(8).run(source)));
            let mut decoder = reader.with_guessed_format().unwrap().into_decoder().unwrap();
            assert_eq!(decoder.icc_profile().unwrap(), is_kept.then_some(profile));
        }
    }
}

#[test]
fn what_a_program_has_turned_is_not_turned_again() {
    let tagged = include_bytes!("samples/orientation-6.png");
    assert_eq!(decoded(&Conversion::Thumbnail(64).run(tagged.to_vec())).dimensions(), (8, 16));
    assert_eq!(decoded(&thumbnail_of_upright(tagged, 64)).dimensions(), (16, 8));
}
