//! The XML of the API: no namespaces, no indentation, no document type declaration.

mod read;
mod write;

pub use read::{Element, parse};
pub use write::XmlWriter;
