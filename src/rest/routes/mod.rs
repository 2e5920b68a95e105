//! The routing tables: every path of the API with its methods, bodies and handlers.
//!
//! Both request routing and the OpenAPI documents use these tables, so the two always agree. Each
//! area of the API has its own table.

mod api_keys;
mod archive_search;
mod audit;
mod backup;
mod certificate;
mod chat;
mod cluster;
mod communication_rules;
mod components;
mod diagnostics;
mod directory;
mod documents;
mod endpoint;
mod federation;
mod feed;
pub(crate) mod find;
mod jobs;
mod oidc;
mod pubsub;
mod quotas;
mod rooms;
mod sessions;
mod shared_bookmarks;
mod system;
mod users;

pub(crate) use endpoint::Section;
pub use endpoint::{Access, Endpoint, PAGE_LIMIT_MAX, Parameter, RequestKind, ResponseKind};
pub use find::find;
pub(crate) use find::is_below_public;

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

    /// Its routes, in the order of the OpenAPI document.
    pub fn routes(self) -> impl Iterator<Item = &'static Route> {
        let tables = match self {
            Self::Openfire => vec![
                users::ROUTES,
                rooms::ROUTES,
                system::ROUTES,
                sessions::ROUTES,
                audit::ROUTES,
                cluster::ROUTES,
                documents::ROUTES,
            ],
            Self::Hearth => vec![
                users::OWN_ROUTES,
                chat::OWN_ROUTES,
                archive_search::OWN_ROUTES,
                communication_rules::OWN_ROUTES,
                shared_bookmarks::OWN_ROUTES,
                pubsub::OWN_ROUTES,
                quotas::OWN_ROUTES,
                documents::ROUTES,
                cluster::OWN_ROUTES,
                diagnostics::OWN_ROUTES,
                feed::OWN_ROUTES,
                audit::OWN_ROUTES,
                backup::OWN_ROUTES,
                jobs::OWN_ROUTES,
                cluster::REMOVAL_ROUTES,
                sessions::OWN_ROUTES,
                api_keys::OWN_ROUTES,
                components::OWN_ROUTES,
                federation::OWN_ROUTES,
                directory::OWN_ROUTES,
                oidc::OWN_ROUTES,
                certificate::OWN_ROUTES,
            ],
        };
        tables.into_iter().flatten()
    }
}
