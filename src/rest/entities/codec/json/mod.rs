//! The JSON of the API: compact, a single object, with lists always as arrays.

mod read;
mod write;

pub(crate) use read::{Json, Node, parse};
pub(crate) use write::JsonWriter;
