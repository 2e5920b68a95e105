//! Takes a base backup when one is due, and deletes the chains that have expired.

use std::io::{self, Read, Write};
use std::sync::Arc;
use std::time::Duration;

use hearth_base::clock::{DAY, Timestamp};
use hearth_raft::backup::BackupReader;
use hearth_service::backup::Inspection;
use uuid::Uuid;

use super::{Cluster, expiry};
use crate::archive::ArchiveWriter;
use crate::names::Base;
use crate::{BoxError, Catalog};

const BASE_INTERVAL: Duration = DAY;
/// More than the header of a backup and the start of its first block.
const HEAD_BYTES: u64 = 2 << 20;

pub(super) struct Upkeep {
    pub cluster: Arc<dyn Cluster>,
    pub writer: ArchiveWriter,
    pub keep: Option<Duration>,
    pub cluster_id: Uuid,
    /// The index after which the follower stores its next segment.
    pub stored: u64,
    /// The cluster's time.
    pub now: Timestamp,
}

impl Upkeep {
    /// Returns the base whose chain leads to the segments that the follower stores.
    pub(super) fn run(self) -> Result<Base, BoxError> {
        let catalog = Catalog::list(&self.writer.target)?;
        self.expire(&catalog);

        let timeline = catalog.timeline(self.cluster_id);
        match timeline.and_then(|timeline| self.writer.chain_to_continue(timeline, self.stored)) {
            Some(chain) if self.now < chain.base.time.later(BASE_INTERVAL) => return Ok(chain.base),
            // A new base would be the same, and the cluster should not think that its backup is old.
            Some(chain) if chain.base.is_complete && !chain.has_writes() => {
                return self.cluster.record_backup(true).map(|()| chain.base);
            }
            _ => {}
        }

        let stored = self.store_base();
        // The cluster may be why it has failed, and the base is stored either way.
        let _ = self
            .cluster
            .record_backup(stored.as_ref().is_ok_and(|base| base.is_complete));

        let base = stored?;
        self.cluster.say(&format!(
            "stored a base backup of {} (log index {})",
            base.time.to_stamp(),
            base.index
        ));
        if !base.is_complete {
            self.cluster.say("the base backup lacks records or uploaded files, of which the node had no intact copy");
        }

        // The newest complete chain never expires, so a new base may allow older ones to.
        self.expire(&Catalog::list(&self.writer.target)?);
        Ok(base)
    }

    fn store_base(&self) -> Result<Base, BoxError> {
        // The name of the file needs the header.
        let mut download = self.cluster.read_backup()?;
        let mut head = Vec::new();
        download.by_ref().take(HEAD_BYTES).read_to_end(&mut head)?;
        let header = BackupReader::open(&head[..])?.header().clone();
        if header.cluster != self.cluster_id {
            return Err(format!("the node belongs to another cluster, {}", header.cluster).into());
        }

        let mut base = Base {
            index: header.index,
            time: header.time,
            is_complete: true,
            recipients: self.writer.recipients_digest(),
        };
        let mut download = io::Cursor::new(head).chain(download);
        self.writer.write(&base.key(self.cluster_id), |out| {
            // Everything that is read is also written, and only a valid backup gets its name.
            let reader = BackupReader::open(Tee(&mut download, out)).map_err(io::Error::other)?;
            let mut records = Inspection::new(reader);
            records
                .try_for_each(|record| record.map(drop))
                .map_err(io::Error::other)?;

            // The mark comes first, so that a kill never leaves an incomplete base without it.
            if !records.is_complete() {
                base.is_complete = false;
                self.writer
                    .write_empty(&base.mark_key(self.cluster_id))
                    .map_err(io::Error::other)?;
            }
            Ok(())
        })?;
        Ok(base)
    }

    /// A target that refuses deletions still gets its backups.
    fn expire(&self, catalog: &Catalog) {
        let storage = &self.writer.target.storage;

        // A wrong clock on one side must not expire everything.
        let cutoff = self
            .keep
            .map(|keep| self.now.min(Timestamp::now()).earlier(keep));
        let expired = cutoff
            .map(|cutoff| expiry::expired_files(catalog, cutoff))
            .unwrap_or_default();

        let deleted = expired.iter().try_for_each(|key| storage.delete(key));
        match deleted.and_then(|()| storage.clean_up()) {
            Err(error) => self.cluster.say(&format!(
                "cannot delete old files from {}: {error}",
                self.writer.target
            )),
            Ok(()) if expired.is_empty() => {}
            Ok(()) => self
                .cluster
                .say(&format!("deleted the expired files: {}", expired.len())),
        }
    }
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
