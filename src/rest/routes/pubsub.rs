//! The PubSub routes, which Openfire's API does not have.

use hearth_base::scopes::Area;

use super::endpoint::{delete, get, handler, section};
use super::{Route, Section};
use crate::entities;
use crate::handlers::pubsub;

const PUBSUB: Section = section("Publish-Subscribe", Area::PubSub);

pub(crate) static OWN_ROUTES: &[Route] = &[
    Route {
        path: "/pubsub/{owner}",
        endpoints: &[get(
            PUBSUB,
            "List the nodes of a user or of the service",
            handler!(pubsub::nodes),
        )
        .gives::<entities::PubSubNodes>()
        .keyed_by("name")
        .refusals(&[404])],
    },
    Route {
        path: "/pubsub/{owner}/{node}",
        endpoints: &[
            get(PUBSUB, "List the items of a node", handler!(pubsub::items))
                .gives::<entities::PubSubItems>()
                .keyed_by("id")
                .refusals(&[404]),
            delete(
                PUBSUB,
                "Remove a node with all its items",
                handler!(pubsub::remove_node),
            )
            .refusals(&[404]),
        ],
    },
    Route {
        path: "/pubsub/{owner}/{node}/{item}",
        endpoints: &[
            get(
                PUBSUB,
                "Read an item with its payload",
                handler!(pubsub::item),
            )
            .gives::<entities::PubSubItem>()
            .refusals(&[404]),
            delete(PUBSUB, "Remove an item", handler!(pubsub::remove_item)).refusals(&[404]),
        ],
    },
];
