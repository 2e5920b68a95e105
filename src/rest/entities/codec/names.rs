//! Refuses the names in a body that reading would ignore by mistake. Reading itself disregards letter case.

use std::iter::once;

use super::field_spec::{FieldSpec, Form};
use super::json::{Json, Node};
use super::read::FieldError;
use super::xml::Element;
use crate::spelling::{self, Misspelling};

/// Checks the keys of an entity's object.
pub(crate) fn check_json(fields: &[FieldSpec], root: &str, node: &Node) -> Result<(), FieldError> {
    let Json::Object(members) = &node.value else {
        return Ok(());
    };

    for (name, value) in members {
        reject_unwrapped_item(fields, name, value.at)?;
    }

    // The entity's own name is no misspelling of a field: `user` can wrap users.
    let names = fields.iter().flat_map(FieldSpec::json_names);
    let is_checked = |name: &str| name != root || names.clone().any(|known| known == name);
    let checked = members.iter().filter(|(name, _)| is_checked(name));
    spelling::check(
        checked.map(|(name, value)| (name.as_str(), value)),
        names.clone(),
    )
    .map_err(|(error, value)| misspelt(&error, value.at))?;

    match fields {
        [list] if list.is_bare() && !members.is_empty() && list.in_json(node).is_none() => {
            let message = format!("The list must have the key \"{}\"", list.name);
            Err(FieldError::new(message, node.at))
        }
        _ => Ok(()),
    }
}

/// Checks an object in place of a list, whose key is the name of the items.
pub(super) fn check_legacy_list(
    list: &FieldSpec,
    members: &[(String, Node)],
) -> Result<(), FieldError> {
    let members = members.iter().map(|(name, value)| (name.as_str(), value));
    spelling::check(members, once(list.item())).map_err(|(error, value)| misspelt(&error, value.at))
}

/// Checks the attributes and children of an entity's element.
pub(crate) fn check_xml(fields: &[FieldSpec], element: &Element) -> Result<(), FieldError> {
    // The children of a list resource are its items, which `check_items` checks.
    if matches!(fields, [list] if list.is_bare()) {
        return Ok(());
    }

    let names = fields.iter().flat_map(FieldSpec::xml_names);
    let attributes = element.attributes.iter();
    let attributes = attributes.map(|(name, value)| (name.as_str(), value));
    let children = element.children.iter().filter(|child| child.plain);

    spelling::check(attributes.clone(), names.clone())
        .map_err(|(error, _)| misspelt(&error, element.at))?;
    spelling::check(
        children.clone().map(|child| (child.name.as_str(), child)),
        names,
    )
    .map_err(|(error, child)| misspelt(&error, child.at))?;

    let find = |name: &str| {
        fields
            .iter()
            .find(|field| field.name.eq_ignore_ascii_case(name))
    };
    for (name, _) in attributes {
        if let Some(field) = find(name).filter(|field| field.form != Form::Attribute) {
            let message = format!("\"{}\" must be an element, not an attribute", field.name);
            return Err(FieldError::new(message, element.at));
        }
    }
    for child in children {
        if let Some(field) = find(&child.name).filter(|field| field.form == Form::Attribute) {
            let message = format!("\"{}\" must be an attribute, not an element", field.name);
            return Err(FieldError::new(message, child.at));
        }
        reject_unwrapped_item(fields, &child.name, child.at)?;
    }
    Ok(())
}

/// Checks the element that holds the items of a list.
pub(super) fn check_items(list: &FieldSpec, holder: &Element) -> Result<(), FieldError> {
    for child in holder.children.iter().filter(|child| child.plain) {
        spelling::resolve(&child.name, once(list.item()))
            .map_err(|error| misspelt(&error, child.at))?;
    }

    // Reading it as an empty list would clear the stored one.
    let has_content = !holder.children.is_empty() || !holder.text.trim().is_empty();
    if has_content && holder.children_named(list.item()).next().is_none() {
        let message = format!(
            "The items of \"{}\" must be \"{}\" elements",
            holder.name,
            list.item()
        );
        return Err(FieldError::new(message, holder.at));
    }
    Ok(())
}

/// The name of a list's items is a near miss of the list's own, however much the two differ.
fn reject_unwrapped_item(fields: &[FieldSpec], name: &str, at: usize) -> Result<(), FieldError> {
    let has_such_items = |field: &&FieldSpec| matches!(field.form, Form::Wrapped(item) if item.eq_ignore_ascii_case(name));
    let Some(list) = fields.iter().find(has_such_items) else {
        return Ok(());
    };

    let error = Misspelling::NearMiss {
        written: name.to_owned(),
        known: list.name,
    };
    Err(misspelt(&error, at))
}

fn misspelt(error: &Misspelling, at: usize) -> FieldError {
    FieldError::new(error.to_string(), at)
}
