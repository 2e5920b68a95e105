//! What a request declares, and the errors of its items.

use std::collections::BTreeMap;
use std::fmt;

use schemars::JsonSchema;
use serde::de::{self, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;
use serde_json::{Map, Value};

use super::Kind;
use crate::{Invalid, ServiceError};

/// The only key of the object that stands for a secret whose value the client does not have.
pub const PLACEHOLDER: &str = "env";

/// The maximum number of items of one kind.
const MAX_ITEMS: usize = 100_000;

/// The items of one kind, with their keys or indexes. They stay text until their turn, because a parsed manifest would
/// take many times its size.
struct Items(Vec<(String, Box<RawValue>)>);

struct ItemsVisitor;

impl<'de> Visitor<'de> for ItemsVisitor {
    type Value = Items;

    fn expecting(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str("an object with names as its keys, or for rules a list")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Items, A::Error> {
        collect(|_| map.next_entry())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Items, A::Error> {
        collect(|index| Ok(list.next_element()?.map(|item| (index.to_string(), item))))
    }
}

fn collect<E: de::Error>(
    mut next: impl FnMut(usize) -> Result<Option<(String, Box<RawValue>)>, E>,
) -> Result<Items, E> {
    let mut items = Vec::new();

    while let Some(item) = next(items.len())? {
        if items.len() == MAX_ITEMS {
            return Err(E::custom(format!(
                "more than {MAX_ITEMS} items of one kind"
            )));
        }
        items.push(item);
    }
    Ok(Items(items))
}

impl<'de> Deserialize<'de> for Items {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(ItemsVisitor)
    }
}

struct Rules(Items);

impl<'de> Deserialize<'de> for Rules {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(ItemsVisitor).map(Self)
    }
}

type Section = Option<Items>;
type SectionSchema = Option<BTreeMap<String, Option<Map<String, Value>>>>;

/// The items to create, change or delete. Each is a merge patch, and `null` deletes it.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Manifest {
    /// The domain that the manifest was written for. Its local addresses get the domain of this cluster.
    pub(super) domain: Option<String>,
    /// A `GroupPatch` for each group, by name.
    #[schemars(with = "SectionSchema")]
    groups: Section,
    /// The `description` and `hidden` of each chat service, by name.
    #[schemars(with = "SectionSchema")]
    services: Section,
    /// A `RoomPatch` for each room, by JID, or by name in the default chat service.
    #[schemars(with = "SectionSchema")]
    rooms: Section,
    /// A `SharedBookmarkPatch` for each bookmark, by its room.
    #[schemars(with = "SectionSchema")]
    bookmarks: Section,
    /// The `policy` and `dialback` of each federation rule, by domain.
    #[schemars(with = "SectionSchema")]
    federation: Section,
    /// Communication rules in their order. `from` and `to` identify a rule, and an `action` of `null` deletes it.
    #[schemars(with = "Option<Vec<Map<String, Value>>>")]
    rules: Option<Rules>,
    /// The value of each system property, by key.
    #[schemars(with = "Option<Map<String, Value>>")]
    properties: Section,
}

impl Manifest {
    /// The kinds that it has. One that is present but empty matters for pruning.
    pub fn kinds(&self) -> impl Iterator<Item = Kind> {
        Kind::all().filter(|kind| self.items(*kind).is_some())
    }

    fn items(&self, kind: Kind) -> Option<&Items> {
        match kind {
            Kind::Groups => self.groups.as_ref(),
            Kind::Services => self.services.as_ref(),
            Kind::Rooms => self.rooms.as_ref(),
            Kind::Bookmarks => self.bookmarks.as_ref(),
            Kind::Federation => self.federation.as_ref(),
            Kind::Rules => self.rules.as_ref().map(|Rules(items)| items),
            Kind::Properties => self.properties.as_ref(),
        }
    }

    pub(super) fn section(&self, kind: Kind) -> Option<Vec<(ItemRef, &RawValue)>> {
        let Items(items) = self.items(kind)?;
        Some(
            items
                .iter()
                .map(|(name, item)| (ItemRef::new(kind, name), &**item))
                .collect(),
        )
    }
}

/// Parses one item, unless it has more than `max_values` values.
pub(super) fn parse(item: &RawValue, max_values: usize) -> Result<Value, Invalid> {
    let separators = item
        .get()
        .bytes()
        .filter(|byte| matches!(byte, b',' | b'[' | b'{'));
    if separators.count() > max_values {
        return Err(Invalid::Request(format!(
            "it has more than {max_values} values (limits.body_values)"
        )));
    }
    serde_json::from_str(item.get()).map_err(|error| Invalid::Request(error.to_string()))
}

/// An item of a manifest.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct ItemRef {
    pub kind: Kind,
    /// Its key as the manifest has it. For a rule, that is its index.
    pub name: String,
}

impl ItemRef {
    pub fn new(kind: Kind, name: impl Into<String>) -> Self {
        Self {
            kind,
            name: name.into(),
        }
    }
}

#[derive(Debug)]
pub struct ItemError {
    pub item: ItemRef,
    /// The field that is wrong, if that is known.
    pub path: Vec<String>,
    pub error: ServiceError,
    /// Replaces the error's own message.
    pub message: Option<String>,
}

impl ItemError {
    pub(super) fn new(item: &ItemRef, error: impl Into<ServiceError>) -> Self {
        let error = error.into();
        let path = match &error {
            ServiceError::Invalid(Invalid::Field { path, .. }) => path.clone(),
            _ => Vec::new(),
        };

        Self {
            item: item.clone(),
            path,
            error,
            message: None,
        }
    }
}

#[derive(Debug)]
pub enum ManifestError {
    /// Nothing was changed. `count` includes the errors that are not listed.
    Items {
        errors: Vec<ItemError>,
        count: usize,
    },
    /// Some of the log entries of a split change were applied.
    Interrupted {
        error: ServiceError,
        applied: usize,
        parts: usize,
    },
    Whole(ServiceError),
}

impl From<ServiceError> for ManifestError {
    fn from(error: ServiceError) -> Self {
        Self::Whole(error)
    }
}
