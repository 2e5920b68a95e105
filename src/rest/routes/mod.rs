//! All endpoints of the API, by path. The router, the OpenAPI documents and the command line use
//! these descriptions, which come from the handlers' signatures.

mod declare;
mod endpoint;
mod find;
mod parameter;
pub(crate) mod sections;

use std::sync::LazyLock;

pub(crate) use endpoint::Input;
pub use endpoint::{Access, Endpoint, Reference, RequestKind, ResponseKind};
pub use find::find;
pub(crate) use find::is_below_public;
pub(crate) use parameter::{CONSISTENCY_PARAMETER, DRY_RUN_PARAMETER, LOCKOUT_PARAMETER};
pub use parameter::{PAGE_LIMIT_MAX, Parameter, ValueType};
use sections::Section;

/// In the order of a route's endpoints.
const METHODS: [&str; 5] = ["GET", "PUT", "POST", "PATCH", "DELETE"];

/// `#[endpoint]` submits one for each handler.
pub(crate) struct Registration(pub &'static Endpoint);

inventory::collect!(Registration);

/// Sorted by path. `{` sorts after letters, so `/keys/self` precedes `/keys/{name}`.
static ROUTES: LazyLock<Vec<Route>> = LazyLock::new(|| {
    let mut all: Vec<&Endpoint> = inventory::iter::<Registration>().map(|one| one.0).collect();
    all.sort_by_key(|one| {
        (
            one.base,
            one.path,
            METHODS.iter().position(|method| one.method == *method),
        )
    });
    let routes = all.chunk_by(|a, b| (a.base, a.path) == (b.base, b.path));
    routes
        .map(|endpoints| Route {
            base: endpoints[0].base,
            path: endpoints[0].path,
            endpoints: endpoints.to_vec(),
        })
        .collect()
});

/// A path with its endpoints.
#[derive(Debug)]
pub struct Route {
    base: Base,
    /// The path below the base; `{name}` stands for one segment.
    pub path: &'static str,
    /// One endpoint per method.
    pub endpoints: Vec<&'static Endpoint>,
}

/// The base path of a set of routes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Base {
    /// The API of Openfire.
    Openfire,
    /// Hearth's own API, which has a separate OpenAPI document.
    Hearth,
}

impl Base {
    pub const ALL: [Self; 2] = [Self::Openfire, Self::Hearth];

    /// The prefix of all its paths.
    pub const fn path(self) -> &'static str {
        match self {
            Self::Openfire => "/plugins/restapi/v1",
            Self::Hearth => "/hearth/v1",
        }
    }

    pub fn routes(self) -> impl Iterator<Item = &'static Route> {
        ROUTES.iter().filter(move |route| route.base == self)
    }

    pub fn endpoints(self) -> impl Iterator<Item = &'static Endpoint> {
        self.routes()
            .flat_map(|route| route.endpoints.iter().copied())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_endpoint_is_reached_by_its_own_path_and_method() {
        for endpoint in Base::ALL.into_iter().flat_map(Base::endpoints) {
            let path = endpoint.path.replace("{affiliation}", "members");
            let segments: Vec<&str> = path.split('/').skip(1).collect();
            let route = find(endpoint.base, &segments).map(|(route, _)| route);
            let found = route.and_then(|route| route.endpoint(&endpoint.method));
            assert!(
                found.is_some_and(|found| std::ptr::eq(found, endpoint)),
                "{endpoint}"
            );
            assert_eq!(
                route.map(Route::access),
                Some(endpoint.access),
                "{endpoint}"
            );
        }
    }

    #[test]
    fn a_conditional_write_gets_its_tag_from_the_read_of_the_same_path() {
        for route in ROUTES.iter() {
            let is_versioned = route.endpoints.iter().any(|one| one.version.is_some());
            for read in route.endpoints.iter().filter(|one| one.is_read()) {
                assert_eq!(read.version.is_some(), is_versioned, "{read}");
            }
        }
    }
}
