//! The JSON of the API: compact, a single object, with lists always as arrays.

mod read;
mod write;

pub use read::{Json, Node, parse};
pub use write::JsonWriter;
