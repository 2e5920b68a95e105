//! Reads responses while they arrive: downloads, and the message feed as server-sent events.

use std::io::{self, BufRead, BufReader, ErrorKind, Read, Write};
use std::time::Instant;

use cluster_tests::node::SECRET;
use serde_json::Value;

use crate::harness::{TIMEOUT, TestNode};

/// The first line and the header lines of an HTTP request or response.
pub(super) fn read_head(reader: &mut dyn BufRead) -> io::Result<Vec<String>> {
    let mut head = Vec::new();
    for line in reader.lines() {
        match line? {
            line if line.is_empty() => return Ok(head),
            line => head.push(line),
        }
    }
    Err(ErrorKind::UnexpectedEof.into())
}

pub(crate) struct ChunkedResponse {
    pub status: u16,
    reader: Box<dyn BufRead>,
}

impl ChunkedResponse {
    pub(crate) fn request(
        node: &TestNode,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> Self {
        let request =
            cluster_tests::http::request(method, &format!("/hearth/v1{path}"), headers, body);
        let mut socket = node.connect("rest.listen");
        socket.write_all(&request).unwrap();
        let mut reader = Box::new(BufReader::new(socket));
        let head = read_head(&mut reader).unwrap();
        let status = head[0].split(' ').nth(1).unwrap().parse().unwrap();
        Self { status, reader }
    }

    /// The last chunk of a complete response is empty.
    pub(crate) fn chunk(&mut self) -> io::Result<Vec<u8>> {
        let mut line = String::new();
        self.reader.read_line(&mut line)?;
        let digits = line.strip_suffix("\r\n").ok_or(ErrorKind::UnexpectedEof)?;
        let mut chunk = vec![0; usize::from_str_radix(digits, 16).unwrap()];
        self.reader.read_exact(&mut chunk)?;
        self.reader.read_exact(&mut [0; 2])?;
        Ok(chunk)
    }
}

/// Yields the data of each frame except heartbeats, until the server ends the stream.
pub(crate) struct EventStream {
    response: ChunkedResponse,
    unread: Vec<u8>,
}

impl EventStream {
    /// Without an API key, it uses the shared secret.
    pub(crate) fn request(node: &TestNode, key: Option<&str>, query: &str) -> ChunkedResponse {
        let authorization = key.map_or(SECRET.to_owned(), |key| format!("Bearer {key}"));
        let headers = [
            ("Accept", "text/event-stream"),
            ("Authorization", &authorization),
        ];
        ChunkedResponse::request(node, "GET", &format!("/messages?{query}"), &headers, "")
    }

    #[track_caller]
    pub(crate) fn open(node: &TestNode, key: Option<&str>, query: &str) -> Self {
        let response = Self::request(node, key, query);
        assert_eq!(response.status, 200);
        Self {
            response,
            unread: Vec::new(),
        }
    }

    /// Reads the first frame, after which the stream misses no message.
    #[track_caller]
    pub(crate) fn started(mut self) -> Self {
        assert!(self.next().unwrap()["position"].is_string());
        self
    }

    fn frame(&mut self) -> Option<String> {
        loop {
            if let Some(end) = cluster_tests::xmpp::find(&self.unread, "\n\n") {
                return Some(String::from_utf8(self.unread.drain(..end + 2).collect()).unwrap());
            }
            match self.response.chunk().unwrap() {
                chunk if chunk.is_empty() => return None,
                chunk => self.unread.extend(chunk),
            }
        }
    }
}

impl Iterator for EventStream {
    type Item = Value;

    fn next(&mut self) -> Option<Value> {
        let since = Instant::now();
        while since.elapsed() < TIMEOUT {
            let frame = self.frame()?;
            let field = |name| frame.lines().find_map(|line| line.strip_prefix(name));
            if let Some(data) = field("data: ")
                && field("event: ") != Some("heartbeat")
            {
                return Some(serde_json::from_str(data).unwrap());
            }
        }
        panic!("only heartbeats arrive")
    }
}
