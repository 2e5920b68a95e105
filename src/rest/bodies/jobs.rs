//! JSON bodies of `/hearth/v1/jobs`.

use hearth_service::csv_import::Notices;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::DateTime;
use super::import::CsvParsing;

/// One request of a job.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "JobLine")]
pub(crate) struct JobLineFields {
    /// `POST`, `PUT` or `DELETE`.
    pub method: String,
    /// The path with its query: absolute, or relative to `/plugins/restapi/v1`.
    pub path: String,
    /// The value of the `If-Match` header.
    pub if_match: Option<String>,
    /// The value of the `If-None-Match` header.
    pub if_none_match: Option<String>,
    /// The JSON body of the endpoint. A vCard is a string of XML.
    #[serde(default)]
    #[schemars(schema_with = "any_body")]
    pub body: Value,
}

fn any_body(_: &mut SchemaGenerator) -> Schema {
    let object = json_schema!({ "type": "object", "additionalProperties": true });
    let string = json_schema!({ "type": "string" });
    let list = json_schema!({ "type": "array", "items": { "anyOf": [object, string] } });
    json_schema!({ "anyOf": [object, list, string] })
}

/// The jobs that the caller may see.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Jobs {
    pub jobs: Vec<Job>,
}

/// A job and its progress.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct Job {
    /// The id of the job.
    pub id: String,
    pub state: JobState,
    /// The number of lines.
    pub total: u64,
    /// How many lines have been executed, including those that failed.
    pub done: u64,
    /// How many lines have failed.
    pub failed: u64,
    /// Who submitted the job.
    pub by: String,
    /// When the upload began.
    pub begun: DateTime,
    /// When the job last made progress.
    pub changed: DateTime,
}

/// A job whose upload is complete. For a CSV file it also reports how the file was read.
#[derive(Serialize, JsonSchema)]
pub(crate) struct SubmittedJob {
    #[serde(flatten)]
    pub job: Job,
    /// The lines that would fail. Only the response to a dry run has this field.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failures: Option<Vec<JobFailure>>,
    #[serde(flatten)]
    pub csv: Option<CsvJobReport>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct CsvJobReport {
    #[serde(flatten)]
    pub parsing: CsvParsing,
    #[serde(flatten)]
    pub notices: Notices,
}

/// The state of a job. It is `arriving` until its upload is complete.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum JobState {
    Arriving,
    Running,
    Done,
    Stopped,
}

/// The failed lines of a job.
#[derive(Serialize, JsonSchema)]
pub(crate) struct JobFailures {
    pub failures: Vec<JobFailure>,
}

/// A failed line, with the error of its endpoint.
#[derive(Serialize, JsonSchema)]
pub(crate) struct JobFailure {
    /// The number of the line, from 1.
    pub line: u64,
    /// The HTTP status.
    pub status: u16,
    /// The kind of error.
    pub exception: String,
    /// What went wrong.
    pub message: String,
    /// What the error is about.
    pub resource: Option<String>,
}
