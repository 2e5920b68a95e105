//! `hearth group`: groups of users.

use clap::ArgMatches;
use hearth_rest::handlers as api;

use super::Resource;
use crate::cli::Failure;
use crate::cli::edit::{self, CurrentEntity, Edit, KeyedList, Names};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{BodySource, ConfirmPolicy, Verb, verb};

pub(crate) static GROUPS: Resource = Resource {
    name: "group",
    about: "Manage groups of users",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb("list", "List groups", &api::shared_groups::LIST)
        .also(&[&api::groups::LIST])
        .columns(&[
            ("GROUP", "name"),
            ("SHARED", "shared"),
            ("DESCRIPTION", "description"),
        ]),
    verb(
        "show",
        "Show a group with its members",
        &api::shared_groups::GET,
    )
    .also(&[&api::groups::GET]),
    verb("create", "Create a group", &api::shared_groups::CREATE)
        .also(&[&api::groups::CREATE])
        .named(&["/name"]),
    verb("edit", "Change a group", &api::shared_groups::UPDATE)
        .also(&[&api::groups::UPDATE])
        .only(&[
            "/description",
            "/admins",
            "/members",
            "/shared",
            "/displayName",
            "/sharedWithEverybody",
            "/sharedWithGroups",
        ])
        .form(BodySource::Changed(&EDIT)),
    verb(
        "delete",
        "Delete groups; their members' accounts are kept",
        &api::groups::DELETE,
    )
    .for_each()
    .care(ConfirmPolicy::Ask),
    verb("add", "Add users to a group", &api::groups::JOIN_ONE)
        .named(&["{groupName}", "{username}"])
        .for_each(),
    verb(
        "remove",
        "Remove users from a group",
        &api::groups::LEAVE_ONE,
    )
    .named(&["{groupName}", "{username}"])
    .for_each(),
];

static EDIT: Edit = Edit {
    patch: Some(&api::shared_groups::PATCH),
    lists: &[
        KeyedList::new("admins", "members", Some("admin"), Names::Users),
        KeyedList::new("members", "members", Some("member"), Names::Users),
        KeyedList::new("sharedWithGroups", "sharedWithGroups", None, Names::Groups),
    ],
    ..Edit::new(current)
};

fn current(shell: &CommandContext, matches: &ArgMatches) -> Result<CurrentEntity, Failure> {
    edit::current(shell, matches, &api::shared_groups::GET)
}
