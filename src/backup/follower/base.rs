//! Takes a base backup when one is due.
//!
//! The follower itself reads the header, and stores the log up to the base, which links the two. A job stores the rest.

use std::io::{self, Read, Write};
use std::sync::Arc;
use std::time::{Duration, Instant};

use hearth_base::clock::{DAY, Timestamp};
use hearth_raft::backup::{BackupHeader, BackupReader};
use hearth_service::backup::Inspection;
use uuid::Uuid;

use super::cursor::Cursor;
use super::job::Job;
use super::status::Activity;
use super::{Cluster, Follower};
use crate::BoxError;
use crate::names::{Base, History, Point};
use crate::timeline::Timeline;
use crate::writer::ArchiveWriter;

const INTERVAL: Duration = DAY;
/// The delay after a failure doubles up to the maximum, since each attempt makes a node read all its data.
const RETRY_MIN: Duration = Duration::from_secs(2);
const RETRY_MAX: Duration = Duration::from_secs(900);
/// More than the header of a backup and the start of its first block.
const HEAD_BYTES: u64 = 2 << 20;

/// A base at one of Raft's own entries cannot be linked.
pub(super) const DURING_ELECTION: &str = "the leader or the members have changed meanwhile";

#[derive(Default)]
pub(super) struct BaseBackups {
    pub is_wanted: bool,
    job: Job<(History, Base)>,
    retry_delay: Duration,
    not_before: Option<Instant>,
}

impl BaseBackups {
    pub(super) fn is_idle(&self) -> bool {
        self.job.is_idle()
    }

    pub(super) fn may_begin(&self) -> bool {
        self.is_idle() && self.not_before.is_none_or(|time| time <= Instant::now())
    }

    /// Counts an attempt as failed, until a check has found its base.
    fn delay_next(&mut self) {
        self.retry_delay = (2 * self.retry_delay).clamp(RETRY_MIN, RETRY_MAX);
        self.not_before = Some(Instant::now() + self.retry_delay);
    }

    pub(super) fn confirm(&mut self) {
        self.retry_delay = Duration::ZERO;
        self.not_before = None;
    }

    #[cfg(test)]
    pub(super) fn make_due(&mut self) {
        self.not_before = None;
    }

    #[cfg(test)]
    pub(super) fn wait(&mut self) {
        self.job.wait();
    }
}

/// A backup that a node has begun to send.
pub(super) struct Download {
    pub header: BackupHeader,
    /// From the first byte on.
    bytes: Box<dyn Read + Send>,
}

impl Download {
    fn open(cluster: &dyn Cluster, id: Uuid) -> Result<Self, BoxError> {
        let mut download = cluster.read_backup()?;
        let mut head = Vec::new();
        download.by_ref().take(HEAD_BYTES).read_to_end(&mut head)?;

        let header = BackupReader::open(&head[..])?.header().clone();
        if header.cluster != id {
            return Err(format!("the node belongs to another cluster, {}", header.cluster).into());
        }

        let bytes = Box::new(io::Cursor::new(head).chain(download));
        Ok(Self { header, bytes })
    }
}

impl Follower {
    /// Decides whether the chain of this base needs a successor. `now` is the cluster's time.
    pub(super) fn plan_base(&mut self, timeline: &Timeline, base: &Base, now: Timestamp) {
        let is_old = timeline.time_of(base).later(INTERVAL) <= now;
        let is_current = base.is_complete && !timeline.chain(base).has_writes();
        self.bases.is_wanted = is_old && !is_current;

        // A new base would be the same, and the cluster should not think that its backup is old.
        if is_old && is_current {
            let recorded = self.cluster.record_backup(true);
            self.status.record(Activity::Base, &recorded);
            if recorded.is_err() {
                self.checks.list_soon();
            }
        } else if !is_old {
            self.status.clear(Activity::Base);
        }
    }

    pub(super) fn begin_base_if_due(&mut self, cursor: &mut Cursor) {
        // A listing that began before the base would ask for another.
        if self.bases.is_wanted
            && self.bases.may_begin()
            && !self.checks.is_listing()
            && !cursor.has_more()
        {
            self.begin_base(cursor.history, |_, header| {
                let point = cursor.cut_at(header.index, header.time)?;
                Ok((point, ()))
            });
        }
    }

    /// `link` stores what has to precede the base, and returns its point.
    pub(super) fn begin_base<T>(
        &mut self,
        history: History,
        link: impl FnOnce(&Self, &BackupHeader) -> Result<(Point, T), BoxError>,
    ) -> Option<T> {
        self.bases.is_wanted = true;
        let opened = Download::open(&*self.cluster, history.cluster);
        let linked = opened.and_then(|download| Ok((link(self, &download.header)?, download)));

        let ((point, result), download) = match linked {
            Ok(linked) => linked,
            Err(error) => {
                // The cluster may be why it has failed.
                let _ = self.cluster.record_backup(false);
                self.status.fail(Activity::Base, error);
                self.bases.delay_next();
                return None;
            }
        };

        let cluster = Arc::clone(&self.cluster);
        let writer = self.writer.clone();
        self.bases.job.start("base", move || {
            let stored = store(&writer, history, point, download);
            let _ = cluster.record_backup(stored.as_ref().is_ok_and(|base| base.is_complete));
            Ok((history, stored?))
        });
        Some(result)
    }

    pub(super) fn collect_base(&mut self) {
        let Some(stored) = self.bases.job.result() else {
            return;
        };
        self.bases.delay_next();

        if let Ok((history, base)) = &stored {
            let time = base.time.to_stamp();
            let index = base.point.index;
            self.cluster.say(&format!(
                "stored a base backup of {time} (log index {index})"
            ));
            if !base.is_complete {
                self.cluster.say("the base backup lacks records or uploaded files, of which the node had no intact copy");
            }

            if let Some(cursor) = self
                .cursor
                .as_mut()
                .filter(|cursor| cursor.history == *history)
            {
                cursor.uploads.forget_up_to(index);
                self.bases.is_wanted = false;
                self.checks.expect_base(*base);
            }
        }
        self.status.record(Activity::Base, &stored);
    }
}

fn store(
    writer: &ArchiveWriter,
    history: History,
    point: Point,
    download: Download,
) -> Result<Base, BoxError> {
    let mut base = Base {
        point,
        time: download.header.time,
        is_complete: true,
        recipients: writer.recipients_digest(),
    };

    writer.write(&base.key(history), |out| {
        // Everything that is read is also written, and only a valid backup gets its name.
        let reader = BackupReader::open(Tee(download.bytes, out)).map_err(io::Error::other)?;
        let mut records = Inspection::new(reader);
        records
            .try_for_each(|record| record.map(drop))
            .map_err(io::Error::other)?;

        // The mark comes first, so that a kill never leaves an incomplete base without it.
        if !records.is_complete() {
            base.is_complete = false;
            writer
                .write_empty(&base.mark_key(history))
                .map_err(io::Error::other)?;
        }
        Ok(())
    })?;
    Ok(base)
}

/// A reader that also writes everything that it reads.
struct Tee<R, W>(R, W);

impl<R: Read, W: Write> Read for Tee<R, W> {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        let length = self.0.read(buf)?;
        self.1.write_all(&buf[..length])?;
        Ok(length)
    }
}
