//! Sends a dump to a cluster in batches, skipping the messages that an earlier import has stored.

use data_encoding::HEXLOWER;
use hearth_service::import::ImportResult;
use hearth_service::import::line::{Beginning, Ending, Line};
use hearth_state::audit::ImportId;

use super::merge::MessageOrder;
use super::problem::Result;
use super::{Dump, ReaderWrapper, kind_label};

/// The maximum number of lines in a batch, and its approximate maximum size in bytes.
const BATCH_LINES: usize = 1_000;
const BATCH_BYTES: usize = 512 << 10;

/// The lines of one import request.
pub struct Batch {
    pub import: ImportId,
    pub lines: Vec<Line>,
    /// The number of messages in earlier batches.
    pub before: u64,
}

impl Batch {
    /// A progress message. `total` is the total number of messages.
    pub fn progress(&self, total: u64) -> String {
        match self.lines.last() {
            Some(Line::Message(_)) => format!("importing messages: {} of {total}", self.before),
            Some(Line::Begin(_)) => "starting the import".into(),
            Some(Line::End(_)) => "finishing the import".into(),
            line => format!(
                "importing {}",
                kind_label(line.map(Line::kind).unwrap_or_default())
            ),
        }
    }
}

pub(crate) type SendBatch<'s> = &'s mut dyn FnMut(Batch) -> Result<ImportResult>;

struct Batcher<'s> {
    send: SendBatch<'s>,
    batch: Batch,
    size: usize,
    /// Messages that the cluster had before this import.
    known: u64,
    /// Messages that have been pushed so far, including the known ones.
    seen: u64,
    done: ImportResult,
}

impl Dump {
    /// Passes all batches to `send`, and returns the combined result.
    ///
    /// # Errors
    /// The dump has changed, or `send` fails.
    pub fn deliver(
        self,
        source: String,
        wrap: ReaderWrapper,
        send: SendBatch,
    ) -> Result<ImportResult> {
        let done = send(self.first_batch(source))?;

        // The cluster knows messages only by their position, so an import that began in the former
        // order has to continue in it. If the ids are equal, so are the two orders.
        let (import, order) = match done.continues_former || self.id == self.former_id {
            true => (self.former_id, MessageOrder::Former),
            false => (self.id, MessageOrder::Chronological),
        };
        let mut batcher = Batcher {
            known: done.messages,
            seen: 0,
            batch: Batch {
                lines: Vec::new(),
                before: done.messages,
                import,
            },
            size: 0,
            send,
            done,
        };
        self.emit_in(order, wrap, &mut |line| batcher.push(line))?;

        // The end goes in the final batch, after which the client's credentials may no longer work.
        let about = batcher.done.lines();
        batcher.batch.lines.push(Line::End(Ending { about }));
        batcher.flush()?;
        Ok(batcher.done)
    }

    /// The batch that begins the import. Its reply tells how many messages need not be sent again.
    fn first_batch(&self, source: String) -> Batch {
        let beginning = Beginning {
            source,
            domain: self.report.domain.clone(),
            messages: self.messages,
            about: self.report.audit_lines(),
            former_id: (self.former_id != self.id).then(|| HEXLOWER.encode(&self.former_id)),
        };
        Batch {
            import: self.id,
            lines: vec![Line::Begin(beginning)],
            before: 0,
        }
    }
}

impl Batcher<'_> {
    fn push(&mut self, line: Line) -> Result<()> {
        if matches!(line, Line::Message(_)) {
            self.seen += 1;
            if self.seen <= self.known {
                return Ok(());
            }
        }

        // The last lines may change the credentials of the importing client. So everything else is
        // sent first, and they go in one batch.
        let starts_final_batch = matches!(line, Line::Property(_));
        let is_in_final_batch = matches!(self.batch.lines.first(), Some(Line::Property(_)));
        let is_full =
            self.batch.lines.len() >= BATCH_LINES || self.size + line.size() > BATCH_BYTES;
        if !is_in_final_batch && (starts_final_batch || is_full) {
            self.flush()?;
        }

        self.size += line.size();
        self.batch.lines.push(line);
        Ok(())
    }

    fn flush(&mut self) -> Result<()> {
        if self.batch.lines.is_empty() {
            return Ok(());
        }

        let is_message = |line: &&Line| matches!(line, Line::Message(_));
        let messages = self.batch.lines.iter().filter(is_message).count() as u64;
        let next = Batch {
            import: self.batch.import,
            lines: Vec::new(),
            before: self.batch.before + messages,
        };
        self.size = 0;
        let batch = std::mem::replace(&mut self.batch, next);
        self.done.merge((self.send)(batch)?);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use hearth_base::clock::Timestamp;
    use hearth_service::import::line::Message;

    use super::*;

    fn message() -> Line {
        Line::Message(Message {
            at: Timestamp(0),
            from: "ann@example.org".into(),
            to: "bob@example.org".into(),
            stanza: "<message/>".into(),
            waits: false,
            said_by: None,
        })
    }

    /// The message offset and the number of messages of each batch.
    fn batches(count: usize, known: u64) -> Vec<(u64, usize)> {
        let mut sent = Vec::new();
        let mut send = |batch: Batch| {
            sent.push((batch.before, batch.lines.len()));
            Ok(ImportResult::default())
        };
        let mut batcher = Batcher {
            send: &mut send,
            batch: Batch {
                lines: Vec::new(),
                before: known,
                import: ImportId::default(),
            },
            size: 0,
            known,
            seen: 0,
            done: ImportResult::default(),
        };
        for _ in 0..count {
            assert!(batcher.push(message()).is_ok());
        }
        assert!(batcher.flush().is_ok());
        sent
    }

    #[test]
    fn each_batch_has_its_message_offset() {
        assert_eq!(batches(2500, 0), [(0, 1000), (1000, 1000), (2000, 500)]);
        assert_eq!(batches(2500, 1200), [(1200, 1000), (2200, 300)]);
    }
}
