//! What differs between the kinds of items: their names, their documents and what they refer to.

use hearth_base::jid::Domain;
use hearth_service::Invalid;
use hearth_service::communication_rules::{parse_party, party_name};
use hearth_service::federation::parse_domain;
use hearth_service::manifest::{
    FederationDocument, Kind, PropertyDocument, RuleDocument, ServiceDocument, room_name,
};
use hearth_service::patch::{
    BookmarkDocument, Document, GroupDocument, Patch, RoomDocument, patch_schema,
};
use hearth_service::properties;
use hearth_service::shared_bookmarks::parse_room;
use hearth_state::properties::canonical_key;
use hearth_state::services::{domain_of, label};
use serde_json::{Value, json};

use super::yaml::{Content, Node};
use crate::cli::property_units;

/// Calls a generic function with the document type of a kind.
macro_rules! with_document {
    ($kind:expr, $function:ident($($argument:expr),*)) => {
        match $kind {
            Kind::Groups => $function::<GroupDocument>($($argument),*),
            Kind::Services => $function::<ServiceDocument>($($argument),*),
            Kind::Rooms => $function::<RoomDocument>($($argument),*),
            Kind::Bookmarks => $function::<BookmarkDocument>($($argument),*),
            Kind::Federation => $function::<FederationDocument>($($argument),*),
            Kind::Rules => $function::<RuleDocument>($($argument),*),
            Kind::Properties => $function::<PropertyDocument>($($argument),*),
        }
    };
}

pub(super) fn noun(kind: Kind) -> &'static str {
    match kind {
        Kind::Groups => "group",
        Kind::Services => "service",
        Kind::Rooms => "room",
        Kind::Bookmarks => "bookmark",
        Kind::Federation => "federation rule",
        Kind::Rules => "rule",
        Kind::Properties => "property",
    }
}

/// The name under which the cluster lists the item that a file calls `typed`.
pub(super) fn canonical_name(kind: Kind, typed: &str, own: &Domain) -> Result<String, Invalid> {
    Ok(match kind {
        Kind::Groups | Kind::Rules => typed.to_owned(),
        Kind::Services => {
            let domain =
                domain_of(typed, own).ok_or_else(|| Invalid::ServiceName(typed.to_owned()))?;
            label(&domain, own).to_owned()
        }
        Kind::Rooms | Kind::Bookmarks => {
            let address =
                parse_room(typed, own).map_err(|_| Invalid::RoomName(typed.to_owned()))?;
            if kind == Kind::Rooms && service_of(typed, own).is_none() {
                return Err(Invalid::Request(format!(
                    "a chat service of this cluster ends with .{own}"
                )));
            }
            room_name(&address, own)
        }
        Kind::Federation => parse_domain(typed)?.to_string(),
        Kind::Properties => canonical_key(typed).to_owned(),
    })
}

/// The chat service of a room, unless that is on another server.
pub(super) fn service_of(room: &str, own: &Domain) -> Option<String> {
    let domain = parse_room(room, own).ok()?.service;
    let name = label(&domain, own);
    (name != domain.as_str()).then(|| name.to_owned())
}

/// The fields that a file declares for an item, as a patch.
pub(super) fn declared_fields(kind: Kind, node: &Node, own: &Domain) -> Result<Value, Invalid> {
    let schema = with_document!(kind, patch_schema());
    let mut fields = match (kind, &node.content) {
        (Kind::Properties, _) => json!({ "value": node.to_json(&Value::Null) }),
        (_, Content::Null) => {
            return Err(Invalid::Request(
                "it has no settings; write {} to keep them, or omit it and use --prune".into(),
            ));
        }
        _ => node.to_json(&schema),
    };

    if kind == Kind::Rules && fields.is_object() {
        for side in ["from", "to"] {
            let party = parse_party(fields[side].as_str().unwrap_or_default(), own)?;
            fields[side] = party_name(&party, own).into();
        }
    }
    Ok(fields)
}

pub(super) fn default_settings(kind: Kind) -> Value {
    fn of<D: Document>() -> Value {
        json!(D::default())
    }
    with_document!(kind, of())
}

/// The value that the cluster would store for a property, which a file may have written with a unit.
pub(super) fn property_value(key: &str, typed: &str, own: &Domain) -> Result<String, Invalid> {
    let value = property_units::stored(key, typed.to_owned()).map_err(Invalid::Request)?;
    properties::validate(key, &value, own)?;
    Ok(value)
}

/// The settings of an item after a patch, as the cluster would then list them. With `prune`, an object of members or
/// affiliations replaces the old one.
pub(super) fn merged(
    kind: Kind,
    name: &str,
    old: &Value,
    fields: Value,
    own: &Domain,
    prune: bool,
) -> Result<Value, Invalid> {
    fn of<D: Document>(
        name: &str,
        old: &Value,
        fields: Value,
        own: &Domain,
        prune: bool,
    ) -> Result<Value, Invalid> {
        let old = D::deserialize(old).map_err(|error| {
            Invalid::Request(format!(
                "the node has a newer release than this command: {error}"
            ))
        })?;

        let mut patch = Patch::<D>::parse(fields, own)?;
        if prune {
            patch = patch.replacing_entries(&old);
        }
        Ok(json!(patch.apply(name, &old)?))
    }
    with_document!(kind, of(name, old, fields, own, prune))
}

/// The other kinds among the [`references`] of a kind.
pub(super) fn referenced_kinds(kind: Kind) -> &'static [Kind] {
    match kind {
        Kind::Rooms => &[Kind::Groups, Kind::Services],
        Kind::Bookmarks | Kind::Rules => &[Kind::Groups, Kind::Services, Kind::Rooms],
        _ => &[],
    }
}

/// Another item that an item needs.
#[derive(Clone)]
pub(super) struct Reference {
    pub kind: Kind,
    pub name: String,
    /// The field that names it.
    pub path: Vec<String>,
}

pub(super) fn references(kind: Kind, name: &str, settings: &Value, own: &Domain) -> Vec<Reference> {
    fn groups_field<D: Document>() -> Option<&'static str> {
        D::GROUPS
    }

    let mut found = Vec::new();
    let mut add = |kind, name: &str, path: &[&str]| {
        found.push(Reference {
            kind,
            name: name.to_owned(),
            path: path.iter().map(|&part| part.to_owned()).collect(),
        });
    };

    if let Some(field) = with_document!(kind, groups_field()) {
        for (group, _) in settings[field].as_object().into_iter().flatten() {
            add(Kind::Groups, group, &[field, group]);
        }
    }

    match kind {
        Kind::Rooms => add(
            Kind::Services,
            &service_of(name, own).unwrap_or_default(),
            &[],
        ),
        Kind::Bookmarks => add(Kind::Rooms, name, &[]),
        Kind::Rules => {
            for side in ["from", "to"] {
                match settings[side]
                    .as_str()
                    .and_then(|party| party.split_once(':'))
                {
                    Some(("group", group)) => add(Kind::Groups, group, &[side]),
                    Some(("user", jid)) if jid.contains('@') => {
                        add(
                            Kind::Rooms,
                            &canonical_name(Kind::Rooms, jid, own).unwrap_or_default(),
                            &[side],
                        );
                    }
                    _ => {}
                }
            }
        }
        _ => {}
    }
    found
}
