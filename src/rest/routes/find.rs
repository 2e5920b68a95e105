//! Finds the route of a path.

use std::collections::HashMap;
use std::sync::LazyLock;

use actix_web::http::Method;

use super::{Access, Base, Endpoint, Route};
use crate::entities::AffiliationList;

/// A route and the segments of its path.
type Pattern = (&'static Route, Vec<&'static str>);

/// Patterns by base and number of segments, in the order of the routes.
static PATTERNS: LazyLock<HashMap<(Base, usize), Vec<Pattern>>> = LazyLock::new(|| {
    let mut patterns: HashMap<_, Vec<_>> = HashMap::new();
    for base in Base::ALL {
        for route in base.routes() {
            let segments: Vec<&str> = route.path.split('/').skip(1).collect();
            let same_length = patterns.entry((base, segments.len())).or_default();
            same_length.push((route, segments));
        }
    }
    patterns
});

/// The route that decoded `segments` match, with its path parameters. A literal segment wins
/// over a parameter.
pub fn find(base: Base, segments: &[impl AsRef<str>]) -> Option<(&'static Route, Vec<String>)> {
    let (route, pattern) = PATTERNS
        .get(&(base, segments.len()))?
        .iter()
        .find(|(_, pattern)| {
            pattern
                .iter()
                .zip(segments)
                .all(|(want, have)| matches_segment(want, have.as_ref()))
        })?;
    let params = pattern
        .iter()
        .zip(segments)
        .filter(|(want, _)| want.starts_with('{'))
        .map(|(_, have)| have.as_ref().to_owned())
        .collect();
    Some((route, params))
}

fn matches_segment(want: &str, have: &str) -> bool {
    match want {
        // A closed set: any other name does not match the route.
        "{affiliation}" => AffiliationList::from_segment(have).is_some(),
        want if want.starts_with('{') => !have.is_empty(),
        want => want == have,
    }
}

/// Whether `segments` lie below a public path.
pub(crate) fn is_below_public(base: Base, segments: &[impl AsRef<str>]) -> bool {
    let parents = (1..segments.len()).filter_map(|length| find(base, &segments[..length]));
    parents
        .into_iter()
        .any(|(route, _)| route.access() == Access::Public)
}

impl Route {
    /// Who may call. All endpoints of a path have the same access, so it also holds for the methods
    /// that the path does not have.
    pub(crate) fn access(&self) -> Access {
        let first = self.endpoints.first();
        first.map_or(Access::Admin, |endpoint| endpoint.access)
    }

    /// The endpoint of a method; `HEAD` is `GET` without a body.
    pub(crate) fn endpoint(&self, method: &Method) -> Option<&'static Endpoint> {
        let method = match *method {
            Method::HEAD => &Method::GET,
            _ => method,
        };
        self.endpoints
            .iter()
            .copied()
            .find(|endpoint| endpoint.method == *method)
    }

    /// The value of an `Allow` header.
    pub fn allow(&self) -> String {
        let mut methods: Vec<&str> = self
            .endpoints
            .iter()
            .map(|endpoint| endpoint.method.as_str())
            .collect();
        if methods.contains(&"GET") {
            methods.push("HEAD");
        }
        methods.push("OPTIONS");
        methods.join(",")
    }
}
