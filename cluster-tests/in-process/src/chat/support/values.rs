//! Compares parts of JSON values. Unlike with indexing, a missing field fails instead of being null.

use serde_json::Value;

use crate::harness::Json;

/// Like `assert_eq!`, with the expected value in the syntax of `json!`.
macro_rules! assert_json {
    ($actual:expr, $($expected:tt)+) => {
        assert_eq!($actual, serde_json::json!($($expected)+))
    };
}
pub(crate) use assert_json;

/// An array of the fields at these paths, such as `data/id`.
pub(crate) fn pick(object: &Value, paths: &[&str]) -> Value {
    let field = |path| match object.pointer(&format!("/{path}")) {
        Some(value) => value.clone(),
        None => panic!("no {path} in {object}"),
    };
    paths.iter().map(field).collect()
}

pub(crate) fn pick_each(array: &Value, paths: &[&str]) -> Value {
    array.items().iter().map(|item| pick(item, paths)).collect()
}

/// The items of an array that must have exactly `N`.
#[track_caller]
pub(crate) fn exactly<const N: usize>(array: &Value) -> [Value; N] {
    array
        .items()
        .to_vec()
        .try_into()
        .expect("the number of items")
}

#[track_caller]
pub(crate) fn last(array: &Value) -> Value {
    array.items().last().expect("an item").clone()
}

pub(crate) fn sorted(array: &Value) -> Value {
    let mut items = array.items().to_vec();
    items.sort_by_key(Value::to_string);
    items.into()
}

pub(crate) fn reversed(array: &Value) -> Value {
    array.items().iter().rev().cloned().collect()
}

/// Concatenates the arrays in an array.
pub(crate) fn flattened(arrays: &Value) -> Value {
    arrays
        .items()
        .iter()
        .flat_map(Json::items)
        .cloned()
        .collect()
}

/// Whether the text occurs anywhere in the value.
pub(crate) fn mentions(value: &Value, text: &str) -> bool {
    value.to_string().contains(text)
}

/// The message bodies of feed events.
pub(crate) fn texts(events: &Value) -> Value {
    events.each("data").each("body")
}
