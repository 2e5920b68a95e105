//! Detects changed items by comparing their old and new values.

use std::collections::BTreeMap;

use hearth_base::formats::Since;
use hearth_base::scopes::{Area, Scope};
use imbl::OrdMap;
use imbl::ordmap::DiffItem;
use serde::{Deserialize, Serialize};

/// The type of a changed item.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Kind {
    Users,
    Groups,
    Rosters,
    Vcards,
    Rooms,
    Sessions,
    Properties,
    Keys,
    Nodes,
    /// PubSub nodes, excluding their published items.
    PubSub,
    /// Chat services.
    #[serde(serialize_with = "Since::<3>::unit")]
    Services,
}

impl Kind {
    /// Each kind with its name and permission area in the API.
    pub const ALL: [(Self, &'static str, Area); 11] = [
        (Self::Users, "users", Area::Users),
        (Self::Groups, "groups", Area::Groups),
        (Self::Rosters, "rosters", Area::Rosters),
        (Self::Vcards, "vcards", Area::Users),
        (Self::Rooms, "rooms", Area::Rooms),
        (Self::Sessions, "sessions", Area::Sessions),
        (Self::Properties, "properties", Area::Properties),
        (Self::Keys, "keys", Area::Keys),
        (Self::Nodes, "nodes", Area::Cluster),
        (Self::PubSub, "pubsub", Area::PubSub),
        (Self::Services, "services", Area::Rooms),
    ];

    fn entry(self) -> (Self, &'static str, Area) {
        let found = Self::ALL.into_iter().find(|(kind, ..)| *kind == self);
        found.unwrap_or(Self::ALL[0]) // `ALL` lists every kind
    }

    pub fn named(name: &str) -> Option<Self> {
        let found = Self::ALL.into_iter().find(|(_, known, _)| *known == name);
        found.map(|(kind, ..)| kind)
    }

    pub fn name(self) -> &'static str {
        self.entry().1
    }

    /// The first format in which the feed reports this kind.
    pub fn first_format(self) -> u8 {
        match self {
            Self::Services => 3,
            _ => super::FORMAT,
        }
    }

    /// The scope that an API key or a delegated administrator needs to read items of this kind.
    pub fn scope(self) -> Scope {
        let area = self.entry().2;
        Scope {
            area,
            writes: false,
        }
    }
}

/// How an item changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Deed {
    Created,
    Updated,
    Deleted,
    /// Any item of the kind may have changed. The change has no item name.
    #[serde(serialize_with = "Since::<3>::unit")]
    Invalidated,
}

/// A change to one item by a log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Touch {
    pub kind: Kind,
    /// The name of the item, unique among those of its kind.
    pub name: String,
    pub deed: Deed,
}

/// A key with its old and new value. A value is `None` if that map lacks the key.
pub type Differing<'m, K, V> = (&'m K, Option<&'m V>, Option<&'m V>);

/// The keys whose values differ between the maps. Structurally shared subtrees are skipped.
pub fn differing<'m, K: Ord, V: PartialEq>(
    before: &'m OrdMap<K, V>,
    after: &'m OrdMap<K, V>,
) -> impl Iterator<Item = Differing<'m, K, V>> {
    before.diff(after).map(|item| match item {
        DiffItem::Add(key, new) => (key, None, Some(new)),
        DiffItem::Update { old, new } => (old.0, Some(old.1), Some(new.1)),
        DiffItem::Remove(key, old) => (key, Some(old), None),
    })
}

/// Classifies the changes to items whose values may differ. `visible` returns the part of a value
/// that readers see, or `None` if the item does not exist for them.
pub fn touches<'m, K: 'm, V: 'm, S: PartialEq>(
    kind: Kind,
    changed: impl Iterator<Item = Differing<'m, K, V>>,
    name: impl Fn(&'m K, &'m V) -> String,
    shown: impl Fn(&'m V) -> Option<S>,
) -> Vec<Touch> {
    let touch = |(key, old, new): Differing<'m, K, V>| {
        let deed = match (old.and_then(&shown), new.and_then(&shown)) {
            (None, Some(_)) => Deed::Created,
            (Some(_), None) => Deed::Deleted,
            (Some(old), Some(new)) if old != new => Deed::Updated,
            _ => return None,
        };
        let name = name(key, new.or(old)?);
        Some(Touch { kind, name, deed })
    };
    changed.filter_map(touch).collect()
}

/// Merges the changes into one per item, sorted. Several steps of a log entry may change the same
/// item.
pub fn merged(touches: Vec<Touch>) -> Vec<Touch> {
    let mut items = BTreeMap::new();
    for Touch { kind, name, deed } in touches {
        let deed = match (items.get(&(kind, name.clone())), deed) {
            (Some(Some(Deed::Created)), Deed::Deleted) => None,
            (Some(Some(Deed::Deleted)), Deed::Created) => Some(Deed::Updated),
            (Some(before), Deed::Updated) => *before,
            (_, deed) => Some(deed),
        };
        items.insert((kind, name), deed);
    }
    let touch = |((kind, name), deed)| {
        Some(Touch {
            kind,
            name,
            deed: deed?,
        })
    };
    items.into_iter().filter_map(touch).collect()
}

#[cfg(test)]
mod tests {
    use super::Deed::{Created, Deleted, Updated};
    use super::*;

    #[test]
    fn several_touches_of_an_item_are_one() {
        let merge = |deeds: &[Deed]| -> Vec<Deed> {
            let touch = |deed: &Deed| Touch {
                kind: Kind::Users,
                name: "ann".into(),
                deed: *deed,
            };
            let merged = merged(deeds.iter().map(touch).collect());
            merged.into_iter().map(|touch| touch.deed).collect()
        };
        assert_eq!(merge(&[Created, Updated]), [Created]);
        assert_eq!(merge(&[Updated, Deleted]), [Deleted]);
        assert_eq!(merge(&[Deleted, Updated]), [Deleted]);
        assert_eq!(merge(&[Deleted, Created]), [Updated]);
        assert_eq!(merge(&[Created, Deleted]), []);
        assert_eq!(merge(&[Created, Deleted, Created]), [Created]);
    }
}
