//! Runs work that blocks a thread, within a limit on its concurrency.

use hearth_base::panics::failpoint;
use hearth_base::telemetry::trace;
use tokio::sync::SemaphorePermit;

use crate::ServiceError;

/// Holds `permit` until `work` has ended. The work goes on when its request times out or its client
/// leaves, so it has to count until then.
pub(crate) async fn run<T: Send + 'static>(
    permit: SemaphorePermit<'static>,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, ServiceError> {
    let done = trace::spawn_blocking(move || {
        let _permit = permit;
        failpoint("blocking-work");
        work()
    });
    done.await.map_err(ServiceError::internal)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use futures_util::FutureExt;
    use tokio::sync::Semaphore;

    #[tokio::test]
    async fn abandoned_work_keeps_its_permit_until_it_ends() {
        static PERMITS: Semaphore = Semaphore::const_new(1);
        let (finish, finished) = std::sync::mpsc::channel::<()>();
        let work = super::run(PERMITS.acquire().await.unwrap(), move || finished.recv());
        assert!(work.now_or_never().is_none());
        assert_eq!(PERMITS.available_permits(), 0);
        drop(finish);
        assert!(PERMITS.acquire().await.is_ok());
    }
}
