//! The snapshot records of the messages' collection.

use std::collections::VecDeque;

use hearth_base::clock::Timestamp;
use hearth_base::formats::{self, Since};
use hearth_base::jid::{BareJid, Localpart};
use serde::{Deserialize, Serialize};

use super::{ArchiveClock, Messages, erased, push, restore, unlisted};
use crate::encoding::{self, DecodeError};
use crate::quotas::DailyUsage;
use crate::{FormatRules, Records};

#[derive(Serialize, Deserialize)]
enum Record {
    Header {
        purged: u64,
        last: u64,
        /// See [`ArchiveClock::last`].
        time: Timestamp,
        /// See [`ArchiveClock::run_starts`].
        #[serde(with = "Since::<2>")]
        run_starts: VecDeque<u64>,
        /// See [`ArchiveClock::trusted`].
        #[serde(with = "Since::<2>")]
        trusted: Option<Timestamp>,
        /// See [`ArchiveClock::suspect`].
        #[serde(with = "Since::<2>")]
        suspect: Option<Timestamp>,
        /// See [`Messages::is_known_by_number`].
        #[serde(with = "Since::<2>")]
        last_exposed_number: Option<u64>,
        #[serde(with = "Since::<2>")]
        restored: Option<restore::Progress>,
    },
    Offline(Localpart, Vec<u64>),
    Unread(Localpart, u64),
    Archive(Localpart, u64),
    /// A page of [`super::Erased`].
    #[serde(serialize_with = "Since::<2>::variant")]
    Erased((u64, erased::Page)),
    #[serde(serialize_with = "Since::<3>::variant")]
    Sent((Localpart, DailyUsage)),
    /// A page of [`Messages::retracted`].
    #[serde(serialize_with = "Since::<3>::variant")]
    Retracted((u64, erased::Page)),
    #[serde(serialize_with = "Since::<3>::variant")]
    Import(restore::Record),
    #[serde(serialize_with = "Since::<3>::variant")]
    Received((BareJid, DailyUsage)),
    #[serde(serialize_with = "Since::<3>::variant")]
    Push((Localpart, Vec<push::Registration>)),
    #[serde(serialize_with = "Since::<4>::variant")]
    Unlisted(unlisted::Header),
    #[serde(serialize_with = "Since::<4>::variant")]
    UnlistedChats((u64, erased::Page)),
    #[serde(serialize_with = "Since::<5>::variant")]
    Coverage(super::coverage::Record),
    #[serde(serialize_with = "Since::<5>::variant")]
    Visibility(super::visibility::Record),
    #[serde(serialize_with = "Since::<6>::variant")]
    RetentionHold(super::RetentionHold),
    #[serde(serialize_with = "Since::<6>::variant")]
    Epoch((u64, uuid::Uuid)),
}

impl Messages {
    pub(super) fn snapshot_records(&self) -> Records<'_> {
        let header = std::iter::once(Record::Header {
            purged: self.purged,
            last: self.last,
            time: self.times.last,
            run_starts: self.times.run_starts.clone(),
            trusted: FormatRules::of(formats::current())
                .corrects_archive_clock()
                .then_some(self.times.trusted),
            suspect: self.times.suspect,
            last_exposed_number: self.last_exposed_number,
            restored: self.restored,
        });

        let offline = self.offline.iter().map(|(username, messages)| {
            Record::Offline(username.clone(), messages.iter().copied().collect())
        });
        let unread = self.unread.iter();
        let unread = unread.map(|(username, count)| Record::Unread(username.clone(), *count));
        let archives = self.archives.iter();
        let archives = archives.map(|(username, number)| Record::Archive(username.clone(), number));
        let push = self.push.iter();
        let push = push.map(|(user, all)| Record::Push((user.clone(), all.to_vec())));

        let sent = self.sent.iter();
        let sent = sent.map(|(username, usage)| Record::Sent((username.clone(), *usage)));
        let received = self.received.iter();
        let received = received.map(|(peer, usage)| Record::Received((peer.clone(), *usage)));

        let erased = self.erased.pages();
        let erased = erased.map(|(number, page)| Record::Erased((number, page.clone())));
        let retracted = self.retracted.pages();
        let retracted = retracted.map(|(number, page)| Record::Retracted((number, page.clone())));
        let unlisted =
            Some(self.unlisted.header).filter(|header| *header != unlisted::Header::default());
        let chats = self.unlisted.messages.pages();
        let chats = chats.map(|(number, page)| Record::UnlistedChats((number, page.clone())));

        let records = header
            .chain(offline)
            .chain(unread)
            .chain(archives)
            .chain(erased)
            .chain(sent)
            .chain(retracted)
            .chain(self.import_records().map(Record::Import))
            .chain(received)
            .chain(push)
            .chain(unlisted.map(Record::Unlisted))
            .chain(chats)
            .chain(self.coverage.records().map(Record::Coverage))
            .chain(self.visibility.records().map(Record::Visibility))
            .chain(self.retention_hold.map(Record::RetentionHold))
            .chain(self.epochs.clone().into_iter().map(Record::Epoch));
        Box::new(records.map(|record| encoding::record(&record)))
    }

    pub(super) fn restore_record(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        match encoding::decode(record)? {
            Record::Header {
                purged,
                last,
                time,
                run_starts,
                trusted,
                suspect,
                last_exposed_number,
                restored,
            } => {
                self.purged = purged;
                self.last = last;
                self.last_exposed_number = last_exposed_number;
                self.restored = restored;
                self.times = ArchiveClock {
                    last: time,
                    run_starts,
                    trusted: trusted.unwrap_or(time),
                    suspect,
                };
            }
            Record::Offline(username, messages) => {
                self.offline.insert(username, messages.into());
            }
            Record::Unread(username, count) => {
                self.unread.insert(username, count);
            }
            Record::Sent((username, usage)) => drop(self.sent.insert(username, usage)),
            Record::Received((peer, usage)) => drop(self.received.insert(peer, usage)),
            Record::Push((user, all)) => self.push.set(&user, all),
            Record::Coverage(record) => self.coverage.restore(record),
            Record::RetentionHold(hold) => self.retention_hold = Some(hold),
            Record::Epoch((first, cluster)) => drop(self.epochs.insert(first, cluster)),
            Record::Visibility(record) => self.visibility.restore(record),
            Record::Import(record) => self.load_import_record(record),
            Record::Archive(username, number) => self.archives.restore(username, number),
            Record::Retracted((number, page)) => self.retracted.restore(number, page),
            Record::Unlisted(header) => self.unlisted.header = header,
            Record::UnlistedChats((number, page)) => self.unlisted.messages.restore(number, page),
            Record::Erased((number, page)) => self.erased.restore(number, page),
        }
        Ok(())
    }
}
