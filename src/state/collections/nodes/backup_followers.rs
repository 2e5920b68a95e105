//! The archives that `hearth backup follow` keeps, and how far each has got.

use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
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
    /// What is failing at the moment.
    #[serde(with = "Since::<7>")]
    pub error: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FollowerError {
    pub text: String,
    /// Every report from this time on has had an error.
    pub since: Timestamp,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupFollower {
    pub id: String,
    pub target: String,
    /// The index that it has last reported for this cluster. Before format 7, the highest.
    pub archived: Option<u64>,
    /// When that index last grew, or when the follower began.
    pub advanced: Timestamp,
    pub reported: Timestamp,
    #[serde(with = "Since::<7>")]
    pub error: Option<FollowerError>,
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

        let known = self.get(&report.id);
        let not_ahead = known.filter(|known| known.archived >= report.archived);
        let advanced = not_ahead.map_or(cx.at, |known| known.advanced);
        let archived = match not_ahead {
            Some(known) if !cx.rules().records_follower_errors() => known.archived,
            _ => report.archived,
        };

        let last_error = known.and_then(|known| known.error.as_ref());
        let since = last_error.map_or(cx.at, |error| error.since);
        let error = report.error.map(|text| FollowerError { text, since });

        self.put(BackupFollower {
            id: report.id,
            target: report.target,
            archived,
            advanced,
            reported: cx.at,
            error,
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
                error: None,
                ..follower.clone()
            });
        }
    }
}
