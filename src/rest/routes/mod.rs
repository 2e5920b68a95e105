//! Every path of the API, its methods, what each takes and answers, and its handler.
//!
//! Requests are routed by these tables, and the OpenAPI document is written from them, so the two
//! agree. There is a table for each part of the specification.

mod endpoint;
mod find;
mod pubsub;
mod quotas;
mod rooms;
mod system;
mod users;

pub use endpoint::{
    Access, DRY_RUN, Endpoint, Gives, PAGE_LIMIT_MAX, Parameter, Section, TRIES, Takes,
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

/// Where a table of routes begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Base {
    /// The API of Openfire.
    Openfire,
    /// What Openfire does not have. It has an OpenAPI document of its own.
    Hearth,
}

impl Base {
    pub const ALL: [Self; 2] = [Self::Openfire, Self::Hearth];

    /// What all paths begin with.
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
