//! Measures how long this process waits for a CPU.
//!
//! A thread that does nothing else sleeps and notes how late it wakes. That covers a CPU quota, busy neighbours and a hypervisor's
//! steal time alike, and unlike the latency of requests it does not depend on the disk or the network.

use std::collections::VecDeque;
use std::time::{Duration, Instant};
use std::{io, thread};

use crate::sync::Mutex;

/// The median is taken over this many samples, which cover about ten seconds.
const WINDOW: usize = 100;
/// The pauses between samples, in milliseconds. A fixed one could keep in step with the period of a CPU quota, and always end
/// while the process may run.
const PAUSES_MS: [u64; 10] = [55, 125, 95, 65, 135, 105, 75, 145, 115, 85];

static SAMPLES: Mutex<Samples> = Mutex::new(Samples(VecDeque::new()));

/// The latest delays, oldest first.
struct Samples(VecDeque<Duration>);

impl Samples {
    fn record(&mut self, delay: Duration) {
        if self.0.len() == WINDOW {
            self.0.pop_front();
        }
        self.0.push_back(delay);
    }

    fn median(&self) -> Option<Duration> {
        if self.0.len() < WINDOW {
            return None;
        }

        let mut sorted = Vec::from_iter(self.0.iter().copied());
        sorted.sort_unstable();
        sorted.get(WINDOW / 2).copied()
    }
}

/// Starts measuring, for the rest of the process's life.
///
/// # Errors
/// The thread cannot be started.
pub fn start() -> io::Result<()> {
    let measure = || {
        for pause in PAUSES_MS.map(Duration::from_millis).into_iter().cycle() {
            let began = Instant::now();
            thread::sleep(pause);
            let delay = began.elapsed().saturating_sub(pause);
            SAMPLES.lock().record(delay);
        }
    };

    thread::Builder::new()
        .name("cpu-delay".into())
        .spawn(measure)?;
    Ok(())
}

/// The median delay of late. `None` until there are enough samples.
pub fn median() -> Option<Duration> {
    SAMPLES.lock().median()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lasting_delay_moves_the_median() {
        let mut samples = Samples(VecDeque::new());
        let mut median_after = |count, millis| {
            (0..count).for_each(|_| samples.record(Duration::from_millis(millis)));
            samples.median().map(|median| median.as_millis())
        };

        assert_eq!(median_after(WINDOW - 1, 1), None);
        assert_eq!(median_after(1, 60_000), Some(1));
        assert_eq!(median_after(WINDOW / 2, 40), Some(40));
        assert_eq!(median_after(WINDOW, 1), Some(1));
    }
}
