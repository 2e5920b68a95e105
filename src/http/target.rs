//! Percent-encodes characters that clients leave unescaped in the request target.
//!
//! Many clients send `?search=mü` in raw UTF-8, and Openfire accepts it. The HTTP parser would
//! reject the request before any service sees it. So this module tracks request boundaries on a
//! connection and percent-encodes the bytes that a URL cannot contain. Everything else passes
//! through unchanged.

use std::io::Write;

/// How many bytes of a header line are examined.
const MAX_LINE_BYTES: usize = 64;

/// Which part of a request the next byte belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ScanState {
    Method,
    Target,
    /// In the rest of the request line, or in a header.
    Head,
    /// In a body, or in a chunk including its line ending, with this many bytes left.
    Body(u64),
    Chunk(u64),
    ChunkSize,
    /// After the last chunk.
    Trailer,
    /// The start of the next request is unknown, so all further bytes pass through unchanged.
    PassThrough,
}

/// The body length according to the headers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum BodyLength {
    None,
    Known(u64),
    Chunked,
    /// The body never ends, or the parser will refuse the request.
    Unknown,
}

/// The request heads that a connection has sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Heads {
    pub complete: u64,
    /// The size of the largest after escaping, also if it is unfinished. Bytes whose place in a request is unknown count as one head.
    pub largest: usize,
}

/// Tracks the request boundaries of one connection.
#[derive(Debug)]
pub(crate) struct TargetEscaper {
    state: ScanState,
    /// The start of a method or line that an earlier read left incomplete.
    line: Vec<u8>,
    length: BodyLength,
    /// The size of the current head so far.
    head_bytes: usize,
    pub heads: Heads,
}

impl Default for TargetEscaper {
    fn default() -> Self {
        Self {
            state: ScanState::Method,
            line: Vec::new(),
            length: BodyLength::None,
            head_bytes: 0,
            heads: Heads::default(),
        }
    }
}

impl TargetEscaper {
    /// The bytes with every target escaped; `None` if nothing needs escaping.
    pub(crate) fn escape(&mut self, bytes: &[u8]) -> Option<Vec<u8>> {
        let mut escaped = Vec::new();
        let mut rest = bytes;
        // The bytes after the last escaped one. They are copied only when another follows, or at the end.
        let mut uncopied = bytes;

        while !rest.is_empty() {
            if self.state == ScanState::Target
                && let Some(at) = rest
                    .iter()
                    .position(|&byte| ends_target(byte) || needs_escape(byte))
                && let Some((&byte, tail)) = rest.get(at..).and_then(<[u8]>::split_first)
            {
                self.count_head(rest.len() - tail.len());
                rest = tail;
                if ends_target(byte) {
                    self.state = ScanState::Head;
                    continue;
                }

                let before = uncopied.len() - tail.len() - 1;
                escaped.extend_from_slice(uncopied.get(..before).unwrap_or_default());
                let _ = write!(escaped, "%{byte:02X}"); // writing to a Vec cannot fail
                self.count_head(2); // an escape is two bytes longer than its byte
                uncopied = tail;
                continue;
            }

            let before = self.state;
            let consumed = self.pass(rest);
            if matches!(
                before,
                ScanState::Method | ScanState::Target | ScanState::Head | ScanState::PassThrough
            ) {
                self.count_head(consumed);
            }
            if before == ScanState::Head && self.state != ScanState::Head {
                self.heads.complete += 1;
                self.head_bytes = 0;
            }
            rest = rest.get(consumed..).unwrap_or_default();
        }

        if uncopied.len() == bytes.len() {
            return None;
        }
        escaped.extend_from_slice(uncopied);
        Some(escaped)
    }

    fn count_head(&mut self, bytes: usize) {
        self.head_bytes = self.head_bytes.saturating_add(bytes);
        self.heads.largest = self.heads.largest.max(self.head_bytes);
    }

    /// Skips bytes that stay unchanged. Returns how many, at least one.
    fn pass(&mut self, bytes: &[u8]) -> usize {
        match self.state {
            ScanState::Target | ScanState::PassThrough => bytes.len(),
            ScanState::Body(left) => {
                self.pass_body(bytes, left, ScanState::Body, ScanState::Method)
            }
            ScanState::Chunk(left) => {
                self.pass_body(bytes, left, ScanState::Chunk, ScanState::ChunkSize)
            }
            ScanState::Method => self.pass_line(bytes, b' '),
            ScanState::Head | ScanState::ChunkSize | ScanState::Trailer => {
                self.pass_line(bytes, b'\n')
            }
        }
    }

    fn pass_body(
        &mut self,
        bytes: &[u8],
        left: u64,
        within: fn(u64) -> ScanState,
        then: ScanState,
    ) -> usize {
        let consumed = usize::try_from(left).map_or(bytes.len(), |left| left.min(bytes.len()));
        self.state = match left - consumed as u64 {
            0 => then,
            left => within(left),
        };
        consumed
    }

    fn pass_line(&mut self, bytes: &[u8], end: u8) -> usize {
        let found = memchr::memchr(end, bytes);
        let part = bytes.get(..found.unwrap_or(bytes.len())).unwrap_or(bytes);
        let room = MAX_LINE_BYTES - self.line.len();
        let examined = part.get(..room).unwrap_or(part);

        if found.is_none() {
            self.line.extend_from_slice(examined);
        } else if self.line.is_empty() {
            self.state = self.next_state(examined);
        } else {
            let mut line = std::mem::take(&mut self.line);
            line.extend_from_slice(examined);
            self.state = self.next_state(&line);
        }
        part.len() + usize::from(found.is_some())
    }

    /// The state after a line, of which at most [`MAX_LINE_BYTES`] are given.
    fn next_state(&mut self, line: &[u8]) -> ScanState {
        let is_truncated = line.len() == MAX_LINE_BYTES;
        let line = line.trim_ascii();
        match self.state {
            // What follows CONNECT is not HTTP.
            ScanState::Method if line == b"CONNECT" => ScanState::PassThrough,
            ScanState::Method => {
                self.length = BodyLength::None;
                ScanState::Target
            }
            ScanState::Head if line.is_empty() => match self.length {
                BodyLength::None | BodyLength::Known(0) => ScanState::Method,
                BodyLength::Known(length) => ScanState::Body(length),
                BodyLength::Chunked => ScanState::ChunkSize,
                BodyLength::Unknown => ScanState::PassThrough,
            },
            ScanState::Head => {
                self.length = length(line, self.length, is_truncated);
                ScanState::Head
            }
            ScanState::ChunkSize => match chunk_size(line) {
                Some(0) => ScanState::Trailer,
                Some(size) => size
                    .checked_add(2)
                    .map_or(ScanState::PassThrough, ScanState::Chunk),
                None => ScanState::PassThrough,
            },
            ScanState::Trailer if line.is_empty() => ScanState::Method,
            other => other,
        }
    }
}

/// The body length after taking this header into account.
fn length(header: &[u8], known: BodyLength, is_truncated: bool) -> BodyLength {
    let declared = if let Some(value) = value_after(header, b"content-length:") {
        value.parse().map_or(BodyLength::Unknown, BodyLength::Known)
    } else if let Some(value) = value_after(header, b"transfer-encoding:") {
        match value.eq_ignore_ascii_case("chunked") {
            true => BodyLength::Chunked,
            false => BodyLength::Unknown,
        }
    } else if let Some(value) = value_after(header, b"upgrade:")
        && value.eq_ignore_ascii_case("websocket")
    {
        BodyLength::Unknown
    } else {
        return known;
    };

    match known {
        BodyLength::None if !is_truncated => declared,
        _ => BodyLength::Unknown,
    }
}

/// The value of a header that starts with `prefix`, in any letter case.
fn value_after<'h>(header: &'h [u8], prefix: &[u8]) -> Option<&'h str> {
    let (start, value) = header.split_at_checked(prefix.len())?;
    if !start.eq_ignore_ascii_case(prefix) {
        return None;
    }
    std::str::from_utf8(value).ok().map(str::trim)
}

/// The size in the line before a chunk, which may have extensions.
fn chunk_size(line: &[u8]) -> Option<u64> {
    let digits = line.split(|&byte| byte == b';').next()?.trim_ascii();
    u64::from_str_radix(std::str::from_utf8(digits).ok()?, 16).ok()
}

fn ends_target(byte: u8) -> bool {
    matches!(byte, b' ' | b'\n')
}

/// Whether this byte is illegal in a URL but commonly sent anyway.
fn needs_escape(byte: u8) -> bool {
    matches!(byte, b'"' | b'<' | b'>' | b'`' | 0x80..)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Escapes the input, checking that every chunk size gives the same result.
    fn escaped(bytes: &str) -> String {
        let in_chunks = |size: usize| {
            let mut targets = TargetEscaper::default();
            let chunks = bytes.as_bytes().chunks(size);
            let escaped = chunks.flat_map(|chunk| targets.escape(chunk).unwrap_or(chunk.to_vec()));
            String::from_utf8_lossy(&escaped.collect::<Vec<_>>()).into_owned()
        };
        let whole = in_chunks(bytes.len());
        for size in 1..bytes.len() {
            assert_eq!(in_chunks(size), whole, "chunks of {size}");
        }
        whole
    }

    #[test]
    fn non_ascii_characters_are_escaped_in_every_request_target() {
        let plain = "GET /a?b=%C3%BC HTTP/1.1\r\nX: ü\r\n\r\n";
        assert_eq!(TargetEscaper::default().escape(plain.as_bytes()), None);
        let odd = "GET /ü?b=\"李\" HTTP/1.1\r\nX: ü\r\n\r\n";
        let right = "GET /%C3%BC?b=%22%E6%9D%8E%22 HTTP/1.1\r\nX: ü\r\n\r\n";
        for between in [
            "",
            "\r\n",
            "POST / HTTP/1.1\r\nContent-Length: 0\r\n\r\n",
            "GET / HTTP/1.1\r\nContent-Length-Hint: 9\r\nUpgrade: h2c\r\n\r\n",
            "POST / HTTP/1.1\r\ncontent-length:  11\r\n\r\nGET /ü x\r\n",
            "POST / HTTP/1.1\r\nTransfer-Encoding: Chunked\r\n\r\nb;x=y\r\nGET /ü x\r\n\r\n0\r\nT: ü\r\n\r\n",
        ] {
            let sent = format!("{odd}{between}{odd}");
            assert_eq!(escaped(&sent), format!("{right}{between}{right}"));
        }
    }

    #[test]
    fn heads_are_counted_without_their_bodies() {
        let head = "POST /ü HTTP/1.1\r\nContent-Length: 1000\r\n\r\n";
        let request = format!("{head}{}", "a".repeat(1000));
        let mut targets = TargetEscaper::default();

        for chunk in format!("{request}{request}GET /").as_bytes().chunks(7) {
            targets.escape(chunk);
        }

        assert_eq!(targets.heads.complete, 2);
        assert_eq!(targets.heads.largest, escaped(head).len());
    }

    #[test]
    fn nothing_is_changed_where_the_next_request_is_unknown() {
        for head in [
            "GET / HTTP/1.1\r\nUpgrade: websocket\r\n\r\n",
            "CONNECT x HTTP/1.1\r\n\r\n",
            "POST / HTTP/1.1\r\nTransfer-Encoding: gzip\r\n\r\n",
            "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\nContent-Length: 1\r\n\r\n",
            "POST / HTTP/1.1\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n",
            "POST / HTTP/1.1\r\nContent-Length: -1\r\n\r\n",
            "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\nx\r\n",
        ] {
            let sent = format!("{head}GET /ü HTTP/1.1\r\n\r\n");
            assert_eq!(escaped(&sent), sent);
        }
    }
}
