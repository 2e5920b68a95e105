//! The character set that a dump declares, and the decoding of its strings.

use std::cell::Cell;
use std::collections::HashSet;

use encoding_rs::{BIG5, Encoding, GB18030, GBK, SHIFT_JIS, UTF_8, WINDOWS_1252};

use super::Dialect;
use crate::problem::{DumpError, Result};

/// This many non-ASCII bytes of a legacy encoding are not valid UTF-8 by accident.
const UTF8_EVIDENCE: usize = 32;

pub(crate) struct Charset {
    dialect: Dialect,
    /// The declared name in lower case, without `-` and `_`. Empty if the dump declares none.
    name: String,
    encoding: &'static Encoding,
    /// Whether any string was not valid UTF-8.
    has_legacy_text: Cell<bool>,
    /// Non-ASCII bytes that were decoded with a legacy encoding although they are valid UTF-8.
    utf8_bytes: Cell<usize>,
}

impl Charset {
    pub(crate) fn new(dialect: Dialect) -> Self {
        Self {
            dialect,
            name: String::new(),
            encoding: UTF_8,
            has_legacy_text: Cell::new(false),
            utf8_bytes: Cell::new(0),
        }
    }

    /// Applies `SET client_encoding` or `SET NAMES`.
    ///
    /// # Errors
    /// The encoding is not supported.
    pub(crate) fn declare(&mut self, declared: &str) -> Result<()> {
        let name = declared.to_lowercase().replace(['-', '_'], "");
        self.encoding = lookup(&name).ok_or_else(|| {
            let advice = self.advice();
            DumpError::new(format!(
                "the dump's encoding {declared} is not supported: {advice}"
            ))
        })?;
        self.name = name;
        Ok(())
    }

    /// Whether this byte starts a character whose second byte can look like a backslash.
    pub(crate) fn is_lead_byte(&self, byte: u8) -> bool {
        match self.encoding == SHIFT_JIS {
            true => matches!(byte, 0x81..=0x9f | 0xe0..=0xfc),
            false => self.has_lead_bytes() && matches!(byte, 0x81..=0xfe),
        }
    }

    pub(crate) fn has_lead_bytes(&self) -> bool {
        [SHIFT_JIS, GBK, GB18030, BIG5].contains(&self.encoding)
    }

    /// # Errors
    /// The bytes are not valid in the dump's encoding.
    pub(crate) fn decode(&self, bytes: Vec<u8>) -> Result<String> {
        // Columns that are declared as Latin-1 often hold UTF-8.
        let prefers_utf8 = [UTF_8, WINDOWS_1252].contains(&self.encoding);
        let bytes = match String::from_utf8(bytes) {
            Ok(text) if prefers_utf8 || text.is_ascii() => return Ok(text),
            Ok(text) => {
                let count = text.bytes().filter(|byte| !byte.is_ascii()).count();
                self.utf8_bytes
                    .set(self.utf8_bytes.get().saturating_add(count));
                text.into_bytes()
            }
            // A BLOB, which only plugins store. No text has a NUL.
            Err(error) if error.as_bytes().contains(&0) => {
                return Ok(String::from_utf8_lossy(error.as_bytes()).into_owned());
            }
            Err(error) => {
                self.has_legacy_text.set(true);
                error.into_bytes()
            }
        };

        // Latin-1 is MySQL's default. `narrow` reports it unless the tables confirm it.
        let is_default = self.dialect == Dialect::MySql && self.name.is_empty();
        let encoding = if is_default {
            WINDOWS_1252
        } else {
            self.encoding
        };
        let text = encoding.decode_without_bom_handling_and_without_replacement(&bytes);
        text.map(std::borrow::Cow::into_owned).ok_or_else(|| {
            let name = encoding.name();
            let advice = self.advice();
            DumpError::new(format!(
                "the dump contains text that is not valid {name}: {advice}"
            ))
        })
    }

    /// Checks the declaration against all strings that were read.
    ///
    /// # Errors
    /// The file was converted to Unicode, but still declares its old encoding.
    pub(crate) fn verify(&self) -> Result<()> {
        if self.has_legacy_text.get() || self.utf8_bytes.get() < UTF8_EVIDENCE {
            return Ok(());
        }

        let name = self.encoding.name();
        let advice = self.advice();
        Err(DumpError::new(format!(
            "the dump declares the encoding {name}, but its text is Unicode: {advice}"
        )))
    }

    /// The character set of a MySQL dump, if it cannot represent all characters of tables with these
    /// character sets. `mysqldump` replaces such characters with question marks.
    pub(crate) fn narrow(&self, tables: &HashSet<String>) -> Option<String> {
        let charset = match self.name.as_str() {
            "" if self.has_legacy_text.get() => "latin1",
            "" | "utf8mb4" | "binary" => return None,
            other => other,
        };
        let is_wide = match charset {
            "utf8" | "utf8mb3" => tables.contains("utf8mb4"),
            other => tables.is_empty() || tables.iter().any(|table| table != other),
        };
        is_wide.then(|| charset.to_owned())
    }

    fn advice(&self) -> &'static str {
        match self.dialect {
            Dialect::Postgres if self.name == "sqlascii" => {
                "a database in SQL_ASCII does not know its encoding, so name the one that its clients used, as in pg_dump --encoding=WIN1252"
            }
            Dialect::Postgres => "create it again with pg_dump --encoding=UTF8 --file openfire.sql",
            Dialect::MySql => {
                "create it again with mysqldump --default-character-set=utf8mb4 --result-file openfire.sql"
            }
            Dialect::SqlServer => "generate the script again and save it as Unicode text",
            Dialect::Oracle => "export it again with the encoding UTF-8",
        }
    }
}

/// Maps a normalized encoding name of PostgreSQL or MySQL to its decoder.
fn lookup(name: &str) -> Option<&'static Encoding> {
    let label = match name {
        // The last three say nothing about the bytes, so only UTF-8 is accepted.
        "" | "utf8" | "utf8mb3" | "utf8mb4" | "unicode" | "ascii" | "sqlascii" | "binary" => {
            "utf-8"
        }
        "latin1" | "latin2" | "latin3" | "latin4" | "latin5" | "latin6" | "greek" | "hebrew"
        | "gbk" | "gb2312" | "gb18030" | "big5" | "sjis" | "cp866" => name,
        "latin7" => "iso-8859-13",
        "latin8" => "iso-8859-14",
        "latin9" => "iso-8859-15",
        "latin10" => "iso-8859-16",
        "win" => "windows-1251",
        "win866" | "alt" => "ibm866",
        "tis620" => "windows-874",
        "koi8" | "koi8r" => "koi8-r",
        "koi8u" => "koi8-u",
        "macroman" => "macintosh",
        "euccn" => "gbk",
        "euckr" | "uhc" => "euc-kr",
        "eucjp" | "ujis" | "eucjpms" => "euc-jp",
        "cp932" => "shift_jis",
        _ => {
            let page = name.strip_prefix("win").or_else(|| name.strip_prefix("cp"));
            let label = match page {
                Some(page) => format!("windows-{page}"),
                None => format!("iso-8859-{}", name.strip_prefix("iso8859")?),
            };
            return Encoding::for_label(label.as_bytes());
        }
    };
    Encoding::for_label(label.as_bytes())
}
