//! SQL dumps of PostgreSQL, MySQL, SQL Server and Oracle, read in one pass.
//!
//! The dialects differ in their string literals, and in `COPY`, which only PostgreSQL has.
//! Statements that do not concern Openfire's tables are skipped, but anything that may be one of
//! their rows is an error rather than skipped.

mod charset;
mod collation;
mod copy;
mod dialect;
mod scanner;
mod script;
#[cfg(test)]
pub(crate) mod tests;

use std::collections::{HashMap, HashSet};
use std::io::Read;
use std::rc::Rc;

pub(crate) use collation::Collation;
pub(crate) use dialect::Dialect;
use scanner::{Scanner, Token};

use super::problem::{DumpError, Result};
use super::row::{Columns, Row};

/// Receives the rows, with their table name in lower case.
pub(crate) trait Sink {
    /// Whether the rows of this table are wanted.
    fn wants(&self, table: &str) -> bool;

    /// # Errors
    /// The row shows that the dump cannot be imported.
    fn row(&mut self, table: &str, row: Row) -> Result<()>;
}

/// What a dump declares about itself.
#[derive(Debug, Default)]
pub(crate) struct DumpInfo {
    /// The tables that it defines. Some dumps define none.
    pub tables: HashSet<String>,
    /// The dump's character set, if it cannot represent all characters of the tables. Those were
    /// replaced with question marks.
    pub lossy_charset: Option<String>,
    pub group_collation: Collation,
}

/// The table that identifies an Openfire database.
const MARKER_TABLE: &str = "ofuser";
/// What can come between `CREATE` and `TABLE`.
const TABLE_MODIFIERS: [&str; 4] = ["temporary", "unlogged", "global", "local"];
/// Keywords that start a constraint or an index, rather than a column, in `CREATE TABLE`.
const NON_COLUMN_KEYWORDS: [&str; 9] = [
    "constraint",
    "primary",
    "key",
    "unique",
    "foreign",
    "index",
    "fulltext",
    "check",
    "exclude",
];

/// What can follow the last row of `INSERT`, as in `ON CONFLICT DO NOTHING`.
const AFTER_ROWS: [&str; 3] = ["on", "as", "returning"];

struct Dump<'s, R, S> {
    scanner: Scanner<R>,
    sink: &'s mut S,
    columns: HashMap<String, Columns>,
    /// The database that the statements are about, if the dump names any.
    database: String,
    /// The database and schema that contain Openfire's tables.
    location: Option<String>,
    /// The character sets of the tables.
    charsets: HashSet<String>,
    /// The collation of `ofGroup.groupName`, or else of its table.
    group_collation: Option<String>,
}

/// Reads a dump. `is_mysql` says whether a backslash in a string is an escape.
///
/// # Errors
/// The dump is truncated or damaged, or has the tables of several servers.
pub(crate) fn read<S: Sink>(input: impl Read, is_mysql: bool, sink: &mut S) -> Result<DumpInfo> {
    let mut dump = Dump {
        scanner: Scanner::new(input, is_mysql)?,
        sink,
        columns: HashMap::new(),
        database: String::new(),
        location: None,
        charsets: HashSet::new(),
        group_collation: None,
    };
    while dump.statement()? {}

    // A truncated file has the dump tool's opening comment, but not its closing one.
    let comments = dump.scanner.markers;
    if comments.begun > comments.complete {
        return Err(DumpError::truncated("before its last line"));
    }
    dump.scanner.charset.verify()?;

    Ok(DumpInfo {
        lossy_charset: match is_mysql {
            true => dump.scanner.charset.narrow(&dump.charsets),
            false => None,
        },
        group_collation: Collation::new(dump.scanner.dialect, dump.group_collation.as_deref()),
        tables: dump.columns.into_keys().collect(),
    })
}

impl<R: Read, S: Sink> Dump<'_, R, S> {
    /// Reads a statement. False at the end of the dump.
    fn statement(&mut self) -> Result<bool> {
        self.scanner.keep_strings = true;
        let Some(first) = self.scanner.token()? else {
            return Ok(false);
        };

        match &first {
            Token::Sign(b';') => {}
            Token::Sign(b'\\') => self.psql_command()?,
            word if self.is_client_command(word) => {
                self.scanner.line(&mut Vec::new())?;
            }
            word if word.is("delimiter") => self.skip_procedures()?,
            word if word.is("create") => self.create()?,
            word if word.is("insert") || word.is("replace") => self.insert()?,
            word if word.is("copy") => self.copy()?,
            word if word.is("use") => {
                self.database = self.name()?;
                self.skip()?;
            }
            word if word.is("set") => self.set()?,
            word if word.is("alter") => self.skip()?,
            // With `2>&1` or `docker exec -t` the dump has lines such as "pg_dump: reading schemas".
            Token::Word(_) if self.scanner.peek()? == Some(b':') => {
                self.scanner.line(&mut Vec::new())?;
            }
            Token::Sign(b'(' | b',') => return Err(stray_rows()),
            _ => self.skip_unknown()?,
        }
        Ok(true)
    }

    fn token(&mut self) -> Result<Token> {
        let token = self.scanner.token()?;
        token.ok_or_else(|| DumpError::truncated("within a statement"))
    }

    /// A semicolon always ends a statement, so that it ends at the same place whether it is read or
    /// skipped.
    fn token_in_parentheses(&mut self) -> Result<Token> {
        match self.token()? {
            Token::Sign(b';') => Err(DumpError::damaged("a parenthesis is not closed")),
            token => Ok(token),
        }
    }

    /// Skips the rest of a statement. The last statement needs its semicolon too: only comments may
    /// be missing after it.
    fn skip(&mut self) -> Result<()> {
        self.scanner.keep_strings = false;
        while self.token()? != Token::Sign(b';') {}
        Ok(())
    }

    /// Skips an unrecognized statement, which must not contain rows.
    fn skip_unknown(&mut self) -> Result<()> {
        self.scanner.keep_strings = false;
        loop {
            match self.token()? {
                Token::Sign(b';') => return Ok(()),
                Token::Sign(b'\\') => return self.psql_command(),
                word if word.is("values") || word.is("stdin") => return Err(stray_rows()),
                _ => {}
            }
        }
    }

    /// Reads a `psql` meta-command, which ends with its line.
    fn psql_command(&mut self) -> Result<()> {
        let mut line = Vec::new();
        self.scanner.line(&mut line)?;
        // The end marker of `COPY` data, or a null within it.
        if matches!(line.first(), Some(b'.' | b'N')) {
            return Err(stray_rows());
        }
        let line = String::from_utf8_lossy(&line);
        if let Some(database) = line.strip_prefix("connect ") {
            let name = database.split_whitespace().next_back();
            self.database = name.unwrap_or_default().trim_matches('"').to_owned();
        }
        Ok(())
    }

    /// Skips MySQL stored procedures, whose bodies contain semicolons.
    fn skip_procedures(&mut self) -> Result<()> {
        let mut line = Vec::new();
        let mut is_over = false;
        while !is_over && self.scanner.line(&mut line)?.is_some() {
            let text = String::from_utf8_lossy(&line).trim().to_lowercase();
            is_over = text == ";" || text == "delimiter ;";
        }
        Ok(())
    }

    fn set(&mut self) -> Result<()> {
        let what = self.token()?;
        let mut values = Vec::new();
        if what != Token::Sign(b';') {
            loop {
                match self.token()? {
                    Token::Sign(b';') => break,
                    word if word.is("to") => {}
                    Token::Text(value) | Token::Word(value) | Token::Name(value) => {
                        values.push(value)
                    }
                    _ => {}
                }
            }
        }

        let value = values.first().map(String::as_str).unwrap_or_default();
        if what.is("client_encoding") || what.is("names") {
            self.scanner.charset.declare(value)?;
        } else if what.is("standard_conforming_strings") {
            self.scanner.has_escapes = value.eq_ignore_ascii_case("off");
        }
        Ok(())
    }

    /// Reads a name that may be qualified with a database or schema.
    fn name(&mut self) -> Result<String> {
        let mut name = self.token()?.name().unwrap_or_default();
        loop {
            if self.scanner.peek()? == Some(b'.') {
                self.scanner.next()?;
                name.push('.');
            }
            // A dot before a quoted name is scanned as part of the preceding word.
            let more = match name.ends_with('.') {
                true => self.token()?.name(),
                false => None,
            };
            match more {
                Some(more) => name.push_str(&more),
                None => return Ok(name),
            }
        }
    }

    /// Strips the schema from a table name. Fails if the dump contains a second Openfire database.
    fn table(&mut self, name: &str) -> Result<String> {
        let (schema, table) = name.rsplit_once('.').unwrap_or(("", name));
        if table != MARKER_TABLE {
            return Ok(table.to_owned());
        }

        let here = match (self.database.as_str(), schema) {
            (database, "" | "public") => database.to_owned(),
            ("", schema) => schema.to_owned(),
            (database, schema) => format!("{database}.{schema}"),
        };
        let location = self.location.get_or_insert_with(|| here.clone());
        if *location == here {
            return Ok(table.to_owned());
        }
        Err(DumpError::new(format!(
            "the dump has several databases with tables of Openfire, such as {location} and {here}: make a dump of one of them"
        )))
    }

    fn create(&mut self) -> Result<()> {
        let mut token = self.token()?;
        while TABLE_MODIFIERS.iter().any(|word| token.is(word)) {
            token = self.token()?;
        }
        if !token.is("table") {
            return match token {
                Token::Sign(b';') => Ok(()),
                _ if self.scanner.dialect.is_script() => self.skip_object(token),
                _ => self.skip(),
            };
        }

        let mut name = self.name()?;
        if name == "if" {
            self.token()?; // not
            self.token()?; // exists
            name = self.name()?;
        }
        let table = self.table(&name)?;

        let columns = self.table_definition(&table)?;
        self.columns.insert(table, columns);
        Ok(())
    }

    /// Reads the rest of `CREATE TABLE`, and returns the columns. It also records the character set of
    /// the table, and the collation of group names.
    fn table_definition(&mut self, table: &str) -> Result<Columns> {
        let mut columns = Vec::<String>::new();
        let mut depth = 0;
        let mut expects_column = false;
        let mut expects_charset = false;
        let mut expects_collation = false;
        loop {
            match self.token()? {
                Token::Sign(b';') => return Ok(Rc::from(columns)),
                Token::Sign(b'=') => {}
                Token::Word(name) if expects_charset => {
                    expects_charset = false;
                    if table.starts_with("of") {
                        self.charsets.insert(name.to_lowercase());
                    }
                }
                Token::Word(name) | Token::Name(name) | Token::Text(name) if expects_collation => {
                    expects_collation = false;
                    self.group_collation.get_or_insert(name.to_lowercase());
                }
                word if table == "ofgroup" && word.is("collate") => {
                    expects_collation =
                        depth == 0 || columns.last().is_some_and(|last| last == "groupname");
                }
                word if depth == 0 && word.is("charset") => expects_charset = true,
                Token::Sign(b'(') => {
                    depth += 1;
                    // Later parentheses hold storage options.
                    expects_column = depth == 1 && columns.is_empty();
                }
                Token::Sign(b')') => depth -= 1,
                Token::Sign(b',') => expects_column = depth == 1,
                // A quoted name is a column, even if it spells a keyword.
                Token::Name(name) if expects_column => {
                    columns.push(name.to_lowercase());
                    expects_column = false;
                }
                Token::Word(word) if expects_column => {
                    let word = word.to_lowercase();
                    if !NON_COLUMN_KEYWORDS.contains(&word.as_str()) {
                        columns.push(word);
                    }
                    expects_column = false;
                }
                _ => expects_column = false,
            }
        }
    }

    /// Reads a column list, after its opening parenthesis.
    fn column_list(&mut self) -> Result<Columns> {
        let mut columns = Vec::new();
        loop {
            match self.token_in_parentheses()? {
                Token::Sign(b')') => return Ok(Rc::from(columns)),
                token => columns.extend(token.name()),
            }
        }
    }

    fn insert(&mut self) -> Result<()> {
        let mut name = self.name()?;
        while ["into", "ignore", "low_priority", "delayed", "high_priority"].contains(&&*name) {
            name = self.name()?;
        }
        let table = self.table(&name)?;
        let is_wanted = self.sink.wants(&table);

        // A column list in the statement overrides the definition of the table.
        let mut columns = self.columns.get(&table).cloned();
        loop {
            match self.token()? {
                Token::Sign(b'(') => columns = Some(self.column_list()?),
                Token::Sign(b';') => return Ok(()),
                token if token.is("values") || token.is("value") => break,
                token if token.is("select") => return self.skip(),
                _ => {}
            }
        }
        if !is_wanted {
            return self.skip();
        }

        let columns = columns.ok_or_else(|| {
            let option = match self.scanner.has_escapes {
                true => "without --no-create-info, or with --complete-insert",
                false => "without --data-only, or with --column-inserts",
            };
            DumpError::new(format!(
                "the dump does not say which columns {table} has: make it again {option}"
            ))
        })?;
        if self.scanner.dialect == Dialect::Oracle {
            self.check_large_columns(&table, &columns)?;
        }
        self.rows(&table, &columns)
    }

    /// Reads the rows after `VALUES`, and passes them to the sink.
    fn rows(&mut self, table: &str, columns: &Columns) -> Result<()> {
        loop {
            match self.token()? {
                Token::Sign(b'(') => {
                    let values = match self.scanner.dialect.is_script() {
                        true => self.expressions(0)?,
                        false => self.values()?,
                    };
                    check_value_count(table, columns, values.len())?;
                    let columns = Rc::clone(columns);
                    self.sink.row(table, Row { columns, values })?;
                }
                Token::Sign(b';') => return Ok(()),
                Token::Sign(b',') => {}
                word if AFTER_ROWS.iter().any(|known| word.is(known)) => return self.skip(),
                _ => {
                    let reason = format!("unexpected text between the rows of {table}");
                    return Err(DumpError::damaged(&reason));
                }
            }
        }
    }

    /// Reads the values of a row, after its opening parenthesis.
    fn values(&mut self) -> Result<Vec<Option<String>>> {
        let mut values = Vec::new();
        let mut value = None;
        // A word before a string gives its notation, and one after it gives its type.
        let mut word = None;
        let mut depth = 0;
        loop {
            match self.token_in_parentheses()? {
                Token::Sign(b')') if depth == 0 => {
                    let unquoted = self.unquoted(word)?;
                    values.push(value.or(unquoted));
                    return Ok(values);
                }
                Token::Sign(b',') if depth == 0 => {
                    let unquoted = self.unquoted(word.take())?;
                    values.push(value.take().or(unquoted));
                }
                Token::Sign(b'(') => depth += 1,
                Token::Sign(b')') => depth -= 1,
                Token::Text(text) if value.is_none() => {
                    let is_hex = matches!(word.as_deref(), Some("x" | "X"));
                    value = Some(if is_hex { self.hex(&text)? } else { text });
                }
                Token::Sign(b'|') => {
                    return Err(DumpError::new(
                        "the dump joins values with ||, which is only supported in scripts of Oracle: create it with pg_dump or mysqldump",
                    ));
                }
                // Such as `_binary`: the character set of what follows.
                Token::Word(found) if found.starts_with('_') => {}
                Token::Word(found) if word.is_none() => word = Some(found),
                _ => {}
            }
        }
    }

    /// Decodes a value without quotes, such as a number, `NULL` or `0x…`.
    fn unquoted(&self, word: Option<String>) -> Result<Option<String>> {
        let word = word.filter(|word| !word.eq_ignore_ascii_case("null"));
        match word.as_deref().and_then(|word| word.strip_prefix("0x")) {
            Some(hex) => self.hex(hex).map(Some),
            None => Ok(word),
        }
    }

    fn hex(&self, text: &str) -> Result<String> {
        let bytes = data_encoding::HEXLOWER_PERMISSIVE.decode(text.as_bytes());
        self.scanner.charset.decode(bytes.unwrap_or_default())
    }
}

/// # Errors
/// The number of values differs from the number of columns.
fn check_value_count(table: &str, columns: &Columns, values: usize) -> Result<()> {
    if columns.len() == values {
        return Ok(());
    }
    let columns = columns.len();
    Err(DumpError::damaged(&format!(
        "a row of {table} has {values} values for {columns} columns"
    )))
}

fn stray_rows() -> DumpError {
    DumpError::damaged("there are rows that belong to no table")
}
