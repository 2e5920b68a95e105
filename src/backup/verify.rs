//! Reads every file of an archive, and checks that its chains are whole.

use std::collections::BTreeSet;

use hearth_base::clock::Timestamp;

use crate::names::{Base, Folder, History, SegmentKind, UploadedFile};
use crate::replay::Replay;
use crate::timeline::Timeline;
use crate::{Archive, ArchiveError, Goal, Period};

/// A time between two periods, or after the last one, that cannot be restored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Gap {
    pub history: History,
    pub from: Timestamp,
    pub to: Timestamp,
}

#[derive(Debug, Default)]
pub struct Verification {
    /// As the names of the files have them. A problem can put a part out of reach.
    pub periods: Vec<Period>,
    pub gaps: Vec<Gap>,
    /// The files that are missing, corrupt or incomplete, and the replays that differ.
    pub problems: Vec<String>,
}

/// With `replay`, it also replays each chain, and compares the state with that of the next base.
///
/// # Errors
/// The archive is encrypted and there is no key, or the target is unavailable.
pub fn verify(archive: &Archive, replay: bool) -> Result<Verification, ArchiveError> {
    let mut found = Verification {
        periods: archive.catalog.periods(),
        ..Verification::default()
    };
    if found.periods.is_empty() {
        found
            .problems
            .push("the archive has no base backup, so nothing can be restored".to_owned());
    }

    for timeline in archive.catalog.timelines() {
        found.find_gaps(timeline);
        found.find_holes(timeline);
        found.check_log(archive, timeline)?;

        let mut previous = None;
        for base in &timeline.bases {
            let checksum = found.check_base(archive, timeline.history, base)?;
            if let Some(previous) = previous.replace(base).filter(|_| replay) {
                found.check_replay(
                    archive,
                    timeline,
                    previous,
                    checksum.map(|checksum| (base, checksum)),
                )?;
            }
        }
        if let Some(newest) = previous.filter(|_| replay) {
            found.check_replay(archive, timeline, newest, None)?;
        }
    }
    Ok(found)
}

impl Verification {
    /// Records a failure as a problem, unless it would repeat for every file.
    fn note<T>(&mut self, result: Result<T, ArchiveError>) -> Result<Option<T>, ArchiveError> {
        match result {
            Ok(value) => Ok(Some(value)),
            Err(error @ (ArchiveError::Keys(_) | ArchiveError::Unavailable(_))) => Err(error),
            Err(error) => {
                self.problems.push(error.to_string());
                Ok(None)
            }
        }
    }

    fn find_gaps(&mut self, timeline: &Timeline) {
        let periods = timeline.periods();
        let next_starts = periods.iter().skip(1).map(|next| next.from);

        for (period, to) in periods.iter().zip(next_starts.chain([timeline.end_time])) {
            if period.to < to
                && timeline
                    .tip()
                    .is_some_and(|tip| tip.index > period.last_index)
            {
                self.gaps.push(Gap {
                    history: timeline.history,
                    from: period.to,
                    to,
                });
            }
        }
    }

    /// Finds the entries that neither a segment nor the follower's mark of a gap accounts for.
    fn find_holes(&mut self, timeline: &Timeline) {
        let Some(oldest) = timeline.bases.first() else {
            return;
        };

        let folder = timeline.history.folder(Folder::Log);
        let mut covered = oldest.point.index;
        for segment in &timeline.segments {
            if segment.before.index > covered {
                let first = covered + 1;
                let last = segment.before.index;
                self.problems.push(format!(
                    "{folder}: the file with the log entries {first} to {last} is missing"
                ));
            }
            covered = covered.max(segment.last());
        }
    }

    fn check_log(&mut self, archive: &Archive, timeline: &Timeline) -> Result<(), ArchiveError> {
        let history = timeline.history;
        let oldest = timeline.bases.first().map_or(0, |base| base.point.index);

        let mut segments = timeline.segments.clone();
        segments.retain(|segment| segment.kind != SegmentKind::Gap && segment.last() > oldest);

        let mut uploads = BTreeSet::new();
        for batch in archive.read_segments(history, &segments) {
            let named = self
                .note(batch)?
                .into_iter()
                .flat_map(|batch| batch.uploads);
            uploads.extend(named.filter(|(index, _)| *index > oldest));
        }

        for file in uploads.into_iter().map(UploadedFile::content) {
            self.note(archive.copy_file(history, &file, |_| Ok(())))?;
        }
        Ok(())
    }

    /// Returns the checksum of its state, if it can be read.
    fn check_base(
        &mut self,
        archive: &Archive,
        history: History,
        base: &Base,
    ) -> Result<Option<[u8; 32]>, ArchiveError> {
        let key = base.key(history);
        let read = archive.open_base(history, base).and_then(|mut records| {
            let read = records.try_for_each(|record| record.map(drop));
            read.map(|()| records)
                .map_err(|error| archive.read_error(&key, error))
        });
        let Some(records) = self.note(read)? else {
            return Ok(None);
        };

        if !records.is_complete() {
            let reason = "the node lacked records or uploaded files; `hearth backup verify` with this file lists them";
            self.problems
                .push(archive.target.error(&key, reason).to_string());
        }
        Ok(Some(records.checksum()))
    }

    /// `next` is the following base with the checksum of its state.
    fn check_replay(
        &mut self,
        archive: &Archive,
        timeline: &Timeline,
        base: &Base,
        next: Option<(&Base, [u8; 32])>,
    ) -> Result<(), ArchiveError> {
        let chain = timeline.chain(base);
        let next = next.filter(|(next, _)| next.point.index <= chain.end().index);
        let goal = next.map_or(Goal::Latest, |(next, _)| Goal::Index(next.point.index));

        let replayed = Replay::state_at(archive, &chain, goal);
        let is_known = replayed
            .as_ref()
            .is_err_and(|error| self.problems.contains(&error.to_string()));
        if !is_known
            && let Some(replayed) = self.note(replayed)?
            && let Some((next, checksum)) = next
            && replayed.state.checksum() != checksum
        {
            let reason = format!(
                "its state differs from the replay of the log since index {}",
                base.point.index
            );
            self.problems.push(
                archive
                    .target
                    .error(&next.key(timeline.history), reason)
                    .to_string(),
            );
        }
        Ok(())
    }
}
