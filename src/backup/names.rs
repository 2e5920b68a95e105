//! The layout of an archive.
//!
//! ```text
//! hearth-archive.json
//! CLUSTER/base/INDEX-TIME.backup     or INDEX-TIME-RECIPIENTS.backup, and perhaps an empty .incomplete
//! CLUSTER/log/FIRST-LAST-TIME.log    or .idle, or .gap
//! CLUSTER/files/INDEX-SHA256         or INDEX-SHA256.gone
//! ```
//!
//! The names say all that resuming and expiring need, because a follower has no key to read the contents. A restore or a
//! recovery reuses log indexes, so each cluster id has its own folder.

use chrono::NaiveDateTime;
use hearth_base::clock::Timestamp;
use hearth_state::files::FileHash;
use uuid::Uuid;

/// Marks a target as an archive, and has its id.
pub(crate) const MARKER: &str = "hearth-archive.json";

/// An ordinary backup, from which a chain starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Base {
    pub index: u64,
    pub time: Timestamp,
    /// False if the node lacked records or uploaded files.
    pub is_complete: bool,
    /// A digest of the public keys, if it is encrypted.
    pub recipients: Option<u32>,
}

/// A run of log entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Segment {
    pub first: u64,
    pub last: u64,
    /// See [`LogBatch::time`](hearth_raft::backup::LogBatch::time).
    pub time: Timestamp,
    pub kind: SegmentKind,
    /// The size of its file, if it comes from a listing.
    pub size: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SegmentKind {
    Writes,
    /// It has only bookkeeping, which calls for no new base.
    Idle,
    /// An empty file for entries that the cluster had purged. It tells them from a file that is lost.
    Gap,
}

/// The content of an uploaded file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct UploadedFile {
    /// The log entry that names it.
    pub index: u64,
    pub hash: FileHash,
    /// An empty file that says that the cluster no longer had the content.
    pub is_gone: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Name {
    /// An incomplete one stands for the mark beside the base.
    Base(Base),
    Segment(Segment),
    File(UploadedFile),
}

impl Base {
    pub(crate) fn key(&self, cluster: Uuid) -> String {
        let recipients = self
            .recipients
            .map(|digest| format!("-{digest:08x}"))
            .unwrap_or_default();
        format!(
            "{cluster}/base/{:020}-{}{recipients}.backup",
            self.index,
            compact(self.time)
        )
    }

    /// The empty file that marks it as incomplete.
    pub(crate) fn mark_key(&self, cluster: Uuid) -> String {
        self.key(cluster).replace(".backup", ".incomplete")
    }
}

impl Segment {
    pub(crate) fn key(&self, cluster: Uuid) -> String {
        let extension = match self.kind {
            SegmentKind::Writes => "log",
            SegmentKind::Idle => "idle",
            SegmentKind::Gap => "gap",
        };
        let Self { first, last, .. } = self;
        let time = compact(self.time);
        format!("{cluster}/log/{first:020}-{last:020}-{time}.{extension}")
    }
}

impl UploadedFile {
    pub(crate) fn key(&self, cluster: Uuid) -> String {
        let extension = if self.is_gone { ".gone" } else { "" };
        format!(
            "{cluster}/files/{:020}-{}{extension}",
            self.index, self.hash
        )
    }
}

/// Without colons, which some file systems refuse.
fn compact(time: Timestamp) -> String {
    time.to_stamp().replace(['-', ':'], "")
}

fn parse_time(text: &str) -> Option<Timestamp> {
    let time = NaiveDateTime::parse_from_str(text, "%Y%m%dT%H%M%S%.3fZ").ok()?;
    Some(Timestamp(time.and_utc().timestamp_millis()))
}

/// Leaves room to add one to any index.
fn parse_index(text: &str) -> Option<u64> {
    text.parse().ok().filter(|index| *index < u64::MAX)
}

/// `None` for a file that is not a part of an archive.
pub(crate) fn parse(key: &str, size: u64) -> Option<(Uuid, Name)> {
    let [cluster, folder, file] = key.split('/').collect::<Vec<_>>()[..] else {
        return None;
    };
    let (stem, extension) = file.rsplit_once('.').unwrap_or((file, ""));

    let name = match (folder, &stem.split('-').collect::<Vec<_>>()[..], extension) {
        ("base", [index, time, recipients @ ..], "backup" | "incomplete") => Name::Base(Base {
            index: parse_index(index)?,
            time: parse_time(time)?,
            is_complete: extension == "backup",
            recipients: match recipients {
                [] => None,
                [digest] => Some(u32::from_str_radix(digest, 16).ok()?),
                _ => return None,
            },
        }),
        ("log", [first, last, time], _) => Name::Segment(Segment {
            first: parse_index(first).filter(|first| *first > 0)?,
            last: parse_index(last)?,
            time: parse_time(time)?,
            kind: match extension {
                "log" => SegmentKind::Writes,
                "idle" => SegmentKind::Idle,
                "gap" => SegmentKind::Gap,
                _ => return None,
            },
            size,
        }),
        ("files", [index, hash], "" | "gone") => Name::File(UploadedFile {
            index: parse_index(index)?,
            hash: hash.parse().ok()?,
            is_gone: extension == "gone",
        }),
        _ => return None,
    };
    Some((cluster.parse().ok()?, name))
}
