//! Scripts of SQL Server and Oracle: client commands, stored procedures, and values that are
//! expressions, such as `N'a' + CHAR(10)` or `TO_CLOB('a') || TO_CLOB('b')`.

use std::io::Read;

use super::scanner::{TEXT_MAX, Token};
use super::{Dialect, Dump, Sink};
use crate::problem::{DumpError, Result};
use crate::row::Columns;

/// How deeply function calls can be nested in a value.
const MAX_DEPTH: usize = 16;
/// SQL*Plus commands, which end with their line.
const CLIENT_COMMANDS: [&str; 8] = [
    "rem", "remark", "prompt", "set", "spool", "whenever", "exit", "quit",
];
/// Objects whose body contains statements of its own.
const ROUTINES: [&str; 5] = ["procedure", "proc", "function", "trigger", "package"];
/// Openfire's CLOB and LONG columns, which some tools leave out of an export from Oracle.
const LARGE_COLUMNS: [&str; 6] = ["vcard", "stanza", "privatedata", "list", "body", "payload"];

impl<R: Read, S: Sink> Dump<'_, R, S> {
    pub(super) fn is_client_command(&self, word: &Token) -> bool {
        self.scanner.dialect == Dialect::Oracle && CLIENT_COMMANDS.iter().any(|name| word.is(name))
    }

    /// Skips a `CREATE` statement for anything but a table. `token` is the word after `CREATE`.
    pub(super) fn skip_object(&mut self, mut token: Token) -> Result<()> {
        let modifiers = ["or", "replace", "alter", "editionable", "noneditionable"];
        while modifiers.iter().any(|word| token.is(word)) {
            token = self.token()?;
        }
        self.skip()?;
        if ROUTINES.iter().any(|word| token.is(word)) {
            while !self.scanner.is_batch_end {
                self.skip()?;
            }
        }
        Ok(())
    }

    /// # Errors
    /// The `INSERT` statements lack a column with user data that the table has.
    pub(super) fn check_large_columns(&self, table: &str, inserted: &Columns) -> Result<()> {
        let defined = self
            .columns
            .get(table)
            .map_or(&[][..], |columns| &columns[..]);
        let is_missing = |column: &&String| {
            LARGE_COLUMNS.contains(&column.as_str()) && !inserted.contains(column)
        };
        match defined.iter().find(is_missing) {
            None => Ok(()),
            Some(column) => Err(DumpError::new(format!(
                "the script has no values for the column {table}.{column}: export it with a tool that writes CLOB and LONG columns"
            ))),
        }
    }

    /// Evaluates a comma-separated list whose opening parenthesis has been read.
    pub(super) fn expressions(&mut self, depth: usize) -> Result<Vec<Option<String>>> {
        if depth > MAX_DEPTH {
            return Err(DumpError::damaged("a value is nested too deeply"));
        }

        let mut values = Vec::new();
        let mut value = None::<String>;
        loop {
            let term = match self.token()? {
                Token::Sign(b')') => {
                    values.push(value);
                    return Ok(values);
                }
                Token::Sign(b',') => {
                    values.push(value.take());
                    continue;
                }
                Token::Sign(b'+' | b'|') => continue,
                Token::Sign(b'(') => self.call("", depth)?,
                Token::Text(text) => Some(text),
                word if word.is("null") => None,
                word if depth > 0 && word.is("as") => {
                    self.skip_type()?;
                    values.push(value);
                    return Ok(values);
                }
                Token::Word(name) if self.scanner.take_parenthesis()? => self.call(&name, depth)?,
                Token::Word(number) => Some(number),
                Token::Sign(_) | Token::Name(_) => {
                    return Err(DumpError::damaged(
                        "a row contains something that is not a value",
                    ));
                }
            };

            // The terms of one value are concatenated, whichever operator is between them.
            match (&mut value, term) {
                (Some(text), Some(term)) if text.len() + term.len() > TEXT_MAX => {
                    return Err(DumpError::new("the dump has a text of more than 256 MiB"));
                }
                (Some(text), Some(term)) => text.push_str(&term),
                (None, term) => value = term,
                (Some(_), None) => {}
            }
        }
    }

    /// Evaluates a function call whose opening parenthesis has been read.
    fn call(&mut self, name: &str, depth: usize) -> Result<Option<String>> {
        let argument = self.expressions(depth + 1)?.into_iter().next().flatten();
        let unsupported = || {
            DumpError::new(format!(
                "the script computes a value with {name}(), which cannot be evaluated: export plain values in Unicode"
            ))
        };
        match name.to_lowercase().as_str() {
            "" | "cast" | "to_clob" | "to_nclob" | "to_date" | "to_timestamp" | "hextoraw"
            | "empty_clob" | "empty_blob" => Ok(argument),
            // Other codes depend on the character set of the database.
            "char" | "nchar" | "chr" => {
                let code = argument.and_then(|code| code.parse::<u8>().ok());
                let code = code.filter(u8::is_ascii).ok_or_else(unsupported)?;
                Ok(Some(char::from(code).to_string()))
            }
            _ => Err(unsupported()),
        }
    }

    /// Skips the type in `CAST(… AS type)` and the closing parenthesis.
    fn skip_type(&mut self) -> Result<()> {
        let mut depth = 1_usize;
        while depth > 0 {
            match self.token_in_parentheses()? {
                Token::Sign(b'(') => depth += 1,
                Token::Sign(b')') => depth -= 1,
                _ => {}
            }
        }
        Ok(())
    }
}
