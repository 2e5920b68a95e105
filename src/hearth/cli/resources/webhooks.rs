//! `hearth webhook`: manages webhooks.

use std::path::PathBuf;

use clap::{Arg, ArgAction, ArgMatches, value_parser};
use serde_json::{Map, Value, json};

use super::Resource;
use crate::cli::client::Body;
use crate::cli::output::Column;
use crate::cli::prompt;
use crate::cli::request::{build_request, current, for_each, path, text, texts};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{ConfirmPolicy, Target, Verb, delete, get, post, put, verb};
use crate::cli::{Failure, Status, refusal};

const ALL: &str = "/webhooks";
const ONE: &str = "/webhooks/{webhook}";

pub(crate) static WEBHOOKS: Resource = Resource {
    name: "webhook",
    aliases: &[],
    about: "Manage webhooks, which push changes or messages to a URL",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb(
        "list",
        "List webhooks, with their delay and the last error",
        get(ALL).own(),
    )
    .columns(COLUMNS),
    verb("show", "Show a webhook", get(ONE).own()),
    verb(
        "create",
        "Create a webhook, and print its secret once",
        post(ALL).own(),
    )
    .named(&[RECEIVER])
    .more(create_arguments)
    .run(create),
    verb("edit", "Change a webhook, and re-enable it", put(ONE).own())
        .more(edit_arguments)
        .run(edit),
    verb(
        "rotate",
        "Rotate a webhook's secret, and print the new one once",
        post("/webhooks/{webhook}/rotate").own(),
    )
    .more(overlap)
    .run(rotate),
    verb(
        "take-over",
        "Become the owner of webhooks; a suspended one resumes where it stopped, and receives no more than before",
        post("/webhooks/{webhook}/takeover").own(),
    )
    .for_each().more(reach_arguments).run(take_over),
    verb("delete", "Delete webhooks", delete(ONE).own())
        .for_each()
        .care(ConfirmPolicy::Ask),
];

const COLUMNS: &[Column] = &[
    ("ID", "id"),
    (URL_HEAD, URL),
    ("ISSUED BY", "issuedBy"),
    ("STATE", "state"),
    ("LAG SECONDS", "behindSeconds"),
    ("ERROR", "lastError"),
];

const URL: &str = "url";
/// Not `url`, which is the global option for the cluster's address.
const RECEIVER: &str = "receiver";
const URL_HEAD: &str = "URL";
const TYPES: &str = "types";
const AFTER: &str = "after";
const AUTHORIZATION_FILE: &str = "authorization-file";
const NO_AUTHORIZATION: &str = "no-authorization";
const MESSAGES: &str = "messages";
const OFFLINE: &str = "offline";
const UPDATES: &str = "updates";
const ACCOUNT: &str = "account";
const SCOPES: &str = "scopes";
const UNLIMITED: &str = "unlimited";
const OVERLAP: &str = "overlap";

fn create_arguments() -> Vec<Arg> {
    delivery_arguments("everything you can read", "now")
}

/// The options of both `create` and `edit`, with the defaults that their help names.
fn delivery_arguments(default_types: &str, default_position: &str) -> Vec<Arg> {
    let types = Arg::new(TYPES)
        .long(TYPES)
        .value_name("TYPE,…")
        .value_delimiter(',')
        .help(format!(
            "Event types to deliver, such as users,groups [default: {default_types}]"
        ));
    let after = Arg::new(AFTER)
        .long(AFTER)
        .value_name("POSITION")
        .help(format!(
            "Deliver events after this feed position [default: {default_position}]"
        ));
    let authorization = Arg::new(AUTHORIZATION_FILE)
        .long(AUTHORIZATION_FILE)
        .value_name("FILE")
        .value_parser(value_parser!(PathBuf))
        .help("Send the first line of this file as the Authorization header; - for standard input");
    [types, after, authorization]
        .into_iter()
        .chain(message_arguments())
        .collect()
}

/// `--messages`, and the filters of the message feed.
fn message_arguments() -> [Arg; 5] {
    let flag = |name: &'static str| Arg::new(name).long(name).action(ArgAction::SetTrue);
    let list = |name: &'static str, value: &'static str| {
        let list = Arg::new(name).long(name).value_name(value);
        list.value_delimiter(',')
            .action(ArgAction::Append)
            .requires(MESSAGES)
    };
    [
        flag(MESSAGES)
            .conflicts_with(TYPES)
            .help("Deliver messages instead of changes"),
        list("to", "USER,…").help("Only messages to these users"),
        list("room", "ROOM,…").help("Only messages in these rooms"),
        flag(OFFLINE)
            .requires(MESSAGES)
            .help("Only messages with a recipient who is offline, or absent from the room"),
        flag(UPDATES)
            .requires(MESSAGES)
            .help("Also edits, reactions and retractions, and messages that have only a payload"),
    ]
}

fn edit_arguments() -> Vec<Arg> {
    let url = Arg::new(RECEIVER)
        .long(RECEIVER)
        .value_name(URL_HEAD)
        .help("Deliver events to this URL");
    let remove = Arg::new(NO_AUTHORIZATION)
        .long(NO_AUTHORIZATION)
        .action(ArgAction::SetTrue)
        .conflicts_with(AUTHORIZATION_FILE)
        .help("Stop sending an Authorization header");
    std::iter::once(url)
        .chain(delivery_arguments("unchanged", "unchanged"))
        .chain([remove])
        .collect()
}

fn reach_arguments() -> Vec<Arg> {
    vec![
        Arg::new(ACCOUNT)
            .long(ACCOUNT)
            .value_name("USER")
            .help("Replace the reach: only the messages of this user and their rooms"),
        Arg::new(SCOPES)
            .long("scope")
            .value_name("SCOPE,…")
            .value_delimiter(',')
            .action(ArgAction::Append)
            .conflicts_with(ACCOUNT)
            .help("Replace the reach: only the changes that these scopes can read"),
        Arg::new(UNLIMITED)
            .long(UNLIMITED)
            .action(ArgAction::SetTrue)
            .conflicts_with_all([ACCOUNT, SCOPES])
            .help("Replace the reach: everything that the webhook's filter selects"),
    ]
}

fn overlap() -> Vec<Arg> {
    let overlap = Arg::new(OVERLAP)
        .long(OVERLAP)
        .value_name("SECONDS")
        .default_value("86400")
        .value_parser(value_parser!(u64))
        .help("How long deliveries are also signed with the old secret");
    vec![overlap]
}

/// Applies the options to a request body.
fn apply_options(body: &mut Map<String, Value>, matches: &ArgMatches) -> Result<(), Failure> {
    for (field, argument) in [(URL, RECEIVER), (AFTER, AFTER)] {
        if let Some(text) = text(matches, argument) {
            body.insert(field.to_owned(), text.into());
        }
    }
    let types = texts(matches, TYPES);
    if !types.is_empty() {
        body.insert(TYPES.to_owned(), types.into());
        body.remove(MESSAGES);
    }
    if matches.get_flag(MESSAGES) {
        let (to, room) = (texts(matches, "to"), texts(matches, "room"));
        let mut filter = json!({ "to": to, "room": room, OFFLINE: matches.get_flag(OFFLINE) });
        // Nodes of earlier releases do not know the field.
        if matches.get_flag(UPDATES) {
            filter[UPDATES] = true.into();
        }
        body.insert(MESSAGES.to_owned(), filter);
        body.remove(TYPES);
    }
    if let Some(file) = matches.get_one::<PathBuf>(AUTHORIZATION_FILE) {
        body.insert(
            "authorization".to_owned(),
            prompt::password_from_file(file)?.into(),
        );
    } else if matches!(
        matches.try_get_one::<bool>(NO_AUTHORIZATION),
        Ok(Some(true))
    ) {
        body.insert("authorization".to_owned(), "".into());
    }
    Ok(())
}

fn send(
    shell: &CommandContext,
    (target, path): (Target, &str),
    body: Value,
) -> Result<Value, Failure> {
    let mut request = build_request(target, path)?;
    request.body = Some(Body::of(body.to_string().into_bytes()));
    let response = shell.client.execute(&request)?;
    match target.method {
        "PUT" => Ok(Value::Null),
        _ => response.json(),
    }
}

/// Prints only the secret in human-readable output, and otherwise the whole response with the id.
fn print(shell: &CommandContext, response: &Value) -> Result<(), Failure> {
    if !shell.output.is_human_readable() {
        return shell.output.record(response.to_string().as_bytes());
    }
    let secret = response["secret"].as_str().unwrap_or_default();
    shell.output.copy(secret.as_bytes())
}

fn create(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let mut body = Map::new();
    apply_options(&mut body, matches)?;
    let path = path(verb.target, |_| None)?;
    print(shell, &send(shell, (verb.target, &path), body.into())?)
}

fn edit(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    // Taking a receiver for the cluster would send it the API secret.
    if text(matches, URL).is_some() {
        let text = "--url is ambiguous here: set the webhook's URL with --receiver, and the cluster's with HEARTH_URL or --context";
        return Err(refusal(Status::Usage, text));
    }
    let mut body: Map<String, Value> =
        serde_json::from_value(current(shell, verb, matches)?.value)?;
    body.retain(|field, _| [URL, TYPES, MESSAGES].contains(&field.as_str()));
    apply_options(&mut body, matches)?;
    let path = path(verb.target, |id| text(matches, id))?;
    send(shell, (verb.target, &path), body.into())?;
    shell.done(verb.name, &text(matches, "{webhook}").unwrap_or_default());
    Ok(())
}

fn take_over(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let scopes = Some(texts(matches, SCOPES)).filter(|scopes| !scopes.is_empty());
    let is_unlimited = matches.get_flag(UNLIMITED);
    let body = json!({ ACCOUNT: text(matches, ACCOUNT), SCOPES: scopes, UNLIMITED: is_unlimited });
    for_each(shell, verb, &texts(matches, "{webhook}"), |id| {
        let request = |target| build_request(target, &path(target, |_| Some(id.to_owned()))?);
        let webhook: Value = shell.client.execute(&request(get(ONE).own())?)?.json()?;
        // Release 0.4 ignores the body.
        if webhook.get("reach").is_none() && !is_unlimited {
            let text = "this node's release would let the webhook receive everything; upgrade the cluster first, or accept that with --unlimited";
            return Err(refusal(Status::Failed, text));
        }
        let mut request = request(verb.target)?;
        request.body = Some(Body::of(body.to_string().into_bytes()));
        shell.client.execute(&request).map(drop)
    })
}

fn rotate(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let body = json!({ OVERLAP: matches.get_one::<u64>(OVERLAP) });
    let path = path(verb.target, |id| text(matches, id))?;
    print(shell, &send(shell, (verb.target, &path), body)?)
}
