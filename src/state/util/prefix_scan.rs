//! Paginated prefix scans over ordered maps.

use std::borrow::Borrow;
use std::ops::Bound;

use imbl::OrdMap;

/// The entries whose names begin with `prefix` and come after the name `after`, in order.
pub(crate) fn prefix_scan<'m, K: Ord + Borrow<str>, V>(
    map: &'m OrdMap<K, V>,
    prefix: &'m str,
    after: &str,
) -> impl Iterator<Item = (&'m K, &'m V)> + use<'m, K, V> {
    let from = match after.is_empty() || after < prefix {
        true => Bound::Included(prefix),
        false => Bound::Excluded(after),
    };
    let found = map.range::<_, str>((from, Bound::Unbounded));
    found.take_while(move |(name, _)| (*name).borrow().starts_with(prefix))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_has_the_names_after_the_last_one() {
        let names = ["ann", "bea", "ben", "bob", "cyd"];
        let map: OrdMap<String, ()> = names
            .map(|name| (name.to_owned(), ()))
            .into_iter()
            .collect();
        let found = |prefix, after| -> Vec<&str> {
            let found = prefix_scan(&map, prefix, after);
            found.map(|(name, ())| name.as_str()).collect()
        };
        assert_eq!(found("", ""), names);
        assert_eq!(found("b", ""), ["bea", "ben", "bob"]);
        assert_eq!(found("be", "bea"), ["ben"]);
        assert_eq!(found("b", "a"), ["bea", "ben", "bob"]);
        assert_eq!(found("b", "bob"), [""; 0]);
        assert_eq!(found("b", "cyd"), [""; 0]);
    }
}
