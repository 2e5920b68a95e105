//! Encodes and decodes entities as XML and JSON. Nothing here refers to a particular entity.
//!
//! ```text
//! describe                macros that generate an entity from its description
//! entity, format          the traits of entities; their media types
//! field_spec, schema      the wire mapping of a field; its OpenAPI schema
//! shape, list             read and write scalar fields and list fields
//! scalars, date, secret   lenient parsing of values; the date and secret types
//! field, selection        field values for filters and sort orders; the fields to write
//! streaming, row          write a list item by item, or as separately encoded rows
//! xml, json               the parsers and writers
//! read, encoding, escape  their limits and errors, character encodings and escaping
//! ```

pub mod date;
pub mod describe;
pub mod encoding;
pub mod entity;
mod escape;
pub mod field;
pub mod field_spec;
pub mod format;
pub mod json;
pub mod list;
pub mod read;
pub mod row;
mod scalars;
pub mod schema;
pub mod secret;
pub mod selection;
pub mod shape;
pub mod streaming;
pub mod xml;
