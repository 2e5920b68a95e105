//! A follower, a simulated cluster and a real directory.
#![allow(clippy::unwrap_used, clippy::panic)]

mod cluster;
mod examples;
mod mishaps;
mod restores;
mod target;

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::sync::Mutex;
use hearth_raft::backup::{Record, RestorePoint};
use hearth_state::State;
use tempfile::TempDir;

use self::cluster::{Contents, SimulatedCluster};
use self::target::{Faults, Unreliable};
use crate::encryption::{Keys, Recipient};
use crate::{
    Archive, ArchiveError, Choice, Follower, FollowerOptions, Goal, Restoration, RestoreOptions,
    Target, marker,
};

struct Site {
    dir: TempDir,
    cluster: Arc<SimulatedCluster>,
    faults: Arc<Mutex<Faults>>,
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
            faults: Arc::default(),
            keep: None,
            recipients: Vec::new(),
        }
    }

    fn target(&self) -> Target {
        Target::open(self.dir.path()).unwrap()
    }

    fn follower(&self) -> Follower {
        let storage = Unreliable {
            target: self.target(),
            faults: Arc::clone(&self.faults),
        };
        let options = FollowerOptions {
            target: Target::new("archive", storage),
            label: "archive".into(),
            recipients: self.recipients.clone(),
            keep: self.keep,
        };
        Follower::new(Arc::clone(&self.cluster) as _, options)
    }

    /// The error in the last report.
    fn error(&self) -> Option<String> {
        self.cluster.lock().last_report.clone().unwrap().error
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

    /// Turns the archive into one of release 0.6, whose names do not link the files.
    fn remove_links(&self) {
        for (folder, fields) in [("/base/", 2), ("/log/", 3)] {
            for path in self.files(folder) {
                let stem = path.file_stem().unwrap().to_str().unwrap();
                let name = Vec::from_iter(stem.split('-').take(fields)).join("-");
                let extension = path.extension().unwrap().display();
                fs::rename(&path, path.with_file_name(format!("{name}.{extension}"))).unwrap();
            }
        }

        let marker = self.dir.path().join(marker::KEY);
        if let Ok(text) = fs::read_to_string(&marker) {
            fs::write(marker, text.replace(r#""version":2"#, r#""version":1"#)).unwrap();
        }
    }

    fn options(&self, goal: Goal) -> RestoreOptions<'_> {
        RestoreOptions {
            goal,
            choice: Choice::default(),
            skips_damaged_uploads: false,
            temp_dir: self.dir.path(),
        }
    }

    fn restore(&self, goal: Goal) -> Result<(RestorePoint, Contents), ArchiveError> {
        let (restoration, contents) = self.restore_with(&self.options(goal))?;
        Ok((restoration.point(), contents))
    }

    fn restore_with(
        &self,
        options: &RestoreOptions,
    ) -> Result<(Restoration, Contents), ArchiveError> {
        let (restoration, records) =
            Restoration::run(&self.archive(), options, &mut |_| {}, |_, records| {
                records.collect::<Result<Vec<_>, _>>()
            })?;

        let mut state = State::default();
        let mut tables = BTreeMap::new();
        let mut files = BTreeMap::<_, Vec<u8>>::new();
        for record in records.unwrap() {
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
            restoration,
            Contents {
                checksum,
                tables,
                files,
            },
        ))
    }
}
