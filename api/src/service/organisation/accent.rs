//! The organisation's accent colour, and the shades that all pages derive from it.
//!
//! Invariant: in both themes, an accepted accent stands out from the page by 3:1, and every text on
//! one of its shades by 4.5:1. Source: WCAG 2.2, success criteria 1.4.3 and 1.4.11.

use std::collections::BTreeMap;
use std::fmt;

use skep_ports::error_code::{ErrorCode, Failure};

const WHITE: Colour = Colour([0xff; 3]);
const BLACK: Colour = Colour([0; 3]);
/// The style sheets' `--sheet` in the dark theme. In the light theme, it is white.
const DARK_SHEET: Colour = Colour([0x1b, 0x1b, 0x19]);
const SHAPE_CONTRAST: f64 = 3.0;
const TEXT_CONTRAST: f64 = 4.5;
/// The contrast with the sheet that leaves a text readable on tinted grounds too.
const TINTED_TEXT_CONTRAST: f64 = 7.0;

/// A colour in sRGB.
#[derive(Clone, Copy)]
pub(super) struct Colour([u8; 3]);

/// Returns the CSS variables for an accent. There are none if it is empty.
pub(crate) fn shades(accent: &str) -> BTreeMap<&'static str, String> {
    let Ok(accent) = Colour::of_accent(accent) else { return BTreeMap::new() };
    let light = accent.shades_on(WHITE);
    let dark = accent.apart_from(DARK_SHEET, TEXT_CONTRAST).shades_on(DARK_SHEET);
    let both = light.into_iter().zip(dark);
    both.map(|((name, light), (_, dark))| (name, format!("light-dark({light}, {dark})"))).collect()
}

impl Colour {
    /// Parses `#rrggbb`, and refuses a pale colour. A dark one is lightened for the dark theme.
    pub(super) fn of_accent(text: &str) -> Result<Self, Failure> {
        let refuse = |why: &str| Failure::new(ErrorCode::BadRequest, why).at("Accent");
        let is_hex = |it: &&str| it.len() == 6 && it.bytes().all(|byte| byte.is_ascii_hexdigit());
        let digits = text.strip_prefix('#').filter(is_hex);
        let number = digits.and_then(|digits| u32::from_str_radix(digits, 16).ok());
        let number = number.ok_or_else(|| refuse("write the colour like #1a5fb4"))?;
        let [_, channels @ ..] = number.to_be_bytes();
        if Self(channels).contrast(WHITE) < SHAPE_CONTRAST {
            return Err(refuse(
                "this colour has too little contrast with white; choose a darker one",
            ));
        }
        Ok(Self(channels))
    }

    fn shades_on(self, sheet: Self) -> [(&'static str, Self); 7] {
        let label = self.ink();
        [
            ("--own-accent", self),
            ("--own-on", label),
            ("--own-hover", self.mixed(label.ink(), 12)),
            ("--own-soft", sheet.mixed(self, 10)),
            ("--own-softer", sheet.mixed(self, 5)),
            ("--own-text", self.apart_from(sheet, TINTED_TEXT_CONTRAST)),
            ("--own-edge", self.mixed(sheet.ink(), 60)),
        ]
    }

    /// Returns the colour of a text on this ground.
    fn ink(self) -> Self {
        if self.contrast(WHITE) >= TEXT_CONTRAST { WHITE } else { BLACK }
    }

    /// Returns the nearest lighter or darker shade that has this contrast with the ground.
    fn apart_from(self, ground: Self, contrast: f64) -> Self {
        let ink = ground.ink();
        let mut shades = (0..100).map(|percent| self.mixed(ink, percent));
        shades.find(|shade| shade.contrast(ground) >= contrast).unwrap_or(ink)
    }

    fn mixed(mut self, other: Self, percent: u16) -> Self {
        for (own, other) in self.0.iter_mut().zip(other.0) {
            let sum = u16::from(*own) * (100 - percent) + u16::from(other) * percent;
            *own = u8::try_from(sum / 100).unwrap_or(u8::MAX);
        }
        self
    }

    fn contrast(self, other: Self) -> f64 {
        let ratio = (self.luminance() + 0.05) / (other.luminance() + 0.05);
        ratio.max(ratio.recip())
    }

    fn luminance(self) -> f64 {
        let [red, green, blue] = self.0.map(|channel| match f64::from(channel) / 255.0 {
            low if low <= 0.04045 => low / 12.92,
            high => ((high + 0.055) / 1.055).powf(2.4),
        });
        0.2126 * red + 0.7152 * green + 0.0722 * blue
    }
}

impl fmt::Display for Colour {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [red, green, blue] = self.0;
        write!(formatter, "#{red:02x}{green:02x}{blue:02x}")
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::{Colour, DARK_SHEET, SHAPE_CONTRAST, TEXT_CONTRAST, WHITE, shades};

    /// The style sheets' `--text-faint` in each theme.
    const FAINT: [Colour; 2] = [Colour([0x69, 0x67, 0x5e]), Colour([0x9b, 0x98, 0x8d])];

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn an_accepted_accent_is_readable_in_both_themes(text in "#[0-9a-fA-F]{6}|#.{0,7}") {
            let Ok(light) = Colour::of_accent(&text) else {
                prop_assert!(shades(&text).is_empty());
                return Ok(());
            };
            prop_assert_eq!(light.to_string(), text.to_lowercase());
            let dark = light.apart_from(DARK_SHEET, TEXT_CONTRAST);
            for (accent, sheet, faint) in [(light, WHITE, FAINT[0]), (dark, DARK_SHEET, FAINT[1])] {
                let [_, on, hover, soft, _, words, _] = accent.shades_on(sheet).map(|it| it.1);
                prop_assert!(accent.contrast(sheet) >= SHAPE_CONTRAST);
                for (ink, ground) in [(on, accent), (on, hover), (words, soft), (faint, soft)] {
                    prop_assert!(ink.contrast(ground) >= TEXT_CONTRAST, "{} on {}", ink, ground);
                }
            }
        }
    }
}
