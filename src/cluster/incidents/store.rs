//! This node's records, in memory and in the file `incidents`.
//!
//! The file has two slots of a fixed size, each with a CRC-32, a sequence number and all records. They are
//! overwritten in turn, so a torn write leaves the previous version, and a full disk can still be recorded.
//! The layout has no version. A release may append to the content, because older ones ignore the rest. For any other
//! change it must use another file name.

use std::fs::{File, OpenOptions};
use std::io::{self, ErrorKind, Read};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use hearth_base::sync::{Mutex, MutexGuard};
use hearth_base::telemetry::metrics::process;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::IncidentKey;
use super::records::{MAX_BYTES, Origin, Records};
use crate::Cluster;
use crate::health_report::Verdict;

pub(super) const FILE_NAME: &str = "incidents";
pub(super) const SLOT_BYTES: usize = 2 * MAX_BYTES + (16 << 10);
const FILE_BYTES: u64 = 2 * SLOT_BYTES as u64;
const CHECKSUM_BYTES: usize = 4;
/// With less free space the file is not created, because the Raft log needs it more.
const MIN_FREE_BYTES: u64 = 4 * FILE_BYTES;
/// A stalled disk must not hold back the notification about it.
const SAVE_TIMEOUT: Duration = Duration::from_millis(500);
/// A node whose health checks have hung for this long no longer keeps incidents open.
const MAX_OBSERVATION_AGE: Duration = Duration::from_secs(30);

pub struct IncidentStore {
    dir: PathBuf,
    records: Mutex<Records>,
    /// The sequence number and the content of the newer slot. Locked for the whole of a save.
    saved: Arc<tokio::sync::Mutex<Option<(u64, Records)>>>,
    observed: Mutex<(Instant, Vec<String>)>,
}

impl IncidentStore {
    /// Damage is logged, and the other nodes supply what was lost. Blocks.
    pub(crate) fn open(dir: &Path) -> Self {
        let path = dir.join(FILE_NAME);
        let saved = read(&path).inspect_err(|error| {
            if error.kind() != ErrorKind::NotFound {
                tracing::warn!(file = %path.display(), %error, "cannot read the incident records");
            }
        });
        let saved = saved.ok();
        Self {
            dir: dir.to_owned(),
            records: Mutex::new(saved.clone().unwrap_or_default().1),
            saved: Arc::new(saved.into()),
            observed: Mutex::new((Instant::now(), Vec::new())),
        }
    }

    pub fn records(&self) -> MutexGuard<'_, Records> {
        self.records.lock()
    }

    /// Publishes what this node finds, so that no other node ends those incidents.
    pub fn set_observed(&self, verdict: &Verdict) {
        let ids = verdict.incidents().keys().map(IncidentKey::id).collect();
        *self.observed.lock() = (Instant::now(), ids);
    }

    pub(crate) fn observed(&self) -> Vec<String> {
        match &*self.observed.lock() {
            (since, ids) if since.elapsed() < MAX_OBSERVATION_AGE => ids.clone(),
            _ => Vec::new(),
        }
    }

    /// Writes the records if they have changed. A slow write continues in the background.
    ///
    /// # Errors
    /// The disk failed. The next call tries again.
    pub async fn save(&self) -> io::Result<()> {
        timeout(SAVE_TIMEOUT, self.flush()).await.unwrap_or(Ok(()))
    }

    pub(super) async fn flush(&self) -> io::Result<()> {
        let mut saved = Arc::clone(&self.saved).lock_owned().await;
        let (dir, records) = (self.dir.clone(), self.records().clone());
        let next = match &*saved {
            Some((_, before)) if *before == records => return Ok(()),
            Some((sequence, _)) => (sequence.saturating_add(1), records),
            None => (0, records),
        };
        let written = spawn_blocking(move || write(&dir, &next).map(|()| *saved = Some(next)));
        written.await?.map_err(|error| {
            let path = self.dir.join(FILE_NAME);
            io::Error::other(format!("cannot write {}: {error}", path.display()))
        })
    }
}

impl Cluster {
    pub fn incident_store(&self) -> &IncidentStore {
        &self.incident_store
    }
}

fn read(path: &Path) -> io::Result<(u64, Records)> {
    let mut bytes = Vec::new();
    File::open(path)?.take(FILE_BYTES).read_to_end(&mut bytes)?;
    let intact = bytes.chunks(SLOT_BYTES).filter_map(|slot| {
        let (checksum, rest) = slot.split_first_chunk::<CHECKSUM_BYTES>()?;
        let content: &[u8] = postcard::from_bytes(rest).ok()?;
        let is_intact = crc32fast::hash(content).to_le_bytes() == *checksum;
        is_intact.then(|| decode(content))?
    });
    let newest = intact.max_by_key(|(sequence, _)| *sequence);
    newest.ok_or_else(|| io::Error::other("the file is damaged"))
}

fn decode(content: &[u8]) -> Option<(u64, Records)> {
    let ((sequence, mut records), rest): ((u64, Records), _) =
        postcard::take_from_bytes(content).ok()?;

    let origins: Vec<Origin> = postcard::from_bytes(rest).unwrap_or_default();
    for (record, origin) in records.all.iter_mut().zip(origins) {
        record.origin = origin;
    }
    Some((sequence, records))
}

fn write(dir: &Path, version: &(u64, Records)) -> io::Result<()> {
    let origins = Vec::from_iter(version.1.all.iter().map(|record| &record.origin));
    let content = postcard::to_stdvec(&(version, origins)).map_err(io::Error::other)?;
    let checksum = crc32fast::hash(&content).to_le_bytes();
    let slot = postcard::to_stdvec(&(checksum, content)).map_err(io::Error::other)?;
    let path = dir.join(FILE_NAME);
    let is_new = version.0 == 0 || !path.metadata().is_ok_and(|found| found.len() >= FILE_BYTES);
    if is_new && process::disk(dir).is_some_and(|[free, _]| free < MIN_FREE_BYTES) {
        return Err(ErrorKind::StorageFull.into());
    }
    let mut options = OpenOptions::new();
    let file = options.write(true).create(is_new).mode(0o600).open(path)?;
    if is_new {
        file.write_all_at(&vec![0; 2 * SLOT_BYTES], 0)?;
    }
    file.write_all_at(&slot, version.0 % 2 * SLOT_BYTES as u64)?;
    file.sync_data()?;
    if is_new {
        File::open(dir)?.sync_all()?;
    }
    Ok(())
}
