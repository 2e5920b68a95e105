//! Waits for a condition by polling.

use std::time::{Duration, Instant};

/// The pause between two attempts grows during a long wait, to save the nodes' CPU time.
const MIN_PAUSE: Duration = Duration::from_millis(50);
const MAX_PAUSE: Duration = Duration::from_millis(100);

/// Repeats a probe until it succeeds. After the timeout it fails the test with the last error.
#[track_caller]
pub fn wait_for<T>(
    what: &str,
    timeout: Duration,
    mut probe: impl FnMut() -> Result<T, String>,
) -> T {
    let since = Instant::now();
    loop {
        match probe() {
            Ok(found) => return found,
            Err(seen) if since.elapsed() > timeout => {
                panic!("waited {timeout:?} for {what}; last: {seen}")
            }
            Err(_) => std::thread::sleep((since.elapsed() / 10).clamp(MIN_PAUSE, MAX_PAUSE)),
        }
    }
}
