//! `hearth webhook`: manages webhooks.

use clap::{Arg, ArgAction, ArgMatches};
use hearth_rest::handlers as api;
use serde_json::{Value, json};

use super::Resource;
use crate::cli::arguments::{comma_separated, duration, secret_file};
use crate::cli::edit::{self, CurrentEntity, Edit};
use crate::cli::output::Column;
use crate::cli::request::{self, text};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{BodySource, ConfirmPolicy, JsonObject, Override, Verb, verb};
use crate::cli::{Failure, Status, refusal};

pub(crate) static WEBHOOKS: Resource = Resource {
    name: "webhook",
    about: "Manage webhooks, which push changes or messages to a URL",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb(
        "list",
        "List webhooks, with their delay and the last error",
        &api::webhooks::LIST,
    )
    .columns(COLUMNS),
    verb("show", "Show a webhook", &api::webhooks::GET),
    verb(
        "create",
        "Create a webhook, and print its secret once",
        &api::webhooks::CREATE,
    )
    .named(&["/url"])
    .overrides(DELIVERY)
    .more(|| vec![messages_flag()])
    .prepare(|body, matches| require_messages(matches, false).and_then(|()| apply_flags(body, matches)))
    .prints("secret"),
    verb("edit", "Change the given settings of a webhook, and re-enable it", &api::webhooks::UPDATE)
        .overrides(DELIVERY)
        .more(edit_flags)
        .form(BodySource::Changed(&EDIT))
        .prepare(apply_flags)
        .run(edit),
    verb(
        "rotate",
        "Rotate a webhook's secret, and print the new one once",
        &api::webhooks::ROTATE,
    )
    .overrides(&[("/overlap", |arg| duration(arg).default_value("1d").help("How long deliveries are also signed with the old secret"))])
    .prints("secret"),
    verb(
        "take-over",
        "Become the owner of webhooks; a suspended one resumes where it stopped, and receives no more than before",
        &api::webhooks::TAKE_OVER,
    )
    .aliases(&["takeover"])
    .for_each()
    .overrides(REACH),
    verb("delete", "Delete webhooks", &api::webhooks::DELETE)
        .for_each()
        .care(ConfirmPolicy::Ask),
];

const COLUMNS: &[Column] = &[
    ("ID", "id"),
    ("URL", "url"),
    ("ISSUED BY", "issuedBy"),
    ("STATE", "state"),
    ("LAG SECONDS", "behindSeconds"),
    ("ERROR", "lastError"),
];

const MESSAGES: &str = "messages";
const NO_AUTHORIZATION: &str = "no-authorization";
/// The flags that empty a list of the message filter, each with the field of that list.
const CLEARING_FLAGS: [(&str, &str); 2] = [("no-to", "to"), ("no-room", "room")];

const DELIVERY: &[Override] = &[
    // `--url` is the cluster's address.
    ("/url", |arg| match arg.is_positional() {
        true => arg,
        false => arg.long("receiver").value_name("URL"),
    }),
    ("/types", |arg| comma_separated(arg.long("types"), "TYPE")),
    ("/after", |arg| arg.value_name("POSITION")),
    ("/authorization", |arg| {
        secret_file(arg).help("File with the Authorization header to send; - for standard input")
    }),
    ("/messages/to", |arg| comma_separated(arg, "USER")),
    ("/messages/room", |arg| comma_separated(arg, "ROOM")),
];

const REACH: &[Override] = &[
    super::permissions::SCOPES,
    ("/account", |arg| {
        arg.value_name("USER").conflicts_with("/scopes")
    }),
    ("/unlimited", |arg| {
        arg.conflicts_with_all(["/account", "/scopes"])
    }),
];

fn messages_flag() -> Arg {
    Arg::new(MESSAGES)
        .long(MESSAGES)
        .action(ArgAction::SetTrue)
        .conflicts_with("/types")
        .help("Deliver messages instead of changes")
}

fn edit_flags() -> Vec<Arg> {
    let flag = |name| Arg::new(name).long(name).action(ArgAction::SetTrue);
    let no_authorization = flag(NO_AUTHORIZATION)
        .conflicts_with("/authorization")
        .help("Stop sending an Authorization header");
    let clearing = CLEARING_FLAGS.map(|(name, field)| {
        flag(name)
            .conflicts_with(format!("/{MESSAGES}/{field}"))
            .help(format!("Remove the --{field} filter; without --to and --room, the webhook gets everybody's messages"))
    });

    [messages_flag(), no_authorization]
        .into_iter()
        .chain(clearing)
        .collect()
}

static EDIT: Edit = Edit {
    patch: Some(&api::webhooks::PATCH),
    ..Edit::new(current)
};

/// Sets the fields that the flags stand for. An edit merges them, so an existing filter stays.
fn apply_flags(body: &mut JsonObject, matches: &ArgMatches) -> Result<(), Failure> {
    if matches.get_flag(MESSAGES) {
        body.insert(MESSAGES.to_owned(), json!({}));
        body.insert("types".to_owned(), json!([]));
    } else if matches.contains_id("/types") {
        body.insert(MESSAGES.to_owned(), Value::Null);
    }

    for (_, field) in CLEARING_FLAGS
        .iter()
        .filter(|(flag, _)| is_set(matches, flag))
    {
        body.entry(MESSAGES).or_insert(Value::Null)[field] = json!([]);
    }

    if is_set(matches, NO_AUTHORIZATION) {
        body.insert("authorization".to_owned(), "".into());
    }
    Ok(())
}

/// Refuses a filter for a webhook that delivers changes, which it would turn into one for messages.
fn require_messages(matches: &ArgMatches, has_messages: bool) -> Result<(), Failure> {
    let delivers_messages =
        matches.get_flag(MESSAGES) || has_messages && !matches.contains_id("/types");
    if changes_filter(matches) && !delivers_messages {
        let text = "--to, --room, --offline, --updates, --no-to and --no-room apply only to a webhook that delivers messages; add --messages to make it one";
        return Err(refusal(Status::Usage, text));
    }
    Ok(())
}

fn changes_filter(matches: &ArgMatches) -> bool {
    matches
        .ids()
        .any(|id| id.as_str().starts_with("/messages/"))
        || CLEARING_FLAGS.iter().any(|(flag, _)| is_set(matches, flag))
}

/// Whether a flag is set that only some of the verbs have.
fn is_set(matches: &ArgMatches, flag: &str) -> bool {
    matches!(matches.try_get_one::<bool>(flag), Ok(Some(true)))
}

fn current(shell: &CommandContext, matches: &ArgMatches) -> Result<CurrentEntity, Failure> {
    edit::current(shell, matches, &api::webhooks::GET)
}

fn edit(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    // Taking a receiver for the cluster would send it the API secret.
    if text(matches, "url").is_some() {
        let text = "--url is ambiguous here: set the webhook's URL with --receiver, and the cluster's with HEARTH_URL or --context";
        return Err(refusal(Status::Usage, text));
    }

    if changes_filter(matches) {
        require_messages(
            matches,
            current(shell, matches)?.value.contains_key(MESSAGES),
        )?;
    }
    request::run(shell, verb, matches)
}
