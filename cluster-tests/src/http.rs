//! A minimal keep-alive HTTP/1.1 client that loads a server with little overhead of its own.

use std::io;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::rest::{Response, parse};

/// One connection.
pub struct Connection {
    stream: TcpStream,
    buffer: Vec<u8>,
}

/// A response's status and the lengths of its head and body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ResponseInfo {
    /// HTTP status.
    pub status: u16,
    /// Bytes of the head.
    pub head: usize,
    /// Bytes of the body as sent.
    pub body: usize,
}

enum Body {
    Length(usize),
    Chunked,
}

impl Connection {
    /// Connects to `host:port`.
    pub async fn open(address: &str) -> io::Result<Self> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        Ok(Self {
            stream,
            buffer: Vec::with_capacity(16 * 1024),
        })
    }

    /// Sends a request and reads the whole response, returning only its status and size.
    pub async fn send(&mut self, request: &[u8]) -> io::Result<ResponseInfo> {
        let info = self.exchange(request).await?;
        self.buffer.drain(..info.head + info.body);
        Ok(info)
    }

    /// Sends a request and returns the whole response.
    pub async fn fetch(&mut self, request: &[u8]) -> io::Result<Response> {
        let info = self.exchange(request).await?;
        let bytes: Vec<u8> = self.buffer.drain(..info.head + info.body).collect();
        parse(&bytes, false).ok_or_else(|| io::Error::other("not an HTTP answer"))
    }

    /// Sends a request and reads until the whole response is in the buffer.
    async fn exchange(&mut self, request: &[u8]) -> io::Result<ResponseInfo> {
        self.stream.write_all(request).await?;
        let (status, head, body) = loop {
            if let Some(found) = head(&self.buffer)? {
                break found;
            }
            self.read_more().await?;
        };
        let end = match body {
            Body::Length(length) => {
                while self.buffer.len() < head + length {
                    self.read_more().await?;
                }
                head + length
            }
            Body::Chunked => self.chunks(head).await?,
        };
        Ok(ResponseInfo {
            status,
            head,
            body: end - head,
        })
    }

    /// The end of a chunked body that begins at `at`.
    async fn chunks(&mut self, mut at: usize) -> io::Result<usize> {
        loop {
            let line = loop {
                match self.buffer[at..].windows(2).position(|two| two == b"\r\n") {
                    Some(length) => break length,
                    None => self.read_more().await?,
                }
            };
            let digits =
                std::str::from_utf8(&self.buffer[at..at + line]).map_err(io::Error::other)?;
            let size = usize::from_str_radix(digits.trim(), 16).map_err(io::Error::other)?;
            let end = at + line + 2 + size + 2;
            while self.buffer.len() < end {
                self.read_more().await?;
            }
            at = end;
            if size == 0 {
                return Ok(at);
            }
        }
    }

    async fn read_more(&mut self) -> io::Result<()> {
        if self.stream.read_buf(&mut self.buffer).await? == 0 {
            return Err(io::Error::new(
                io::ErrorKind::UnexpectedEof,
                "the server closed the connection",
            ));
        }
        Ok(())
    }
}

/// The status, head length and kind of body, once the head is complete.
fn head(buffer: &[u8]) -> io::Result<Option<(u16, usize, Body)>> {
    let Some(end) = buffer.windows(4).position(|four| four == b"\r\n\r\n") else {
        return Ok(None);
    };
    let text = std::str::from_utf8(&buffer[..end]).map_err(io::Error::other)?;
    let status = text
        .get(9..12)
        .and_then(|digits| digits.parse().ok())
        .ok_or_else(|| io::Error::other("not an HTTP answer"))?;
    let mut body = Body::Length(0);
    for line in text.lines().skip(1) {
        let Some((name, value)) = line.split_once(':') else {
            continue;
        };
        if name.eq_ignore_ascii_case("content-length") {
            body = Body::Length(value.trim().parse().map_err(io::Error::other)?);
        } else if name.eq_ignore_ascii_case("transfer-encoding") {
            body = Body::Chunked;
        }
    }
    Ok(Some((status, end + 4, body)))
}

/// A request as bytes.
pub fn request(method: &str, target: &str, headers: &[(&str, &str)], body: &str) -> Vec<u8> {
    let mut text = format!("{method} {target} HTTP/1.1\r\nHost: bench\r\n");
    for (name, value) in headers {
        text.push_str(&format!("{name}: {value}\r\n"));
    }
    if !body.is_empty() {
        text.push_str(&format!("Content-Length: {}\r\n", body.len()));
    }
    text.push_str("\r\n");
    text.push_str(body);
    text.into_bytes()
}
