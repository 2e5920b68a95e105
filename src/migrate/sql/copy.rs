//! PostgreSQL's `COPY` format: one row per line, with tab-separated values.

use std::io::Read;
use std::rc::Rc;

use super::scanner::Token;
use super::{Dump, Sink, check_value_count};
use crate::problem::{DumpError, Result};
use crate::row::{Columns, Row};

/// The end-of-data marker.
const END: &[u8] = b"\\.";
const NULL: &[u8] = b"\\N";

impl<R: Read, S: Sink> Dump<'_, R, S> {
    pub(super) fn copy(&mut self) -> Result<()> {
        let name = self.name()?;
        let table = self.table(&name)?;

        let mut columns = self.columns.get(&table).cloned();
        let mut is_from_stdin = false;
        loop {
            match self.token()? {
                Token::Sign(b'(') if !is_from_stdin => columns = Some(self.column_list()?),
                Token::Sign(b';') => break,
                token => is_from_stdin |= token.is("stdin"),
            }
        }
        if !is_from_stdin {
            return Ok(());
        }

        let columns = columns.filter(|_| self.sink.wants(&table));
        self.copy_data(&table, columns.as_ref())
    }

    /// Reads the lines up to the end marker. Without `columns`, they are skipped.
    fn copy_data(&mut self, table: &str, columns: Option<&Columns>) -> Result<()> {
        let mut line = Vec::new();
        self.scanner.line(&mut line)?; // the rest of the statement's line

        loop {
            if self.scanner.line(&mut line)?.is_none() {
                return Err(DumpError::truncated(&format!("within the table {table}")));
            }
            if line == END {
                return Ok(());
            }
            let Some(columns) = columns else {
                continue;
            };

            let values = line.split(|byte| *byte == b'\t');
            let values = values.map(|value| self.value(value));
            let values = values.collect::<Result<Vec<_>>>()?;
            if values.len() < columns.len() && self.scanner.peek()?.is_none() {
                return Err(DumpError::truncated(&format!("within the table {table}")));
            }
            check_value_count(table, columns, values.len())?;
            let columns = Rc::clone(columns);
            self.sink.row(table, Row { columns, values })?;
        }
    }

    /// Decodes before it unescapes: in Shift JIS or GBK a character can end with a backslash byte.
    fn value(&self, raw: &[u8]) -> Result<Option<String>> {
        if raw == NULL {
            return Ok(None);
        }
        let escaped = self.scanner.charset.decode(raw.to_vec())?;
        if !escaped.contains('\\') {
            return Ok(Some(escaped));
        }

        let mut text = String::with_capacity(escaped.len());
        let mut characters = escaped.chars();
        while let Some(character) = characters.next() {
            if character != '\\' {
                text.push(character);
                continue;
            }
            text.push(match characters.next().unwrap_or(character) {
                'b' => '\u{8}',
                'f' => '\u{c}',
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                'v' => '\u{b}',
                other => other,
            });
        }
        Ok(Some(text))
    }
}
