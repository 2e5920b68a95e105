//! How lists are sent: streamed, with or without chunked encoding, and without delay.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use cluster_tests::{node::SECRET, rest::BASE, rest::parse};

use crate::harness::TestNode;

/// Enough rooms for a list that is sent in several chunks.
const ROOMS: usize = 200;

fn start() -> TestNode {
    let node = TestNode::start();
    let room = |n| format!(r#"{{"roomName":"room{n}","publicRoom":true}}"#);
    let rooms: Vec<String> = (0..ROOMS).map(room).collect();
    let body = format!(r#"{{"chatRooms":[{}]}}"#, rooms.join(","));
    let answer = node.client().body("POST", "/chatrooms/bulk", &body);
    assert_eq!(answer.status, 200, "{}", answer.text());
    node
}

fn raw_request(path: &str, version: &str) -> String {
    format!(
        "GET {BASE}{path} HTTP/{version}\r\nHost: test\r\nAuthorization: {SECRET}\r\n\
         Accept: application/json\r\n\r\n"
    )
}

mod timing {
    use super::*;

    #[test]
    fn a_long_list_does_not_wait_for_delayed_acks() {
        let node = start();
        let mut stream = TcpStream::connect(node.rest_address()).unwrap();
        let mut answer = || {
            let begin = Instant::now();
            stream
                .write_all(raw_request("/chatrooms", "1.1").as_bytes())
                .unwrap();
            let mut bytes = Vec::new();
            while !bytes.ends_with(b"\r\n0\r\n\r\n") {
                let mut chunk = [0; 64 * 1024];
                let length = stream.read(&mut chunk).unwrap();
                assert!(length > 0, "the connection was closed");
                bytes.extend_from_slice(&chunk[..length]);
            }
            begin.elapsed()
        };
        answer(); // the first one on a connection is acknowledged at once
        // A delayed acknowledgement takes 40 ms.
        let shortest = (0..20).map(|_| answer()).min().unwrap();
        assert!(shortest < Duration::from_millis(35), "{shortest:?}");
    }
}

#[test]
fn lists_have_no_chunks_for_http_1_0() {
    let node = start();
    for path in ["/groups", "/chatrooms"] {
        let whole = node.client().json().get(path).text();
        let mut stream = TcpStream::connect(node.rest_address()).unwrap();
        stream
            .write_all(raw_request(path, "1.0").as_bytes())
            .unwrap();
        let mut bytes = Vec::new();
        stream.read_to_end(&mut bytes).unwrap();
        let answer = parse(&bytes, false).unwrap();
        assert_eq!(answer.header("transfer-encoding"), None);
        assert_eq!((answer.status, answer.text()), (200, whole));
    }
}

#[test]
fn a_short_list_has_a_content_length() {
    let node = TestNode::start();
    let list = node.client().json().get("/groups");
    assert_eq!(list.header("content-length"), Some("13"));
    let head = node.client().json().send("HEAD", "/groups", None);
    assert_eq!(head.header("content-length"), Some("13"));
}
