//! Compact JSON with sorted keys, like that of [`serde_json::Value`], in which numbers keep all their digits.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};

/// Serialises a value that may contain the metadata of a message.
pub fn to_string(value: &impl Serialize) -> String {
    // Serialisation fails only for a map whose keys are not strings, and the API has none.
    let json = to_raw_value(value).and_then(|raw| normalise(&raw));
    json.map(|raw| Box::<str>::from(raw).into())
        .unwrap_or_default()
}

/// It recurses, so the caller must have limited the depth.
pub(crate) fn normalise(raw: &RawValue) -> serde_json::Result<Box<RawValue>> {
    let text = raw.get();
    match text.as_bytes().first() {
        Some(b'{') => {
            let fields: BTreeMap<String, &RawValue> = serde_json::from_str(text)?;
            let fields = fields
                .into_iter()
                .map(|(key, value)| Ok((key, normalise(value)?)));
            to_raw_value(&fields.collect::<serde_json::Result<BTreeMap<_, _>>>()?)
        }
        Some(b'[') => {
            let items: Vec<&RawValue> = serde_json::from_str(text)?;
            let items = items.into_iter().map(normalise);
            to_raw_value(&items.collect::<serde_json::Result<Vec<_>>>()?)
        }
        Some(b'"') if text.contains('\\') => to_raw_value(&serde_json::from_str::<String>(text)?),
        _ => Ok(raw.to_owned()),
    }
}
