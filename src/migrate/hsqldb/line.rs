//! Parses one line of an HSQLDB script or log, which is one statement.
//!
//! Strings are ASCII: other characters and line breaks are escaped as `\u` with a UTF-16 code unit.
//! All other backslashes are literal.

use crate::problem::{DumpError, Result};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Value {
    Null,
    Text(String),
    /// Anything that is not in quotes.
    Number(String),
}

impl Value {
    pub(crate) fn into_text(self) -> Option<String> {
        match self {
            Self::Null => None,
            Self::Text(text) | Self::Number(text) => Some(text),
        }
    }
}

/// The prefixes of table definitions, and whether the table's rows are in another file.
const CREATE_PREFIXES: [(&str, bool); 3] = [
    ("CREATE TABLE ", false),
    ("CREATE MEMORY TABLE ", false),
    ("CREATE CACHED TABLE ", true),
];

/// A parsed statement. Names are in lowercase.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Line {
    /// A table and its columns, each with whether it is a LOB.
    Create(String, Vec<(String, bool)>),
    /// A table whose rows are in another file.
    Cached(String),
    Insert(String, Vec<Value>),
    /// The row in which these columns have these values.
    Delete(String, Vec<(String, Value)>),
    Commit,
    /// The size of a LOB block in KiB.
    Scale(u64),
}

impl Line {
    /// Returns `None` for statements that are irrelevant to the import.
    pub(crate) fn parse(text: &str) -> Result<Option<Self>> {
        // Skip the comment that identifies the session.
        let text = match text.strip_prefix("/*") {
            Some(rest) => rest.split_once("*/").map_or("", |(_, text)| text),
            None => text,
        };
        let text = text.trim();

        if text == "COMMIT" {
            return Ok(Some(Self::Commit));
        }
        if let Some(scale) = text.strip_prefix("SET FILES LOB SCALE ") {
            return Ok(scale.trim().parse().ok().map(Self::Scale));
        }
        if let Some(rest) = text.strip_prefix("INSERT INTO ") {
            let (table, values) = rest.split_once(" VALUES(").ok_or_else(damaged)?;
            let values = values.strip_suffix(')').ok_or_else(damaged)?;
            return Ok(Some(Self::Insert(name(table), split(values)?)));
        }
        if let Some(rest) = text.strip_prefix("DELETE FROM ") {
            let (table, predicates) = rest.split_once(" WHERE ").ok_or_else(damaged)?;
            return Ok(Some(Self::Delete(name(table), conditions(predicates)?)));
        }
        Self::parse_create(text)
    }

    /// Parses a table definition. `None` for any other statement.
    fn parse_create(text: &str) -> Result<Option<Self>> {
        // The log has the statement as the client wrote it, in any letter case.
        let created = CREATE_PREFIXES.iter().find_map(|(start, is_cached)| {
            let (found, rest) = text.split_at_checked(start.len())?;
            found
                .eq_ignore_ascii_case(start)
                .then_some((rest, *is_cached))
        });
        let Some((rest, is_cached)) = created else {
            return Ok(None);
        };

        let (table, body) = rest.split_once('(').ok_or_else(damaged)?;
        if is_cached {
            return Ok(Some(Self::Cached(name(table))));
        }
        Ok(Some(Self::Create(name(table), columns(body))))
    }
}

fn damaged() -> DumpError {
    DumpError::new(
        "the embedded database is damaged or cut off: copy its whole folder after Openfire has stopped",
    )
}

/// The name of a table without its schema.
fn name(text: &str) -> String {
    let name = text.trim().rsplit('.').next().unwrap_or_default();
    name.trim_matches('"').to_lowercase()
}

/// Splits the body of `CREATE TABLE` into the definitions of its columns and constraints.
fn definitions(body: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    let mut depth = 0_i32;
    let mut start = 0;
    for (at, c) in body.char_indices() {
        match c {
            '(' => depth += 1,
            ')' if depth == 0 => {
                parts.push(&body[start..at]);
                break;
            }
            ')' => depth -= 1,
            ',' if depth == 0 => {
                parts.push(&body[start..at]);
                start = at + 1;
            }
            _ => {}
        }
    }
    parts
}

/// The name of each column, and whether it is a LOB.
fn columns(body: &str) -> Vec<(String, bool)> {
    let column = |part: &str| {
        let mut words = part.split_whitespace();
        let first = words.next()?;
        let constraints = ["CONSTRAINT", "PRIMARY", "FOREIGN", "UNIQUE", "CHECK"];
        let is_constraint = constraints
            .iter()
            .any(|rule| first.eq_ignore_ascii_case(rule));
        let kind = words.next().unwrap_or_default().to_uppercase();
        let is_lob = kind.contains("LOB");
        (!is_constraint).then(|| (first.trim_matches('"').to_lowercase(), is_lob))
    };
    definitions(body).into_iter().filter_map(column).collect()
}

/// Parses a value at the start of the text, and returns the rest.
fn value(text: &str) -> Result<(Value, &str)> {
    let Some(quoted) = text.strip_prefix('\'') else {
        let end = text.find([',', ' ']).unwrap_or(text.len());
        let (word, rest) = text.split_at(end);
        let value = match word {
            "NULL" => Value::Null,
            word => Value::Number(word.to_owned()),
        };
        return Ok((value, rest));
    };

    // A quote inside a string is doubled.
    let mut from = 0;
    loop {
        let end = quoted[from..].find('\'').ok_or_else(damaged)? + from;
        if !quoted[end + 1..].starts_with('\'') {
            let text = unescape(&quoted[..end].replace("''", "'"));
            return Ok((Value::Text(text), &quoted[end + 1..]));
        }
        from = end + 2;
    }
}

fn split(mut text: &str) -> Result<Vec<Value>> {
    let mut values = Vec::new();
    loop {
        let (found, rest) = value(text)?;
        values.push(found);
        match rest.strip_prefix(',') {
            Some(more) => text = more,
            None if rest.is_empty() => return Ok(values),
            None => return Err(damaged()),
        }
    }
}

fn conditions(mut text: &str) -> Result<Vec<(String, Value)>> {
    let mut predicates = Vec::new();
    loop {
        let end = text.find(['=', ' ']).ok_or_else(damaged)?;
        let column = text[..end].trim_matches('"').to_lowercase();
        let (found, rest) = match text[end..].strip_prefix('=') {
            Some(rest) => value(rest)?,
            None => {
                let rest = text[end..].strip_prefix(" IS NULL").ok_or_else(damaged)?;
                (Value::Null, rest)
            }
        };
        predicates.push((column, found));
        match rest.strip_prefix(" AND ") {
            Some(more) => text = more,
            None => return Ok(predicates),
        }
    }
}

/// Decodes `\u` escapes.
fn unescape(text: &str) -> String {
    if !text.contains("\\u") {
        return text.to_owned();
    }
    let mut units: Vec<u16> = Vec::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find("\\u") {
        units.extend(rest[..at].encode_utf16());
        let digits = rest.get(at + 2..at + 6);
        match digits.and_then(|digits| u16::from_str_radix(digits, 16).ok()) {
            Some(unit) => {
                units.push(unit);
                rest = &rest[at + 6..];
            }
            None => {
                units.extend("\\u".encode_utf16());
                rest = &rest[at + 2..];
            }
        }
    }
    units.extend(rest.encode_utf16());
    String::from_utf16_lossy(&units)
}
