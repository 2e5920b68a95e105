//! Throttles background work, so that a node keeps serving clients while it deletes old data or
//! helps another node catch up.
//!
//! There is no direct signal that clients need the disk or the CPU. But the work takes longer when
//! they do, so a pause proportional to the work adapts by itself.

use std::thread;
use std::time::{Duration, Instant};

const MAX_PAUSE: Duration = Duration::from_millis(500);

/// The pause after a deletion step, as a multiple of the time that the step took.
const DELETION_PAUSE_FACTOR: u32 = 2;
const MAX_DELETION_PAUSE: Duration = Duration::from_millis(100);

/// Pauses after one step of a background deletion, which began at `started`.
pub(crate) async fn pause_after_deletion(started: Instant) {
    let pause = started.elapsed() * DELETION_PAUSE_FACTOR;
    tokio::time::sleep(pause.min(MAX_DELETION_PAUSE)).await;
}

/// Pauses after each unit of work.
pub struct Throttle {
    factor: u32,
    work_started: Instant,
}

impl Throttle {
    /// Each pause is `factor` times as long as the work before it. The first unit of work starts
    /// immediately.
    pub fn new(factor: u32) -> Self {
        Self {
            factor,
            work_started: Instant::now(),
        }
    }

    /// Each pause from now on is `factor` times as long as the work before it.
    pub const fn set_factor(&mut self, factor: u32) {
        self.factor = factor;
    }

    /// Ends a unit of work and pauses. The next one starts when this returns. Blocks.
    pub fn pause(&mut self) {
        thread::sleep((self.work_started.elapsed() * self.factor).min(MAX_PAUSE));
        self.reset();
    }

    /// Starts the next unit of work, discarding idle time such as waiting for a client.
    pub fn reset(&mut self) {
        self.work_started = Instant::now();
    }
}
