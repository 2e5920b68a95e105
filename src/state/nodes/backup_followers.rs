//! The archives that `hearth backup follow` keeps, and how far each has got.

use hearth_base::clock::Timestamp;
use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use crate::{Context, Exceeded, Refusal};

pub const MAX_BACKUP_FOLLOWERS: usize = 16;

/// What a backup follower says about itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FollowerReport {
    /// The id of its archive.
    pub id: String,
    /// Where the archive is, for operators.
    pub target: String,
    /// The archive can restore every write up to this log index. `None` while it waits for a base backup.
    pub archived: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupFollower {
    pub id: String,
    pub target: String,
    /// The highest index that it has reported for this cluster.
    pub archived: Option<u64>,
    /// When that index last grew, or when the follower began.
    pub advanced: Timestamp,
    pub reported: Timestamp,
}

#[derive(Clone, Debug, Default)]
pub struct BackupFollowers(OrdMap<String, BackupFollower>);

impl BackupFollowers {
    pub fn iter(&self) -> impl Iterator<Item = &BackupFollower> {
        self.0.values()
    }

    pub fn get(&self, id: &str) -> Option<&BackupFollower> {
        self.0.get(id)
    }

    /// # Errors
    /// The follower is new, and there is no room for another.
    pub fn admit(&self, id: &str) -> Result<(), Refusal> {
        match self.0.contains_key(id) || self.0.len() < MAX_BACKUP_FOLLOWERS {
            true => Ok(()),
            false => Err(Refusal::TooMany(Exceeded::BackupFollowers)),
        }
    }

    pub(super) fn put(&mut self, follower: BackupFollower) {
        self.0.insert(follower.id.clone(), follower);
    }

    pub(super) fn record(&mut self, cx: &Context, report: FollowerReport) -> Result<(), Refusal> {
        self.admit(&report.id)?;

        // A second copy of the follower may be behind the first.
        let (archived, advanced) = match self.get(&report.id) {
            Some(known) if known.archived >= report.archived => (known.archived, known.advanced),
            _ => (report.archived, cx.at),
        };

        self.put(BackupFollower {
            id: report.id,
            target: report.target,
            archived,
            advanced,
            reported: cx.at,
        });
        Ok(())
    }

    pub(super) fn retire(&mut self, id: &str) -> Result<(), Refusal> {
        let removed = self.0.remove(id);
        removed.map(drop).ok_or(Refusal::PreconditionFailed)
    }

    /// After a rewind, every follower is expected to return, and needs a base backup of the new cluster.
    pub(super) fn start_over(&mut self, cx: &Context) {
        for follower in self.0.clone().values() {
            self.put(BackupFollower {
                archived: None,
                advanced: cx.at,
                reported: cx.at,
                ..follower.clone()
            });
        }
    }
}
