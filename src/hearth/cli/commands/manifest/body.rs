//! Turns the declared items into the body of a request: what is specific to files and to this machine ends here.

use std::collections::{BTreeMap, BTreeSet};

use hearth_service::Invalid;
use hearth_service::manifest::{FederationDocument, ItemRef, Kind, RuleDocument, ServiceDocument};
use hearth_service::patch::{
    BookmarkDocument, Document, GroupDocument, RoomDocument, patch_schema,
};
use hearth_service::properties::is_secret_property;
use hearth_service::properties::property::Kind as ValueKind;
use hearth_service::properties::registry::REGISTRY;
use hearth_state::properties::canonical_key;
use serde_json::{Map, Value, json};

use super::source::{DOMAIN, Declared, Manifest};
use super::yaml::{Content, Node};
use super::{report_errors, secrets};
use crate::cli::failure::warn;
use crate::cli::request::stored_username;
use crate::cli::{Failure, Status, property_units};

pub(super) struct Body<'m> {
    pub json: Value,
    /// Where each item is declared.
    pub sources: BTreeMap<ItemRef, &'m Declared>,
    /// The properties that are no secrets to the node, but whose values come from variables.
    pub filled_properties: BTreeSet<String>,
    /// Whether it deletes an item other than a property.
    pub has_deletions: bool,
}

impl<'m> Body<'m> {
    /// # Errors
    /// An item is invalid. The reasons have been printed.
    pub(super) fn of(manifest: &'m Manifest) -> Result<Self, Failure> {
        let mut body = Self {
            json: json!({ DOMAIN: manifest.domain }),
            sources: BTreeMap::new(),
            filled_properties: BTreeSet::new(),
            has_deletions: false,
        };

        let mut errors = Vec::new();
        for (&kind, declared) in &manifest.sections {
            let mut items = Vec::new();
            for (index, item) in declared.iter().enumerate() {
                let name = if kind == Kind::Rules {
                    index.to_string()
                } else {
                    item.name.clone()
                };
                match body.add(ItemRef::new(kind, &name), item) {
                    Ok(value) => items.push((name, value)),
                    Err(invalid) => errors.push(item.error(&item.label(kind), &invalid)),
                }
            }

            body.json[kind.name()] = match kind {
                Kind::Rules => items.into_iter().map(|(_, rule)| rule).collect(),
                _ => Map::from_iter(items).into(),
            };
        }

        report_errors(&errors, errors.len(), Status::Failed)?;
        Ok(body)
    }

    fn add(&mut self, item: ItemRef, declared: &'m Declared) -> Result<Value, Invalid> {
        let kind = item.kind;
        if let Some(first) = self.sources.insert(item, declared) {
            return Err(Invalid::Request(format!(
                "it is also declared at {}",
                first.location(&[])
            )));
        }

        let node = &declared.node;
        let mut value = match kind {
            Kind::Groups => document::<GroupDocument>(node),
            Kind::Services => document::<ServiceDocument>(node),
            Kind::Rooms => document::<RoomDocument>(node),
            Kind::Bookmarks => document::<BookmarkDocument>(node),
            Kind::Federation => document::<FederationDocument>(node),
            Kind::Rules => rule(node),
            Kind::Properties => return self.property(canonical_key(&declared.name), node),
        };

        if let Some(password) = value.get_mut("password").filter(|_| kind == Kind::Rooms) {
            secrets::fill(password, "password")?;
        }
        self.has_deletions |=
            value.is_null() || kind == Kind::Rules && value.get("action") == Some(&Value::Null);
        Ok(value)
    }

    fn property(&mut self, key: &str, node: &Node) -> Result<Value, Invalid> {
        let kind = REGISTRY.get(key).map(|known| known.kind);
        let mut value = match (kind, &node.content) {
            (Some(ValueKind::Bool), _) => match node.to_json(&json!({ "type": "boolean" })) {
                Value::Bool(is_on) if !is_literal_boolean(node) => is_on.to_string().into(),
                _ => node.to_json(&Value::Null),
            },
            (Some(ValueKind::List), Content::List(_)) => {
                comma_separated(&node.to_json(&Value::Null))?.into()
            }
            _ => node.to_json(&Value::Null),
        };

        let is_placeholder = secrets::variable_of(&value).is_some();
        if is_placeholder && !is_secret_property(key) {
            warn(&format!(
                "the property {key} is not a secret, so everybody who may read properties sees its value"
            ));
            self.filled_properties.insert(key.to_owned());
        }
        if is_placeholder || is_secret_property(key) {
            secrets::fill(&mut value, "value")?;
            return Ok(value);
        }

        match value {
            Value::String(typed) => property_units::stored(key, typed)
                .map(Value::from)
                .map_err(Invalid::Request),
            Value::Null => Ok(Value::Null),
            _ => Err(Invalid::field(
                ["value"],
                "must be a text, null, or {env: NAME}",
            )),
        }
    }
}

/// The node accepts `true` and `false` in any case, and stores them as they are written.
fn is_literal_boolean(node: &Node) -> bool {
    matches!(&node.content, Content::Scalar { text, .. } if hearth_state::properties::boolean::parse(text).is_some())
}

fn comma_separated(list: &Value) -> Result<String, Invalid> {
    let items = list.as_array().into_iter().flatten();
    let texts: Option<Vec<&str>> = items
        .map(|item| item.as_str().filter(|text| !text.contains(',')))
        .collect();

    let texts =
        texts.ok_or_else(|| Invalid::field(["value"], "must be a list of texts without commas"))?;
    Ok(texts.join(","))
}

/// Usernames are escaped as on the command line.
fn document<D: Document>(node: &Node) -> Value {
    let mut fields = node.to_json(&patch_schema::<D>());

    if let Some(Value::Object(users)) = D::USERS.and_then(|field| fields.get_mut(field)) {
        let typed = std::mem::take(users).into_iter();
        users.extend(typed.map(|(name, value)| (stored_username(name), value)));
    }
    fields
}

fn rule(node: &Node) -> Value {
    let mut rule = document::<RuleDocument>(node);

    for side in ["from", "to"] {
        if let Some(name) = rule
            .get(side)
            .and_then(Value::as_str)
            .and_then(|party| party.strip_prefix("user:"))
        {
            rule[side] = format!("user:{}", stored_username(name.to_owned())).into();
        }
    }
    rule
}
