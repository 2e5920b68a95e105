//! `hearth room`: chat rooms and their occupants.

use clap::ArgMatches;
use hearth_rest::handlers as api;

use super::{Resource, affiliations, messages};
use crate::cli::request::{self, text};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{BodySource, ConfirmPolicy, CurrentEntity, Verb, verb};
use crate::cli::{Failure, Status, refusal};

pub(crate) static CHAT_ROOMS: Resource = Resource {
    name: "room",
    aliases: &[],
    about: "Manage chat rooms",
    verbs: VERBS,
};

/// The settings of a room that a client creates. The API's defaults would make a hidden, temporary
/// room.
const NEW_ROOM_DEFAULTS: &str = r#"{"persistent": true, "publicRoom": true, "canChangeNickname": true,
"broadcastPresenceRoles": ["moderator", "participant", "visitor"]}"#;

/// The server sets them.
const DATES: &[&str] = &["/creationDate", "/modificationDate"];

static VERBS: &[Verb] = &[
    verb("list", "List rooms", &api::rooms::LIST).columns(&[
        ("ROOM", "roomName"),
        ("NAME", "naturalName"),
        ("PERSISTENT", "persistent"),
        ("MEMBERS ONLY", "membersOnly"),
        ("DESCRIPTION", "description"),
    ]),
    // A room may be called bulk.
    verb("show", "Show a room", &api::rooms::GET).also(&[&api::rooms::bulk::GET]),
    verb(
        "create",
        "Create a room, public and persistent by default",
        &api::rooms::CREATE,
    )
    .without(DATES)
    .named(&["/roomName"])
    .form(BodySource::Filled(NEW_ROOM_DEFAULTS))
    .run(create),
    verb(
        "create-many",
        "Create or replace the rooms listed in a file",
        &api::rooms::bulk::CREATE,
    )
    .without(&["/chatRooms"])
    .columns(&[
        ("ROOM", "roomName"),
        ("RESULT", "resultType"),
        ("MESSAGE", "message"),
    ]),
    verb("edit", "Change a room", &api::rooms::UPDATE)
        .without(DATES)
        .also(&[&api::rooms::bulk::UPDATE])
        .form(BodySource::Changed(current)),
    verb(
        "delete",
        "Delete rooms, with their settings and affiliations",
        &api::rooms::DELETE,
    )
    .aliases(&["destroy"])
    .also(&[&api::rooms::bulk::DELETE])
    .for_each()
    .care(ConfirmPolicy::Confirm),
    verb(
        "occupants",
        "List the occupants of a room",
        &api::occupants::OCCUPANTS,
    )
    .columns(OCCUPANTS),
    verb(
        "occupant kick",
        "Remove an occupant from a room",
        &api::chat::KICK,
    ),
    verb(
        "occupant role",
        "Change the role of an occupant",
        &api::chat::SET_ROLE,
    )
    .named(&["/role"])
    // The node checks the role, so that an unknown one keeps its exit status.
    .overrides(&[("/role", |arg| {
        arg.value_parser(clap::value_parser!(String))
            .help("moderator, participant or visitor")
    })]),
    verb(
        "message list",
        "Read or search the archive of a room",
        &api::archives::OF_ROOM,
    )
    .columns(&[
        ("ID", "id"),
        ("TIME", "time"),
        ("FROM", "from"),
        ("NICKNAME", "nick"),
        ("TEXT", "body"),
    ])
    .run(messages::list),
    verb(
        "message show",
        "Show a message with its latest text and its reactions",
        &api::archives::MESSAGE_OF_ROOM,
    ),
    verb(
        "message edit",
        "Replace the text of a message, in its author's name",
        &api::chat::EDIT_IN_ROOM,
    )
    .named(&["/body"])
    .overrides(&[messages::TEXT]),
    verb(
        "message clear",
        "Erase all messages of a room",
        &api::chat::CLEAR_ROOM,
    )
    .care(ConfirmPolicy::Ask),
    verb(
        "message delete",
        "Delete a message from a room",
        &api::chat::REMOVE_MESSAGE,
    )
    .care(ConfirmPolicy::AskOnTerminal)
    .for_each(),
    verb(
        "participants",
        "List the occupants with the participant role",
        &api::occupants::PARTICIPANTS,
    )
    .columns(&[
        ("NICKNAME", "jid"),
        ("ROLE", "role"),
        ("AFFILIATION", "affiliation"),
    ]),
    verb(
        "history",
        "Show a room's recent messages",
        &api::occupants::HISTORY,
    )
    .columns(&[
        ("TIME", "delay_stamp"),
        ("FROM", "from"),
        ("MESSAGE", "body"),
    ]),
    verb("invite", "Invite users and groups", &api::invitations::MANY)
        .named(&["/jidsToInvite"])
        .also(&[&api::invitations::ONE]),
    affiliations::LIST,
    affiliations::SET,
    affiliations::ADD,
    affiliations::REMOVE,
];

const OCCUPANTS: &[(&str, &str)] = &[
    ("NICKNAME", "jid"),
    ("USER", "userAddress"),
    ("ROLE", "role"),
    ("AFFILIATION", "affiliation"),
];

/// Fails if the room exists. The API would replace it, which nobody expects of `create`.
fn create(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    if let Some(name) = text(matches, "/roomName") {
        let mut read = request::to_item(&api::rooms::GET, |_| Some(name.clone()))?;
        read.path += &request::query(&api::rooms::GET, matches, &[])?;
        match shell.client.send(&read)?.status() {
            404 => {}
            200 => {
                let text = format!("the room {name} exists; change it with `hearth room edit`");
                return Err(refusal(Status::Conflict, text));
            }
            _ => drop(shell.client.execute(&read)?), // fails with the reason
        }
    }
    request::run(shell, verb, matches)
}

fn current(shell: &CommandContext, matches: &ArgMatches) -> Result<CurrentEntity, Failure> {
    request::current(shell, matches, &api::rooms::GET)
}
