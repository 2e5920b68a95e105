//! The table of benchmark results.

use std::fmt;

use crate::stats::{PairedRatio, Summary};

/// What was measured, row by row.
#[derive(Debug, Default)]
pub struct Table {
    rows: Vec<[String; 6]>,
}

/// What a figure must be.
#[derive(Clone, Copy, Debug)]
pub enum Target {
    /// This or more.
    AtLeast(f64),
    /// This or less.
    AtMost(f64),
    /// Reported without a target.
    None,
}

impl Target {
    fn verdict(self, figure: f64) -> &'static str {
        match self {
            Self::AtLeast(bound) if figure >= bound => "yes",
            Self::AtMost(bound) if figure <= bound => "yes",
            Self::None => "",
            _ => "**no**",
        }
    }

    fn text(self, unit: &str) -> String {
        match self {
            Self::AtLeast(bound) => format!("≥ {bound}{unit}"),
            Self::AtMost(bound) => format!("≤ {bound}{unit}"),
            Self::None => String::new(),
        }
    }
}

impl Summary {
    fn text(&self) -> String {
        let ms = |micros: u32| f64::from(micros) / 1000.0;
        let (rate, p50, p99) = (self.rate, ms(self.p50), ms(self.p99));
        format!(
            "{rate:.0}/s, p50 {p50:.2} ms, p99 {p99:.2} ms, CPU {:.0} µs, {:.1} sleeps",
            self.cpu, self.sleeps
        )
    }
}

impl Table {
    /// Two contenders and the ratio of their results.
    pub fn versus(
        &mut self,
        what: &str,
        hearth: Summary,
        other: (&str, Summary),
        ratio: f64,
        target: Target,
    ) {
        let other = format!("{}: {}", other.0, other.1.text());
        self.row([
            what.into(),
            hearth.text(),
            other,
            format!("{ratio:.2}"),
            target.text(""),
            target.verdict(ratio).into(),
        ]);
    }

    /// This build and an earlier release. The margin is two standard errors.
    pub fn paired(&mut self, what: &str, unit: &str, paired: PairedRatio, target: Target) {
        self.paired_with(what, unit, "before", paired, target);
    }

    /// Like [`Table::paired`], with a baseline of this name.
    pub fn paired_with(
        &mut self,
        what: &str,
        unit: &str,
        baseline: &str,
        paired: PairedRatio,
        target: Target,
    ) {
        self.row([
            what.into(),
            format!("{:.1}{unit}", paired.means[0]),
            format!("{baseline}: {:.1}{unit}", paired.means[1]),
            format!("{:.3} ± {:.3}", paired.ratio(), 2.0 * paired.error),
            target.text(""),
            target.verdict(paired.ratio()).into(),
        ]);
    }

    /// A load that nothing is compared with.
    pub fn alone(&mut self, what: &str, hearth: Summary) {
        self.note(what, &hearth.text());
    }

    /// One figure; without a unit it is a ratio.
    pub fn figure(&mut self, what: &str, figure: f64, unit: &str, target: Target) {
        let digits = if unit.is_empty() { 2 } else { 1 };
        self.row([
            what.into(),
            format!("{figure:.digits$}{unit}"),
            String::new(),
            String::new(),
            target.text(unit),
            target.verdict(figure).into(),
        ]);
    }

    /// One figure, and that of another server in the same run.
    pub fn pair(
        &mut self,
        what: &str,
        unit: &str,
        hearth: f64,
        other: Option<(&str, f64)>,
        target: Target,
    ) {
        let (beside, ratio) = other.map_or_else(Default::default, |(name, figure)| {
            (
                format!("{name}: {figure:.1} {unit}"),
                format!("{:.2}", hearth / figure),
            )
        });
        self.row([
            what.into(),
            format!("{hearth:.1} {unit}"),
            beside,
            ratio,
            target.text(&format!(" {unit}")),
            target.verdict(hearth).into(),
        ]);
    }

    /// A row with free text.
    pub fn note(&mut self, what: &str, text: &str) {
        self.row([
            what.into(),
            text.into(),
            String::new(),
            String::new(),
            String::new(),
            String::new(),
        ]);
    }

    fn row(&mut self, row: [String; 6]) {
        // Also printed immediately, to show progress.
        eprintln!("{}", row.join(" | "));
        self.rows.push(row);
    }
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "| Measure | Hearth | Baseline | Ratio | Target | Met |")?;
        writeln!(f, "|---|---|---|---|---|---|")?;
        for row in &self.rows {
            writeln!(f, "| {} |", row.join(" | "))?;
        }
        Ok(())
    }
}
