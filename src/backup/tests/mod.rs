//! A follower, a simulated cluster and a real directory.
#![allow(clippy::unwrap_used, clippy::panic)]

mod cluster;
mod examples;
mod restores;

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use hearth_raft::backup::{Record, RestorePoint};
use hearth_state::State;
use tempfile::TempDir;

use self::cluster::{Contents, SimulatedCluster};
use crate::encryption::{Keys, Recipient};
use crate::storage::{Listed, Storage, Upload};
use crate::{Archive, ArchiveError, Follower, FollowerOptions, Goal, Restoration, Target};

/// A target that fails once a number of files have been created or deleted, as if its follower had been killed there.
struct Unreliable {
    target: Target,
    changes_left: Arc<AtomicI64>,
}

impl Unreliable {
    fn count_change(&self) -> io::Result<()> {
        match self.changes_left.fetch_sub(1, Ordering::Relaxed) > 0 {
            true => Ok(()),
            false => Err(io::ErrorKind::StorageFull.into()),
        }
    }
}

impl Storage for Unreliable {
    fn list(&self, visit: &mut dyn FnMut(Listed)) -> io::Result<()> {
        self.target.storage.list(visit)
    }

    fn open(&self, key: &str) -> io::Result<Box<dyn Read>> {
        self.target.storage.open(key)
    }

    fn create(&self, key: &str) -> io::Result<Box<dyn Upload + '_>> {
        self.count_change()?;
        self.target.storage.create(key)
    }

    fn delete(&self, key: &str) -> io::Result<()> {
        self.count_change()?;
        self.target.storage.delete(key)
    }
}

struct Site {
    dir: TempDir,
    cluster: Arc<SimulatedCluster>,
    changes_left: Arc<AtomicI64>,
    keep: Option<Duration>,
    recipients: Vec<Recipient>,
}

impl Site {
    fn new(format: u8) -> Self {
        // The syncs of a real disk would take most of the time.
        let dir = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir());
        Self {
            dir: dir.unwrap(),
            cluster: Arc::new(SimulatedCluster::new(format)),
            changes_left: Arc::new(i64::MAX.into()),
            keep: None,
            recipients: Vec::new(),
        }
    }

    fn target(&self) -> Target {
        Target::open(self.dir.path()).unwrap()
    }

    fn fail_after(&self, changes: i64) {
        self.changes_left.store(changes, Ordering::Relaxed);
    }

    fn follower(&self) -> Follower {
        let storage = Unreliable {
            target: self.target(),
            changes_left: Arc::clone(&self.changes_left),
        };
        let options = FollowerOptions {
            target: Target::new("archive", storage),
            label: "archive".into(),
            recipients: self.recipients.clone(),
            keep: self.keep,
        };
        Follower::new(Arc::clone(&self.cluster) as _, options)
    }

    fn archive(&self) -> Archive {
        Archive::open(self.target(), Keys::default()).unwrap()
    }

    /// The files of the archive whose keys contain this text, in order.
    fn files(&self, text: &str) -> Vec<PathBuf> {
        let mut keys = Vec::new();
        self.target()
            .storage
            .list(&mut |file| keys.push(file.key))
            .unwrap();
        keys.retain(|key| key.contains(text));
        keys.sort();
        keys.iter().map(|key| self.dir.path().join(key)).collect()
    }

    fn restore(&self, goal: Goal) -> Result<(RestorePoint, Contents), ArchiveError> {
        let archive = self.archive();
        let mut restoration = Restoration::new(&archive, goal, None, self.dir.path(), &mut |_| {})?;
        let (records, _) =
            restoration.with_records(|records| records.collect::<Result<Vec<_>, _>>())?;

        let mut state = State::default();
        let mut tables = BTreeMap::new();
        let mut files = BTreeMap::<_, Vec<u8>>::new();
        for record in records.map_err(|error| ArchiveError::file("records", error))? {
            match record {
                Record::State { collection, bytes } => state.restore(collection, &bytes).unwrap(),
                Record::Table { space, key, value } => {
                    drop(tables.insert((space as u8, key), value.to_vec()))
                }
                Record::File { hash, chunk } => files.entry(hash).or_default().extend(chunk),
            }
        }

        let checksum = state.checksum();
        Ok((
            restoration.point(),
            Contents {
                checksum,
                tables,
                files,
            },
        ))
    }
}
