//! `hearth room`: chat rooms and their occupants.

use std::collections::BTreeMap;

use clap::ArgMatches;
use clap::builder::{PossibleValuesParser, StringValueParser, TypedValueParser};
use hearth_base::jid::Localpart;
use hearth_rest::error::ErrorKind;
use hearth_rest::handlers as api;
use hearth_service::names::Field;
use hearth_state::rooms::{AllowPm, RoomOrigin, SETTINGS, Setting, SettingKind, Settings};
use serde_json::Value;
use ureq::http::header;

use crate::cli::body::{self, EntityFile};
use crate::cli::edit::{self, CurrentEntity, Edit, KeyedList, Names};
use crate::cli::failure::{is_error, status_of, warn};
use crate::cli::names::Resolver;
use crate::cli::request::{self, text};
use crate::cli::resources::{Resource, affiliations, messages};
use crate::cli::responses::RoomResults;
use crate::cli::shell::CommandContext;
use crate::cli::verb::{BodySource, ConfirmPolicy, JsonObject, Override, Verb, verb};
use crate::cli::{Failure, Status, refusal};

pub(crate) static CHAT_ROOMS: Resource = Resource {
    name: "room",
    about: "Manage chat rooms",
    verbs: VERBS,
};

/// The lists that take accounts and domains.
const AFFILIATE_LISTS: [&str; 4] = ["owners", "admins", "members", "outcasts"];

/// The server sets them.
const DATES: &[&str] = &["/creationDate", "/modificationDate"];

static VERBS: &[Verb] = &[
    verb("list", "List rooms", &api::rooms::LIST)
        .columns(&[
            ("ROOM", "roomName"),
            ("NAME", "naturalName"),
            ("PERSISTENT", "persistent"),
            ("MEMBERS ONLY", "membersOnly"),
            ("DESCRIPTION", "description"),
        ])
        .run(list),
    // A room may be called bulk.
    verb("show", "Show a room", &api::rooms::GET)
        .also(&[&api::rooms::bulk::GET, &api::rooms::documents::GET]),
    verb(
        "create",
        "Create a room, by default public, persistent and with an archive",
        &api::rooms::CREATE,
    )
    .without(DATES)
    .named(&["/roomName"])
    .overrides(&[ALLOW_PM])
    .run(create),
    verb(
        "create-many",
        "Create or overwrite the rooms in a file, with the same defaults as for one room",
        &api::rooms::bulk::CREATE,
    )
    .without(&["/chatRooms"])
    .columns(&[
        ("ROOM", "roomName"),
        ("RESULT", "resultType"),
        ("MESSAGE", "message"),
    ])
    .run(create_many),
    verb("edit", "Change a room", &api::rooms::UPDATE)
        .without(DATES)
        .overrides(&[ALLOW_PM, BROADCAST_ROLES, MAX_USERS])
        .also(&[&api::rooms::bulk::UPDATE])
        .form(BodySource::Changed(&EDIT))
        .prepare(require_same_name),
    verb(
        "delete",
        "Delete rooms, with their settings and affiliations",
        &api::rooms::DELETE,
    )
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

/// An empty value stands for the default, `anyone`.
const ALLOW_PM: Override = ("/allowPM", |arg| {
    let anyone = clap::builder::PossibleValue::new("anyone").alias("");
    let values = PossibleValuesParser::new([
        anyone,
        "participants".into(),
        "moderators".into(),
        "none".into(),
    ]);
    arg.value_parser(values.map(|name| {
        AllowPm::from_name(&name)
            .unwrap_or_default()
            .as_str()
            .to_owned()
    }))
    .ignore_case(true)
    .value_name("WHO")
    .help("Who may send private messages")
});

// A patch is stricter than the `PUT`, whose spellings these two keep.
const BROADCAST_ROLES: Override = ("/broadcastPresenceRoles", |arg| {
    arg.value_parser(StringValueParser::new().map(|role| role.to_lowercase()))
});
const MAX_USERS: Override = ("/maxUsers", |arg| {
    arg.value_parser(clap::value_parser!(i64).map(|max| max.max(0)))
});

static EDIT: Edit = Edit {
    patch: Some(&api::rooms::documents::PATCH),
    lists: &[
        KeyedList::new(
            "outcasts",
            "affiliations",
            Some("outcast"),
            Names::Affiliates,
        ),
        KeyedList::new(
            "outcastGroups",
            "groupAffiliations",
            Some("outcast"),
            Names::Groups,
        ),
        KeyedList::new("owners", "affiliations", Some("owner"), Names::Affiliates),
        KeyedList::new(
            "ownerGroups",
            "groupAffiliations",
            Some("owner"),
            Names::Groups,
        ),
        KeyedList::new("admins", "affiliations", Some("admin"), Names::Affiliates),
        KeyedList::new(
            "adminGroups",
            "groupAffiliations",
            Some("admin"),
            Names::Groups,
        ),
        KeyedList::new("members", "affiliations", Some("member"), Names::Affiliates),
        KeyedList::new(
            "memberGroups",
            "groupAffiliations",
            Some("member"),
            Names::Groups,
        ),
    ],
    resolve,
    complete: body::require_groups,
    ..Edit::new(current)
};

fn list(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let shows_affiliations = !shell.output.is_human_readable() && !shell.output.is_quiet();
    if matches.get_flag("?expandGroups") && !shows_affiliations {
        warn("--expand-groups has no effect, because only --json shows affiliations");
    }
    request::run(shell, verb, matches)
}

fn require_same_name(_: &mut JsonObject, matches: &ArgMatches) -> Result<(), Failure> {
    let [room, option] =
        ["{roomName}", "/roomName"].map(|id| text(matches, id).map(|name| name.to_lowercase()));
    match option {
        None => Ok(()),
        same if same == room => {
            warn("--room-name has no effect, because a room cannot be renamed");
            Ok(())
        }
        Some(_) => {
            Err("--room-name differs from the room's name, but a room cannot be renamed".into())
        }
    }
}

fn resolve(shell: &CommandContext, room: &mut JsonObject) -> Result<(), Failure> {
    let resolver = Resolver::new(&shell.client, Field::Affiliate);
    let lists = room
        .iter_mut()
        .filter(|(name, _)| AFFILIATE_LISTS.contains(&name.as_str()));

    for entry in lists.filter_map(|(_, list)| list.as_array_mut()).flatten() {
        if let Value::String(name) = entry {
            *name = resolver.to_store(name)?;
        }
    }
    Ok(())
}

/// The API's own defaults would make a hidden, temporary room.
fn new_room() -> JsonObject {
    let initial = Settings::initial(RoomOrigin::Administrator);
    let value = |setting: &Setting| match &setting.kind {
        SettingKind::Switch(switch) => Some((switch.get)(&initial).into()),
        SettingKind::Broadcast => Some(Value::from_iter(
            initial.broadcast.iter().map(|role| role.as_str()),
        )),
        SettingKind::Title
        | SettingKind::Description
        | SettingKind::Password
        | SettingKind::MaxUsers
        | SettingKind::AllowPm => None,
    };

    let fields = SETTINGS
        .iter()
        .filter_map(|setting| Some((setting.name.to_owned(), value(setting)?)));
    fields.collect()
}

/// Fails if the room exists. `POST` would replace it, which nobody expects of `create`.
fn create(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let file = EntityFile::read(matches)?;
    let mut given = body::fields(verb, matches, file.as_ref())?;
    given.retain(|_, value| !value.is_null());
    let mut room = body::merged(new_room(), &given);

    // The names in a file are in the API's own notation.
    let mut options = body::changes(verb, matches)?;
    resolve(shell, &mut options)?;
    room.extend(options);
    body::require_groups(&mut room);

    let name = room
        .get("roomName")
        .and_then(Value::as_str)
        .ok_or("the file has no roomName; give the name as an argument")?;
    let name = Localpart::parse(name).map_err(|_| format!("not a valid chat room name: {name}"))?;

    let mut request =
        request::to_item(&api::rooms::UPDATE, |_| Some(name.to_string()))?.json(&room.into());
    request.path += &request::query(verb.endpoint, matches, &[])?;
    request.condition = Some((header::IF_NONE_MATCH, "*".to_owned()));

    match shell.client.execute(&request) {
        Ok(_) => shell.done(verb.name, &name),
        Err(failure) if is_error(&failure, ErrorKind::PreconditionFailed) => {
            let text = format!("the room {name} exists; change it with `hearth room edit`");
            return Err(refusal(Status::Conflict, text));
        }
        Err(failure) => {
            let text = failure
                .to_string()
                .replace("Could not update", "Could not create");
            return Err(refusal(status_of(&failure), text));
        }
    }
    Ok(())
}

fn create_many(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let file = EntityFile::read(matches)?;
    let mut body = body::fields(verb, matches, file.as_ref())?;
    if let Some(Value::Array(rooms)) = body.get_mut("chatRooms") {
        let stored = stored_rooms(shell, matches)?;
        for room in rooms.iter_mut().filter_map(Value::as_object_mut) {
            add_defaults(room, &stored);
        }
    }

    let request = request::from_args(verb.endpoint, matches, &[])?.json(&body.into());
    let (results, json) = request::parse::<RoomResults>(shell.client.execute(&request)?)?;
    shell.output.list(json.as_bytes(), verb.columns)?;

    let created = results.success.len();
    let failed = results.failure.len();
    match failed {
        0 => Ok(()),
        _ => Err(format!("{failed} of {} rooms were refused", created + failed).into()),
    }
}

/// The rooms of the selected chat service, by name. There are none if the service does not exist yet.
fn stored_rooms(
    shell: &CommandContext,
    matches: &ArgMatches,
) -> Result<BTreeMap<String, Value>, Failure> {
    let mut request = request::to(&api::rooms::LIST).with("type=all");
    if let Some(service) = text(matches, "?servicename") {
        request = request.with(&format!("servicename={}", request::encoded(&service)));
    }

    let mut list: Value = match shell.client.execute(&request) {
        Err(failure) if status_of(&failure) == Status::NotFound => return Ok(BTreeMap::new()),
        response => response?.json()?,
    };
    let rooms: Option<Vec<Value>> = serde_json::from_value(list["chatRooms"].take())?;
    let with_name = |room: Value| Some((room["roomName"].as_str()?.to_owned(), room));
    Ok(rooms.into_iter().flatten().filter_map(with_name).collect())
}

/// Fills in the omitted settings whose default differs from the API's. An existing room keeps its own values, so that a
/// default never opens it, and a repeated run changes nothing.
fn add_defaults(room: &mut JsonObject, stored: &BTreeMap<String, Value>) {
    let name = room.get("roomName").and_then(Value::as_str);
    let name = name.and_then(|name| Localpart::parse(name).ok());
    let stored = name.and_then(|name| stored.get(name.as_str()));

    for (setting, default) in new_room() {
        if default != false {
            let value = stored.map_or(default, |stored| stored[&setting].clone());
            room.entry(setting).or_insert(value);
        }
    }
}

fn current(shell: &CommandContext, matches: &ArgMatches) -> Result<CurrentEntity, Failure> {
    edit::current(shell, matches, &api::rooms::GET)
}
