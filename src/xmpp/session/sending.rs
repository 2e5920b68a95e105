//! Writes a client's backlog. Archived messages are loaded when they reach the front.

use hearth_xml::StreamError;

use super::Session;
use super::progress::InFlight;
use crate::connection::channel::{Channel, StreamEnd};
use crate::delivery::archive;
use crate::delivery::backlog::BacklogPart;
use crate::delivery::outbox::{Item, Outgoing};
use crate::delivery::stanzas::delayed;
use crate::muc::history::load_history;

/// How many stanzas, and about how many bytes, are written between flushes.
const STANZAS_PER_FLUSH: usize = 100;
const BYTES_PER_FLUSH: usize = 64 << 10;

impl Session {
    /// Writes the backlog, as far as the client keeps up. Without a connection, the stanzas are
    /// retained for resumption.
    pub(crate) async fn write_backlog(
        &self,
        mut channel: Option<&mut Channel>,
        progress: &mut InFlight,
    ) -> Result<(), StreamEnd> {
        let own = self.jid.to_string();
        let (mut written, mut bytes, is_detached) = (0, 0, channel.is_none());
        while let Some(part) = progress.next(is_detached) {
            let (one, more) = match part {
                BacklogPart::Stanza(one) => (Some(one), Vec::new()),
                BacklogPart::History(mut messages) => {
                    let loaded = load_history(self.service(), &mut messages).await?;
                    progress.backlog.put_back(Item::History(messages));
                    (None, loaded)
                }
                BacklogPart::Offline(mut messages) => {
                    let loaded = self.load_offline_messages(&mut messages).await?;
                    progress.backlog.put_back(Item::Offline(messages));
                    (None, loaded)
                }
                BacklogPart::Notification(one) => (self.notification(one).await?, Vec::new()),
            };
            for one in one.into_iter().chain(more) {
                if let Some(channel) = &mut channel {
                    channel.put_stanza(&one.stanza, one.is_addressed.then_some(&own));
                }
                (written, bytes) = (written + 1, bytes + one.stanza.size());
                progress.sent(one)?;
            }
            if (written >= STANZAS_PER_FLUSH || bytes >= BYTES_PER_FLUSH)
                && let Some(channel) = &mut channel
            {
                // The flush may never finish, because the client may have resumed on another node.
                tokio::select! {
                    biased;
                    stop = self.client.outbox.disconnected() => return Err(stop),
                    flushed = channel.flush() => flushed?,
                }
                self.client.outbox.note_progress();
                (written, bytes) = (0, 0);
            }
        }
        if let Some(management) = &mut progress.management {
            management.account();
        }
        Ok(())
    }

    /// Loads the next offline messages from the archive, and removes them from `messages`.
    async fn load_offline_messages(
        &self,
        messages: &mut Vec<u64>,
    ) -> Result<Vec<Outgoing>, StreamError> {
        let read_archived = archive::read_next(self.service(), messages).await?;
        let state = self.service().local();
        let ids = self.service().archive.ids(&state);
        let outgoing = |(id, archived)| {
            let message = delayed(id, &archived, &ids);
            Outgoing::archived(message.into())
        };
        Ok(read_archived.into_iter().map(outgoing).collect())
    }
}
