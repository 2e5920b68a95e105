//! `hearth group`: groups of users.

use super::Resource;
use crate::cli::request::current;
use crate::cli::verb::{BodySource, ConfirmPolicy, Verb, delete, get, post, put, verb};

const GROUP: &str = "/groups/{groupName}";
const MEMBER: &str = "/users/{username}/groups/{groupName}";

pub(crate) static GROUPS: Resource = Resource {
    name: "group",
    aliases: &[],
    about: "Manage groups of users",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb("list", "List groups", get("/groups").own())
        .also(&[get("/groups")])
        .columns(&[
            ("GROUP", "name"),
            ("SHARED", "shared"),
            ("DESCRIPTION", "description"),
        ]),
    verb("show", "Show a group with its members", get(GROUP).own()).also(&[get(GROUP)]),
    verb("create", "Create a group", post("/groups").own())
        .also(&[post("/groups")])
        .named(&["name"]),
    verb("edit", "Change a group", put(GROUP).own())
        .also(&[put(GROUP)])
        .only(&[
            "description",
            "admins",
            "members",
            "shared",
            "displayName",
            "sharedWithEverybody",
            "sharedWithGroups",
        ])
        .form(BodySource::Changed(current)),
    verb(
        "delete",
        "Delete groups; their members' accounts are kept",
        delete(GROUP),
    )
    .for_each()
    .care(ConfirmPolicy::Ask),
    verb("add", "Add users to a group", post(MEMBER))
        .named(&["{groupName}", "{username}"])
        .for_each(),
    verb("remove", "Remove users from a group", delete(MEMBER))
        .named(&["{groupName}", "{username}"])
        .for_each(),
];
