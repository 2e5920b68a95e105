//! `hearth user`: accounts.

use clap::builder::{StringValueParser, TypedValueParser};
use clap::{Arg, ArgAction, ArgMatches};
use hearth_rest::handlers as api;
use hearth_service::explain::{Decision, UserExplanation};

use crate::cli::arguments::FILE;
use crate::cli::edit::{self, CurrentEntity, Edit};
use crate::cli::output::sanitize;
use crate::cli::resources::{Resource, csv_import, permissions, personal};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{BodySource, ConfirmPolicy, JsonObject, Override, Verb, verb};
use crate::cli::{Failure, prompt, request};

pub(crate) static USERS: Resource = Resource {
    name: "user",
    about: "Manage accounts",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb("list", "List users", &api::user_search::LIST)
        .overrides(&[("?propertyValue", |arg| {
            arg.help("Only users whose property has this value")
                .requires("?propertyKey")
        })])
        .also(&[&api::users::LIST])
        .columns(&[
            ("USER", "username"),
            ("NAME", "name"),
            ("EMAIL", "email"),
            ("LOCKED", "locked"),
        ]),
    verb("show", "Show a user", &api::user_search::GET).also(&[&api::users::GET]),
    verb(
        "explain",
        "Explain whether a user can log in, join a room or reach an address",
        &api::explanations::GET,
    )
    .run(explain),
    verb("create", "Create a user", &api::users::CREATE)
        .overrides(&[("/username", escaped_username), PROPERTIES])
        .named(&["/username"])
        .prepare(prompt_for_password),
    csv_import::IMPORT,
    verb("edit", "Change a user", &api::users::UPDATE)
        .overrides(&[PROPERTIES])
        .only(&["/name", "/email", "/properties"])
        .form(BodySource::Changed(&EDIT)),
    verb("rename", "Rename a user", &api::users::UPDATE)
        .named(&["{username}", "/username"])
        .only(&[])
        .overrides(&[("/username", |arg| {
            escaped_username(arg).value_name("NEW-NAME")
        })])
        .form(BodySource::Changed(&RENAME)),
    verb(
        "password",
        "Set the password of a user, and sign them out everywhere",
        &api::users::UPDATE,
    )
    .only(&["/password"])
    .more(keep_sessions)
    .prepare(prompt_for_password)
    .form(BodySource::Changed(&EDIT)),
    verb(
        "sign-out",
        "End the sessions, devices, app passwords and console logins of a user",
        &api::sessions::SIGN_OUT,
    ),
    verb("delete", "Delete users and their data", &api::users::DELETE)
        .for_each()
        .care(ConfirmPolicy::Confirm),
    verb(
        "export",
        "Export all of a user's stored data as XML (XEP-0227)",
        &api::privacy::EXPORT,
    )
    .more(personal::file)
    .run(personal::export),
    verb(
        "erase",
        "Erase a user, including the messages that no other user has",
        &api::privacy::ERASE,
    )
    .also(&[&api::privacy::PREVIEW_ERASURE])
    .extra_time(personal::ERASURE_TIMEOUT)
    .care(ConfirmPolicy::Ask)
    .run(personal::erase),
    verb(
        "lock",
        "Lock users out, and close their sessions",
        &api::lockouts::LOCK,
    )
    .for_each(),
    verb("unlock", "Unlock users", &api::lockouts::UNLOCK).for_each(),
    verb(
        "remove-avatar",
        "Remove the avatars of users",
        &api::pubsub::REMOVE_AVATAR,
    )
    .for_each()
    .care(ConfirmPolicy::Ask),
    verb(
        "devices",
        "List the devices that a user has logged in from",
        &api::devices::LIST,
    )
    .columns(&[
        ("ID", "id"),
        ("DEVICE", "name"),
        ("CLIENT", "software"),
        ("LAST LOGIN", "lastLogin"),
        ("TOKEN EXPIRES", "tokenUntil"),
        ("SESSION", "session"),
    ]),
    verb(
        "revoke-device",
        "Revoke devices of a user: their sessions are closed, and they need the password again",
        &api::devices::REVOKE_ONE,
    )
    .overrides(&[("{id}", |arg| arg.value_name("DEVICE"))])
    .for_each(),
    verb(
        "revoke-devices",
        "Revoke all devices of users",
        &api::devices::REVOKE_ALL,
    )
    .for_each(),
    verb(
        "push list",
        "List the devices of a user that get push notifications",
        &api::push::LIST,
    )
    .columns(&[
        ("ID", "id"),
        ("SERVICE", "service"),
        ("CREATED", "created"),
        ("CONNECTED", "connected"),
        ("FAILURES", "failures"),
    ]),
    verb(
        "push delete",
        "Delete push registrations of a user",
        &api::push::DELETE,
    )
    .for_each(),
    verb("groups", "List the groups of a user", &api::groups::OF_USER).columns(&[("GROUP", "")]),
    verb("join", "Add a user to groups", &api::groups::JOIN_MANY)
        .overrides(&[("/groupnames", |arg| arg.help("Group names"))])
        .named(&["/groupnames"])
        .also(&[&api::groups::JOIN_ONE]),
    verb(
        "leave",
        "Remove a user from groups",
        &api::groups::LEAVE_MANY,
    )
    .overrides(&[("/groupnames", |arg| arg.help("Group names"))])
    .named(&["/groupnames"]),
    permissions::LIST,
    permissions::GRANT,
    permissions::REVOKE,
];

static EDIT: Edit = Edit {
    patch: Some(&api::user_search::PATCH),
    ..Edit::new(current)
};
static RENAME: Edit = Edit::new(current);

const PROPERTIES: Override = ("/properties", |arg| {
    arg.long("property")
        .value_name("KEY=VALUE")
        .help("A property of the user (can be repeated; a key alone removes it)")
});

pub(super) fn escaped_username(arg: Arg) -> Arg {
    arg.value_parser(StringValueParser::new().map(request::stored_username))
}

fn explain(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let describe = |answer: &UserExplanation| {
        let decisions = [
            ("Login", Some(&answer.login)),
            ("Room", answer.room.as_ref()),
            ("Contact", answer.contact.as_ref()),
        ];
        let lines = decisions.into_iter().filter_map(|(topic, decision)| {
            let Decision {
                allowed, reason, ..
            } = decision?;
            let verdict = if *allowed { "allowed" } else { "denied" };
            Some(format!("{topic}: {verdict}. {}", sanitize(reason)))
        });

        let failures = Some(answer.failed_logins).filter(|count| *count > 0);
        let failures =
            failures.map(|count| format!("Failed logins that count towards the throttle: {count}"));
        Vec::from_iter(lines.chain(failures)).join("\n")
    };
    request::report(shell, verb, matches, describe).map(drop)
}

/// The patch has `signOut=true`, unless this option is given.
fn keep_sessions() -> Vec<Arg> {
    let arg = Arg::new("?signOut")
        .long("keep-sessions")
        .action(ArgAction::SetFalse)
        .help("Leave the sessions open that have logged in with the old password");
    vec![arg]
}

fn prompt_for_password(body: &mut JsonObject, matches: &ArgMatches) -> Result<(), Failure> {
    let has_file = matches.ids().any(|id| id == FILE);
    if !matches.contains_id("/password") && !has_file {
        body.insert("password".to_owned(), prompt::new_password()?.into());
    }
    Ok(())
}

fn current(shell: &CommandContext, matches: &ArgMatches) -> Result<CurrentEntity, Failure> {
    edit::current(shell, matches, &api::users::GET)
}
