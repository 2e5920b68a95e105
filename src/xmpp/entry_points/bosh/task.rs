//! The task of a BOSH session. It passes the payloads of requests to the XML stream, and the stream's
//! output to the requests.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hearth_xml::{StreamError, Transport};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::request::{Creation, Request, Security, SessionId, Terminal, stream_end};
use super::sequence::{Reply, Sequence, answer};
use crate::foundations::connection::bosh::{BoshChannels, BoshOutput, Receipts};
use crate::foundations::connection::intake::Intake;

/// How long an ended session still tells the client why it has ended.
const LINGER: Duration = Duration::from_secs(5);
/// Empty requests reach the stream as keepalives at most this often.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(10);

pub(super) enum Input {
    Request(Request, Reply),
    Release(u64),
}

/// Why a session ends.
enum End {
    Stream(Option<StreamError>),
    Binding(Terminal),
}

pub(super) struct Task {
    sequence: Sequence,
    stream_header: String,
    first_rid: u64,
    /// A session that began over HTTPS accepts no request without it (XEP-0124 §19.1).
    is_secure: bool,
    to_stream: mpsc::Sender<Bytes>,
    from_stream: mpsc::Receiver<BoshOutput>,
    receipts: Arc<Receipts>,
    last_input: Instant,
}

impl Task {
    /// Also returns the stream's end of the session.
    pub(super) fn new(
        id: SessionId,
        creation: &Creation,
        first: &Request,
        domain: &str,
        intake: Intake,
    ) -> (Self, BoshChannels) {
        let (to_stream, incoming) = mpsc::channel(1);
        let (outgoing, from_stream) = mpsc::channel(2);
        let (receipts, now) = (Arc::<Receipts>::default(), Instant::now());
        let task = Self {
            sequence: Sequence::new(id, creation, first.rid, domain, intake, now),
            stream_header: creation.stream_header.clone(),
            first_rid: first.rid,
            is_secure: first.security == Security::Https,
            to_stream,
            from_stream,
            receipts: Arc::clone(&receipts),
            last_input: now,
        };
        (task, BoshChannels::new(incoming, outgoing, receipts))
    }

    pub(super) async fn run(mut self, mut inbox: mpsc::Receiver<Input>) {
        let end = self.serve(&mut inbox).await;
        let Self {
            mut sequence,
            to_stream,
            from_stream,
            ..
        } = self;
        drop((to_stream, from_stream));
        let (last, rest) = match end {
            End::Stream(error) => (
                stream_end(error.as_ref(), &sequence.take_unsent()),
                stream_end(error.as_ref(), ""),
            ),
            End::Binding(terminal) => (terminal.response(), terminal.response()),
        };
        let last_rid = sequence.end(&last, &rest);
        let until = Instant::now() + LINGER;
        while let Ok(Some(input)) = timeout_at(until, inbox.recv()).await {
            if let Input::Request(Request { rid, .. }, reply) = input {
                let terminal = || if rid == last_rid { &last } else { &rest }.clone();
                answer(reply, sequence.response_to(rid).unwrap_or_else(terminal));
            }
        }
    }

    async fn serve(&mut self, inbox: &mut mpsc::Receiver<Input>) -> End {
        let to_stream = self.to_stream.clone();
        let mut timer = pin!(sleep_until(self.sequence.deadline()));
        loop {
            tokio::select! {
                biased;
                output = self.from_stream.recv(), if self.sequence.has_room() => match output {
                    Some(BoshOutput::Xml(xml)) => self.sequence.write(&xml),
                    Some(BoshOutput::End(error)) => return End::Stream(error),
                    None => return End::Binding(Terminal::ItemNotFound),
                },
                // A throttled stream delays the responses, and so slows the client down.
                Ok(permit) = to_stream.reserve(), if self.sequence.has_next() => {
                    if let Some(input) = self.next_input() {
                        permit.send(input);
                    }
                }
                () = to_stream.closed(), if !self.sequence.has_room() => return End::Binding(Terminal::ItemNotFound),
                Some(input) = inbox.recv() => match input {
                    Input::Request(request, reply) if self.is_secure && request.security == Security::None => {
                        answer(reply, Terminal::Insecure.response());
                    }
                    Input::Request(request, reply) => {
                        if let Err(terminal) = self.sequence.arrive(request, reply) {
                            return End::Binding(terminal);
                        }
                    }
                    Input::Release(rid) => self.sequence.release(rid, Instant::now()),
                },
                () = &mut timer => {}
            }
            let now = Instant::now();
            // Output that is already waiting goes into the same response.
            if self.from_stream.is_empty() || !self.sequence.has_room() {
                self.sequence.flush(now);
            }
            if self.sequence.is_expired(now) {
                return End::Binding(Terminal::ItemNotFound);
            }
            timer.as_mut().reset(self.sequence.deadline());
        }
    }

    /// What the next request adds to the stream.
    fn next_input(&mut self) -> Option<Bytes> {
        let now = Instant::now();
        let request = self.sequence.next(now)?;
        self.receipts.advance(self.sequence.received_bytes);
        let mut input = request.payload;
        if request.is_restart || request.rid == self.first_rid {
            input.insert_str(0, &self.stream_header);
        }
        if request.is_terminate {
            input.push_str(Transport::Tcp.end());
        }
        if input.is_empty() && now < self.last_input + KEEPALIVE_INTERVAL {
            return None;
        }
        self.last_input = now;
        Some(if input.is_empty() {
            Bytes::from_static(b" ")
        } else {
            input.into()
        })
    }
}
