//! The layout of an archive.
//!
//! ```text
//! hearth-archive.json
//! CLUSTER/base/INDEX-TIME-DIGEST.backup                  with -RECIPIENTS if encrypted, and perhaps an empty .incomplete
//! CLUSTER/log/FIRST-LAST-TIME-BEFORE-DIGEST-UPLOADS.log  or .idle, or .gap
//! CLUSTER/files/INDEX-SHA256                             or INDEX-SHA256.gone
//! CLUSTER/next/INDEX-CLUSTER                             empty
//! ```
//!
//! The names say all that checking, resuming and expiring need, because a follower has no key to read the contents.
//!
//! `DIGEST` is that of the file's last log entry, and `BEFORE` that of the entry before its first. These *link* the files.
//! Before store format 7, the names end with the time, or with the recipients.
//!
//! A restore or a recovery reuses log indexes, so each cluster id has its own folder. So does a return to disk snapshots,
//! but it keeps the id. The names of such a [`History`] begin with `h0002-` and so on, which sorts after all earlier ones.

use std::fmt;
use std::num::NonZeroU64;

use chrono::NaiveDateTime;
use hearth_base::clock::Timestamp;
use hearth_state::files::FileHash;
use sha2::{Digest as _, Sha256};
use uuid::Uuid;

const DIGEST_CHARS: usize = 16;
/// Stands for the digest before the first linked segment.
const UNLINKED: &str = "none";

/// A log in which each index has one entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct History {
    pub cluster: Uuid,
    /// Counts from 1, in the order in which they were followed.
    pub number: u16,
}

/// The digest of a log entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Digest(NonZeroU64);

/// The place in a log just after an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Point {
    pub index: u64,
    /// `None` in files that are not linked.
    pub digest: Option<Digest>,
}

/// An ordinary backup, from which a chain starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Base {
    pub point: Point,
    /// As the node's clock had it; see [`Timeline::time_of`](crate::timeline::Timeline::time_of).
    pub time: Timestamp,
    /// False if the node lacked records or uploaded files.
    pub is_complete: bool,
    /// A digest of the public keys, if it is encrypted.
    pub recipients: Option<u32>,
}

/// A run of log entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Segment {
    pub before: Point,
    pub end: Point,
    /// See [`LogBatch::time`](hearth_raft::backup::LogBatch::time).
    pub time: Timestamp,
    pub kind: SegmentKind,
    /// How many of its entries name an uploaded file. Only the name of a linked segment has this.
    pub uploads: u32,
    /// The size of its file, if it comes from a listing.
    pub size: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SegmentKind {
    Writes,
    /// It has only bookkeeping, which calls for no new base.
    Idle,
    /// An empty file for entries that the follower could not get. It tells them from a file that is lost.
    Gap,
}

/// The content of an uploaded file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct UploadedFile {
    /// The log entry that names it.
    pub index: u64,
    pub hash: FileHash,
    /// An empty file that says that the cluster did not supply the content. That may follow later.
    pub is_gone: bool,
}

/// Says that another cluster was first followed when this one's log ended at an index. Their clocks may disagree about that.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Successor {
    pub index: u64,
    pub cluster: Uuid,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Name {
    /// An incomplete one stands for the mark beside the base.
    Base(Base),
    Segment(Segment),
    File(UploadedFile),
    Successor(Successor),
}

#[derive(Clone, Copy)]
pub(crate) enum Folder {
    Base,
    Log,
    Files,
    Next,
}

impl History {
    pub(crate) fn first(cluster: Uuid) -> Self {
        Self { cluster, number: 1 }
    }

    pub(crate) fn folder(self, folder: Folder) -> String {
        let name = match folder {
            Folder::Base => "base",
            Folder::Log => "log",
            Folder::Files => "files",
            Folder::Next => "next",
        };
        format!("{}/{name}", self.cluster)
    }

    /// How the names of the files at this index begin.
    pub(crate) fn prefix(self, index: u64) -> String {
        match self.number {
            1 => format!("{index:020}"),
            number => format!("h{number:04x}-{index:020}"),
        }
    }

    fn key(self, folder: Folder, index: u64, rest: fmt::Arguments) -> String {
        format!("{}/{}-{rest}", self.folder(folder), self.prefix(index))
    }
}

impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.number {
            1 => write!(f, "cluster {}", self.cluster),
            number => write!(f, "cluster {}, history {number}", self.cluster),
        }
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:0DIGEST_CHARS$x}", self.0)
    }
}

impl Point {
    /// A proposal has its time in milliseconds and mostly a random id, so no other history has the same at this index.
    pub(crate) fn of((index, proposal): &(u64, impl AsRef<[u8]>)) -> Self {
        let hash: [u8; 32] = Sha256::digest(proposal).into();
        let start = u64::from_be_bytes(std::array::from_fn(|at| hash[at]));

        Self {
            index: *index,
            digest: Some(Digest(NonZeroU64::new(start).unwrap_or(NonZeroU64::MIN))),
        }
    }

    pub(crate) fn unlinked(index: u64) -> Self {
        Self {
            index,
            digest: None,
        }
    }

    pub(crate) fn is_linked(self) -> bool {
        self.digest.is_some()
    }
}

impl Base {
    pub(crate) fn key(&self, history: History) -> String {
        let mut rest = compact(self.time);
        rest.extend(self.point.digest.map(|digest| format!("-{digest}")));
        rest.extend(self.recipients.map(|digest| format!("-{digest:08x}")));

        history.key(
            Folder::Base,
            self.point.index,
            format_args!("{rest}.backup"),
        )
    }

    /// The empty file that marks it as incomplete.
    pub(crate) fn mark_key(&self, history: History) -> String {
        self.key(history).replace(".backup", ".incomplete")
    }
}

impl Segment {
    pub(crate) fn first(&self) -> u64 {
        self.before.index + 1
    }

    /// A file that was cut to nothing is the only damage that a listing shows.
    pub(crate) fn has_entries(&self) -> bool {
        self.kind != SegmentKind::Gap && self.size > 0
    }

    pub(crate) fn last(&self) -> u64 {
        self.end.index
    }

    pub(crate) fn key(&self, history: History) -> String {
        let extension = match self.kind {
            SegmentKind::Writes => "log",
            SegmentKind::Idle => "idle",
            SegmentKind::Gap => "gap",
        };

        let mut rest = format!("{:020}-{}", self.last(), compact(self.time));
        if let Some(digest) = self.end.digest {
            let before = self
                .before
                .digest
                .map_or(UNLINKED.to_owned(), |own| own.to_string());
            rest += &format!("-{before}-{digest}-{}", self.uploads);
        }

        history.key(
            Folder::Log,
            self.first(),
            format_args!("{rest}.{extension}"),
        )
    }
}

impl UploadedFile {
    pub(crate) fn content((index, hash): (u64, FileHash)) -> Self {
        Self {
            index,
            hash,
            is_gone: false,
        }
    }

    pub(crate) fn gone(self) -> Self {
        Self {
            is_gone: true,
            ..self
        }
    }

    pub(crate) fn key(&self, history: History) -> String {
        let extension = if self.is_gone { ".gone" } else { "" };
        history.key(
            Folder::Files,
            self.index,
            format_args!("{}{extension}", self.hash),
        )
    }
}

impl Successor {
    pub(crate) fn key(&self, history: History) -> String {
        history.key(
            Folder::Next,
            self.index,
            format_args!("{}", self.cluster.simple()),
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

fn parse_digest(text: &str) -> Option<Digest> {
    let number = u64::from_str_radix(text, 16)
        .ok()
        .filter(|_| text.len() == DIGEST_CHARS);
    number.and_then(NonZeroU64::new).map(Digest)
}

fn parse_base(fields: &[&str], extension: &str) -> Option<Base> {
    let [index, time, rest @ ..] = fields else {
        return None;
    };
    let digest = rest.first().and_then(|text| parse_digest(text));

    Some(Base {
        point: Point {
            index: parse_index(index)?,
            digest,
        },
        time: parse_time(time)?,
        is_complete: extension == "backup",
        recipients: match rest[usize::from(digest.is_some())..] {
            [] => None,
            [recipients] => Some(u32::from_str_radix(recipients, 16).ok()?),
            _ => return None,
        },
    })
}

fn parse_segment(fields: &[&str], extension: &str, size: u64) -> Option<Segment> {
    let [first, last, time, links @ ..] = fields else {
        return None;
    };
    let mut segment = Segment {
        before: Point::unlinked(parse_index(first)?.checked_sub(1)?),
        end: Point::unlinked(parse_index(last)?),
        time: parse_time(time)?,
        kind: match extension {
            "log" => SegmentKind::Writes,
            "idle" => SegmentKind::Idle,
            "gap" => SegmentKind::Gap,
            _ => return None,
        },
        uploads: 0,
        size,
    };

    match links {
        [] => {}
        [before, digest, uploads] => {
            if *before != UNLINKED {
                segment.before.digest = Some(parse_digest(before)?);
            }
            segment.end.digest = Some(parse_digest(digest)?);
            segment.uploads = uploads.parse().ok()?;
        }
        _ => return None,
    }
    (segment.first() <= segment.last()).then_some(segment)
}

/// `None` for a file that is not a part of an archive.
pub(crate) fn parse(key: &str, size: u64) -> Option<(History, Name)> {
    let [cluster, folder, file] = key.split('/').collect::<Vec<_>>()[..] else {
        return None;
    };
    let (stem, extension) = file.rsplit_once('.').unwrap_or((file, ""));

    let mut history = History::first(cluster.parse().ok()?);
    let mut fields = Vec::from_iter(stem.split('-'));
    if let Some(number) = fields.first()?.strip_prefix('h') {
        history.number = u16::from_str_radix(number, 16).ok()?;
        fields.remove(0);
    }

    let name = match (folder, &fields[..], extension) {
        ("base", _, "backup" | "incomplete") => Name::Base(parse_base(&fields, extension)?),
        ("log", ..) => Name::Segment(parse_segment(&fields, extension, size)?),
        ("files", [index, hash], "" | "gone") => Name::File(UploadedFile {
            index: parse_index(index)?,
            hash: hash.parse().ok()?,
            is_gone: extension == "gone",
        }),
        ("next", [index, cluster], "") => Name::Successor(Successor {
            index: parse_index(index)?,
            cluster: cluster.parse().ok()?,
        }),
        _ => return None,
    };
    Some((history, name))
}
