//! The XML of the API: no namespaces, no indentation, no document type declaration.

mod read;
mod write;

pub(crate) use read::{Element, parse};
pub(crate) use write::XmlWriter;
