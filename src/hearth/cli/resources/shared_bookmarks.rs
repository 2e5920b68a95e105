//! `hearth bookmark`: shared bookmarks.

use clap::ArgMatches;
use hearth_rest::bodies::shared_bookmarks::SharedBookmark;
use hearth_rest::handlers as api;

use super::Resource;
use crate::cli::edit::{self, Edit, KeyedList, Names};
use crate::cli::output::sanitize;
use crate::cli::shell::CommandContext;
use crate::cli::verb::{BodySource, ConfirmPolicy, Verb, verb};
use crate::cli::{Failure, request};

pub(crate) static SHARED_BOOKMARKS: Resource = Resource {
    name: "bookmark",
    about: "Manage shared bookmarks, which put a group's members into its rooms",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb(
        "list",
        "List the shared bookmarks",
        &api::shared_bookmarks::LIST,
    )
    .columns(&[
        ("ROOM", "room"),
        ("NAME", "name"),
        ("AUTOJOIN", "autojoin"),
        ("EVERYONE", "everyone"),
        ("GROUPS", "groups"),
        ("USERS", "users"),
        ("WARNING", "warning"),
    ]),
    verb(
        "show",
        "Show the shared bookmark of a room",
        &api::shared_bookmarks::GET,
    ),
    verb(
        "set",
        "Create or replace the shared bookmark of a room",
        &api::shared_bookmarks::SET,
    )
    .overrides(&[("/users", super::users::escaped_username)])
    .run(set),
    verb(
        "edit",
        "Change the shared bookmark of a room; omitted options keep their values",
        &api::shared_bookmarks::SET,
    )
    .overrides(&[("/users", super::users::escaped_username)])
    .form(BodySource::Changed(&EDIT))
    .run(set),
    verb(
        "delete",
        "Delete the shared bookmarks of rooms",
        &api::shared_bookmarks::DELETE,
    )
    .for_each()
    .care(ConfirmPolicy::Ask),
];

static EDIT: Edit = Edit {
    patch: Some(&api::shared_bookmarks::PATCH),
    lists: &[
        KeyedList::new("groups", "groups", None, Names::Groups),
        KeyedList::new("users", "users", None, Names::Users),
    ],
    ..Edit::new(|shell, matches| edit::current(shell, matches, &api::shared_bookmarks::GET))
};

fn set(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    request::run(shell, verb, matches)?;
    let read = request::from_args(&api::shared_bookmarks::GET, matches, &[])?;
    // The bookmark is stored, so a failure to read it back is no failure of the command.
    if !shell.client.is_dry_run()
        && let Ok(response) = shell.client.execute(&read)
        && let Ok(SharedBookmark {
            warning: Some(warning),
            ..
        }) = response.json()
    {
        eprintln!("hearth: {}", sanitize(&warning));
    }
    Ok(())
}
