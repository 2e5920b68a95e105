//! Writes the results of a search as CSV or as a transcript. Both have a last line that a truncated file lacks.

use std::str::FromStr;

use hearth_base::single_line::{escaped, one_line};
use schemars::JsonSchema;
use serde::Deserialize;

use super::{FoundMessage, FoundType, SearchStep};
use crate::Invalid;

const COLUMNS: [&str; 13] = [
    "time",
    "type",
    "from",
    "to",
    "room",
    "nick",
    "subject",
    "body",
    "attachments",
    "flags",
    "id",
    "corrects",
    "sentBy",
];
/// Without it, Excel does not read the file as UTF-8.
const BYTE_ORDER_MARK: char = '\u{FEFF}';

/// `csv` for spreadsheets and programs, or `transcript` for reading.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ReportFormat {
    Csv,
    Transcript,
}

impl FromStr for ReportFormat {
    type Err = Invalid;

    fn from_str(name: &str) -> Result<Self, Invalid> {
        match name {
            "csv" => Ok(Self::Csv),
            "transcript" => Ok(Self::Transcript),
            _ => Err(Invalid::Request(
                "the format must be csv or transcript".into(),
            )),
        }
    }
}

/// Turns the steps of one search into the parts of a file.
pub struct ReportWriter {
    format: ReportFormat,
    /// How many messages it has written; `None` before the header.
    count: Option<usize>,
}

impl ReportWriter {
    pub fn new(format: ReportFormat) -> Self {
        Self {
            format,
            count: None,
        }
    }

    /// The text for the next step. That of the first has the header, and that of the last the end line.
    pub fn write(&mut self, step: &SearchStep) -> String {
        let mut text = match (self.count, self.format) {
            (Some(_), _) => String::new(),
            (None, ReportFormat::Csv) => format!("{BYTE_ORDER_MARK}{}", csv_row(COLUMNS)),
            (None, ReportFormat::Transcript) => paragraph(
                "Compliance search (times are in UTC)".to_owned(),
                notes(step),
            ),
        };
        text.extend(step.messages.iter().map(|message| match self.format {
            ReportFormat::Csv => csv_message(message),
            ReportFormat::Transcript => transcript_message(message),
        }));
        let count = self.count.unwrap_or(0) + step.messages.len();
        self.count = Some(count);
        if step.next.is_none() {
            text.push_str(&self.end_line(count, step));
        }
        text
    }

    /// In CSV it also has the notes, because programs take every other row for a message.
    fn end_line(&self, count: usize, step: &SearchStep) -> String {
        let notes = one_line(notes(step).collect::<Vec<_>>().join(" "));
        let summary = format!("Search complete. Messages found: {count}");
        match self.format {
            ReportFormat::Transcript => format!("{summary}\n"),
            ReportFormat::Csv => csv_row(COLUMNS.map(|column| match column {
                "type" => "end",
                "subject" => notes.as_str(),
                "body" => summary.as_str(),
                _ => "",
            })),
        }
    }
}

fn csv_message(message: &FoundMessage) -> String {
    let mut attachments = message.attachment_lines();
    attachments.extend(message.data_lines());
    csv_row([
        &message.time,
        match message.kind {
            FoundType::Chat => "chat",
            FoundType::Groupchat => "groupchat",
            FoundType::Private => "private",
        },
        &message.from,
        &message.to,
        message.room.as_deref().unwrap_or_default(),
        message.nick.as_deref().unwrap_or_default(),
        message.subject.as_deref().unwrap_or_default(),
        message.body.as_deref().unwrap_or_default(),
        &attachments.join("\n"),
        &message.flags().join(" "),
        &message.id,
        message.corrects.as_deref().unwrap_or_default(),
        message.sent_by.as_deref().unwrap_or_default(),
    ])
}

fn csv_row(cells: [&str; COLUMNS.len()]) -> String {
    format!("{}\r\n", cells.map(csv_cell).join(","))
}

/// Quotes a cell as in RFC 4180, with an apostrophe before anything that could start a formula. A spreadsheet that expects
/// semicolons or tabs ignores the quotes, so a formula can also start after those and after a line break.
fn csv_cell(text: &str) -> String {
    let (mut cell, mut is_at_start) = (String::from('"'), true);
    for character in text.chars() {
        match character {
            '=' | '+' | '-' | '@' | '＝' | '＋' | '－' | '＠' if is_at_start => cell.push('\''),
            '"' => cell.push('"'),
            _ => {}
        }
        cell.push(character);
        is_at_start = matches!(character, ';' | '\t' | '\r' | '\n')
            || is_at_start && (character.is_whitespace() || character == '"');
    }
    cell.push('"');
    cell
}

fn notes(step: &SearchStep) -> impl Iterator<Item = String> {
    let warnings = step
        .warnings
        .iter()
        .map(|warning| format!("Warning: {warning}"));
    step.scope().into_iter().chain(warnings)
}

fn transcript_message(message: &FoundMessage) -> String {
    // A nickname can imitate the rest of the heading, also as part of an occupant JID.
    let [from, to] = [&message.from, &message.to].map(|jid| match jid.contains('/') {
        true => quoted(jid),
        false => jid.clone(),
    });
    let private_in = message
        .room
        .as_ref()
        .filter(|_| message.kind == FoundType::Private);
    let mut heading = vec![message.time.clone(), from];
    heading.extend(
        message
            .nick
            .as_ref()
            .map(|nick| format!("as {}", quoted(nick))),
    );
    heading.push(format!("to {to}"));
    heading.extend(private_in.map(|room| format!("privately in {room}")));
    heading.extend(message.flags().iter().map(|flag| format!("[{flag}]")));
    heading.push(format!("(id {})", message.id));

    let mut lines = Vec::new();
    for (label, values) in [
        ("Sent by", message.sent_by.as_slice()),
        ("Corrects", message.corrects.as_slice()),
        ("Subject", message.subject.as_slice()),
        ("Attachment", message.attachment_lines().as_slice()),
    ] {
        lines.extend(values.iter().map(|value| format!("{label}: {value}")));
    }
    lines.extend(message.data_lines());
    let body = message.body.as_deref().unwrap_or_default().lines();
    paragraph(
        heading.join(" "),
        lines
            .into_iter()
            .chain(body.map(|line| format!("| {line}"))),
    )
}

fn quoted(text: &str) -> String {
    format!(
        "\"{}\"",
        escaped(text.to_owned(), |c| matches!(c, '"' | '\\'))
    )
}

/// Only the heading starts in the first column, and no text can break or reorder its line.
fn paragraph(heading: String, lines: impl Iterator<Item = String>) -> String {
    let is_bidi_control = |c: char| matches!(c, '\u{202A}'..='\u{202E}' | '\u{2066}'..='\u{2069}');
    let mut text = escaped(one_line(heading), is_bidi_control);
    for line in lines {
        text.push_str("\n  ");
        text.push_str(&escaped(one_line(line), is_bidi_control));
    }
    text.push_str("\n\n");
    text
}
