//! The routing tables: every path of the API with its methods, bodies and handlers.
//!
//! Both request routing and the OpenAPI documents use these tables, so the two always agree. Each
//! area of the API has its own table.

mod endpoint;
pub(crate) mod find;
mod pubsub;
mod quotas;
mod rooms;
mod system;
mod users;

pub use endpoint::{
    Access, DRY_RUN, DRY_RUN_PARAMETER, Endpoint, PAGE_LIMIT_MAX, Parameter, RequestKind,
    ResponseKind, Section,
};
pub use find::{find, is_below_public};

/// A path with its endpoints.
#[derive(Debug)]
pub struct Route {
    /// The path below the base; `{name}` stands for one segment.
    pub path: &'static str,
    /// One endpoint per method.
    pub endpoints: &'static [Endpoint],
}

/// The base path of a set of routes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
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
        let tables = match self {
            Self::Openfire => vec![users::ROUTES, rooms::ROUTES, system::ROUTES],
            Self::Hearth => vec![
                users::OWN_ROUTES,
                pubsub::OWN_ROUTES,
                quotas::OWN_ROUTES,
                system::OWN_ROUTES,
            ],
        };
        tables.into_iter().flatten()
    }
}
