//! Reads SQL byte by byte, and finds its words, texts and signs.
//!
//! A dump may have gigabytes, and a text megabytes. So nothing but the present text is in memory.

use std::cell::Cell;
use std::collections::HashSet;
use std::io::{self, Read};

use encoding_rs::{Encoding, UTF_8, WINDOWS_1252};

use crate::import::problem::{Problem, Result};

const BUFFER: usize = 256 << 10;
/// The longest text in a dump, in bytes.
const TEXT_MAX: usize = 256 << 20;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Token {
    /// A word or a number, as it is written.
    Word(String),
    /// A name in quotes of its own.
    Name(String),
    /// A text. Where nobody wants it, it is empty.
    Text(String),
    /// Any other sign.
    Sign(u8),
}

impl Token {
    /// The word or name, in small letters.
    pub fn name(&self) -> Option<String> {
        match self {
            Self::Word(name) | Self::Name(name) => Some(name.to_lowercase()),
            Self::Text(_) | Self::Sign(_) => None,
        }
    }

    pub fn is(&self, word: &str) -> bool {
        matches!(self, Self::Word(found) if found.eq_ignore_ascii_case(word))
    }
}

pub struct Scanner<R> {
    input: R,
    buffer: Vec<u8>,
    at: usize,
    /// Whether a backslash in a text begins an escape.
    pub has_escapes: bool,
    pub encoding: &'static Encoding,
    /// What the dump itself calls its encoding.
    charset: String,
    /// Whether it had texts that are not in UTF-8, although it should.
    is_mixed: Cell<bool>,
    /// Whether texts are wanted now.
    pub keeps: bool,
    /// What comments say of the dump itself.
    pub comments: Comments,
}

/// How often tools say that a dump begins, and that it is complete.
#[derive(Clone, Copy, Debug, Default)]
pub struct Comments {
    pub begun: u32,
    pub complete: u32,
}

impl<R: Read> Scanner<R> {
    pub fn new(input: R, has_escapes: bool) -> Self {
        Self {
            input,
            buffer: Vec::new(),
            at: 0,
            has_escapes,
            encoding: UTF_8,
            charset: String::new(),
            is_mixed: Cell::new(false),
            keeps: true,
            comments: Comments::default(),
        }
    }

    fn fill(&mut self) -> io::Result<bool> {
        self.buffer.resize(BUFFER, 0);
        self.at = 0;
        let read = loop {
            match self.input.read(&mut self.buffer) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                read => break read?,
            }
        };
        self.buffer.truncate(read);
        Ok(read > 0)
    }

    pub fn peek(&mut self) -> io::Result<Option<u8>> {
        if self.at == self.buffer.len() && !self.fill()? {
            return Ok(None);
        }
        Ok(self.buffer.get(self.at).copied())
    }

    pub fn next(&mut self) -> io::Result<Option<u8>> {
        let byte = self.peek()?;
        self.at += usize::from(byte.is_some());
        Ok(byte)
    }

    /// Appends everything up to one of these bytes, which is not taken. False at the end of the dump.
    fn until(&mut self, ends: &[u8], mut out: Option<&mut Vec<u8>>) -> Result<bool> {
        loop {
            let rest = &self.buffer[self.at..];
            let end = rest.iter().position(|byte| ends.contains(byte));
            let taken = end.unwrap_or(rest.len());
            if let Some(out) = &mut out {
                out.extend_from_slice(&rest[..taken]);
                if out.len() > TEXT_MAX {
                    return Err(Problem::new("the dump has a text of more than 256 MiB"));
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

    /// The rest of the line, without its end. `None` at the end of the dump.
    pub fn line(&mut self, out: &mut Vec<u8>) -> Result<Option<()>> {
        out.clear();
        let has_end = self.until(b"\n", Some(out))?;
        self.next()?;
        Ok((has_end || !out.is_empty()).then_some(()))
    }

    /// A text of these bytes. Databases that know no encoding may have mixed them, and what is called
    /// latin1 is often UTF-8.
    pub fn decode(&self, bytes: Vec<u8>) -> String {
        let text = |encoding: &'static Encoding, bytes: &[u8]| {
            let (text, _) = encoding.decode_without_bom_handling(bytes);
            text.into_owned()
        };
        if ![UTF_8, WINDOWS_1252].contains(&self.encoding) {
            return text(self.encoding, &bytes);
        }
        String::from_utf8(bytes).unwrap_or_else(|error| {
            self.is_mixed.set(true);
            text(WINDOWS_1252, error.as_bytes())
        })
    }

    /// The character set of a dump of MySQL, if it lacks letters of tables with these ones. The tool
    /// has written question marks instead.
    pub fn narrow(&self, tables: &HashSet<String>) -> Option<String> {
        let charset = match self.charset.as_str() {
            "" if self.is_mixed.get() => "latin1",
            "" | "utf8mb4" | "binary" => return None,
            other => other,
        };
        let is_wide = match charset {
            "utf8" | "utf8mb3" => tables.contains("utf8mb4"),
            other => tables.is_empty() || tables.iter().any(|table| table != other),
        };
        is_wide.then(|| charset.to_owned())
    }

    /// The next token; `None` at the end of the dump.
    pub fn token(&mut self) -> Result<Option<Token>> {
        loop {
            let Some(byte) = self.next()? else {
                return Ok(None);
            };
            let after = self.peek()?;
            match (byte, after) {
                (byte, _) if byte.is_ascii_whitespace() => {}
                (b'-', Some(b'-')) => self.comment()?,
                (b'#', _) if self.has_escapes => self.comment()?,
                (b'/', Some(b'*')) => self.long_comment()?,
                (b'\'', _) => return self.text(self.has_escapes).map(Some),
                (b'e' | b'E', Some(b'\'')) => {
                    self.next()?;
                    return self.text(true).map(Some);
                }
                (b'`' | b'"', _) => return self.quoted(byte).map(Some),
                (b'$', _) if !self.has_escapes => self.dollars()?,
                (byte, _) if is_of_word(byte) => return self.word(byte).map(Some),
                (byte, _) => return Ok(Some(Token::Sign(byte))),
            }
        }
    }

    fn comment(&mut self) -> Result<()> {
        let mut text = Vec::new();
        self.line(&mut text)?;
        self.note(&String::from_utf8_lossy(&text));
        Ok(())
    }

    /// Tools hide in comments what only some servers understand. The encoding is all that counts.
    fn long_comment(&mut self) -> Result<()> {
        let mut text = Vec::new();
        loop {
            if !self.until(b"*", Some(&mut text))? {
                return Err(Problem::cut("within a comment"));
            }
            self.next()?;
            text.push(b'*');
            if self.peek()? == Some(b'/') {
                self.next()?;
                break;
            }
        }
        let text = String::from_utf8_lossy(&text).to_lowercase();
        if let Some((_, names)) = text.split_once("set names ") {
            let name = names.split(|c: char| !c.is_alphanumeric()).next();
            self.set_encoding(name.unwrap_or_default());
        }
        Ok(())
    }

    fn note(&mut self, comment: &str) {
        const BEGUN: [&str; 4] = [
            "PostgreSQL database dump",
            "PostgreSQL database cluster dump",
            "MySQL dump",
            "MariaDB dump",
        ];
        // Other tools name the server in the same words, and do not say when they are done.
        let title = comment.trim_start_matches(['-', ' ']);
        if comment.contains("dump complete") || comment.contains("Dump completed") {
            self.comments.complete += 1;
        } else if BEGUN.iter().any(|words| title.starts_with(words)) {
            self.comments.begun += 1;
        }
    }

    /// Takes the name that PostgreSQL or MySQL has for an encoding.
    pub fn set_encoding(&mut self, name: &str) {
        let name = name.to_lowercase().replace(['-', '_'], "");
        self.charset.clone_from(&name);
        let label = match name.as_str() {
            "latin1" | "win1252" | "sqlascii" => "windows-1252",
            "latin2" => "iso-8859-2",
            "latin5" => "iso-8859-9",
            "latin9" => "iso-8859-15",
            "win1250" | "cp1250" => "windows-1250",
            "win1251" | "cp1251" | "win" => "windows-1251",
            "koi8r" | "koi8" => "koi8-r",
            "gbk" | "gb2312" => "gbk",
            "sjis" | "cp932" => "shift_jis",
            "eucjp" | "ujis" => "euc-jp",
            _ => "utf-8",
        };
        // Nothing is known of a database in SQL_ASCII, and most clients write UTF-8.
        self.encoding = match name.as_str() {
            "sqlascii" => UTF_8,
            _ => Encoding::for_label(label.as_bytes()).unwrap_or(UTF_8),
        };
    }

    /// A text whose first quote is taken. Two quotes stand for one.
    fn text(&mut self, has_escapes: bool) -> Result<Token> {
        let ends: &[u8] = if has_escapes { b"'\\" } else { b"'" };
        let mut text = Vec::new();
        loop {
            let out = self.keeps.then_some(&mut text);
            if !self.until(ends, out)? {
                return Err(Problem::cut("within a text"));
            }
            let byte = match self.next()? {
                Some(b'\\') => {
                    let escaped = self.next()?;
                    escape(escaped.ok_or_else(|| Problem::cut("within a text"))?)
                }
                _ if self.peek()? == Some(b'\'') => {
                    self.next()?;
                    b'\''
                }
                _ => return Ok(Token::Text(self.decode(text))),
            };
            if self.keeps {
                text.push(byte);
            }
        }
    }

    fn quoted(&mut self, quote: u8) -> Result<Token> {
        let mut name = Vec::new();
        loop {
            if !self.until(&[quote], Some(&mut name))? {
                return Err(Problem::cut("within a name"));
            }
            self.next()?;
            if self.peek()? != Some(quote) {
                return Ok(Token::Name(self.decode(name)));
            }
            self.next()?;
            name.push(quote);
        }
    }

    /// Skips the body of a function in PostgreSQL, which ends with the same tag.
    fn dollars(&mut self) -> Result<()> {
        let mut tag = vec![b'$'];
        while let Some(byte) = self.peek()?.filter(|byte| is_of_word(*byte)) {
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
            last.push(byte.ok_or_else(|| Problem::cut("within a function"))?);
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
        while let Some(byte) = self.peek()?.filter(|byte| is_of_word(*byte)) {
            word.push(byte);
            self.next()?;
        }
        Ok(Token::Word(self.decode(word)))
    }
}

fn is_of_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'.' | b'+' | b'-' | b'@' | 0x80..)
}

/// What a letter after a backslash stands for.
fn escape(letter: u8) -> u8 {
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
