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
//! names, strict           the names in a body that are misspelt; those that are unknown
//! partial                 the fields that a body has
//! xml, json               the parsers and writers
//! read, encoding, escape  their limits and errors, character encodings and escaping
//! ```

pub(crate) mod date;
pub(crate) mod describe;
pub(crate) mod encoding;
pub(crate) mod entity;
mod escape;
pub(crate) mod field;
pub(crate) mod field_spec;
pub(crate) mod format;
pub(crate) mod json;
pub(crate) mod list;
pub(crate) mod names;
pub(super) mod partial;
pub(crate) mod read;
pub(crate) mod row;
mod scalars;
pub(crate) mod schema;
pub(crate) mod secret;
pub(crate) mod selection;
pub(crate) mod shape;
pub(crate) mod streaming;
pub(super) mod strict;
pub(crate) mod xml;
