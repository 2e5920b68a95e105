//! Writes a client's backlog. Archived messages are loaded when they reach the front.

use hearth_state::messages::Archived;
use hearth_xml::{StreamCondition, StreamError};

use super::Session;
use super::progress::Progress;
use crate::connection::channel::{Channel, Stop};
use crate::delivery;
use crate::delivery::backlog::Part;
use crate::delivery::outbox::Outgoing;

/// How many stanzas are written between flushes.
const PAGE: usize = 100;

impl Session {
    /// Writes the backlog, as far as the client keeps up. Without a connection, the stanzas are
    /// retained for resumption.
    pub async fn write(
        &self,
        mut channel: Option<&mut Channel>,
        progress: &mut Progress,
    ) -> Result<(), Stop> {
        let own = self.jid.to_string();
        let mut written = 0;
        while let Some(part) = progress.next() {
            let (one, more) = match part {
                Part::Stanza(one) => (Some(one), Vec::new()),
                Part::History(messages) => (None, self.history(&messages).await?),
                Part::Waited(messages) => (None, self.load(&messages).await?),
                Part::Notification(one) => (self.notification(one).await?, Vec::new()),
            };
            for one in one.into_iter().chain(more) {
                for one in progress.due_with(&self.jid, one) {
                    if let Some(channel) = &mut channel {
                        channel.put_stanza(&one.stanza, one.is_addressed.then_some(&own));
                    }
                    progress.sent(one)?;
                    written += 1;
                }
            }
            if written >= PAGE
                && let Some(channel) = &mut channel
            {
                // The flush may never finish, because the client may have resumed on another node.
                tokio::select! {
                    biased;
                    stop = self.client.outbox.ended() => return Err(stop),
                    flushed = channel.flush() => flushed?,
                }
                written = 0;
            }
        }
        Ok(())
    }

    /// Loads offline messages from the archive.
    async fn load(&self, messages: &[u64]) -> Result<Vec<Outgoing>, StreamError> {
        let read = self.read(messages).await?;
        let state = self.service().local();
        let ids = self.service().archive_ids(&state);
        let outgoing = |(id, archived)| {
            let message = delivery::delayed(id, &archived, &ids);
            Outgoing::archived(message.into())
        };
        Ok(read.into_iter().map(outgoing).collect())
    }

    /// Loads room history for a client that joins.
    async fn history(&self, messages: &[u64]) -> Result<Vec<Outgoing>, StreamError> {
        let read = self.read(messages).await?;
        let state = self.service().local();
        let ids = self.service().archive_ids(&state);
        let outgoing = |(id, archived): (u64, Archived)| {
            let (room, by) = (&archived.message.to.bare, archived.publisher.as_ref());
            let by = by.map(|by| self.occupant_id(room, &by.bare));
            Outgoing::to_client(delivery::said(ids.of(id), &archived, by).into())
        };
        Ok(read.into_iter().map(outgoing).collect())
    }

    async fn read(&self, messages: &[u64]) -> Result<Vec<(u64, Archived)>, StreamError> {
        let messages = self.service().archived(messages.to_vec()).await;
        messages.map_err(|error| {
            tracing::error!(%error, "cannot read messages from the archive");
            StreamError::new(StreamCondition::InternalServerError)
        })
    }

    /// Flushes the deferred stanzas. The client stays inactive.
    pub fn send_held(
        &self,
        channel: &mut Channel,
        progress: &mut Progress,
    ) -> Result<(), StreamError> {
        let Some(held) = &mut progress.held else {
            return Ok(());
        };
        let own = self.jid.to_string();
        for one in held.take() {
            channel.put_stanza(&one.stanza, one.is_addressed.then_some(&own));
            progress.sent(one)?;
        }
        Ok(())
    }
}
