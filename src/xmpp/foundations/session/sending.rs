//! Writes a client's backlog. Archived messages are loaded when they reach the front.

use hearth_xml::StreamError;

use super::Session;
use super::progress::InFlight;
use crate::foundations::connection::channel::{Channel, StreamEnd};
use crate::foundations::delivery::archive;
use crate::foundations::delivery::backlog::{Backlog, BacklogPart};
use crate::foundations::delivery::outbox::{Item, Outgoing};
use crate::foundations::delivery::stanzas::delayed;
use crate::protocols::muc::history::load_history;

/// How many stanzas, and about how many bytes, are written between flushes.
const STANZAS_PER_FLUSH: usize = 100;
const BYTES_PER_FLUSH: usize = 64 << 10;

/// One element of a part of the backlog.
enum Loaded {
    Stanza(Outgoing),
    /// The number of an offline message that is erased, hidden or lost.
    Skipped(u64),
}

/// What has been written since the last flush.
#[derive(Default)]
struct Unflushed {
    stanzas: usize,
    bytes: usize,
}

impl Unflushed {
    fn add(&mut self, outgoing: &Outgoing) {
        self.stanzas += 1;
        self.bytes += outgoing.stanza.size();
    }

    fn must_flush(&self) -> bool {
        self.stanzas >= STANZAS_PER_FLUSH || self.bytes >= BYTES_PER_FLUSH
    }
}

impl Session {
    /// Writes the backlog, as far as the client keeps up. Without a connection, the stanzas are
    /// retained for resumption.
    pub(crate) async fn write_backlog(
        &self,
        mut channel: Option<&mut Channel>,
        progress: &mut InFlight,
    ) -> Result<(), StreamEnd> {
        let own_jid = self.jid.to_string();
        let is_detached = channel.is_none();
        let mut unflushed = Unflushed::default();

        while let Some(part) = progress.next(is_detached) {
            for loaded in self.load_part(part, &mut progress.backlog).await? {
                let outgoing = match loaded {
                    Loaded::Stanza(outgoing) => outgoing,
                    Loaded::Skipped(message) => {
                        self.client.confirm(progress.skip(message));
                        continue;
                    }
                };

                if let Some(channel) = &mut channel {
                    let to = outgoing.is_addressed.then_some(&*own_jid);
                    channel.put_stanza(&outgoing.stanza, to);
                }
                unflushed.add(&outgoing);
                progress.sent(outgoing)?;
            }

            if unflushed.must_flush()
                && let Some(channel) = &mut channel
            {
                // The flush may never finish, because the client may have resumed on another node.
                tokio::select! {
                    biased;
                    stop = self.client.outbox.disconnected() => return Err(stop),
                    flushed = channel.flush() => flushed?,
                }
                self.client.outbox.note_progress();
                unflushed = Unflushed::default();
            }
        }

        if let Some(management) = &mut progress.management {
            management.account();
        }
        Ok(())
    }

    /// The stanzas of a part. A page of archived messages may be too large to read at once, and
    /// its rest then returns to the front of the backlog.
    async fn load_part(
        &self,
        part: BacklogPart,
        backlog: &mut Backlog,
    ) -> Result<impl Iterator<Item = Loaded> + use<>, StreamEnd> {
        // A single stanza is kept apart, so that it needs no allocation.
        let (single, page) = match part {
            BacklogPart::Stanza(one) => (Some(one), Vec::new()),
            BacklogPart::History(mut messages) => {
                let loaded = load_history(self.service(), &mut messages).await?;
                backlog.put_back(Item::History(messages));
                (None, loaded.into_iter().map(Loaded::Stanza).collect())
            }
            BacklogPart::Offline(mut messages) => {
                let loaded = self.load_offline_messages(&mut messages).await?;
                backlog.put_back(Item::Offline(messages));
                (None, loaded)
            }
            BacklogPart::Notification(one) => (self.notification(one).await?, Vec::new()),
        };
        Ok(single.map(Loaded::Stanza).into_iter().chain(page))
    }

    /// Loads the next offline messages from the archive, and removes them from `messages`.
    async fn load_offline_messages(
        &self,
        messages: &mut Vec<u64>,
    ) -> Result<Vec<Loaded>, StreamError> {
        let mut taken = messages.clone();
        let page = archive::read_next(self.service(), messages).await?;
        taken.truncate(taken.len() - messages.len());

        let state = self.service().local();
        let ids = self.service().archive.ids(&state);
        let mut found = page.into_iter().peekable();
        let load = |id| match found.next_if(|(next, _)| *next == id) {
            Some((_, archived)) => {
                let message = delayed(id, &archived, &ids);
                Loaded::Stanza(Outgoing::archived(message.into()))
            }
            None => Loaded::Skipped(id),
        };
        Ok(taken.into_iter().map(load).collect())
    }
}
