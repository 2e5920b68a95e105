//! Percent-encodes characters that clients leave unescaped in the request target.
//!
//! Many clients send `?search=mü` in raw UTF-8, and Openfire accepts it. The HTTP parser would
//! reject the request before any service sees it. So this module tracks request boundaries on a
//! connection and percent-encodes the bytes that a URL cannot contain. Everything else passes
//! through unchanged.

use std::io::Write;

/// How many bytes of a header line are examined.
const LINE_MAX: usize = 64;

/// Which part of a request the next byte belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Place {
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
    Lost,
}

/// The body length according to the headers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Length {
    None,
    Known(u64),
    Chunked,
    /// The body never ends, or the parser will refuse the request.
    Unknown,
}

/// Tracks the request boundaries of one connection.
#[derive(Debug)]
pub struct Targets {
    place: Place,
    /// The start of the current method or line.
    line: Vec<u8>,
    length: Length,
}

impl Default for Targets {
    fn default() -> Self {
        Self {
            place: Place::Method,
            line: Vec::new(),
            length: Length::None,
        }
    }
}

impl Targets {
    /// The bytes with every target escaped; `None` if nothing needs escaping.
    pub fn escape(&mut self, bytes: &[u8]) -> Option<Vec<u8>> {
        let mut escaped = Vec::new();
        let (mut rest, mut kept) = (bytes, bytes);
        while !rest.is_empty() {
            if self.place == Place::Target
                && let Some(at) = rest
                    .iter()
                    .position(|&byte| ends_target(byte) || is_odd(byte))
                && let Some((&byte, behind)) = rest.get(at..).and_then(<[u8]>::split_first)
            {
                rest = behind;
                if ends_target(byte) {
                    self.place = Place::Head;
                    continue;
                }
                let before = kept.len() - behind.len() - 1;
                escaped.extend_from_slice(kept.get(..before).unwrap_or_default());
                let _ = write!(escaped, "%{byte:02X}"); // writing to a Vec cannot fail
                kept = behind;
                continue;
            }
            let taken = self.pass(rest);
            rest = rest.get(taken..).unwrap_or_default();
        }
        if kept.len() == bytes.len() {
            return None;
        }
        escaped.extend_from_slice(kept);
        Some(escaped)
    }

    /// Skips bytes that stay unchanged. Returns how many, at least one.
    fn pass(&mut self, bytes: &[u8]) -> usize {
        match self.place {
            Place::Target | Place::Lost => bytes.len(),
            Place::Body(left) => self.pass_body(bytes, left, Place::Body, Place::Method),
            Place::Chunk(left) => self.pass_body(bytes, left, Place::Chunk, Place::ChunkSize),
            Place::Method => self.pass_line(bytes, b' '),
            Place::Head | Place::ChunkSize | Place::Trailer => self.pass_line(bytes, b'\n'),
        }
    }

    fn pass_body(
        &mut self,
        bytes: &[u8],
        left: u64,
        within: fn(u64) -> Place,
        then: Place,
    ) -> usize {
        let taken = usize::try_from(left).map_or(bytes.len(), |left| left.min(bytes.len()));
        self.place = match left - taken as u64 {
            0 => then,
            left => within(left),
        };
        taken
    }

    fn pass_line(&mut self, bytes: &[u8], end: u8) -> usize {
        let found = bytes.iter().position(|&byte| byte == end);
        let part = bytes.get(..found.unwrap_or(bytes.len())).unwrap_or(bytes);
        let room = LINE_MAX - self.line.len();
        self.line
            .extend_from_slice(part.get(..room).unwrap_or(part));
        if found.is_some() {
            let line = std::mem::take(&mut self.line);
            self.place = self.after(line.trim_ascii(), line.len() == LINE_MAX);
            self.line = line;
            self.line.clear();
        }
        part.len() + usize::from(found.is_some())
    }

    /// The state after a line. `is_truncated` means that the line may have been longer.
    fn after(&mut self, line: &[u8], is_cut: bool) -> Place {
        match self.place {
            // What follows CONNECT is not HTTP.
            Place::Method if line == b"CONNECT" => Place::Lost,
            Place::Method => {
                self.length = Length::None;
                Place::Target
            }
            Place::Head if line.is_empty() => match self.length {
                Length::None | Length::Known(0) => Place::Method,
                Length::Known(length) => Place::Body(length),
                Length::Chunked => Place::ChunkSize,
                Length::Unknown => Place::Lost,
            },
            Place::Head => {
                self.length = length(line, self.length, is_cut);
                Place::Head
            }
            Place::ChunkSize => match chunk_size(line) {
                Some(0) => Place::Trailer,
                Some(size) => size.checked_add(2).map_or(Place::Lost, Place::Chunk),
                None => Place::Lost,
            },
            Place::Trailer if line.is_empty() => Place::Method,
            other => other,
        }
    }
}

/// The body length after taking this header into account.
fn length(header: &[u8], known: Length, is_cut: bool) -> Length {
    let Some((name, value)) = std::str::from_utf8(header)
        .ok()
        .and_then(|header| header.split_once(':'))
    else {
        return known;
    };
    let (is, value) = (|other| name.eq_ignore_ascii_case(other), value.trim());
    let said = if is("content-length") {
        value.parse().map_or(Length::Unknown, Length::Known)
    } else if is("transfer-encoding") && value.eq_ignore_ascii_case("chunked") {
        Length::Chunked
    } else if is("transfer-encoding") || is("upgrade") && value.eq_ignore_ascii_case("websocket") {
        Length::Unknown
    } else {
        return known;
    };
    match known {
        Length::None if !is_cut => said,
        _ => Length::Unknown,
    }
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
fn is_odd(byte: u8) -> bool {
    matches!(byte, b'"' | b'<' | b'>' | b'`' | 0x80..)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Escapes the input, checking that every chunk size gives the same result.
    fn escaped(bytes: &str) -> String {
        let in_pieces = |size: usize| {
            let mut targets = Targets::default();
            let pieces = bytes.as_bytes().chunks(size);
            let escaped = pieces.flat_map(|piece| targets.escape(piece).unwrap_or(piece.to_vec()));
            String::from_utf8_lossy(&escaped.collect::<Vec<_>>()).into_owned()
        };
        let whole = in_pieces(bytes.len());
        for size in 1..bytes.len() {
            assert_eq!(in_pieces(size), whole, "chunks of {size}");
        }
        whole
    }

    #[test]
    fn letters_are_escaped_in_the_target_of_every_request() {
        let plain = "GET /a?b=%C3%BC HTTP/1.1\r\nX: ü\r\n\r\n";
        assert_eq!(Targets::default().escape(plain.as_bytes()), None);
        let odd = "GET /ü?b=\"李\" HTTP/1.1\r\nX: ü\r\n\r\n";
        let right = "GET /%C3%BC?b=%22%E6%9D%8E%22 HTTP/1.1\r\nX: ü\r\n\r\n";
        for between in [
            "",
            "\r\n",
            "POST / HTTP/1.1\r\nContent-Length: 0\r\n\r\n",
            "POST / HTTP/1.1\r\ncontent-length:  11\r\n\r\nGET /ü x\r\n",
            "POST / HTTP/1.1\r\nTransfer-Encoding: Chunked\r\n\r\nb;x=y\r\nGET /ü x\r\n\r\n0\r\nT: ü\r\n\r\n",
        ] {
            let sent = format!("{odd}{between}{odd}");
            assert_eq!(escaped(&sent), format!("{right}{between}{right}"));
        }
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
