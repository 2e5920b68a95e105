//! Describes how a file was read, so that a wrong guess shows before anything is changed.

use hearth_service::csv_import::CsvUser;
use schemars::JsonSchema;
use serde::Serialize;

use super::CsvUserList;

/// How many rows a preview shows.
const SAMPLE_ROWS: usize = 3;

/// A row as it was read, without its password.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "CsvSampleRow")]
pub struct SampleRow {
    pub line: u64,
    pub username: String,
    pub name: String,
    pub email: String,
    pub groups: Vec<String>,
}

impl SampleRow {
    fn new(user: &CsvUser) -> Self {
        Self {
            line: user.line,
            username: user.username.clone(),
            name: user.name.clone().unwrap_or_default(),
            email: user.email.clone().unwrap_or_default(),
            groups: user.groups.clone().unwrap_or_default(),
        }
    }

    fn is_ascii(&self) -> bool {
        let texts = [&self.username, &self.name, &self.email].into_iter();
        texts.chain(&self.groups).all(|text| text.is_ascii())
    }
}

impl CsvUserList {
    /// A few rows. Those with non-ASCII text are preferred, because only they reveal a wrong encoding.
    pub fn sample(&self) -> Vec<SampleRow> {
        let rows = || self.users.iter().map(SampleRow::new);
        let rows = rows()
            .filter(|row| !row.is_ascii())
            .chain(rows().filter(SampleRow::is_ascii));
        let mut rows: Vec<_> = rows.take(SAMPLE_ROWS).collect();
        rows.sort_by_key(|row| row.line);
        rows
    }

    /// The encoding, the meaning of each column, and the sample rows, as lines of text.
    pub fn description(&self) -> Vec<String> {
        let (encoding, separator, line) = (self.encoding, self.separator, self.header_line);
        let format = format!(
            "Read as {encoding}, separated by {separator:?}, with the header in line {line}"
        );
        let columns = format!("Columns: {}", self.mapping.join(", "));
        let rows = self.sample().into_iter().map(|row| {
            let fields = [
                ("username", row.username),
                ("name", row.name),
                ("email", row.email),
                ("groups", row.groups.join("; ")),
            ];
            let fields = fields.iter().filter(|(_, value)| !value.is_empty());
            let fields: Vec<_> = fields
                .map(|(field, value)| format!("{field} = {value}"))
                .collect();
            format!("Line {}: {}", row.line, fields.join(", "))
        });
        [format, columns].into_iter().chain(rows).collect()
    }
}
