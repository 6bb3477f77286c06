//! Draws CPU time per request as a bar chart.

use std::fmt::Write;

const WIDTH: f64 = 720.0;
const HEIGHT: f64 = 300.0;
/// Room for text below the bars.
const BOTTOM: f64 = 50.0;
/// Height of the highest bar of each group.
const BAR_HEIGHT: f64 = 175.0;
/// Part of a group's width that its bars take.
const BARS: f64 = 0.85;
const PEER_COLOUR: &str = "#c7402d";
const OWN_COLOUR: &str = "#1f6f8b";

/// The bars of one pipeline length, in µs, in the order of the names. Headcount's is the last.
pub struct Group {
    pub pipeline: usize,
    pub us: Vec<f64>,
}

/// Draws the groups as an SVG. Each has a scale of its own, in which the highest bar is full,
/// because the times differ by more than ten.
pub fn draw(title: &str, names: &[String], groups: &[Group]) -> String {
    let mut svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {HEIGHT}\" \
         font-family=\"sans-serif\" font-size=\"12\">\n\
         <rect width=\"{WIDTH}\" height=\"{HEIGHT}\" fill=\"#ffffff\"/>\n"
    );
    text(&mut svg, WIDTH / 2.0, 22.0, title);
    let step = WIDTH / groups.len().max(1) as f64;
    let bar = step * BARS / names.len().max(1) as f64;
    for (at, group) in groups.iter().enumerate() {
        let left = step * (at as f64 + (1.0 - BARS) / 2.0);
        let highest = group.us.iter().copied().fold(f64::MIN_POSITIVE, f64::max);
        for (nth, (us, name)) in group.us.iter().zip(names).enumerate() {
            let colour = if nth + 1 == names.len() { OWN_COLOUR } else { PEER_COLOUR };
            let height = BAR_HEIGHT * us / highest;
            let (x, y, width) = (left + bar * nth as f64, HEIGHT - BOTTOM - height, bar - 4.0);
            // Writing into a string cannot fail.
            let _ = writeln!(
                svg,
                "<rect x=\"{x:.1}\" y=\"{y:.1}\" width=\"{width:.1}\" height=\"{height:.1}\" fill=\"{colour}\"/>"
            );
            text(&mut svg, x + width / 2.0, y - 6.0, &format!("{us:.2} µs"));
            let name = name.split(' ').next().unwrap_or_default();
            text(&mut svg, x + width / 2.0, HEIGHT - BOTTOM + 16.0, name);
        }
        let label = match group.pipeline {
            1 => "without a pipeline".to_owned(),
            pipeline => format!("pipeline of {pipeline}"),
        };
        text(&mut svg, step * (at as f64 + 0.5), HEIGHT - 12.0, &label);
    }
    svg + "</svg>\n"
}

fn text(svg: &mut String, x: f64, y: f64, text: &str) {
    let _ = writeln!(svg, "<text x=\"{x:.1}\" y=\"{y:.1}\" text-anchor=\"middle\">{text}</text>");
}
