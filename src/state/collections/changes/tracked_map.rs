//! A map that records which keys a command changes, and their previous values.
//!
//! Commands do not declare what they change, so none can forget to. Keeping a copy of the whole map
//! instead would make every change copy part of it.

use std::borrow::Borrow;
use std::ops::Deref;

use imbl::OrdMap;

use super::KeyDiff;

/// The values of the changed keys before a command, or `None` for keys that were absent.
///
/// A persistent map, because a command may clone its collection for each key that it changes.
pub(crate) type PreviousValues<K, V> = OrdMap<K, Option<V>>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TrackedMap<K: Ord, V> {
    map: OrdMap<K, V>,
    /// `None` while tracking is off.
    before: Option<PreviousValues<K, V>>,
}

impl<K: Ord, V> Default for TrackedMap<K, V> {
    fn default() -> Self {
        Self {
            map: OrdMap::new(),
            before: None,
        }
    }
}

impl<K: Ord + Clone, V: Clone> TrackedMap<K, V> {
    /// Starts tracking changes.
    pub(crate) fn track(&mut self) {
        self.before = Some(PreviousValues::new());
    }

    /// Stops tracking and returns the changes since [`TrackedMap::track`].
    pub(crate) fn finish_tracking(&mut self) -> PreviousValues<K, V> {
        self.before.take().unwrap_or_default()
    }

    /// The keys of `before` with their old and current values.
    pub(crate) fn since<'m>(
        &'m self,
        before: &'m PreviousValues<K, V>,
    ) -> impl Iterator<Item = KeyDiff<'m, K, V>> {
        let with_new = |(key, old): (&'m K, &'m Option<V>)| (key, old.as_ref(), self.map.get(key));
        before.iter().map(with_new)
    }

    /// The changes since [`TrackedMap::track`], without stopping the tracking.
    pub(crate) fn changes(&self) -> impl Iterator<Item = KeyDiff<'_, K, V>> {
        self.before.iter().flat_map(|before| self.since(before))
    }

    fn record_previous(&mut self, key: &K) {
        if let Some(before) = &mut self.before
            && !before.contains_key(key)
        {
            before.insert(key.clone(), self.map.get(key).cloned());
        }
    }

    pub(crate) fn insert(&mut self, key: K, value: V) -> Option<V> {
        match &mut self.before {
            Some(before) if !before.contains_key(&key) => {
                let old = self.map.insert(key.clone(), value);
                before.insert(key, old.clone());
                old
            }
            _ => self.map.insert(key, value),
        }
    }

    pub(crate) fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let (key, value) = self.map.remove_with_key(key)?;
        if let Some(before) = &mut self.before {
            before.entry(key).or_insert_with(|| Some(value.clone()));
        }
        Some(value)
    }

    pub(crate) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        self.record_previous(key);
        self.map.get_mut(key)
    }

    /// The value of a key, inserted first if it is absent.
    pub(crate) fn get_or_insert_with(&mut self, key: K, new: impl FnOnce() -> V) -> &mut V {
        self.record_previous(&key);
        self.map.entry(key).or_insert_with(new)
    }
}

/// There is no `DerefMut`, so that no change bypasses tracking.
impl<K: Ord, V> Deref for TrackedMap<K, V> {
    type Target = OrdMap<K, V>;

    fn deref(&self) -> &OrdMap<K, V> {
        &self.map
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_changed_key_is_remembered_with_its_first_value() {
        let mut map = TrackedMap::default();
        for key in ["changed", "gone", "kept", "again"] {
            map.insert(key, 1);
        }
        assert!(map.finish_tracking().is_empty());

        map.track();
        map.insert("changed", 2);
        map.insert("changed", 3);
        map.remove("gone");
        map.remove("never there");
        map.insert("new", 4);
        map.remove("again");
        *map.get_or_insert_with("again", || 5) += 1;
        if let Some(value) = map.get_mut(&"new") {
            *value += 1;
        }
        let before = map.finish_tracking();
        let changes: Vec<_> = map.since(&before).collect();
        assert_eq!(
            changes,
            [
                (&"again", Some(&1), Some(&6)),
                (&"changed", Some(&1), Some(&3)),
                (&"gone", Some(&1), None),
                (&"new", None, Some(&5)),
            ]
        );
        map.insert("kept", 2);
        assert!(map.finish_tracking().is_empty());
    }
}
