//! The errors of `/hearth/v1/manifest`.

use hearth_service::manifest::ItemRef;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An error that can list the invalid items of a manifest.
#[derive(Serialize, JsonSchema)]
pub(crate) struct ManifestFailure<'e> {
    /// The kind of error, as for any endpoint. With several invalid items, it is that of the first.
    pub exception: &'e str,
    /// What went wrong.
    pub message: &'e str,
    /// What the error is about.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resource: Option<&'e str>,
    #[serde(flatten)]
    pub items: Option<&'e ItemProblems>,
}

/// The invalid items of a manifest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ItemProblems {
    /// The first 100 invalid items. Absent if the error is not about items.
    pub errors: Vec<ItemProblem>,
    /// How many items are invalid.
    pub error_count: usize,
}

/// Why one item of a manifest is refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ItemProblem {
    #[serde(flatten)]
    pub item: ItemRef,
    /// The field that is wrong; empty if it is the item as a whole.
    pub path: Vec<String>,
    /// The status that a request for this item alone would get.
    pub status: u16,
    /// The exception of such a request.
    pub exception: String,
    /// What is wrong.
    pub message: String,
}
