//! `hearth room`: chat rooms and their occupants.

use clap::{Arg, ArgMatches};

use super::{Resource, affiliations, messages};
use crate::cli::request::{self, build_request, current, path, text};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{BodySource, ConfirmPolicy, Verb, delete, get, patch, post, put, verb};
use crate::cli::{Failure, Status, refusal};

const ROOMS: &str = "/chatrooms";
const ROOM: &str = "/chatrooms/{roomName}";
const BULK: &str = "/chatrooms/bulk";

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

static VERBS: &[Verb] = &[
    verb("list", "List rooms", get(ROOMS)).columns(&[
        ("ROOM", "roomName"),
        ("NAME", "naturalName"),
        ("PERSISTENT", "persistent"),
        ("MEMBERS ONLY", "membersOnly"),
        ("DESCRIPTION", "description"),
    ]),
    // A room may be called bulk.
    verb("show", "Show a room", get(ROOM)).also(&[get(BULK)]),
    verb(
        "create",
        "Create a room, public and persistent by default",
        post(ROOMS),
    )
    .named(&["roomName"])
    .form(BodySource::Filled(NEW_ROOM_DEFAULTS))
    .run(create),
    verb(
        "create-many",
        "Create or replace the rooms listed in a file",
        post(BULK),
    )
    .columns(&[
        ("ROOM", "roomName"),
        ("RESULT", "resultType"),
        ("MESSAGE", "message"),
    ]),
    verb("edit", "Change a room", put(ROOM))
        .also(&[put(BULK)])
        .form(BodySource::Changed(current)),
    verb(
        "destroy",
        "Destroy rooms, with their settings and affiliations",
        delete(ROOM),
    )
    .also(&[delete(BULK)])
    .for_each()
    .care(ConfirmPolicy::Confirm),
    verb(
        "occupants",
        "List the occupants of a room",
        get("/chatrooms/{roomName}/occupants"),
    )
    .columns(OCCUPANTS),
    verb(
        "occupant kick",
        "Remove an occupant from a room",
        delete(OCCUPANT).own(),
    ),
    verb(
        "occupant role",
        "Change the role of an occupant",
        put(OCCUPANT).own(),
    )
    .named(&["role"])
    .more(reason_argument)
    .run(set_role),
    verb(
        "message list",
        "Read or search the archive of a room",
        get("/rooms/{roomName}/messages").own(),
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
        get("/rooms/{roomName}/messages/{message}").own(),
    ),
    verb(
        "message edit",
        "Replace the text of a message, in its author's name",
        patch("/rooms/{roomName}/messages/{message}").own(),
    )
    .named(&["body"])
    .run(super::messages::edit),
    verb(
        "message clear",
        "Erase all messages of a room",
        delete("/rooms/{roomName}/messages").own(),
    )
    .care(ConfirmPolicy::Ask),
    verb(
        "message remove",
        "Remove a message from a room",
        delete("/rooms/{roomName}/messages/{message}").own(),
    )
    .care(ConfirmPolicy::AskOnTerminal)
    .for_each(),
    verb(
        "participants",
        "List the occupants with the participant role",
        get("/chatrooms/{roomName}/participants"),
    )
    .columns(&[
        ("NICKNAME", "jid"),
        ("ROLE", "role"),
        ("AFFILIATION", "affiliation"),
    ]),
    verb(
        "history",
        "Show a room's recent messages",
        get("/chatrooms/{roomName}/chathistory"),
    )
    .columns(&[
        ("TIME", "delay_stamp"),
        ("FROM", "from"),
        ("MESSAGE", "body"),
    ]),
    verb(
        "invite",
        "Invite users and groups",
        post("/chatrooms/{roomName}/invite"),
    )
    .named(&["jidsToInvite"])
    .also(&[post("/chatrooms/{roomName}/invite/{jid}")]),
    affiliations::LIST,
    affiliations::SET,
    affiliations::ADD,
    affiliations::REMOVE,
];

const OCCUPANT: &str = "/rooms/{roomName}/occupants/{nick}";

fn reason_argument() -> Vec<Arg> {
    let reason = Arg::new("reason").long("reason").value_name("TEXT");
    vec![reason.help("The reason, which the occupants see")]
}

fn set_role(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let body = request::string_fields(matches, &["role", "reason"]);
    request::send_json(shell, verb, matches, body)?;
    shell.done(
        verb.name,
        &request::text(matches, "{nick}").unwrap_or_default(),
    );
    Ok(())
}

const OCCUPANTS: &[(&str, &str)] = &[
    ("NICKNAME", "jid"),
    ("USER", "userAddress"),
    ("ROLE", "role"),
    ("AFFILIATION", "affiliation"),
];

/// Fails if the room exists. The API would replace it, which nobody expects of `create`.
fn create(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    if let Some(name) = text(matches, "roomName") {
        let service = text(matches, "?servicename");
        let service = service.map(|name| format!("?servicename={}", request::encoded(&name)));
        let path = path(get(ROOM), |_| Some(name.clone()))? + &service.unwrap_or_default();
        match shell
            .client
            .send(&build_request(get(ROOM), &path)?)?
            .status()
        {
            404 => {}
            200 => {
                let text = format!("the room {name} exists; change it with `hearth room edit`");
                return Err(refusal(Status::Conflict, text));
            }
            _ => drop(shell.client.get(&path)?), // fails with the reason
        }
    }
    request::run(shell, verb, matches)
}
