//! The list of a table's segments. Replacing its file is the only step that changes a table on disk.

use std::cmp::Reverse;
use std::fs::{self, File};
use std::io::{self, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use hearth_state::tables::KeyRanges;
use serde::{Deserialize, Serialize};

use super::damage::unless_damaged;
use super::segment::{self, Segment, SegmentInfo};
use crate::engine::{Keyspace, damaged};

const FILE: &str = "manifest";
const TEMP_FILE: &str = "manifest.tmp";
const MAGIC: &[u8] = b"hearthT1";
/// The extension of a damaged segment that is kept, because a part of it is in no other.
pub(super) const QUARANTINE_EXTENSION: &str = "damaged";

/// A table as it is on disk.
#[derive(Clone, Debug, Default)]
pub(super) struct Manifest {
    /// In ascending order of their keys, which do not overlap.
    pub segments: Vec<Arc<Segment>>,
    /// The keys of damaged blocks that were left out when their segment was rewritten.
    pub lost: KeyRanges,
}

/// What a start finds.
#[derive(Default)]
pub(super) struct OpenedManifest {
    pub manifest: Manifest,
    /// Whether the file is damaged, or lists segments that have been replaced.
    pub is_rebuilt: bool,
    /// The lost keys, and those of missing files.
    pub suspected: KeyRanges,
}

#[derive(Serialize, Deserialize)]
struct Encoded {
    space: u8,
    segments: Vec<SegmentInfo>,
    lost: Vec<Range<u64>>,
}

impl Manifest {
    pub(super) fn read(dir: &Path, space: Keyspace) -> io::Result<Self> {
        let path = dir.join(FILE);
        let wrong = |what| damaged(format_args!("{} {what}", path.display()));
        let bytes = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Err(wrong("is missing"));
            }
            bytes => bytes?,
        };

        let encoded = bytes
            .split_last_chunk()
            .filter(|(body, sum)| crc32fast::hash(body) == u32::from_be_bytes(**sum))
            .and_then(|(body, _)| postcard::from_bytes::<Encoded>(body.strip_prefix(MAGIC)?).ok())
            .filter(|encoded| encoded.space == space as u8)
            .ok_or_else(|| wrong("does not match its checksum"))?;

        let segment = |info| Arc::new(Segment::new(dir, space, info));
        Ok(Self {
            segments: encoded.segments.into_iter().map(segment).collect(),
            lost: encoded.lost.into_iter().collect(),
        })
    }

    /// Reads the manifest, and completes it from the directory in case it is damaged or outdated. Changes nothing.
    ///
    /// A newer segment that is not listed may also be from an interrupted flush. Its records are valid too, but it may have
    /// only a part of the segment that it was to replace. So it is used only for keys that no listed file has.
    pub(super) fn open(dir: &Path, space: Keyspace) -> io::Result<OpenedManifest> {
        let read = unless_damaged(Self::read(dir, space))?;
        let paths = files(dir, segment::EXTENSION)?;
        let mut is_rebuilt = read.is_none();
        let Self { segments, mut lost } = read.unwrap_or_default();

        let last_id = segments.iter().map(|one| one.info.id).max();
        let (mut segments, missing): (Vec<_>, Vec<_>) = segments
            .into_iter()
            .partition(|one| paths.binary_search(&one.path).is_ok());

        // A power cut can have torn only the last file.
        let may_be_torn = paths.last().filter(|_| !is_rebuilt);
        let unlisted = newer_segments(dir, space, &paths, last_id, may_be_torn)?;
        let mut covered: KeyRanges = segments.iter().map(|one| one.info.keys.clone()).collect();
        for segment in unlisted {
            if !covered.overlaps(&segment.info.keys) {
                covered.insert(segment.info.keys.clone());
                lost.remove(&segment.info.keys);
                segments.push(Arc::new(segment));
            }
        }

        // If other segments have keys of a missing file, it was replaced and the manifest is outdated.
        let mut suspected = lost.clone();
        for segment in missing {
            if covered.overlaps(&segment.info.keys) {
                is_rebuilt = true;
            } else {
                suspected.insert(segment.info.keys.clone());
                segments.push(segment);
            }
        }

        segments.sort_by_key(|segment| segment.info.keys.start);
        Ok(OpenedManifest {
            manifest: Self { segments, lost },
            is_rebuilt,
            suspected,
        })
    }

    /// Replaces the file durably. Whatever the result, it may list these segments afterwards, so they are kept.
    pub(super) fn write(&self, dir: &Path, space: Keyspace) -> io::Result<()> {
        let encoded = Encoded {
            space: space as u8,
            segments: self.segments.iter().map(|one| one.info.clone()).collect(),
            lost: self.lost.iter().collect(),
        };
        let mut bytes = postcard::to_extend(&encoded, MAGIC.to_vec()).map_err(io::Error::other)?;
        bytes.extend(crc32fast::hash(&bytes).to_be_bytes());

        let mut file = File::create(dir.join(TEMP_FILE))?;
        let dir_file = File::open(dir)?;
        file.write_all(&bytes)?;
        file.sync_all()?;

        // The names of new segments must be durable first.
        dir_file.sync_all()?;
        self.segments.iter().for_each(|one| one.set_obsolete(false));
        fs::rename(dir.join(TEMP_FILE), dir.join(FILE))?;
        dir_file.sync_all()
    }

    /// Deletes the segment files that an earlier process or a failed flush has left behind.
    pub(super) fn delete_unlisted(&self, dir: &Path, space: Keyspace) -> io::Result<()> {
        let mut listed = Vec::from_iter(self.segments.iter().map(|one| &one.path));
        listed.sort();
        let mut unlisted = files(dir, segment::EXTENSION)?;
        unlisted.retain(|path| listed.binary_search(&path).is_err());

        if !unlisted.is_empty() {
            // The manifest on the disk may be another one, which lists them.
            self.write(dir, space)?;
        }
        unlisted.into_iter().try_for_each(fs::remove_file)
    }
}

/// The readable segments among `paths` whose id is above `last_id`. Those with the widest key range come first, and then the newest.
fn newer_segments(
    dir: &Path,
    space: Keyspace,
    paths: &[PathBuf],
    last_id: Option<u64>,
    may_be_torn: Option<&PathBuf>,
) -> io::Result<Vec<Segment>> {
    let mut segments = Vec::new();
    for path in paths {
        let id = path
            .file_stem()
            .and_then(|stem| stem.to_str()?.parse().ok());
        let Some(id) = id.filter(|id| Some(*id) > last_id) else {
            continue;
        };

        let verifies_blocks = Some(path) == may_be_torn;
        let segment = Segment::inspect(dir, space, id, verifies_blocks);
        segments.extend(unless_damaged(segment)?);
    }

    segments
        .sort_by_key(|Segment { info, .. }| Reverse((info.keys.end - info.keys.start, info.id)));
    Ok(segments)
}

/// The files with an extension, sorted by name.
pub(super) fn files(dir: &Path, extension: &str) -> io::Result<Vec<PathBuf>> {
    let entries = match fs::read_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let mut paths = entries
        .map(|entry| Ok(entry?.path()))
        .collect::<io::Result<Vec<_>>>()?;
    paths.retain(|path| path.extension().is_some_and(|found| found == extension));
    paths.sort();
    Ok(paths)
}
