//! JSON bodies of `/hearth/v1/properties`.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;

/// The new value of each system property, by key. Null deletes a property.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct PropertiesPatch(pub BTreeMap<String, Option<String>>);
