//! The resolutions at which the history is kept, and the validated time window of a query.

use hearth_base::clock::{DAY_MS, Timestamp, duration_seconds};

const HOUR_MS: i64 = 3_600_000;
/// The maximum number of points of one series in a response.
const MAX_POINTS: i64 = 1500;
/// Allows for the time between a caller computing "a day ago" and the request arriving.
const SLACK_MS: i64 = 60_000;
/// The end of the year 9999. The bound keeps the arithmetic on times from overflowing.
const MAX_TIME_MS: i64 = 253_402_300_799_000;

/// One resolution of the history. Times are in milliseconds.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Tier {
    pub step: i64,
    retention: i64,
}

/// From the finest to the coarsest. They determine the layout of the history file.
pub(crate) const TIERS: [Tier; 3] = [
    Tier {
        step: 5_000,
        retention: HOUR_MS,
    },
    Tier {
        step: 60_000,
        retention: DAY_MS,
    },
    Tier {
        step: 1_800_000,
        retention: 30 * DAY_MS,
    },
];

impl Tier {
    /// The number of steps that are kept, including the incomplete ones at both ends.
    pub(crate) const fn slots(self) -> usize {
        ((self.retention + SLACK_MS) / self.step + 2) as usize
    }
}

/// Why a query cannot be answered.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WindowError {
    #[error("The {0} must be a positive number with the unit s, m, h or d, such as 90m")]
    Duration(&'static str),
    #[error("Give either a range or a start time, not both")]
    RangeAndStart,
    #[error("The start must be before the end, and both between the years 1970 and 9999")]
    Times,
    #[error("The start is in the future")]
    Future,
    #[error("The history covers at most 30 days")]
    TooLong,
    #[error("For this period the step must be a multiple of {0} seconds, and at most one day")]
    Step(i64),
    #[error("This would be more than 1500 points; use a longer step or a shorter period")]
    TooManyPoints,
}

/// The period that a caller asks for. The default is the last hour at the finest resolution.
#[derive(Clone, Copy, Debug, Default)]
pub struct Period<'a> {
    /// The length, such as `24h`.
    pub range: Option<&'a str>,
    pub start: Option<Timestamp>,
    pub end: Option<Timestamp>,
    /// The length of one point, such as `5m`.
    pub step: Option<&'a str>,
}

impl Period<'_> {
    /// Its start and its end.
    ///
    /// # Errors
    /// See [`WindowError`].
    pub fn bounds(self, now: Timestamp) -> Result<(Timestamp, Timestamp), WindowError> {
        let end = self.end.unwrap_or(now).0;
        let start = match (self.range, self.start) {
            (Some(_), Some(_)) => return Err(WindowError::RangeAndStart),
            (Some(range), None) => end.saturating_sub(duration("range", range)?),
            (None, Some(start)) => start.0,
            (None, None) => end.saturating_sub(HOUR_MS),
        };
        match self.end {
            None if start > end => Err(WindowError::Future),
            Some(_) if start > end => Err(WindowError::Times),
            _ => Ok((Timestamp(start), Timestamp(end))),
        }
    }
}

/// A bounded number of points of equal length. Each starts at a multiple of that length.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Window {
    start: i64,
    step: i64,
    points: i64,
}

impl Window {
    /// The points that cover a period.
    ///
    /// # Errors
    /// See [`WindowError`].
    pub fn of(period: Period<'_>, now: Timestamp) -> Result<Self, WindowError> {
        let (Timestamp(start), Timestamp(end)) = period.bounds(now)?;
        let [.., coarsest] = TIERS;
        if end.saturating_sub(start) > coarsest.retention + SLACK_MS {
            return Err(WindowError::TooLong);
        }
        let age = now.0.saturating_sub(start);
        let mut tiers = TIERS.into_iter();
        let finest = tiers.find(|tier| age <= tier.retention + SLACK_MS);
        let resolution = finest.unwrap_or(coarsest).step;
        let step = period.step.map(|step| duration("step", step)).transpose()?;
        Self::covering(start, end, step.unwrap_or(resolution), resolution)
    }

    /// The same period with longer steps, so that it has about `max_points` points at most.
    #[must_use]
    pub fn coarsened(self, max_points: u16) -> Self {
        let factor = (self.points - 1) / i64::from(max_points.max(1)) + 1;
        Self::covering(self.start, self.end().0, self.step * factor, self.step).unwrap_or(self)
    }

    /// The window that another node asks for.
    pub(crate) fn requested(start: i64, end: i64, step_seconds: u32) -> Result<Self, WindowError> {
        Self::covering(start, end, i64::from(step_seconds) * 1000, TIERS[0].step)
    }

    fn covering(start: i64, end: i64, step: i64, resolution: i64) -> Result<Self, WindowError> {
        if start < 0 || start >= end || end > MAX_TIME_MS {
            return Err(WindowError::Times);
        }
        if !(resolution..=DAY_MS).contains(&step) || step % resolution != 0 {
            return Err(WindowError::Step(resolution / 1000));
        }
        let start = start - start % step;
        let points = (end - 1 - start) / step + 1;
        if points > MAX_POINTS {
            return Err(WindowError::TooManyPoints);
        }
        Ok(Self {
            start,
            step,
            points,
        })
    }

    /// When the first point begins.
    pub fn start(self) -> Timestamp {
        Timestamp(self.start)
    }

    /// When the last point ends.
    pub fn end(self) -> Timestamp {
        Timestamp(self.start + self.step * self.points)
    }

    pub fn step_seconds(self) -> u32 {
        (self.step / 1000) as u32
    }

    pub fn points(self) -> usize {
        self.points as usize
    }

    /// The index of the point that contains this time.
    pub(crate) fn point_at(self, time: Timestamp) -> Option<usize> {
        let is_inside = (self.start()..self.end()).contains(&time);
        is_inside.then(|| ((time.0 - self.start) / self.step) as usize)
    }

    /// The index of the tier to read: of those that fit the step, the one that is kept longest.
    pub(crate) fn tier(self) -> usize {
        let fits = |tier: &Tier| self.step % tier.step == 0;
        TIERS.iter().rposition(fits).unwrap_or(0)
    }
}

/// Parses a duration such as `90m` into milliseconds.
fn duration(name: &'static str, text: &str) -> Result<i64, WindowError> {
    let seconds = duration_seconds(text).filter(|seconds| *seconds > 0);
    Ok(seconds.ok_or(WindowError::Duration(name))? * 1000)
}
