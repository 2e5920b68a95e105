//! Reads only the fields that a body has, so that the command line can merge a file with its options.

use serde_json::{Map, Value};

use super::entity::{Entity, encode, read_document, read_root, read_top, read_value, without_root};
use super::format::Format;
use super::json::Json;
use super::read::{BadBody, Limits};

/// A body in XML or JSON, with its fields in the form of a JSON response.
#[derive(Default)]
pub struct PartialEntity {
    pub fields: Map<String, Value>,
    /// The names of the fields that the API ignores.
    pub unknown: Vec<String>,
}

pub(crate) fn read<E: Entity>(body: &[u8], format: Format) -> Result<PartialEntity, BadBody> {
    let limits = Limits {
        entries: usize::MAX,
        ..Limits::default()
    };
    let (entity, names): (E, Vec<String>) = match format {
        Format::Xml => read_document(body, &limits, |root| {
            let names = root.children.iter().map(|child| child.name.to_string());
            Ok((read_root(root)?, names.collect()))
        })?,
        Format::Json => read_value(body, &limits, |root| {
            let names = match &without_root::<E>(root).value {
                Json::Object(members) => members.iter().map(|(name, _)| name.to_string()).collect(),
                _ => E::FIELD_SPECS
                    .iter()
                    .map(|field| field.name.to_owned())
                    .collect(),
            };
            Ok((read_top(root)?, names))
        })?
        .unwrap_or_default(),
    };

    // The writer produces valid JSON.
    let whole: Value = serde_json::from_slice(&encode(&entity, Format::Json)).unwrap_or_default();
    let mut partial = PartialEntity::default();
    for name in names {
        let mut specs = E::FIELD_SPECS.iter();
        match specs.find(|field| {
            field
                .json_names()
                .any(|known| known.eq_ignore_ascii_case(&name))
        }) {
            Some(field) => drop(
                partial
                    .fields
                    .insert(field.name.to_owned(), whole[field.name].clone()),
            ),
            None => partial.unknown.push(name),
        }
    }
    Ok(partial)
}
