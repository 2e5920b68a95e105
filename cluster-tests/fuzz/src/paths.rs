//! Fuzzes request targets.

use hearth_rest::request::path::{QueryString, segments};
use hearth_rest::routes::{Base, find};

/// The first line is a path, the rest a query.
pub(crate) fn any(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let (path, query) = text.split_once('\n').unwrap_or((&text, ""));
    if let Ok(found) = segments(path) {
        assert_eq!(found.len(), count(path));
        for (route, params) in Base::ALL.into_iter().filter_map(|base| find(base, &found)) {
            assert_eq!(params.len(), route.path.matches('{').count());
            assert!(params.iter().all(|param| !param.is_empty()));
            assert!(route.allow().ends_with("OPTIONS"));
        }
    }
    let found = QueryString::parse(query).unwrap_or_default();
    for name in ["search", "servicename", "limit", "", "a"] {
        let _ = found.get(name);
    }
}

/// The number of segments in a path, without a slash at either end.
fn count(path: &str) -> usize {
    let path = path.strip_prefix('/').unwrap_or(path);
    path.strip_suffix('/').unwrap_or(path).split('/').count()
}
