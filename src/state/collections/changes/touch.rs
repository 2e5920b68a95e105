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

    pub fn from_name(name: &str) -> Option<Self> {
        let found = Self::ALL.into_iter().find(|(_, known, _)| *known == name);
        found.map(|(kind, ..)| kind)
    }

    pub fn name(self) -> &'static str {
        self.entry().1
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
pub enum ChangeKind {
    Created,
    Updated,
    Deleted,
    /// Any item of the kind may have changed. The change has no item name.
    #[serde(serialize_with = "Since::<3>::unit")]
    Invalidated,
}

/// A change to one item by a log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ItemChange {
    pub kind: Kind,
    /// The name of the item, unique among those of its kind.
    pub name: String,
    pub change_kind: ChangeKind,
}

/// A key with its old and new value. A value is `None` if that map lacks the key.
pub(crate) type KeyDiff<'m, K, V> = (&'m K, Option<&'m V>, Option<&'m V>);

/// The keys whose values differ between the maps. Structurally shared subtrees are skipped.
pub(crate) fn diff_maps<'m, K: Ord, V: PartialEq>(
    before: &'m OrdMap<K, V>,
    after: &'m OrdMap<K, V>,
) -> impl Iterator<Item = KeyDiff<'m, K, V>> {
    before.diff(after).map(|item| match item {
        DiffItem::Add(key, new) => (key, None, Some(new)),
        DiffItem::Update { old, new } => (old.0, Some(old.1), Some(new.1)),
        DiffItem::Remove(key, old) => (key, Some(old), None),
    })
}

/// Classifies the changes to items whose values may differ. `visible` returns the part of a value
/// that readers see, or `None` if the item does not exist for them.
pub(crate) fn item_changes<'m, K: 'm, V: 'm, S: PartialEq>(
    kind: Kind,
    changed: impl Iterator<Item = KeyDiff<'m, K, V>>,
    name: impl Fn(&'m K, &'m V) -> String,
    visible: impl Fn(&'m V) -> Option<S>,
) -> Vec<ItemChange> {
    let touch = |(key, old, new): KeyDiff<'m, K, V>| {
        let change_kind = match (old.and_then(&visible), new.and_then(&visible)) {
            (None, Some(_)) => ChangeKind::Created,
            (Some(_), None) => ChangeKind::Deleted,
            (Some(old), Some(new)) if old != new => ChangeKind::Updated,
            _ => return None,
        };
        let name = name(key, new.or(old)?);
        Some(ItemChange {
            kind,
            name,
            change_kind,
        })
    };
    changed.filter_map(touch).collect()
}

/// Merges the changes into one per item, sorted. Several steps of a log entry may change the same
/// item.
pub(crate) fn merge_changes(item_changes: Vec<ItemChange>) -> Vec<ItemChange> {
    if item_changes.len() <= 1 {
        return item_changes;
    }
    let mut items = BTreeMap::new();
    for ItemChange {
        kind,
        name,
        change_kind,
    } in item_changes
    {
        let item = (kind, name);
        let change_kind = match (items.get(&item), change_kind) {
            (Some(Some(ChangeKind::Created)), ChangeKind::Deleted) => None,
            (Some(Some(ChangeKind::Deleted)), ChangeKind::Created) => Some(ChangeKind::Updated),
            (Some(before), ChangeKind::Updated) => *before,
            (_, change_kind) => Some(change_kind),
        };
        items.insert(item, change_kind);
    }
    let touch = |((kind, name), change_kind)| {
        Some(ItemChange {
            kind,
            name,
            change_kind: change_kind?,
        })
    };
    items.into_iter().filter_map(touch).collect()
}

#[cfg(test)]
mod tests {
    use super::ChangeKind::{Created, Deleted, Updated};
    use super::*;

    #[test]
    fn several_changes_to_an_item_are_merged() {
        let merge = |change_kinds: &[ChangeKind]| -> Vec<ChangeKind> {
            let touch = |change_kind: &ChangeKind| ItemChange {
                kind: Kind::Users,
                name: "ann".into(),
                change_kind: *change_kind,
            };
            let result = merge_changes(change_kinds.iter().map(touch).collect());
            result.into_iter().map(|touch| touch.change_kind).collect()
        };
        assert_eq!(merge(&[Created, Updated]), [Created]);
        assert_eq!(merge(&[Updated, Deleted]), [Deleted]);
        assert_eq!(merge(&[Deleted, Updated]), [Deleted]);
        assert_eq!(merge(&[Deleted, Created]), [Updated]);
        assert_eq!(merge(&[Created, Deleted]), []);
        assert_eq!(merge(&[Created, Deleted, Created]), [Created]);
    }
}
