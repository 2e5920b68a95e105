//! Refuses every unknown field of a body, for Hearth's own API.

use super::entity::{read_document, read_value};
use super::field_spec::FieldSpec;
use super::format::Format;
use super::json::{Json, Node};
use super::read::{BadBody, FieldError, Limits};
use super::xml::Element;

/// Checks a body against the fields of an entity that consists of scalars and lists of scalars.
pub(crate) fn check_fields(
    fields: &[FieldSpec],
    body: &[u8],
    format: Format,
    limits: &Limits,
) -> Result<Option<()>, BadBody> {
    match format {
        Format::Xml => read_document(body, limits, |root| check_xml(fields, root)).map(Some),
        Format::Json => read_value(body, limits, |root| check_json(fields, root)),
    }
}

fn check_xml(fields: &[FieldSpec], root: &Element) -> Result<(), FieldError> {
    if let Some((name, _)) = root.attributes.first() {
        return Err(unknown(name, root.at));
    }

    for child in &root.children {
        let field = find(fields, &child.name, child.at)?;
        if let Some(other) = child.children.iter().find(|item| item.name != field.item()) {
            return Err(unknown(&other.name, other.at));
        }
    }
    Ok(())
}

fn check_json(fields: &[FieldSpec], root: &Node) -> Result<(), FieldError> {
    if let Json::Object(members) = &root.value {
        for (name, value) in members {
            find(fields, name, value.at)?;
        }
    }
    Ok(())
}

fn find<'f>(fields: &'f [FieldSpec], name: &str, at: usize) -> Result<&'f FieldSpec, FieldError> {
    let found = fields
        .iter()
        .find(|field| field.name == name || field.alias == Some(name));
    found.ok_or_else(|| unknown(name, at))
}

fn unknown(name: &str, at: usize) -> FieldError {
    FieldError::new(format!("Unknown field \"{name}\""), at)
}
