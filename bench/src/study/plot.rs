//! Plots ratios as groups of bars that start at 1. The scale is logarithmic, so that a loss is as
//! visible as a gain by the same factor.

use std::fmt::Write;

use crate::svg::{self, BAR, COLOURS, GAP, LEFT, TOP, WIDTH};

/// The room for the figure at the end of a bar.
const FIGURE: f64 = 50.0;
/// Lower ratios are drawn like this one, because zero has no logarithm.
const RATIO_MIN: f64 = 0.01;

/// Groups of bars, with one bar for each series.
#[derive(Debug)]
pub(crate) struct RatioPlot {
    pub(crate) title: &'static str,
    pub(crate) series: Vec<&'static str>,
    /// The label and the ratios of each group. A series that lacks a group has NaN there.
    pub(crate) groups: Vec<(String, Vec<f64>)>,
}

impl RatioPlot {
    pub(super) fn svg(&self) -> String {
        let ratios =
            self.groups.iter().flat_map(|(_label, ratios)| ratios).filter(|ratio| !ratio.is_nan());
        let length = |ratio: &f64| ratio.max(RATIO_MIN).log2();
        let lengths = ratios.map(length);
        let (least, most) = (lengths.clone().fold(0.0, f64::min), lengths.fold(1.0, f64::max));
        let scale = (WIDTH - LEFT - 2.0 * FIGURE) / (most - least);
        let one = LEFT + FIGURE - least * scale;
        let (mut body, mut y) = (String::new(), TOP);
        for (label, ratios) in &self.groups {
            let start = y;
            for (ratio, colour) in ratios.iter().zip(COLOURS).filter(|(ratio, _)| !ratio.is_nan()) {
                let end = one + length(ratio) * scale;
                let (x, width) = (end.min(one), (end - one).abs());
                let figure = if end < one { end - FIGURE + 10.0 } else { end + 6.0 };
                let _infallible = writeln!(
                    body,
                    "<rect x=\"{x:.1}\" y=\"{y}\" width=\"{width:.1}\" height=\"{BAR}\" \
                     fill=\"{colour}\"/><text x=\"{figure:.1}\" y=\"{}\">{ratio:.2}×</text>",
                    y + BAR - 3.0
                );
                y += BAR + 2.0;
            }
            svg::label_bars(&mut body, label, start, y);
            y += GAP;
        }
        svg::frame(self.title, &self.series, &body, ("equal", one), y)
    }
}

#[cfg(test)]
mod tests {
    use super::RatioPlot;

    #[test]
    fn a_loss_mirrors_a_gain_by_the_same_factor() {
        let groups = vec![("twelve".to_owned(), vec![2.0, 0.5])];
        let svg = RatioPlot { title: "T", series: vec!["a", "b"], groups }.svg();
        assert_eq!(svg.matches("width=\"265.0\"").count(), 2, "{svg}");
        for part in ["rect x=\"585.0\"", "rect x=\"320.0\"", "x1=\"585.0\"", ">twelve<"] {
            assert!(svg.contains(part), "{part}: {svg}");
        }
    }
}
