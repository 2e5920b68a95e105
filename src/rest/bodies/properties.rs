//! JSON bodies of `/hearth/v1/properties`.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The new value of each system property, by key. Null deletes a property.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct PropertiesPatch(pub BTreeMap<String, Option<String>>);

/// The value of each stored system property, by key. A secret is masked as `***`.
#[derive(Serialize, JsonSchema)]
pub(crate) struct PropertyValues(pub BTreeMap<String, String>);

/// One system property.
#[derive(Serialize, JsonSchema)]
pub(crate) struct PropertyValue {
    pub key: String,
    /// The stored value, or else the default; null if there is neither. A secret is masked as `***`.
    pub value: Option<String>,
    /// Whether a value is stored.
    pub stored: bool,
}
