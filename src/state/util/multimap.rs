//! A persistent map from keys to several values.
//!
//! Collections use it as an index: which groups is a user in, which rooms has a session entered?

use std::fmt::Debug;

use imbl::OrdSet;

/// All pairs are in one set, so a key with a single value needs no set of its own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MultiMap<K: Ord, V: Ord>(
    // `None` is never stored. It sorts before every value, and so marks where the values of a key
    // begin.
    OrdSet<(K, Option<V>)>,
);

impl<K: Ord, V: Ord> Default for MultiMap<K, V> {
    fn default() -> Self {
        Self(OrdSet::new())
    }
}

impl<K: Ord + Clone + Debug, V: Ord + Clone + Debug> MultiMap<K, V> {
    pub(crate) fn insert(&mut self, key: K, value: V) {
        self.0.insert((key, Some(value)));
    }

    pub(crate) fn remove(&mut self, key: &K, value: &V) {
        self.0.remove(&(key.clone(), Some(value.clone())));
    }

    /// The values of a key, in order.
    pub(crate) fn get<'a>(&'a self, key: &'a K) -> impl Iterator<Item = &'a V> + 'a {
        self.0
            .range((key.clone(), None)..)
            .take_while(move |pair| pair.0 == *key)
            .filter_map(|pair| pair.1.as_ref())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_key_has_its_values_in_order() {
        let mut map = MultiMap::default();
        for (key, value) in [(2, "y"), (1, "b"), (2, "x"), (1, "a"), (3, "z"), (2, "x")] {
            map.insert(key, value);
        }
        let get = |map: &MultiMap<i32, &'static str>, key: i32| {
            map.get(&key).copied().collect::<Vec<_>>()
        };
        assert_eq!(get(&map, 0), [""; 0]);
        assert_eq!(get(&map, 1), ["a", "b"]);
        assert_eq!(get(&map, 2), ["x", "y"]);
        map.remove(&2, &"x");
        assert_eq!(get(&map, 2), ["y"]);
        assert_eq!(get(&map, 3), ["z"]);
    }
}
