//! The routes of chat services, chat rooms and their archive.

use hearth_base::scopes::Area;

use super::endpoint::{Parameter, boolean, delete, get, handler, post, put, section, string};
use super::{Route, Section};
use crate::entities;
use crate::handlers::{affiliations, invitations, messages, occupants, rooms, services};

const SERVICES: Section = section("Chat service", Area::Rooms);
const ROOMS: Section = section("Chat room", Area::Rooms);
const ARCHIVE: Section = section("Message Archive", Area::Messages);
const HISTORY: Section = section("Chat room", Area::Messages);

pub(super) const SERVICE: Parameter = string(
    "servicename",
    "The chat service; the default is `conference`",
);
const EXPAND: Parameter = boolean(
    "expandGroups",
    "Whether the members of affiliated groups are listed among the users",
);
const SEND: Parameter = boolean(
    "sendInvitations",
    "Whether newly affiliated users are invited",
);

pub(crate) static ROUTES: &[Route] = &[
    Route {
        path: "/chatservices",
        endpoints: &[
            get(SERVICES, "List chat services", handler!(services::list))
                .gives::<entities::ChatServices>()
                .keyed_by("serviceName"),
            post(
                SERVICES,
                "Create a chat service",
                handler!(services::create),
            )
            .takes::<entities::ChatService>()
            .refusals(&[409]),
        ],
    },
    Route {
        path: "/chatrooms",
        endpoints: &[
            get(ROOMS, "List the rooms of a service", handler!(rooms::list))
                .gives::<entities::ChatRooms>()
                .keyed_by("roomName")
                .query(&[
                    SERVICE,
                    string(
                        "type",
                        "`public` for listed rooms, which is the default, or `all`",
                    ),
                    string(
                        "search",
                        "Only rooms whose name or natural name contains this",
                    ),
                    EXPAND,
                ])
                .refusals(&[404]),
            post(ROOMS, "Create or replace a room", handler!(rooms::create))
                .takes::<entities::ChatRoom>()
                .query(&[SERVICE, SEND])
                .refusals(&[403, 404, 409]),
        ],
    },
    Route {
        path: "/chatrooms/bulk",
        endpoints: &[
            get(ROOMS, "Read the room named bulk", handler!(rooms::get_bulk))
                .gives::<entities::ChatRoom>()
                .query(&[SERVICE, EXPAND])
                .refusals(&[404]),
            put(
                ROOMS,
                "Create or replace the room named bulk",
                handler!(rooms::update_bulk),
            )
            .takes::<entities::ChatRoom>()
            .query(&[SERVICE, SEND])
            .refusals(&[403, 404, 409]),
            post(
                ROOMS,
                "Create or replace many rooms",
                handler!(rooms::create_many),
            )
            .success(200)
            .takes_many::<entities::ChatRooms>()
            .gives::<entities::RoomResults>()
            .query(&[SERVICE, SEND]),
            delete(
                ROOMS,
                "Destroy the room named bulk",
                handler!(rooms::delete_bulk),
            )
            .query(&[SERVICE])
            .refusals(&[404]),
        ],
    },
    Route {
        path: "/chatrooms/{roomName}",
        endpoints: &[
            get(ROOMS, "Read a room", handler!(rooms::get))
                .gives::<entities::ChatRoom>()
                .query(&[SERVICE, EXPAND])
                .refusals(&[404]),
            put(ROOMS, "Create or replace a room", handler!(rooms::update))
                .takes::<entities::ChatRoom>()
                .query(&[SERVICE, SEND])
                .refusals(&[403, 404, 409]),
            delete(ROOMS, "Destroy a room", handler!(rooms::delete))
                .query(&[SERVICE])
                .refusals(&[404]),
        ],
    },
    Route {
        path: "/chatrooms/{roomName}/participants",
        endpoints: &[get(
            ROOMS,
            "List the occupants whose role is participant",
            handler!(occupants::participants),
        )
        .gives::<entities::Participants>()
        .keyed_by_non_unique("jid")
        .query(&[SERVICE])
        .refusals(&[404])],
    },
    Route {
        path: "/chatrooms/{roomName}/occupants",
        endpoints: &[
            get(ROOMS, "List the occupants", handler!(occupants::occupants))
                .gives::<entities::Occupants>()
                .keyed_by_non_unique("jid")
                .query(&[SERVICE])
                .refusals(&[404]),
        ],
    },
    Route {
        path: "/chatrooms/{roomName}/chathistory",
        endpoints: &[get(
            HISTORY,
            "Read the recent message history",
            handler!(occupants::history),
        )
        .gives::<entities::RoomMessages>()
        .keyed_by_non_unique("delay_stamp")
        .query(&[SERVICE])
        .refusals(&[404])],
    },
    Route {
        path: "/chatrooms/{roomName}/invite",
        endpoints: &[post(
            ROOMS,
            "Invite several users or groups",
            handler!(invitations::many),
        )
        .success(200)
        .takes::<entities::Invitations>()
        .query(&[SERVICE])
        .refusals(&[404])],
    },
    Route {
        path: "/chatrooms/{roomName}/invite/{jid}",
        endpoints: &[post(
            ROOMS,
            "Invite a user or a group",
            handler!(invitations::one),
        )
        .success(200)
        .takes::<entities::Invitation>()
        .query(&[SERVICE])
        .refusals(&[404])],
    },
    Route {
        path: "/chatrooms/{roomName}/{affiliation}",
        endpoints: &[
            get(
                ROOMS,
                "List the users and groups with an affiliation",
                handler!(affiliations::list),
            )
            .gives::<entities::Members>()
            .keyed_by("")
            .query(&[SERVICE])
            .refusals(&[404]),
            put(
                ROOMS,
                "Replace the users and groups with an affiliation",
                handler!(affiliations::replace),
            )
            .success(201)
            .takes::<entities::Members>()
            .query(&[SERVICE, SEND])
            .refusals(&[404, 409]),
            post(
                ROOMS,
                "Grant an affiliation to several users or groups",
                handler!(affiliations::add),
            )
            .takes::<entities::Members>()
            .query(&[SERVICE, SEND])
            .refusals(&[404, 409]),
        ],
    },
    Route {
        path: "/chatrooms/{roomName}/{affiliation}/{jid}",
        endpoints: &[
            post(
                ROOMS,
                "Grant an affiliation to a user or a group",
                handler!(affiliations::add_one),
            )
            .query(&[SERVICE, SEND])
            .refusals(&[404, 409]),
            delete(
                ROOMS,
                "Revoke an affiliation from a user or a group",
                handler!(affiliations::remove_one),
            )
            .query(&[SERVICE])
            .refusals(&[404, 409]),
        ],
    },
    Route {
        path: "/chatrooms/{roomName}/{affiliation}/group/{groupname}",
        endpoints: &[
            post(
                ROOMS,
                "Grant an affiliation to a group",
                handler!(affiliations::add_group),
            )
            .query(&[SERVICE, SEND])
            .refusals(&[404, 409]),
            delete(
                ROOMS,
                "Revoke an affiliation from a group",
                handler!(affiliations::remove_group),
            )
            .query(&[SERVICE])
            .refusals(&[404, 409]),
        ],
    },
    Route {
        path: "/archive/messages/unread/{jid}",
        endpoints: &[get(
            ARCHIVE,
            "Count a user's unread offline messages",
            handler!(messages::unread),
        )
        .gives::<entities::UnreadMessages>()],
    },
];
