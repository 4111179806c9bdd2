//! Plots ratios as groups of bars, with a line at 1.

use std::fmt::Write;

use crate::svg::{self, BAR, COLOURS, GAP, LEFT, RIGHT, TOP, WIDTH};

/// Groups of bars, with one bar for each series.
#[derive(Debug)]
pub(crate) struct RatioPlot {
    pub(crate) title: &'static str,
    pub(crate) series: Vec<&'static str>,
    /// The label and the ratios of each group.
    pub(crate) groups: Vec<(String, Vec<f64>)>,
}

impl RatioPlot {
    pub(super) fn svg(&self) -> String {
        let ratios = self.groups.iter().flat_map(|(_label, ratios)| ratios);
        let scale = (WIDTH - LEFT - RIGHT) / ratios.copied().fold(1.0, f64::max);
        let (mut body, mut y) = (String::new(), TOP);
        for (label, ratios) in &self.groups {
            let start = y;
            for (ratio, colour) in ratios.iter().zip(COLOURS) {
                let width = ratio * scale;
                let _infallible = writeln!(
                    body,
                    "<rect x=\"{LEFT}\" y=\"{y}\" width=\"{width:.1}\" height=\"{BAR}\" \
                     fill=\"{colour}\"/><text x=\"{:.1}\" y=\"{}\">{ratio:.2}</text>",
                    LEFT + width + 6.0,
                    y + BAR - 3.0
                );
                y += BAR + 2.0;
            }
            svg::label_bars(&mut body, label, start, y);
            y += GAP;
        }
        svg::frame(self.title, &self.series, &body, ("equal", LEFT + scale), y)
    }
}

#[cfg(test)]
mod tests {
    use super::RatioPlot;

    #[test]
    fn bars_and_the_line_at_one_share_a_scale() {
        let groups = vec![("twelve".to_owned(), vec![2.0, 0.5])];
        let svg = RatioPlot { title: "T", series: vec!["a", "b"], groups }.svg();
        for part in ["width=\"440.0\"", "width=\"110.0\"", "x1=\"490.0\"", ">twelve<"] {
            assert!(svg.contains(part), "{part}: {svg}");
        }
    }
}
