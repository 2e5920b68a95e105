//! Parses CSV user lists, as exported by spreadsheets and HR systems.
//!
//! The encoding, the separator, and the order and names of the columns vary, so they are detected
//! and reported to the caller. A row that cannot be read unambiguously is an error.

mod columns;
mod passwords;
mod preview;
mod quotes;
mod row;
#[cfg(test)]
mod tests;
mod text;

use std::cmp::Reverse;

use columns::{Column, Columns};
use csv::{ReaderBuilder, StringRecord, Terminator};
use encoding_rs::Encoding;
use hearth_base::secrets::Secret;
use hearth_service::csv_import::CsvUser;
pub use passwords::GeneratedPasswords;
pub use preview::SampleRow;
use row::{Findings, clean};
pub use text::{SNIFF_BYTES, detect_utf16, encoding_for_label, to_utf8};

/// The cell separators that are detected.
const SEPARATORS: [u8; 4] = [b',', b';', b'\t', b'|'];
/// How many lines are searched for the header. Some files begin with a title.
const HEADER_SEARCH_LINES: usize = 20;
/// The maximum number of users in one file.
const MAX_USERS: usize = 1_000_000;

/// Why a file cannot be read as a user list. Each message says how to fix it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CsvError {
    #[error(
        "no column has usernames or email addresses: the first line must name the columns, such as username, name, email, groups"
    )]
    NoColumns,
    #[error(
        "line {0} is not UTF-8, but other lines are: save the file as UTF-8, or name its encoding (--encoding, encoding= in the API, or Encoding in the console)"
    )]
    MixedEncodings(u64),
    #[error(
        "line {0} is not valid {1}: name the file's encoding (--encoding, encoding= in the API, or Encoding in the console)"
    )]
    InvalidText(u64, &'static str),
    #[error("the file is UTF-8, but was declared as {0}: leave out the encoding or charset")]
    DeclaredLegacy(&'static str),
    #[error("this is a workbook or an archive, not CSV: save the sheet as \"CSV UTF-8\"")]
    Workbook,
    #[error(
        "line {0}: a quote is not closed in this line, so the following rows would become part of one cell"
    )]
    OpenQuote(u64),
    #[error(
        "line {0}: the column {1:?} contains a line break: remove it, or close the quote if that is the cause"
    )]
    LineBreak(u64, String),
    #[error("line {0} is another header with different columns: put each table in its own file")]
    SecondHeader(u64),
    #[error("line {0} is a Markdown code fence: remove the fences and any text around the list")]
    CodeFence(u64),
    #[error("line {0}: the column {1:?} must be true or false")]
    NotBoolean(u64, String),
    #[error(
        "line {0} has more cells than there are columns: a cell with a separator in it must be in quotes"
    )]
    TooLong(u64),
    #[error("the list has more than {MAX_USERS} users")]
    TooMany,
    #[error("{0}")]
    Broken(String),
}

/// A parsed user list, with the format that was detected.
#[derive(Clone, Debug)]
pub struct CsvUserList {
    pub users: Vec<CsvUser>,
    pub encoding: &'static str,
    pub separator: char,
    /// The headers of the columns that are used.
    pub columns: Vec<String>,
    pub ignored: Vec<String>,
    /// Guesses, and values that were not taken literally.
    pub warnings: Vec<String>,
    mapping: Vec<String>,
    header_line: u64,
}

impl CsvUserList {
    /// # Errors
    /// The file cannot be decoded, has no header, or has an ambiguous row.
    pub fn read(bytes: &[u8], encoding: Option<&'static Encoding>) -> Result<Self, CsvError> {
        let decoded = text::decode(bytes, encoding)?;
        let text = decoded.text.replace("\r\n", "\n").replace('\r', "\n");
        let (separator, header, columns) = detect_layout(&text).ok_or(CsvError::NoColumns)?;
        if let Some(line) = quotes::find_unclosed(&text, separator) {
            return Err(CsvError::OpenQuote(line));
        }

        let mut users = Vec::new();
        let mut header_line = None;
        let mut lines = LineCounter::new(&text);
        let mut findings = Findings::default();
        for record in records(&text, separator) {
            let record = record.map_err(|error| CsvError::Broken(error.to_string()))?;
            let line = lines.line_of(&record);

            // Reports repeat the header on each page.
            if record == header {
                header_line.get_or_insert(line);
                continue;
            }
            if is_other_header(&record, &columns) {
                return Err(CsvError::SecondHeader(line));
            }
            // Lines above the header are a title.
            if header_line.is_none() || record.iter().all(is_blank) {
                continue;
            }

            check_row(&record, line, separator, &columns)?;
            if users.len() == MAX_USERS {
                return Err(CsvError::TooMany);
            }
            users.push(row::parse_user(&columns, &record, line, &mut findings)?);
        }

        let encoding = decoded.encoding.name();
        let mut warnings = Vec::new();
        if decoded.is_guess {
            warnings.push(format!("the encoding {encoding} is a guess: if the sample rows look wrong, name the right one (--encoding, encoding= in the API, or Encoding in the console)"));
        }
        if !columns.has(Column::Username) || columns.has_principal_names() {
            let warning = "usernames are derived from the part of each address before the @";
            warnings.push(warning.to_owned());
        }
        warnings.extend(findings.warnings());

        Ok(Self {
            users,
            encoding,
            separator: separator.into(),
            columns: columns.names().map(str::to_owned).collect(),
            warnings,
            mapping: columns.mapping(),
            header_line: header_line.unwrap_or_default(),
            ignored: columns.ignored,
        })
    }

    /// Writes the users in canonical form for a request body, keeping their line numbers. The byte
    /// order mark overrides an `encoding` parameter that described the original file.
    pub fn write(users: &[CsvUser]) -> Vec<u8> {
        let header = "\u{feff}username,name,email,password,status,username derived from,groups\n";
        let mut out = header.to_owned();
        let mut line = 2;
        for user in users {
            while line < user.line {
                out.push('\n');
                line += 1;
            }

            let groups = user.groups.as_deref().map(row::join_groups);
            let cells = [
                Some(user.username.as_str()),
                user.name.as_deref(),
                user.email.as_deref(),
                user.password.as_ref().map(Secret::expose),
                Some(if user.is_inactive {
                    "inactive"
                } else {
                    "active"
                }),
                user.derived_from.as_deref(),
                groups.as_deref(),
            ];
            let row = cells.map(|cell| quoted(cell.unwrap_or_default())).join(",") + "\n";
            line += row.matches('\n').count() as u64;
            out.push_str(&row);
        }
        out.into_bytes()
    }
}

fn is_blank(cell: &str) -> bool {
    clean(cell).is_empty()
}

/// Rejects a record that is not one row of the table.
fn check_row(
    record: &StringRecord,
    line: u64,
    separator: u8,
    columns: &Columns,
) -> Result<(), CsvError> {
    if is_code_fence(record) {
        return Err(CsvError::CodeFence(line));
    }
    if quotes::spans_rows(record, separator.into(), columns.count) {
        return Err(CsvError::OpenQuote(line));
    }
    if !record.iter().skip(columns.count).all(is_blank) {
        return Err(CsvError::TooLong(line));
    }
    Ok(())
}

fn is_code_fence(record: &StringRecord) -> bool {
    let first = record.get(0).unwrap_or_default().trim();
    record.len() == 1 && (first.starts_with("```") || first.starts_with("~~~"))
}

fn quoted(cell: &str) -> String {
    format!("\"{}\"", cell.replace('"', "\"\""))
}

/// Whether a record is the header of another table, whose rows would be misread.
fn is_other_header(record: &StringRecord, columns: &Columns) -> bool {
    let key = columns.get(record, Column::Username);
    let key = key.or_else(|| columns.get(record, Column::Email));
    let is_header = |other: Columns| other.len() > 1 && other.len() > other.ignored.len();
    key.is_some_and(columns::is_header) && Columns::of(record).is_some_and(is_header)
}

/// Tracks line numbers. The CSV parser skips empty lines, and counts them as the start of the next
/// record.
struct LineCounter<'t> {
    text: &'t str,
    at: usize,
    line: u64,
}

impl<'t> LineCounter<'t> {
    fn new(text: &'t str) -> Self {
        Self {
            text,
            at: 0,
            line: 1,
        }
    }

    fn line_of(&mut self, record: &StringRecord) -> u64 {
        let begin = record.position().map_or(0, csv::Position::byte);
        let begin = usize::try_from(begin).unwrap_or(self.at);
        let rest = self.text.get(begin..).unwrap_or_default();
        let begin = begin + rest.len() - rest.trim_start_matches('\n').len();
        let between = self.text.get(self.at..begin).unwrap_or_default();
        self.line += between.matches('\n').count() as u64;
        self.at = begin;
        self.line
    }
}

fn records(text: &str, separator: u8) -> impl Iterator<Item = csv::Result<StringRecord>> {
    let reader = ReaderBuilder::new()
        .has_headers(false)
        .flexible(true)
        .delimiter(separator)
        .terminator(Terminator::CRLF)
        .from_reader(text.as_bytes());
    reader.into_records()
}

/// Finds the separator and the header: the line with the most known columns. A tie goes to a column
/// called `username`, then to the earlier line.
fn detect_layout(text: &str) -> Option<(u8, StringRecord, Columns)> {
    let best_line = |separator: u8| {
        let lines = records(text, separator)
            .take(HEADER_SEARCH_LINES)
            .filter_map(|line| {
                let line = line.ok()?;
                let columns = Columns::of(&line)?;
                Some((separator, line, columns))
            });
        lines.min_by_key(|(.., columns)| {
            Reverse((columns.len(), columns.username_header_is("username")))
        })
    };
    let found = SEPARATORS.into_iter().rev().filter_map(best_line);
    found.max_by_key(|(.., columns)| (columns.len(), columns.count))
}
