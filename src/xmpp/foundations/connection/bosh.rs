//! The end of a BOSH session from which the XML stream reads and to which it writes.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use hearth_base::sync::{Mutex, MutexGuard};
use hearth_xml::StreamError;
use tokio::sync::mpsc;

#[derive(Debug)]
pub(crate) enum BoshOutput {
    /// Elements that declare their own namespaces.
    Xml(String),
    /// The server has closed the stream.
    End(Option<StreamError>),
}

pub struct BoshChannels {
    /// The payloads of the requests, which together form a stream as over TCP.
    pub incoming: mpsc::Receiver<Bytes>,
    outgoing: mpsc::Sender<BoshOutput>,
    /// The total number of bytes written.
    written: u64,
    receipts: Arc<Receipts>,
}

impl BoshChannels {
    pub(crate) fn new(
        incoming: mpsc::Receiver<Bytes>,
        outgoing: mpsc::Sender<BoshOutput>,
        receipts: Arc<Receipts>,
    ) -> Self {
        Self {
            incoming,
            outgoing,
            written: 0,
            receipts,
        }
    }

    /// Takes the text once there is room for it. Cancel safe.
    pub(super) async fn write(&mut self, text: &mut String) -> io::Result<()> {
        let permit = self
            .outgoing
            .reserve()
            .await
            .map_err(|_| io::ErrorKind::BrokenPipe)?;
        self.written += text.len() as u64;
        permit.send(BoshOutput::Xml(std::mem::take(text)));
        Ok(())
    }

    pub(super) async fn end(&self, error: Option<StreamError>) {
        let _ = self.outgoing.send(BoshOutput::End(error)).await; // the session may be gone
    }

    /// Calls `receipt` once the client has received everything written so far.
    pub(super) fn when_received(&self, receipt: Receipt) {
        let mut receipts = self.receipts.lock();
        receipts.waiting.push_back((self.written, receipt));
        receipts.call_due();
    }
}

type Receipt = Box<dyn FnOnce() + Send>;

/// Tracks how much of the output the client has received. A response may be lost on its way, so only
/// a later request shows that.
#[derive(Default)]
pub(crate) struct Receipts(Mutex<ReceiptQueue>);

#[derive(Default)]
struct ReceiptQueue {
    received: u64,
    /// Each with the number of bytes that it waits for.
    waiting: VecDeque<(u64, Receipt)>,
}

impl Receipts {
    /// Records that the client has received this many bytes in total.
    pub(crate) fn advance(&self, bytes: u64) {
        let mut receipts = self.lock();
        receipts.received = receipts.received.max(bytes);
        receipts.call_due();
    }

    fn lock(&self) -> MutexGuard<'_, ReceiptQueue> {
        self.0.lock()
    }
}

impl ReceiptQueue {
    fn call_due(&mut self) {
        let due = self
            .waiting
            .partition_point(|(bytes, _)| *bytes <= self.received);
        self.waiting.drain(..due).for_each(|(_, receipt)| receipt());
    }
}
