//! The request timeout, which a handler can extend while it makes progress.

use std::cell::Cell;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use tokio::time::{Instant, timeout_at};

/// The time at which a request times out. A long-running handler extends it whenever it makes
/// progress, so only a stuck request reaches it.
#[derive(Clone, Debug)]
pub struct Deadline {
    patience: Duration,
    at: Rc<Cell<Instant>>,
}

impl Deadline {
    pub fn new(patience: Duration) -> Self {
        let at = Rc::new(Cell::new(Instant::now() + patience));
        Self { patience, at }
    }

    /// Restarts the timeout.
    pub fn put_off(&self) {
        self.at.set(Instant::now() + self.patience);
    }

    /// Runs `work` to completion; `None` if the deadline passes first.
    pub async fn limit<F: Future>(&self, work: F) -> Option<F::Output> {
        let mut work = pin!(work);
        loop {
            let at = self.at.get();
            match timeout_at(at, &mut work).await {
                Ok(done) => return Some(done),
                Err(_) if self.at.get() > at => {}
                Err(_) => return None,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn work_that_goes_on_is_not_too_late() {
        let patience = Duration::from_millis(500);
        let work = async |deadline: &Deadline, goes_on: bool| {
            for _ in 0..15 {
                tokio::time::sleep(patience / 10).await;
                if goes_on {
                    deadline.put_off();
                }
            }
        };
        for goes_on in [true, false] {
            let deadline = Deadline::new(patience);
            let done = deadline.limit(work(&deadline, goes_on)).await;
            assert_eq!(done.is_some(), goes_on);
        }
    }
}
