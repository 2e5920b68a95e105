//! The routes of external components.

use hearth_base::scopes::Area;

use super::endpoint::{delete, get, handler, post, put, section};
use super::{Route, Section};
use crate::bodies::components::{Component, ComponentRequest, ComponentSecret, Components};
use crate::handlers::components;

const COMPONENTS: Section = section("External Components", Area::Components);

pub(crate) static OWN_ROUTES: &[Route] = &[
    Route {
        path: "/components",
        endpoints: &[
            get(
                COMPONENTS,
                "List external components",
                handler!(components::list),
            )
            .gives_json::<Components>()
            .keyed_by("name"),
            post(
                COMPONENTS,
                "Register an external component",
                handler!(components::create),
            )
            .takes_json::<ComponentRequest>()
            .refusals(&[409]),
        ],
    },
    Route {
        path: "/components/{component}",
        endpoints: &[
            get(
                COMPONENTS,
                "Read an external component",
                handler!(components::get),
            )
            .gives_json::<Component>()
            .refusals(&[404]),
            put(
                COMPONENTS,
                "Change an external component",
                handler!(components::update),
            )
            .takes_json::<ComponentSecret>()
            .refusals(&[404]),
            delete(
                COMPONENTS,
                "Delete an external component",
                handler!(components::delete),
            )
            .refusals(&[404]),
        ],
    },
];
