//! Decides who sees a stored message, and until when a message or a file is kept.
//!
//! A message is listed in archives until the retention ends, or [unlisted](super::unlisted) and discarded after its delivery. If it
//! is recorded (`conversation.recordAll`), whatever would delete it early hides it instead. Only an erasure and the end of the
//! retention delete a recorded message.

use serde::{Deserialize, Serialize};

use super::erased::Page;
use super::{Erased, Messages};
use crate::Context;

/// For whom or what a message is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audience {
    /// Queries of a user's or a room's archive.
    Archives,
    /// The message feed, webhooks, and API requests that name a message.
    Applications,
    /// Deliveries, discussion histories, retractions and the export of personal data.
    Participants,
    Compliance,
    /// An erasure finds everything that is stored.
    Erasure,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Header {
    /// The log index at which recording ended: `u64::MAX` while it is on, and 0 if it never was.
    recorded_before: u64,
    /// From this message on, all that are not archived are unlisted.
    first_classified: Option<u64>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Visibility {
    header: Header,
    recorded: Erased,
    /// The recorded messages that are gone for everybody but the compliance search.
    hidden: Erased,
    /// The unlisted messages that are not in the message feed either.
    pub off_feed: Erased,
}

#[derive(Serialize, Deserialize)]
pub(super) enum Record {
    Header(Header),
    Recorded(u64, Page),
    Hidden(u64, Page),
    OffFeed(u64, Page),
}

impl Visibility {
    pub(super) fn set_recording(&mut self, cx: &Context, is_on: bool) {
        self.header.recorded_before = if is_on { u64::MAX } else { cx.index };
    }

    pub(super) fn forget_before(&mut self, first: u64) {
        for bitmap in [&mut self.recorded, &mut self.hidden, &mut self.off_feed] {
            bitmap.forget_before(first);
        }
    }

    pub(super) fn records(&self) -> impl Iterator<Item = Record> {
        fn pages(bitmap: &Erased, record: fn(u64, Page) -> Record) -> impl Iterator<Item = Record> {
            bitmap
                .pages()
                .map(move |(number, page)| record(number, page.clone()))
        }
        let header = (self.header != Header::default()).then_some(Record::Header(self.header));
        header
            .into_iter()
            .chain(pages(&self.recorded, Record::Recorded))
            .chain(pages(&self.hidden, Record::Hidden))
            .chain(pages(&self.off_feed, Record::OffFeed))
    }

    pub(super) fn restore(&mut self, record: Record) {
        match record {
            Record::Header(header) => self.header = header,
            Record::Recorded(number, page) => self.recorded.restore(number, page),
            Record::Hidden(number, page) => self.hidden.restore(number, page),
            Record::OffFeed(number, page) => self.off_feed.restore(number, page),
        }
    }
}

impl Messages {
    /// Whether this audience may see a record that the archive's table has.
    pub fn is_visible(&self, message: u64, audience: Audience) -> bool {
        let Visibility {
            recorded,
            hidden,
            off_feed,
            ..
        } = &self.visibility;
        let is_retained = self.retained().contains(&message);
        let is_shown = || !hidden.contains(message);
        let is_archived = || !self.unlisted.messages.contains(message);
        !self.erased.contains(message)
            && match audience {
                Audience::Archives => is_retained && is_shown() && is_archived(),
                Audience::Applications => is_shown() && !off_feed.contains(message),
                Audience::Participants => is_shown(),
                Audience::Compliance => {
                    is_retained && (is_archived() || recorded.contains(message))
                }
                Audience::Erasure => true,
            }
    }

    /// Whether archive queries may return this message.
    pub fn is_listed(&self, message: u64) -> bool {
        self.is_visible(message, Audience::Archives)
    }

    pub fn records_all(&self) -> bool {
        self.recorded_files_end() == u64::MAX
    }

    /// Whether recording is on, or the archive has messages from when it was.
    pub fn has_record(&self) -> bool {
        let mut recorded = self.visibility.recorded.iter_from(self.retained().start);
        self.records_all() || recorded.next().is_some()
    }

    /// Whether a message is kept until the retention ends. While recording is on, that includes those archived earlier.
    pub fn is_recorded(&self, message: u64) -> bool {
        (self.records_all() || self.visibility.recorded.contains(message))
            && self.is_visible(message, Audience::Compliance)
    }

    /// The files before this number are recorded.
    pub(super) fn recorded_files_end(&self) -> u64 {
        self.visibility.header.recorded_before
    }

    /// For how many days the file with this number is kept, given the limits for uploads and for messages. `None` is forever,
    /// as is a limit of 0.
    pub fn file_days(&self, file: u64, uploads: u32, messages: u32) -> Option<u32> {
        let limit = |days: u32| (days > 0).then_some(days);
        match file < self.recorded_files_end() {
            true => Some(limit(uploads)?.max(limit(messages)?)),
            false => limit(uploads),
        }
    }

    /// The messages that only the compliance search sees.
    pub fn hidden(&self) -> &Erased {
        &self.visibility.hidden
    }

    /// Before this number, a message can be in no archive without being unlisted.
    pub fn first_classified(&self) -> u64 {
        self.visibility
            .header
            .first_classified
            .unwrap_or(self.last + 1)
    }

    /// Applies the recording policy to the newest message.
    pub(super) fn apply_recording_policy(&mut self, cx: &Context) {
        if cx.rules().unlists_all_unarchived() {
            self.visibility
                .header
                .first_classified
                .get_or_insert(self.last);
        }
        if self.records_all() {
            self.visibility.recorded.insert(self.last);
        }
    }

    /// Returns [`Self::is_recorded`], which then stays true if recording is turned off.
    pub(super) fn keep_on_record(&mut self, message: u64) -> bool {
        let is_recorded = self.is_recorded(message);
        if is_recorded {
            self.visibility.recorded.insert(message);
        }
        is_recorded
    }

    /// Takes a message away from users: hides it if it is recorded, and erases it otherwise.
    pub(super) fn withdraw(&mut self, message: u64) {
        if self.keep_on_record(message) {
            self.visibility.hidden.insert(message);
        } else {
            self.erased.insert(message);
        }
    }
}
