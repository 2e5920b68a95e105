//! The errors of `/hearth/v1/manifest`.

use hearth_service::manifest::ItemRef;
use serde::{Deserialize, Serialize};

/// Why one item of a manifest is refused.
#[derive(Serialize, Deserialize)]
pub struct ItemProblem {
    #[serde(flatten)]
    pub item: ItemRef,
    /// The field that is wrong; empty if it is the item as a whole.
    pub path: Vec<String>,
    /// The status and the exception that a request for this item alone would get.
    pub status: u16,
    pub exception: String,
    pub message: String,
}
