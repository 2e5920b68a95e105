use std::time::Duration;

use bytes::Bytes;
use tokio::sync::oneshot::{self, Receiver};
use tokio::time::Instant;

use super::request::{Creation, Request, SessionId, Terminal};
use super::sequence::{INACTIVITY, Sequence, WINDOW};
use crate::foundations::connection::intake::Intake;

const WAIT: Duration = Duration::from_secs(20);

struct Client {
    sequence: Sequence,
    now: Instant,
    /// The payloads that have reached the stream.
    stream: String,
}

impl Client {
    /// A session whose next `rid` is 2.
    fn new() -> Self {
        let id = SessionId {
            node: uuid::Uuid::nil(),
            secret: 1,
        };
        let creation = Creation {
            stream_header: String::new(),
            wait: WAIT,
            hold: 1,
            version: 6,
        };
        let now = Instant::now();
        let sequence = Sequence::new(id, &creation, 1, "example.org", Intake::default(), now);
        let mut client = Self {
            sequence,
            now,
            stream: String::new(),
        };
        let mut first = client.send(1, "");
        client.sequence.release(1, now);
        assert!(text(&mut first).contains(" sid="));
        client
    }

    fn send(&mut self, rid: u64, payload: &str) -> Receiver<Bytes> {
        let (reply, response) = oneshot::channel();
        let request = Request {
            rid,
            payload: payload.into(),
            ..Request::default()
        };
        self.sequence.arrive(request, reply).unwrap();
        while let Some(request) = self.sequence.next(self.now) {
            self.stream.push_str(&request.payload);
        }
        self.sequence.flush(self.now);
        response
    }

    fn write(&mut self, xml: &str) {
        self.sequence.write(xml);
        self.sequence.flush(self.now);
    }
}

fn text(response: &mut Receiver<Bytes>) -> String {
    String::from_utf8(response.try_recv().unwrap().to_vec()).unwrap()
}

#[test]
fn reordered_and_repeated_requests_reach_the_stream_once_and_in_order() {
    let mut client = Client::new();
    let _open = [(4, "c"), (3, "b"), (4, "c"), (2, "a"), (3, "b"), (4, "c")]
        .map(|(rid, payload)| client.send(rid, payload));
    assert_eq!(client.stream, "abc");
}

#[test]
fn a_repeated_request_replaces_the_held_one_and_later_gets_the_same_bytes() {
    let mut client = Client::new();
    let (mut first, mut second) = (client.send(2, ""), client.send(2, ""));
    assert!(text(&mut first).contains("type='error'"));
    client.write("<a/>");
    let response = text(&mut second);
    assert!(response.contains("<a/>"));
    client.write("<b/>");
    assert_eq!(text(&mut client.send(2, "")), response);
    assert!(text(&mut client.send(3, "")).contains("><b/><"));
}

#[test]
fn output_skips_a_request_whose_client_has_gone() {
    let mut client = Client::new();
    drop(client.send(2, ""));
    client.write("<a/>");
    assert!(text(&mut client.send(3, "")).contains("<a/>"));
}

#[test]
fn output_counts_as_received_only_when_a_later_request_shows_it() {
    let mut client = Client::new();
    let _held = client.send(2, "");
    client.write("<a/>");
    let _concurrent = client.send(3, "<b/>");
    assert_eq!(client.sequence.received_bytes, 0);
    let _later = client.send(4, "<b/>");
    assert_eq!(client.sequence.received_bytes, 4);
    client.write("<c/>");
    let _poll = client.send(5, "");
    assert_eq!(client.sequence.received_bytes, 8);
}

#[test]
fn a_session_expires_only_after_its_last_response() {
    let mut client = Client::new();
    let (mut held, answered) = (client.send(2, ""), client.now + WAIT);
    assert!(!client.sequence.is_expired(client.now + 2 * INACTIVITY));
    client.sequence.flush(answered);
    assert!(text(&mut held).ends_with("/>"));
    assert_eq!(client.sequence.deadline(), answered + INACTIVITY);
    assert!(client.sequence.is_expired(answered + INACTIVITY));
}

#[test]
fn a_rid_beyond_the_window_ends_the_session() {
    let request = Request {
        rid: 2 + WINDOW,
        ..Request::default()
    };
    let arrived = Client::new().sequence.arrive(request, oneshot::channel().0);
    assert_eq!(arrived, Err(Terminal::ItemNotFound));
}
