//! The routes below `/system`: properties, statistics and probes.

use hearth_base::scopes::Area;

use super::endpoint::{
    Access, Endpoint, Handler, delete, get, handler, post, put, section, string,
};
use super::{Route, Section};
use crate::entities;
use crate::handlers::{health, properties, sessions};

const SYSTEM: Section = section("System", Area::Properties);
const STATISTICS: Section = section("Statistics", Area::Sessions);

/// A probe, which needs no authentication.
const fn probe(summary: &'static str, handler: Handler) -> Endpoint {
    get(SYSTEM, summary, handler)
        .access(Access::Public)
        .refusals(&[503])
}

pub(crate) static ROUTES: &[Route] = &[
    Route {
        path: "/system/properties",
        endpoints: &[
            get(SYSTEM, "List system properties", handler!(properties::list))
                .gives::<entities::Properties>()
                .keyed_by("key"),
            post(
                SYSTEM,
                "Create or overwrite a system property",
                handler!(properties::create),
            )
            .takes::<entities::Property>()
            .refusals(&[409]),
        ],
    },
    Route {
        path: "/system/properties/{propertyKey}",
        endpoints: &[
            get(SYSTEM, "Read a system property", handler!(properties::get))
                .gives::<entities::Property>()
                .refusals(&[404]),
            put(
                SYSTEM,
                "Overwrite a system property",
                handler!(properties::update),
            )
            .takes::<entities::Property>()
            .refusals(&[404, 409]),
            delete(
                SYSTEM,
                "Delete a system property and everything below it",
                handler!(properties::delete),
            )
            .refusals(&[404]),
        ],
    },
    Route {
        path: "/system/statistics/sessions",
        endpoints: &[get(
            STATISTICS,
            "Count client sessions",
            handler!(sessions::count),
        )
        .gives::<entities::SessionsCount>()],
    },
    Route {
        path: "/system/liveness",
        endpoints: &[probe(
            "Check that the node is live",
            handler!(health::liveness),
        )],
    },
    Route {
        path: "/system/liveness/deadlock",
        endpoints: &[probe(
            "Check that no component is deadlocked",
            handler!(health::deadlock),
        )],
    },
    Route {
        path: "/system/liveness/properties",
        endpoints: &[probe(
            "Check that no changed property needs a restart",
            handler!(health::restart),
        )],
    },
    Route {
        path: "/system/readiness",
        endpoints: &[probe(
            "Check that the node is ready",
            handler!(health::readiness),
        )],
    },
    Route {
        path: "/system/readiness/server",
        endpoints: &[probe(
            "Check that the server has started",
            handler!(health::server),
        )],
    },
    Route {
        path: "/system/readiness/cluster",
        endpoints: &[probe(
            "Check that the node can serve requests for its cluster",
            handler!(health::cluster),
        )],
    },
    Route {
        path: "/system/readiness/plugins",
        endpoints: &[probe(
            "Check that the server has started; Hearth has no plugins",
            handler!(health::plugins),
        )],
    },
    Route {
        path: "/system/readiness/connections",
        endpoints: &[probe(
            "Check that every enabled listener accepts connections",
            handler!(health::connections),
        )
        .query(&[
            string(
                "connectionType",
                "Only listeners of this kind, such as SOCKET_C2S or WEBADMIN",
            ),
            string(
                "encrypted",
                "Only listeners with direct TLS (true) or without",
            ),
        ])],
    },
];
