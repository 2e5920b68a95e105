//! JSON bodies of the CSV import and of `/hearth/v1/import`.

use std::borrow::Cow;

use hearth_migrate::csv_users::{CsvUserList, SampleRow};
use hearth_service::csv_import::CsvImportSummary;
use hearth_service::import::line::Line;
use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::Serialize;

/// What a CSV import changed, and how the file was read.
#[derive(Serialize, JsonSchema)]
pub(crate) struct CsvImportResult {
    #[serde(flatten)]
    pub taken: CsvImportSummary,
    #[serde(flatten)]
    pub parsing: CsvParsing,
}

// How a CSV file was read.
#[derive(Serialize, JsonSchema)]
pub(crate) struct CsvParsing {
    /// The columns that were used.
    pub columns: Vec<String>,
    /// The columns that were ignored.
    pub ignored: Vec<String>,
    /// The character encoding of the file.
    pub encoding: &'static str,
    /// The character between the cells.
    pub separator: char,
    /// What was guessed, and which values were not taken literally.
    pub warnings: Vec<String>,
    /// A few rows as they were read.
    pub sample: Vec<SampleRow>,
}

impl From<&CsvUserList> for CsvParsing {
    fn from(user_list: &CsvUserList) -> Self {
        Self {
            columns: user_list.columns.clone(),
            ignored: user_list.ignored.clone(),
            encoding: user_list.encoding,
            separator: user_list.separator,
            warnings: user_list.warnings.clone(),
            sample: user_list.sample(),
        }
    }
}

/// The schema of a [`Line`]. Its parts are inlined, because names such as `Group` and `Property`
/// already belong to other schemas.
pub(crate) struct ImportLine;

impl JsonSchema for ImportLine {
    fn schema_name() -> Cow<'static, str> {
        "ImportLine".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let settings = SchemaSettings::default().with(|settings| settings.inline_subschemas = true);
        settings.into_generator().subschema_for::<Line>()
    }
}
