//! Streams all results of a search as a file. A step runs only when the client is ready for more.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use hearth_base::clock::Timestamp;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::{ReportFormat, ReportWriter, STEP_MAX, SearchCriteria, SearchStep, check_access};
use crate::chat::archive::ArchiveManager;
use crate::common::download::Download;
use crate::{Caller, ServiceError};

/// After this time without a match, an empty line is sent. Proxies close idle connections, and only a write reveals that the
/// client has left.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(5);

/// Limits concurrent downloads, each of which buffers the results of a step.
static DOWNLOADS: Semaphore = Semaphore::const_new(8);

struct ReportStream {
    manager: Arc<ArchiveManager>,
    caller: Caller,
    criteria: SearchCriteria,
    may_read: Box<dyn Fn() -> bool + Send>,
    writer: ReportWriter,
    /// It runs before the response starts, so that its errors have a status.
    first: Option<SearchStep>,
    cursor: Option<String>,
    _permit: SemaphorePermit<'static>,
}

impl ArchiveManager {
    /// Starts a search and streams its results. The stream fails once `may_read`, which checks the caller's credential,
    /// returns false.
    ///
    /// # Errors
    /// As [`Self::search`], or this node is at its limit of concurrent downloads.
    pub async fn download_search(
        self: &Arc<Self>,
        caller: Caller,
        criteria: SearchCriteria,
        format: ReportFormat,
        may_read: impl Fn() -> bool + Send + 'static,
    ) -> Result<Download, ServiceError> {
        check_access(&caller)?;
        let permit = DOWNLOADS.try_acquire().map_err(|_| {
            ServiceError::Temporary(
                "this node is at its limit of concurrent search downloads".into(),
            )
        })?;
        let first = self.search(&caller, &criteria, None, STEP_MAX).await?;
        let report = ReportStream {
            manager: Arc::clone(self),
            caller,
            criteria,
            may_read: Box::new(may_read),
            writer: ReportWriter::new(format),
            first: Some(first),
            cursor: None,
            _permit: permit,
        };
        Ok(Download {
            name: file_name(format),
            chunks: stream::try_unfold(report, ReportStream::next_chunk).boxed(),
        })
    }
}

impl ReportStream {
    async fn next_chunk(mut self) -> io::Result<Option<(Bytes, Self)>> {
        let started = Instant::now();
        while started.elapsed() < KEEPALIVE_INTERVAL {
            let step = match (self.first.take(), self.cursor.take()) {
                (Some(first), _) => first,
                (None, Some(cursor)) => {
                    let step =
                        self.manager
                            .search(&self.caller, &self.criteria, Some(&cursor), STEP_MAX);
                    step.await.map_err(|error| aborted(&error.to_string()))?
                }
                (None, None) => return Ok(None),
            };
            if !(self.may_read)() {
                return Err(aborted("the caller's credential has changed or expired"));
            }
            let text = self.writer.write(&step);
            self.cursor = step.next;
            if !text.is_empty() {
                return Ok(Some((text.into(), self)));
            }
        }
        Ok(Some((Bytes::from_static(b"\r\n"), self)))
    }
}

fn aborted(reason: &str) -> io::Error {
    tracing::warn!(reason, "aborted the download of a compliance search");
    io::Error::other(reason.to_owned())
}

fn file_name(format: ReportFormat) -> String {
    let stamp = Timestamp::now().to_stamp().replace(':', "");
    let second = stamp.split('.').next().unwrap_or_default();
    match format {
        ReportFormat::Csv => format!("messages-{second}Z.csv"),
        ReportFormat::Transcript => format!("messages-{second}Z.txt"),
    }
}
