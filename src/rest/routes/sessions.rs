//! The routes of client sessions and broadcast messages.

use hearth_base::scopes::Area;

use super::endpoint::{delete, get, handler, post, section};
use super::{Route, Section};
use crate::entities;
use crate::handlers::{messages, sessions};

const SESSIONS: Section = section("Client Sessions", Area::Sessions);
const MESSAGE: Section = section("Message", Area::Messages);

pub(crate) static ROUTES: &[Route] = &[
    Route {
        path: "/sessions",
        endpoints: &[
            get(SESSIONS, "List client sessions", handler!(sessions::list))
                .gives::<entities::Sessions>()
                .keyed_by("sessionId"),
        ],
    },
    Route {
        path: "/sessions/{username}",
        endpoints: &[
            get(
                SESSIONS,
                "List the available sessions of a user",
                handler!(sessions::of_user),
            )
            .gives::<entities::Sessions>()
            .keyed_by("sessionId"),
            delete(
                SESSIONS,
                "Close all sessions of a user",
                handler!(sessions::kick),
            ),
        ],
    },
    Route {
        path: "/messages/users",
        endpoints: &[post(
            MESSAGE,
            "Broadcast a message to all connected users",
            handler!(messages::broadcast),
        )
        .takes::<entities::Message>()],
    },
];

/// Routes that only Hearth has.
pub(crate) static OWN_ROUTES: &[Route] = &[Route {
    path: "/sessions/{jid}",
    endpoints: &[delete(
        SESSIONS,
        "Close one session by its full JID",
        handler!(sessions::close),
    )],
}];
