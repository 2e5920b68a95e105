//! The routes of users, their rosters, vCards, lockouts and groups.

use hearth_base::scopes::Area;

use super::endpoint::{boolean, delete, get, handler, integer, post, put, section, string};
use super::{Route, Section};
use crate::handlers::{
    csv_import, devices, files, groups, lockouts, permissions, privacy, pubsub, push, rosters,
    shared_groups, user_search, users, vcards,
};
use crate::{bodies, entities};

const USERS: Section = section("Users", Area::Users);
const GROUPS: Section = section("User Group", Area::Groups);
const MEMBERSHIPS: Section = section("Users", Area::Groups);
const ROSTERS: Section = section("Users", Area::Rosters);
const PERMISSIONS: Section = section("Users", Area::Keys);
const DEVICES: Section = section("Users", Area::Sessions);
const FILES: Section = section("Files", Area::Users);
const PRIVACY: Section = section("Users", Area::Privacy);

pub(crate) static ROUTES: &[Route] = &[
    Route {
        path: "/users",
        endpoints: &[
            get(USERS, "List users", handler!(users::list))
                .gives::<entities::Users>()
                .keyed_by("username")
                .query(&[
                    string("search", "Only users whose name contains this"),
                    string("propertyKey", "Only users with a property of this key"),
                    string("propertyValue", "… and this value"),
                ]),
            post(USERS, "Create one or more users", handler!(users::create))
                .takes_many::<entities::User>()
                .refusals(&[409]),
        ],
    },
    Route {
        path: "/users/{username}",
        endpoints: &[
            get(USERS, "Read a user", handler!(users::get))
                .gives::<entities::User>()
                .refusals(&[404]),
            put(USERS, "Change or rename a user", handler!(users::update))
                .takes::<entities::User>()
                .refusals(&[404, 409]),
            delete(USERS, "Delete a user", handler!(users::delete)).refusals(&[404, 409]),
        ],
    },
    Route {
        path: "/users/{username}/groups",
        endpoints: &[
            get(
                MEMBERSHIPS,
                "List the groups of a user",
                handler!(groups::of_user),
            )
            .gives::<entities::UserGroups>()
            .keyed_by("")
            .refusals(&[404]),
            post(
                MEMBERSHIPS,
                "Add a user to groups",
                handler!(groups::join_many),
            )
            .takes::<entities::UserGroups>()
            .refusals(&[409]),
            delete(
                MEMBERSHIPS,
                "Remove a user from groups",
                handler!(groups::leave_many),
            )
            .takes::<entities::UserGroups>()
            .refusals(&[404, 409]),
        ],
    },
    Route {
        path: "/users/{username}/groups/{groupName}",
        endpoints: &[
            post(
                MEMBERSHIPS,
                "Add a user to a group",
                handler!(groups::join_one),
            )
            .refusals(&[409]),
            delete(
                MEMBERSHIPS,
                "Remove a user from a group",
                handler!(groups::leave_one),
            )
            .refusals(&[404, 409]),
        ],
    },
    Route {
        path: "/users/{username}/roster",
        endpoints: &[
            get(
                ROSTERS,
                "List the contacts of a user",
                handler!(rosters::get),
            )
            .gives::<entities::Roster>()
            .keyed_by("jid")
            .refusals(&[404]),
            post(ROSTERS, "Add a contact", handler!(rosters::create))
                .takes::<entities::RosterItem>()
                .refusals(&[404, 409]),
        ],
    },
    Route {
        path: "/users/{username}/roster/{rosterJid}",
        endpoints: &[
            put(ROSTERS, "Change a contact", handler!(rosters::update))
                .takes::<entities::RosterItem>()
                .refusals(&[404, 409]),
            delete(ROSTERS, "Remove a contact", handler!(rosters::delete)).refusals(&[404]),
        ],
    },
    Route {
        path: "/users/{username}/vcard",
        endpoints: &[
            get(USERS, "Read the vCard of a user", handler!(vcards::get)).gives_vcard(),
            put(USERS, "Set the vCard of a user", handler!(vcards::put))
                .takes_vcard()
                .refusals(&[404, 409]),
            delete(
                USERS,
                "Remove the vCard of a user",
                handler!(vcards::delete),
            )
            .refusals(&[409]),
        ],
    },
    Route {
        path: "/groups",
        endpoints: &[
            get(GROUPS, "List groups", handler!(groups::list))
                .gives::<entities::Groups>()
                .keyed_by("name"),
            post(GROUPS, "Create a group", handler!(groups::create))
                .takes::<entities::Group>()
                .refusals(&[409]),
        ],
    },
    Route {
        path: "/groups/{groupName}",
        endpoints: &[
            get(GROUPS, "Read a group", handler!(groups::get))
                .gives::<entities::Group>()
                .refusals(&[404]),
            put(GROUPS, "Change a group", handler!(groups::update))
                .takes::<entities::Group>()
                .refusals(&[404, 409]),
            delete(GROUPS, "Delete a group", handler!(groups::delete)).refusals(&[404, 409]),
        ],
    },
    Route {
        path: "/lockouts/{username}",
        endpoints: &[
            post(USERS, "Lock a user out", handler!(lockouts::lock)).refusals(&[404]),
            delete(USERS, "Lift a lockout", handler!(lockouts::unlock)).refusals(&[404, 409]),
        ],
    },
];

/// Routes that only Hearth has.
pub(crate) static OWN_ROUTES: &[Route] = &[
    Route {
        path: "/files",
        endpoints: &[
            get(FILES, "List uploaded files", handler!(files::list))
                .gives::<entities::UploadedFiles>()
                .keyed_by("id")
                .query(&[
                    string("username", "Only the files of this user"),
                    string("search", "Only files with this text in their names"),
                    boolean("largest", "Sort by size, largest first, instead of by date"),
                    boolean("unavailable", "Only files that no reachable node stores"),
                ]),
            post(super::chat::CHAT, "Upload a file", handler!(files::upload))
                .takes_file()
                .gives_json::<bodies::chat::FileLink>()
                .without_dry_run()
                .refusals(&[404, 409, 411])
                .query(&[
                    string("name", "The name of the file"),
                    string(
                        "from",
                        "Its owner; the default is the API key's account, or the server",
                    ),
                ]),
        ],
    },
    Route {
        path: "/files/{file}",
        endpoints: &[
            delete(FILES, "Remove an uploaded file", handler!(files::remove)).refusals(&[404]),
        ],
    },
    Route {
        path: "/users",
        endpoints: &[
            get(
                USERS,
                "List users with their lockout status",
                handler!(user_search::list),
            )
            .gives::<entities::People>()
            .keyed_by("username")
            .query(&[
                string(
                    "search",
                    "Only users with this in their name or email address",
                ),
                string("propertyKey", "Only users with a property of this key"),
                string("propertyValue", "… and this value"),
                boolean(
                    "withoutSha256",
                    "Only users without SCRAM-SHA-256 credentials, who were imported from another server",
                ),
            ]),
            post(
                USERS,
                "Import users from a CSV file",
                handler!(csv_import::import),
            )
            .success(200)
            .takes_csv()
            .gives_json::<bodies::import::CsvImportResult>()
            .query(&[
                string(
                    "absent",
                    "What to do with users who are not in the file: `stay`, `lock` or `delete`",
                ),
                integer("most", "The maximum number of users to lock or delete; the default is a tenth of all users"),
                string("encoding", "The file's encoding, if it cannot be detected"),
            ]),
        ],
    },
    Route {
        path: "/users/{username}",
        endpoints: &[get(
            USERS,
            "Read a user, and whether they are locked out",
            handler!(user_search::get),
        )
        .gives::<entities::Person>()
        .refusals(&[404])],
    },
    Route {
        path: "/users/{username}/rights",
        endpoints: &[
            put(
                PERMISSIONS,
                "Make a user an administrator, or a delegated administrator with scopes",
                handler!(permissions::grant),
            )
            .takes_json::<bodies::permissions::PermissionsRequest>()
            .refusals(&[404, 409]),
            delete(
                PERMISSIONS,
                "Revoke a user's administrative permissions",
                handler!(permissions::revoke),
            )
            .refusals(&[404]),
        ],
    },
    Route {
        path: "/rights",
        endpoints: &[get(
            PERMISSIONS,
            "List administrators and delegated administrators with their permissions",
            handler!(permissions::list),
        )
        .gives_json::<bodies::permissions::PermissionsList>()
        .keyed_by_non_unique("username")],
    },
    Route {
        path: "/groups",
        endpoints: &[
            get(
                GROUPS,
                "List groups with their roster sharing settings",
                handler!(shared_groups::list),
            )
            .gives::<entities::SharedGroups>()
            .keyed_by("name"),
            post(
                GROUPS,
                "Create a group with roster sharing settings",
                handler!(shared_groups::create),
            )
            .takes::<entities::SharedGroup>()
            .refusals(&[404, 409]),
        ],
    },
    Route {
        path: "/groups/{groupName}",
        endpoints: &[
            get(
                GROUPS,
                "Read a group with its roster sharing settings",
                handler!(shared_groups::get),
            )
            .gives::<entities::SharedGroup>()
            .refusals(&[404]),
            put(
                GROUPS,
                "Change a group and its roster sharing settings",
                handler!(shared_groups::update),
            )
            .takes::<entities::SharedGroup>()
            .refusals(&[404, 409]),
        ],
    },
    Route {
        path: "/users/{username}/devices",
        endpoints: &[
            get(
                DEVICES,
                "List the devices of a user",
                handler!(devices::list),
            )
            .gives_json::<bodies::devices::Devices>()
            .keyed_by("id")
            .refusals(&[404]),
            delete(
                DEVICES,
                "Revoke all devices of a user and close their sessions",
                handler!(devices::revoke_all),
            )
            .refusals(&[404]),
        ],
    },
    Route {
        path: "/users/{username}/devices/{id}",
        endpoints: &[delete(
            DEVICES,
            "Revoke a device of a user and close its session",
            handler!(devices::revoke_one),
        )
        .refusals(&[404])],
    },
    Route {
        path: "/users/{username}/push",
        endpoints: &[get(DEVICES, "List the push registrations of a user", handler!(push::list))
            .gives_json::<bodies::push::PushRegistrations>()
            .keyed_by("id")
            .refusals(&[404])],
    },
    Route {
        path: "/users/{username}/push/{registration}",
        endpoints: &[delete(DEVICES, "Delete a push registration of a user", handler!(push::delete))
            .refusals(&[404])],
    },
    Route {
        path: "/users/{username}/avatar",
        endpoints: &[delete(
            USERS,
            "Remove the avatar of a user",
            handler!(pubsub::remove_avatar),
        )
        .refusals(&[404])],
    },
    Route {
        path: "/users/{username}/export",
        endpoints: &[get(
            PRIVACY,
            "Export all data stored about a user (XEP-0227)",
            handler!(privacy::export),
        )
        .gives_download()
        .refusals(&[404])],
    },
    Route {
        path: "/users/{username}/erasure",
        endpoints: &[
            get(
                PRIVACY,
                "Count the personal data that an erasure would remove",
                handler!(privacy::preview_erasure),
            )
            .gives_json::<bodies::privacy::PersonalDataCounts>()
            .refusals(&[404]),
            post(
                PRIVACY,
                "Erase a user, with messages that nobody else has",
                handler!(privacy::erase),
            )
            .success(200)
            .gives_json::<bodies::privacy::PersonalDataCounts>()
            .refusals(&[404])
            .query(&[boolean(
                "messages",
                "Also erase the messages that the user sent to other users and to rooms",
            )]),
        ],
    },
];
