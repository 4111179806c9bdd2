//! Plots ratios as groups of bars that start at 1. The scale is logarithmic, so that a loss is as
//! visible as a gain by the same factor.

use std::fmt::Write;

const WIDTH: f64 = 900.0;
const LEFT: f64 = 270.0;
const BAR: f64 = 14.0;
const GAP: f64 = 10.0;
const TOP: f64 = 56.0;
const COLOURS: [&str; 4] = ["#2a78b5", "#e08a1e", "#7a5195", "#4c9f70"];
/// The room for the figure at the end of a bar.
const FIGURE: f64 = 50.0;
/// Lower ratios are drawn like this one, because zero has no logarithm.
const RATIO_MIN: f64 = 0.01;

/// Groups of bars, with one bar for each series. A study without a section of its own records only
/// their range.
#[derive(Debug)]
pub(crate) struct RatioPlot {
    pub(crate) title: &'static str,
    pub(crate) series: Vec<&'static str>,
    /// The label and the ratios of each group. A series that lacks a group has NaN there.
    pub(crate) groups: Vec<(String, Vec<f64>)>,
}

impl RatioPlot {
    /// Names the lowest and the highest of the groups, each by its first ratio.
    pub(super) fn range(&self) -> Option<String> {
        let firsts = self.groups.iter().filter_map(|(label, ratios)| {
            Some((*ratios.iter().find(|ratio| !ratio.is_nan())?, label))
        });
        let (least, lowest) = firsts.clone().min_by(|a, b| a.0.total_cmp(&b.0))?;
        let (most, highest) = firsts.max_by(|a, b| a.0.total_cmp(&b.0))?;
        let title = self.title.trim_end_matches('.');
        Some(if lowest == highest {
            format!("{title}: {least:.2} for `{lowest}`.")
        } else {
            format!("{title}: from {least:.2} for `{lowest}` to {most:.2} for `{highest}`.")
        })
    }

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
            label_bars(&mut body, label, start, y);
            y += GAP;
        }
        frame(self.title, &self.series, &body, one, y)
    }
}

/// Names the bars between two heights.
fn label_bars(out: &mut String, label: &str, top: f64, bottom: f64) {
    let (x, y) = (LEFT - 8.0, f64::midpoint(top, bottom) + 3.0);
    let _infallible = writeln!(out, r#"<text x="{x}" y="{y:.0}" text-anchor="end">{label}</text>"#);
}

/// Surrounds bars with a title, a legend and the vertical line at the ratio 1.
fn frame(title: &str, names: &[&str], body: &str, one_x: f64, height: f64) -> String {
    let mut out = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {:.0}\" \
         font-family=\"sans-serif\" font-size=\"11\">\n\
         <rect width=\"100%\" height=\"100%\" fill=\"#fff\"/>\n\
         <text x=\"8\" y=\"18\" font-size=\"14\">{}</text>\n",
        height + 10.0,
        title
    );
    let mut x = 8.0;
    for (place, name) in names.iter().enumerate() {
        let colour = COLOURS[place % COLOURS.len()];
        let _infallible = writeln!(
            out,
            "<rect x=\"{x}\" y=\"28\" width=\"10\" height=\"10\" fill=\"{colour}\"/>\
             <text x=\"{}\" y=\"37\">{name}</text>",
            x + 14.0
        );
        x += 120.0;
    }
    let _infallible = writeln!(
        out,
        "<line x1=\"{one_x:.1}\" x2=\"{one_x:.1}\" y1=\"{}\" y2=\"{height:.1}\" \
         stroke=\"#b00\" stroke-dasharray=\"4 3\"/>\
         <text x=\"{one_x:.1}\" y=\"{}\" text-anchor=\"middle\" fill=\"#b00\">equal</text>",
        TOP - 6.0,
        TOP - 10.0
    );
    out.push_str(body);
    out.push_str("</svg>\n");
    out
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
