//! The routes with which applications take part in chat: sending, reading and moderating messages,
//! and logging users in.

use hearth_base::scopes::Area;
use hearth_service::archive::{ChatMessage, ConversationPage};

use super::endpoint::{boolean, delete, get, handler, integer, patch, post, put, section, string};
use super::rooms::SERVICE;
use super::{Parameter, Route, Section};
use crate::bodies::{chat as bodies, login_tokens as tokens};
use crate::handlers::{archives, chat, feed, login_tokens};

pub(super) const CHAT: Section = section("Chat", Area::Chat);
const ARCHIVE: Section = section("Chat", Area::Archive);
const LOGINS: Section = section("Login Tokens", Area::Logins);

const START: Parameter = string("start", "Only messages from this time on (RFC 3339)");
const END: Parameter = string("end", "Only messages up to this time (RFC 3339)");
const TEXT: Parameter = string(
    "text",
    "Only messages whose body contains all of these words, ignoring case",
);
const ORDER: Parameter = string(
    "order",
    "Which messages come first; the default is `oldest`",
)
.one_of(&["oldest", "newest"]);
const LIMIT: Parameter = integer(
    "limit",
    "The maximum number of items, up to 100; the default is 50",
);
const UPDATES: Parameter = boolean(
    "updates",
    "Return each message in its current state, and include those that have only a payload",
);
const AFTER: Parameter = string("after", "The `next` of the previous page");
const REASON: Parameter = string("reason", "The reason, which the occupants see");

pub(crate) static OWN_ROUTES: &[Route] = &[
    Route {
        path: "/messages",
        endpoints: &[
            post(CHAT, "Send a message", handler!(chat::send))
                .takes_json::<bodies::MessageRequest>()
                .gives_json::<bodies::SentMessage>()
                .refusals(&[404, 409]),
            get(
                ARCHIVE,
                "Read the message feed",
                handler!(feed::read_messages),
            )
            .gives_feed::<bodies::MessageBatch, bodies::MessageStreamData>()
            .refusals(&[404, 409, 410])
            .query(&[
                string(
                    "after",
                    "Only messages after this position; the default is the current position",
                ),
                string("to", "Only messages to these users, separated by commas"),
                string("room", "Only messages in these rooms, separated by commas"),
                boolean(
                    "offline",
                    "Only messages with a recipient who is offline, or absent from the room",
                ),
                boolean(
                    "updates",
                    "Also report edits, reactions, retractions and payloads",
                ),
                integer(
                    "limit",
                    "The maximum number of events, up to 1000; the default is 100",
                ),
                integer("wait", "How many seconds to wait for a message, up to 25"),
            ]),
        ],
    },
    Route {
        path: "/users/{username}/messages",
        endpoints: &[get(
            ARCHIVE,
            "Read the archive of a user",
            handler!(archives::of_user),
        )
        .gives_json::<bodies::ArchivedMessages>()
        .refusals(&[404, 409])
        .query(&[
            string("with", "Only messages exchanged with this user or JID"),
            START,
            END,
            TEXT,
            UPDATES,
            ORDER,
            LIMIT,
            AFTER,
        ])],
    },
    Route {
        path: "/users/{username}/messages/{message}",
        endpoints: &[
            get(
                ARCHIVE,
                "Read a message of a user",
                handler!(archives::message_of_user),
            )
            .gives_json::<ChatMessage>()
            .refusals(&[404, 409]),
            patch(
                CHAT,
                "Edit a message of a user",
                handler!(chat::edit_in_chat),
            )
            .takes_json::<bodies::MessageEdit>()
            .without_dry_run()
            .refusals(&[404, 409]),
            delete(
                CHAT,
                "Retract a message of a user",
                handler!(chat::retract_in_chat),
            )
            .without_dry_run()
            .refusals(&[404, 409]),
        ],
    },
    Route {
        path: "/users/{username}/conversations/{with}/read",
        endpoints: &[put(
            CHAT,
            "Mark a conversation as read",
            handler!(chat::mark_read),
        )
        .takes_optional_json::<bodies::ReadMarker>()
        .without_dry_run()
        .refusals(&[404, 409])],
    },
    Route {
        path: "/users/{username}/conversations",
        endpoints: &[get(
            ARCHIVE,
            "List the conversations of a user",
            handler!(archives::conversations),
        )
        .gives_json::<ConversationPage>()
        .refusals(&[404, 409])
        .query(&[LIMIT, AFTER])],
    },
    Route {
        path: "/rooms/{roomName}/messages",
        endpoints: &[
            get(
                ARCHIVE,
                "Read the archive of a room",
                handler!(archives::of_room),
            )
            .gives_json::<bodies::ArchivedMessages>()
            .refusals(&[404, 409])
            .query(&[
                SERVICE,
                string("with", "Only messages from this user or JID"),
                START,
                END,
                TEXT,
                UPDATES,
                ORDER,
                LIMIT,
                AFTER,
            ]),
            delete(
                CHAT,
                "Clear the archive of a room",
                handler!(chat::clear_room),
            )
            .without_dry_run()
            .refusals(&[404])
            .query(&[SERVICE]),
        ],
    },
    Route {
        path: "/rooms/{roomName}/messages/{message}",
        endpoints: &[
            get(
                ARCHIVE,
                "Read a message of a room",
                handler!(archives::message_of_room),
            )
            .gives_json::<ChatMessage>()
            .refusals(&[404, 409])
            .query(&[SERVICE]),
            patch(
                CHAT,
                "Edit a message of a room",
                handler!(chat::edit_in_room),
            )
            .takes_json::<bodies::MessageEdit>()
            .without_dry_run()
            .refusals(&[404, 409])
            .query(&[SERVICE]),
            delete(
                CHAT,
                "Remove a message from a room",
                handler!(chat::remove_message),
            )
            .refusals(&[404, 409])
            .query(&[SERVICE, REASON]),
        ],
    },
    Route {
        path: "/rooms/{roomName}/occupants/{nick}",
        endpoints: &[
            put(
                CHAT,
                "Change the role of an occupant",
                handler!(chat::set_role),
            )
            .takes_json::<bodies::RoleChange>()
            .refusals(&[404, 409])
            .query(&[SERVICE]),
            delete(CHAT, "Kick an occupant", handler!(chat::kick))
                .refusals(&[404])
                .query(&[SERVICE, REASON]),
        ],
    },
    Route {
        path: "/users/{username}/logins",
        endpoints: &[
            get(
                LOGINS,
                "List the login tokens of a user",
                handler!(login_tokens::list),
            )
            .gives_json::<tokens::LoginTokens>()
            .keyed_by("id")
            .refusals(&[404]),
            post(LOGINS, "Issue a login token", handler!(login_tokens::issue))
                .takes_optional_json::<tokens::LoginTokenRequest>()
                .gives_json::<tokens::LoginTokenSecret>()
                .refusals(&[404, 409]),
            delete(
                LOGINS,
                "Revoke all login tokens of a user",
                handler!(login_tokens::revoke_all),
            )
            .refusals(&[404]),
        ],
    },
    Route {
        path: "/users/{username}/logins/{login}",
        endpoints: &[delete(
            LOGINS,
            "Revoke a login token",
            handler!(login_tokens::revoke_one),
        )
        .refusals(&[404])],
    },
];
