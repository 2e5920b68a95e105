//! JSON bodies of the compliance search.

use hearth_service::archive::compliance::{ReportFormat, SearchCriteria};
use schemars::JsonSchema;
use serde::Deserialize;

/// Starts or continues a compliance search.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ArchiveSearchRequest {
    pub criteria: SearchCriteria,
    /// The `next` of the previous step, which must have had the same caller and criteria.
    pub after: Option<String>,
    /// The maximum number of messages in this step, up to 1000; the default is 100.
    pub limit: Option<usize>,
}

/// A compliance search whose results are downloaded as one file.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ArchiveExportRequest {
    pub criteria: SearchCriteria,
    pub format: ReportFormat,
}
