//! Helpers for persistent maps.

use imbl::OrdMap;

/// Changes a value, which starts as the default. Unlike `OrdMap::entry`, it searches the map only once
/// for an existing key.
pub(crate) fn update<K: Ord + Clone, V: Clone + Default>(
    map: &mut OrdMap<K, V>,
    key: &K,
    change: impl FnOnce(&mut V),
) {
    match map.get_mut(key) {
        Some(value) => change(value),
        None => change(map.entry(key.clone()).or_default()),
    }
}
