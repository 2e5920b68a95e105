//! A REST client that sends exactly the given bytes, so that tests can imitate any client.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use crate::wait::wait_for;

/// The base path of the API.
pub const BASE: &str = "/plugins/restapi/v1";

/// The default response timeout.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(60);

/// A client of one node. Every request has its own connection.
#[derive(Clone, Debug)]
pub struct Client {
    address: String,
    headers: Vec<(String, String)>,
    timeout: Duration,
}

/// A streaming response.
#[derive(Debug)]
pub struct Stream(TcpStream);

impl Stream {
    /// Reads until `text` arrives. Returns everything read.
    pub fn until(&mut self, text: &str) -> String {
        let mut read = String::new();
        while !read.contains(text) {
            let mut chunk = [0; 4096];
            let length = self.0.read(&mut chunk).expect("more of the response");
            assert!(length > 0, "the response ended: {read}");
            read.push_str(&String::from_utf8_lossy(&chunk[..length]));
        }
        read
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Response {
    pub status: u16,
    /// Headers, with names in lower case.
    pub headers: Vec<(String, String)>,
    /// The body, with chunked encoding removed.
    pub body: Vec<u8>,
}

/// Retries a request while the response is 503. On a slow machine a node may briefly lose its
/// quorum lease.
#[track_caller]
pub fn retry_while_unavailable(mut request: impl FnMut() -> Response) -> Response {
    wait_for("a node to serve", DEFAULT_TIMEOUT, || {
        let response = request();
        if response.status == 503 {
            Err(response.text())
        } else {
            Ok(response)
        }
    })
}

impl Client {
    pub fn new(address: &str) -> Self {
        Self {
            address: address.to_owned(),
            headers: Vec::new(),
            timeout: DEFAULT_TIMEOUT,
        }
    }

    /// Sends this header with every request.
    #[must_use]
    pub fn header(mut self, name: &str, value: &str) -> Self {
        self.headers.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Sets the timeout for each read and write.
    #[must_use]
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Uses basic authentication.
    #[must_use]
    pub fn basic(self, name: &str, password: &str) -> Self {
        let encoded = STANDARD.encode(format!("{name}:{password}"));
        self.header("Authorization", &format!("Basic {encoded}"))
    }

    /// Accepts JSON.
    #[must_use]
    pub fn json(self) -> Self {
        self.header("Accept", "application/json")
    }

    /// Accepts XML.
    #[must_use]
    pub fn xml(self) -> Self {
        self.header("Accept", "application/xml")
    }

    /// `GET` of a path below the base.
    pub fn get(&self, path: &str) -> Response {
        self.send("GET", path, None)
    }

    /// `DELETE` of a path below the base.
    pub fn delete(&self, path: &str) -> Response {
        self.send("DELETE", path, None)
    }

    /// `POST` without a body.
    pub fn post(&self, path: &str) -> Response {
        self.send("POST", path, None)
    }

    /// A request with a body below the base. A body that begins with `<` is XML, any other one
    /// JSON.
    pub fn body(&self, method: &str, path: &str, body: &str) -> Response {
        let kind = if body.starts_with('<') {
            "application/xml"
        } else {
            "application/json"
        };
        self.send(method, path, Some((kind, body.as_bytes())))
    }

    /// Sets a property through Hearth's own API, even if that locks this client out.
    #[track_caller]
    pub fn set_property(&self, key: &str, value: &str) {
        let patch = serde_json::json!({key: value}).to_string();
        let body = Some(("application/json", patch.as_bytes()));
        self.absolute("PATCH", "/hearth/v1/properties?confirmLockout=true", body)
            .assert_status(200);
    }

    /// A request below the base.
    pub fn send(&self, method: &str, path: &str, body: Option<(&str, &[u8])>) -> Response {
        self.absolute(method, &format!("{BASE}{path}"), body)
    }

    /// A request to any path.
    pub fn absolute(&self, method: &str, target: &str, body: Option<(&str, &[u8])>) -> Response {
        self.try_absolute(method, target, body)
            .unwrap_or_else(|error| panic!("{method} {target}: {error}"))
    }

    /// The same as [`Client::absolute`], but the connection may break.
    ///
    /// # Errors
    /// The connection broke before the response was complete.
    pub fn try_absolute(
        &self,
        method: &str,
        target: &str,
        body: Option<(&str, &[u8])>,
    ) -> std::io::Result<Response> {
        let mut request = format!(
            "{method} {target} HTTP/1.1\r\nHost: {}\r\nConnection: close\r\n",
            self.address
        )
        .into_bytes();
        for (name, value) in &self.headers {
            request.extend(format!("{name}: {value}\r\n").bytes());
        }
        if let Some((kind, bytes)) = body {
            if !kind.is_empty() {
                request.extend(format!("Content-Type: {kind}\r\n").bytes());
            }
            request.extend(format!("Content-Length: {}\r\n", bytes.len()).bytes());
        }
        request.extend(b"\r\n");
        request.extend(body.map_or(&b""[..], |(_, bytes)| bytes));
        self.raw(&request, method == "HEAD")
    }

    /// Requests a streaming response.
    pub fn open(&self, target: &str) -> Stream {
        let mut stream = TcpStream::connect(&self.address).expect("a connection");
        stream
            .set_read_timeout(Some(self.timeout))
            .expect("a timeout");
        let headers = self
            .headers
            .iter()
            .map(|(name, value)| format!("{name}: {value}\r\n"));
        let headers: String = headers.collect();
        let request = format!(
            "GET {target} HTTP/1.1\r\nHost: {}\r\n{headers}\r\n",
            self.address
        );
        stream.write_all(request.as_bytes()).expect("a request");
        Stream(stream)
    }

    /// Sends these bytes and reads the response.
    ///
    /// # Errors
    /// The connection broke before the response was complete.
    pub fn raw(&self, request: &[u8], head: bool) -> std::io::Result<Response> {
        let mut stream = TcpStream::connect(&self.address)?;
        stream.set_read_timeout(Some(self.timeout))?;
        stream.set_write_timeout(Some(self.timeout))?;
        // A server may reject a long body before all of it is sent. Its response still counts.
        let sent = stream.write_all(request);
        let mut received = Vec::new();
        match stream.read_to_end(&mut received) {
            Ok(_) => {}
            Err(_) if !received.is_empty() => {}
            Err(error) => return Err(sent.err().unwrap_or(error)),
        }
        parse(&received, head).ok_or_else(|| {
            std::io::Error::other(format!(
                "not an answer: {:?}",
                String::from_utf8_lossy(&received)
            ))
        })
    }
}

/// Parses a response; `None` if it is incomplete. `HEAD` gets no body, whatever its headers say.
pub fn parse(received: &[u8], head: bool) -> Option<Response> {
    let end = received
        .windows(4)
        .position(|window| window == b"\r\n\r\n")?;
    let mut lines = std::str::from_utf8(&received[..end]).ok()?.split("\r\n");
    let status = lines.next()?.split(' ').nth(1)?.parse().ok()?;
    let header = |line: &str| {
        line.split_once(':')
            .map(|(name, value)| (name.to_ascii_lowercase(), value.trim().to_owned()))
    };
    let mut response = Response {
        status,
        headers: lines.filter_map(header).collect(),
        body: Vec::new(),
    };
    let rest = &received[end + 4..];
    response.body = if response.header("transfer-encoding") == Some("chunked") && !head {
        dechunk(rest)?
    } else {
        rest.to_vec()
    };
    let announced = response
        .header("content-length")
        .and_then(|length| length.parse::<usize>().ok());
    (head || announced.is_none_or(|length| length == response.body.len())).then_some(response)
}

fn dechunk(mut rest: &[u8]) -> Option<Vec<u8>> {
    let mut body = Vec::new();
    loop {
        let end = rest.windows(2).position(|window| window == b"\r\n")?;
        let length = usize::from_str_radix(std::str::from_utf8(&rest[..end]).ok()?, 16).ok()?;
        rest = &rest[end + 2..];
        if length == 0 {
            return Some(body);
        }
        body.extend_from_slice(rest.get(..length)?);
        rest = rest.get(length + 2..)?;
    }
}

impl Response {
    /// The first header with this name, in lower case.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers
            .iter()
            .find(|(key, _)| key == name)
            .map(|(_, value)| value.as_str())
    }

    pub fn text(&self) -> String {
        String::from_utf8(self.body.clone()).expect("bodies are UTF-8")
    }

    pub fn value(&self) -> Value {
        serde_json::from_slice(&self.body)
            .unwrap_or_else(|error| panic!("{error}: {}", self.text()))
    }

    /// Expects this status and no body.
    #[track_caller]
    pub fn assert_status(&self, status: u16) -> &Self {
        assert_eq!(
            self.status,
            status,
            "{}",
            String::from_utf8_lossy(&self.body)
        );
        if status < 400 {
            assert_eq!(self.text(), "");
            assert_eq!(self.header("content-type"), None);
        }
        self
    }

    /// Expects 200 with exactly this body and the matching media type.
    #[track_caller]
    pub fn assert_body(&self, body: &str) -> &Self {
        assert_eq!((self.status, self.text().as_str()), (200, body));
        let kind = if body.starts_with('<') {
            "application/xml"
        } else {
            "application/json"
        };
        assert_eq!(self.header("content-type"), Some(kind));
        self
    }

    /// Expects this error in the standard error body.
    #[track_caller]
    pub fn assert_error(
        &self,
        status: u16,
        exception: &str,
        message: &str,
        resource: &str,
    ) -> &Self {
        assert_eq!(
            self.status,
            status,
            "{}",
            String::from_utf8_lossy(&self.body)
        );
        let body = match self.header("content-type") {
            Some("application/json") => {
                let text = |text: &str| Value::from(text).to_string();
                format!(
                    "{{\"resource\":{},\"message\":{},\"exception\":{}}}",
                    text(resource),
                    text(message),
                    text(exception)
                )
            }
            Some("application/xml") => {
                let text = |text: &str| {
                    text.replace('&', "&amp;")
                        .replace('<', "&lt;")
                        .replace('>', "&gt;")
                };
                let [exception, message, resource] = [exception, message, resource].map(text);
                let prolog = r#"<?xml version="1.0" encoding="UTF-8" standalone="yes"?>"#;
                format!(
                    "{prolog}<error><exception>{exception}</exception><message>{message}</message><resource>{resource}</resource></error>"
                )
            }
            other => panic!("an error is XML or JSON, not {other:?}"),
        };
        assert_eq!(self.text(), body);
        self
    }
}
