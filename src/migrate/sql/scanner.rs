//! A streaming SQL tokenizer.
//!
//! A dump may be gigabytes and a string megabytes long, so only the current string is held in
//! memory.

use std::io::{self, Read};

use super::Dialect;
use super::charset::Charset;
use crate::problem::{DumpError, Result};

const BUFFER_BYTES: usize = 256 << 10;
/// The maximum length of a string in a dump, in bytes.
pub(crate) const TEXT_MAX: usize = 256 << 20;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Token {
    /// A keyword, unquoted identifier or number, as written.
    Word(String),
    /// A quoted identifier.
    Name(String),
    /// A string literal. Empty while strings are being discarded.
    Text(String),
    /// Any other character.
    Sign(u8),
}

impl Token {
    /// The word or identifier, in lower case.
    pub(crate) fn name(&self) -> Option<String> {
        match self {
            Self::Word(name) | Self::Name(name) => Some(name.to_lowercase()),
            Self::Text(_) | Self::Sign(_) => None,
        }
    }

    pub(crate) fn is(&self, word: &str) -> bool {
        matches!(self, Self::Word(found) if found.eq_ignore_ascii_case(word))
    }
}

pub(crate) struct Scanner<R> {
    input: R,
    buffer: Vec<u8>,
    at: usize,
    /// Whether a backslash in a string starts an escape sequence.
    pub has_escapes: bool,
    pub dialect: Dialect,
    pub charset: Charset,
    /// Whether the last token was `GO` or `/`, which end a batch in a script.
    pub is_batch_end: bool,
    /// A token that follows an implied semicolon.
    pending: Option<Token>,
    /// Whether the contents of strings are kept rather than discarded.
    pub keep_strings: bool,
    /// The start and end markers seen in comments.
    pub markers: DumpMarkers,
}

/// How many comments marked the start of a dump, and how many its completion.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct DumpMarkers {
    pub begun: u32,
    pub complete: u32,
}

impl<R: Read> Scanner<R> {
    pub(crate) fn new(input: R, is_mysql: bool) -> io::Result<Self> {
        let mut scanner = Self {
            input,
            buffer: Vec::new(),
            at: 0,
            has_escapes: is_mysql,
            dialect: Dialect::MySql,
            charset: Charset::new(Dialect::MySql),
            is_batch_end: false,
            pending: None,
            keep_strings: true,
            markers: DumpMarkers::default(),
        };
        if !is_mysql {
            scanner.fill()?;
            let script = Some(Dialect::detect(&scanner.buffer)).filter(|found| found.is_script());
            scanner.dialect = script.unwrap_or(Dialect::Postgres);
            scanner.charset = Charset::new(scanner.dialect);
        }
        Ok(scanner)
    }

    /// Reads a whole buffer, because the dialect is detected from the first one.
    fn fill(&mut self) -> io::Result<bool> {
        self.buffer.clear();
        self.at = 0;

        let mut next = self.input.by_ref().take(BUFFER_BYTES as u64);
        Ok(next.read_to_end(&mut self.buffer)? > 0)
    }

    pub(crate) fn peek(&mut self) -> io::Result<Option<u8>> {
        if self.at == self.buffer.len() && !self.fill()? {
            return Ok(None);
        }
        Ok(self.buffer.get(self.at).copied())
    }

    pub(crate) fn next(&mut self) -> io::Result<Option<u8>> {
        let byte = self.peek()?;
        self.at += usize::from(byte.is_some());
        Ok(byte)
    }

    /// Appends everything up to one of these bytes, which is not consumed. False at the end of the
    /// dump.
    fn until(&mut self, ends: &[u8], mut out: Option<&mut Vec<u8>>) -> Result<bool> {
        loop {
            let rest = &self.buffer[self.at..];
            let end = rest.iter().position(|byte| ends.contains(byte));
            let taken = end.unwrap_or(rest.len());
            if let Some(out) = &mut out {
                out.extend_from_slice(&rest[..taken]);
                if out.len() > TEXT_MAX {
                    return Err(DumpError::new("the dump has a text of more than 256 MiB"));
                }
            }
            self.at += taken;
            if end.is_some() {
                return Ok(true);
            }
            if !self.fill()? {
                return Ok(false);
            }
        }
    }

    /// Reads the rest of the line, without the line break. `None` at the end of the dump.
    pub(crate) fn line(&mut self, out: &mut Vec<u8>) -> Result<Option<()>> {
        out.clear();
        let has_end = self.until(b"\n", Some(out))?;
        self.next()?;
        Ok((has_end || !out.is_empty()).then_some(()))
    }

    /// Like `until`, but never stops at the second byte of a character.
    fn until_character(&mut self, ends: &[u8], mut out: Option<&mut Vec<u8>>) -> Result<bool> {
        if !self.charset.has_lead_bytes() {
            return self.until(ends, out);
        }
        let mut follows_lead = false;
        while let Some(byte) = self.peek()? {
            let is_trail = follows_lead && byte >= 0x40;
            if !is_trail && ends.contains(&byte) {
                return Ok(true);
            }
            follows_lead = !is_trail && self.charset.is_lead_byte(byte);
            self.at += 1;
            if let Some(out) = &mut out {
                out.push(byte);
                if out.len() > TEXT_MAX {
                    return Err(DumpError::new("the dump has a text of more than 256 MiB"));
                }
            }
        }
        Ok(false)
    }

    /// Skips spaces within the line, and returns the next byte without taking it.
    fn peek_in_line(&mut self) -> io::Result<Option<u8>> {
        while matches!(self.peek()?, Some(b' ' | b'\t' | b'\r')) {
            self.at += 1;
        }
        self.peek()
    }

    /// Takes an opening parenthesis if one follows.
    pub(crate) fn take_parenthesis(&mut self) -> io::Result<bool> {
        let is_next = self.peek_in_line()? == Some(b'(');
        self.at += usize::from(is_next);
        Ok(is_next)
    }

    /// The next token; `None` at the end of the dump.
    pub(crate) fn token(&mut self) -> Result<Option<Token>> {
        self.is_batch_end = false;
        if let Some(token) = self.pending.take() {
            return Ok(Some(token));
        }
        let mut starts_line = false;
        loop {
            let Some(byte) = self.next()? else {
                return Ok(None);
            };
            let after = self.peek()?;
            match (byte, after) {
                (byte, _) if byte.is_ascii_whitespace() => starts_line |= byte == b'\n',
                (b'-', Some(b'-')) => {
                    self.comment()?;
                    starts_line = true;
                }
                (b'#', _) if self.has_escapes => self.comment()?,
                (b'/', Some(b'*')) => self.block_comment()?,
                (b'\'', _) => return self.text(self.has_escapes).map(Some),
                (b'`' | b'"', _) => return self.quoted(byte).map(Some),
                _ if self.dialect.is_script() => {
                    return self.script_token(byte, starts_line).map(Some);
                }
                (b'e' | b'E', Some(b'\'')) => {
                    self.next()?;
                    return self.text(true).map(Some);
                }
                (b'$', _) if !self.has_escapes => self.skip_dollar_quoted()?,
                (byte, _) if is_word_byte(byte) => return self.word(byte).map(Some),
                (byte, _) => return Ok(Some(Token::Sign(byte))),
            }
        }
    }

    /// A token of SQL Server or Oracle. Every end of a statement becomes a semicolon.
    fn script_token(&mut self, first: u8, starts_line: bool) -> Result<Token> {
        let is_sql_server = self.dialect == Dialect::SqlServer;
        let token = match first {
            b'[' if is_sql_server => return self.quoted(b']'),
            _ if first != b'+' && is_word_byte(first) => self.word(first)?,
            _ => Token::Sign(first),
        };
        if self.peek()? == Some(b'\'') {
            if token.is("n") {
                self.next()?;
                return self.text(false);
            }
            if token.is("q") || token.is("nq") {
                self.next()?;
                return self.delimited_text();
            }
        }
        if !starts_line {
            return Ok(token);
        }
        let is_separator = match is_sql_server {
            true => token.is("go"),
            false => token == Token::Sign(b'/'),
        };
        if is_separator && matches!(self.peek_in_line()?, None | Some(b'\n')) {
            self.is_batch_end = true;
            return Ok(Token::Sign(b';'));
        }
        // Transact-SQL needs no terminator between statements.
        if is_sql_server && ["insert", "set", "print"].iter().any(|word| token.is(word)) {
            self.pending = Some(token);
            return Ok(Token::Sign(b';'));
        }
        Ok(token)
    }

    /// Reads Oracle's `q'[…]'`, after its opening quote.
    fn delimited_text(&mut self) -> Result<Token> {
        let cut = || DumpError::truncated("within a text");
        let end = match self.next()?.ok_or_else(cut)? {
            b'[' => b']',
            b'{' => b'}',
            b'(' => b')',
            b'<' => b'>',
            other => other,
        };
        let mut text = Vec::new();
        loop {
            if !self.until(&[end], self.keep_strings.then_some(&mut text))? {
                return Err(cut());
            }
            self.next()?;
            if self.peek()? == Some(b'\'') {
                self.next()?;
                return self.charset.decode(text).map(Token::Text);
            }
            text.extend(self.keep_strings.then_some(end));
        }
    }

    fn comment(&mut self) -> Result<()> {
        let mut text = Vec::new();
        self.line(&mut text)?;
        self.count_marker(&String::from_utf8_lossy(&text));
        Ok(())
    }

    /// Reads a block comment. MySQL tools put version-specific statements in these; only `SET
    /// NAMES` matters.
    fn block_comment(&mut self) -> Result<()> {
        let mut text = Vec::new();
        loop {
            if !self.until(b"*", Some(&mut text))? {
                return Err(DumpError::truncated("within a comment"));
            }
            self.next()?;
            text.push(b'*');
            if self.peek()? == Some(b'/') {
                self.next()?;
                break;
            }
        }
        let text = String::from_utf8_lossy(&text).to_lowercase();
        let is_executable = text.starts_with("*!") || text.starts_with("*m!");
        if let Some((_, names)) = text.split_once("set names ").filter(|_| is_executable) {
            let name = names
                .trim_start_matches(['\'', '"'])
                .split(|c: char| !c.is_alphanumeric())
                .next();
            self.charset.declare(name.unwrap_or_default())?;
        }
        Ok(())
    }

    fn count_marker(&mut self, comment: &str) {
        const START_MARKERS: [&str; 4] = [
            "PostgreSQL database dump",
            "PostgreSQL database cluster dump",
            "MySQL dump",
            "MariaDB dump",
        ];
        // Other tools mention the server in the same words, but write no completion marker.
        let title = comment.trim_start_matches(['-', ' ']);
        if comment.contains("dump complete") || comment.contains("Dump completed") {
            self.markers.complete += 1;
        } else if START_MARKERS.iter().any(|words| title.starts_with(words)) {
            self.markers.begun += 1;
        }
    }

    /// Reads a string literal, after its opening quote. A doubled quote is a literal quote.
    fn text(&mut self, has_escapes: bool) -> Result<Token> {
        let ends: &[u8] = if has_escapes { b"'\\" } else { b"'" };
        let mut text = Vec::new();
        loop {
            let out = self.keep_strings.then_some(&mut text);
            if !self.until_character(ends, out)? {
                return Err(DumpError::truncated("within a text"));
            }
            let byte = match self.next()? {
                Some(b'\\') => {
                    let escaped = self.next()?;
                    unescape(escaped.ok_or_else(|| DumpError::truncated("within a text"))?)
                }
                _ if self.peek()? == Some(b'\'') => {
                    self.next()?;
                    b'\''
                }
                _ => return self.charset.decode(text).map(Token::Text),
            };
            if self.keep_strings {
                text.push(byte);
            }
        }
    }

    fn quoted(&mut self, quote: u8) -> Result<Token> {
        let mut name = Vec::new();
        loop {
            if !self.until(&[quote], Some(&mut name))? {
                return Err(DumpError::truncated("within a name"));
            }
            self.next()?;
            if self.peek()? != Some(quote) {
                return Ok(Token::Name(lossy(name)));
            }
            self.next()?;
            name.push(quote);
        }
    }

    /// Skips a dollar-quoted function body of PostgreSQL, which ends with the same tag.
    fn skip_dollar_quoted(&mut self) -> Result<()> {
        let mut tag = vec![b'$'];
        while let Some(byte) = self.peek()?.filter(|byte| is_word_byte(*byte)) {
            tag.push(byte);
            self.next()?;
        }
        if self.peek()? != Some(b'$') {
            return Ok(()); // a parameter such as $1
        }
        self.next()?;
        tag.push(b'$');
        let mut last = Vec::new();
        loop {
            let byte = self.next()?;
            last.push(byte.ok_or_else(|| DumpError::truncated("within a function"))?);
            if last.ends_with(&tag) {
                return Ok(());
            }
            if last.len() > 2 * tag.len() {
                last.drain(..tag.len());
            }
        }
    }

    fn word(&mut self, first: u8) -> Result<Token> {
        let mut word = vec![first];
        let is_script = self.dialect.is_script();
        let continues = |byte: &u8| is_word_byte(*byte) && !(is_script && *byte == b'+');
        while let Some(byte) = self.peek()?.filter(continues) {
            word.push(byte);
            self.next()?;
        }
        Ok(Token::Word(lossy(word)))
    }
}

/// Keywords and Openfire's identifiers are ASCII, so the encoding of the others does not matter.
fn lossy(bytes: Vec<u8>) -> String {
    String::from_utf8(bytes)
        .unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned())
}

fn is_word_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'.' | b'+' | b'-' | b'@' | 0x80..)
}

/// The byte that a backslash escape stands for.
fn unescape(letter: u8) -> u8 {
    match letter {
        b'0' => 0,
        b'n' => b'\n',
        b'r' => b'\r',
        b't' => b'\t',
        b'b' => 8,
        b'Z' => 26,
        other => other,
    }
}
