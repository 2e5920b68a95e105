//! `hearth bookmark`: shared bookmarks.

use clap::{Arg, ArgAction, ArgMatches};

use super::Resource;
use crate::cli::arguments::boolean;
use crate::cli::request::{current, send_json, stored_username, string_fields, text, texts};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{ConfirmPolicy, Verb, delete, get, put, verb};
use crate::cli::{Failure, output};

const ONE: &str = "/bookmarks/{room}";
const NAME: &str = "name";
const AUTOJOIN: &str = "autojoin";
const EVERYONE: &str = "everyone";
const GROUPS: &str = "groups";
const USERS: &str = "users";
const WARNING: &str = "warning";

pub(crate) static SHARED_BOOKMARKS: Resource = Resource {
    name: "bookmark",
    aliases: &[],
    about: "Manage shared bookmarks, which put a group's members into its rooms",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb("list", "List the shared bookmarks", get("/bookmarks").own()).columns(&[
        ("ROOM", "room"),
        ("NAME", NAME),
        ("AUTOJOIN", AUTOJOIN),
        ("EVERYONE", EVERYONE),
        ("GROUPS", GROUPS),
        ("USERS", USERS),
        ("WARNING", WARNING),
    ]),
    verb("get", "Show the shared bookmark of a room", get(ONE).own()).aliases(&["show"]),
    verb(
        "set",
        "Create or replace the shared bookmark of a room",
        put(ONE).own(),
    )
    .more(arguments)
    .run(set),
    verb(
        "delete",
        "Delete the shared bookmarks of rooms",
        delete(ONE).own(),
    )
    .for_each()
    .care(ConfirmPolicy::Ask),
];

fn arguments() -> Vec<Arg> {
    vec![
        Arg::new(GROUPS)
            .long("group")
            .value_name("GROUP")
            .action(ArgAction::Append)
            .help("A group whose members get the bookmark (can be repeated)"),
        Arg::new(USERS)
            .long("user")
            .value_name("USER")
            .action(ArgAction::Append)
            .help("A user who gets the bookmark (can be repeated)"),
        boolean(Arg::new(EVERYONE).long(EVERYONE)).help("Give the bookmark to all accounts"),
        Arg::new(NAME)
            .long(NAME)
            .value_name("TEXT")
            .help("The name that clients show [default: the room's own]"),
        boolean(Arg::new(AUTOJOIN).long(AUTOJOIN))
            .help("Whether clients join the room at login [default: true]"),
    ]
}

fn set(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let mut body = string_fields(matches, &[NAME]);
    let users = texts(matches, USERS).into_iter().map(stored_username);
    body.insert(USERS.to_owned(), users.collect());
    body.insert(GROUPS.to_owned(), texts(matches, GROUPS).into());
    for id in [AUTOJOIN, EVERYONE] {
        if let Some(&is_set) = matches.get_one::<bool>(id) {
            body.insert(id.to_owned(), is_set.into());
        }
    }
    send_json(shell, verb, matches, body)?;
    shell.done(verb.name, &text(matches, "{room}").unwrap_or_default());
    // The bookmark is stored, so a failure to read it back is no failure of the command.
    if !shell.client.is_dry_run()
        && let Ok(stored) = current(shell, verb, matches)
        && stored.value[WARNING].is_string()
    {
        eprintln!("hearth: {}", output::text(WARNING, &stored.value[WARNING]));
    }
    Ok(())
}
