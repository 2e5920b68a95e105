//! `hearth key`: scoped API keys.

use clap::{Arg, ArgMatches, value_parser};
use serde_json::{Map, Value, json};

use super::{Resource, permissions};
use crate::cli::Failure;
use crate::cli::client::Body;
use crate::cli::output::Column;
use crate::cli::request::{build_request, current, path, string_fields, text};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{ConfirmPolicy, Target, Verb, delete, get, post, put, verb};

const KEYS: &str = "/keys";
const KEY: &str = "/keys/{name}";

pub(crate) static API_KEYS: Resource = Resource {
    name: "key",
    aliases: &[],
    about: "Manage scoped, expiring API keys",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb("list", "List the API keys", get(KEYS).own()).columns(COLUMNS),
    verb("show", "Show a key's permissions", get(KEY).own()),
    verb(
        "self",
        "Show the permissions of the key in use",
        get("/keys/self").own(),
    ),
    verb(
        "create",
        "Create a key and print its secret once, or bind a new key to JWTs",
        post(KEYS).own(),
    )
    .named(&[NAME])
    .more(creation_arguments)
    .run(create),
    verb(
        "edit",
        "Change a key's permissions; omitted options keep their values",
        put(KEY).own(),
    )
    .more(arguments)
    .run(edit),
    verb(
        "rotate",
        "Rotate a key's secret, and print the new one once",
        post("/keys/{name}/rotate").own(),
    )
    .more(overlap)
    .run(rotate),
    verb("delete", "Delete keys", delete(KEY).own())
        .for_each()
        .care(ConfirmPolicy::Ask),
];

const COLUMNS: &[Column] = &[
    ("NAME", "name"),
    ("SCOPES", "scopes"),
    ("EXPIRES", "expires"),
    ("ADDRESSES", "addresses"),
    ("LAST USED", "used"),
    ("ISSUED BY", "issuedBy"),
];

const NAME: &str = "name";
const REQUESTS: &str = "requests";
const SECONDS: &str = "seconds";
const OVERLAP: &str = "overlap";
const ACCOUNT: &str = "account";
const ISSUER: &str = "issuer";
const SUBJECT: &str = "subject";
const AUDIENCE: &str = "audience";

fn arguments() -> Vec<Arg> {
    let rate = [
        Arg::new(REQUESTS)
            .long(REQUESTS)
            .value_name("N")
            .value_parser(value_parser!(u32))
            .help("Rate limit: requests per window, across all nodes [default: no limit]"),
        Arg::new(SECONDS)
            .long(SECONDS)
            .value_name("N")
            .default_value("60")
            .requires(REQUESTS)
            .value_parser(value_parser!(u32))
            .help("Length of the rate limit window, in seconds"),
    ];
    permissions::options().into_iter().chain(rate).collect()
}

fn creation_arguments() -> Vec<Arg> {
    let jwt = [
        Arg::new(ISSUER)
            .long(ISSUER)
            .value_name("URL")
            .requires(SUBJECT)
            .requires(AUDIENCE)
            .help("Accept JWTs of this OpenID Connect issuer instead of a secret"),
        Arg::new(SUBJECT)
            .long(SUBJECT)
            .value_name("SUB")
            .requires(ISSUER)
            .help("The subject that the JWTs must have"),
        Arg::new(AUDIENCE)
            .long(AUDIENCE)
            .value_name("AUD")
            .requires(ISSUER)
            .help("An audience that the JWTs must have"),
    ];
    let account = Arg::new(ACCOUNT)
        .long(ACCOUNT)
        .value_name("USER")
        .help("Limit the key to sending as this user, and to reading their messages and rooms");
    arguments()
        .into_iter()
        .chain([account])
        .chain(jwt)
        .collect()
}

fn overlap() -> Vec<Arg> {
    let overlap = Arg::new(OVERLAP)
        .long(OVERLAP)
        .value_name("SECONDS")
        .default_value("0")
        .value_parser(value_parser!(u64))
        .help("How long the old secret remains valid");
    vec![overlap]
}

/// Applies the permission and rate limit options to a request body.
fn apply_options(body: &mut Map<String, Value>, matches: &ArgMatches) {
    permissions::apply_options(body, matches);
    if let Some(requests) = matches.get_one::<u32>(REQUESTS) {
        let rate = json!({ REQUESTS: requests, SECONDS: matches.get_one::<u32>(SECONDS) });
        body.insert("rate".to_owned(), rate);
    }
}

/// Sends a request body, and returns the response body unless the request is a PUT.
fn send(
    shell: &CommandContext,
    (target, path): (Target, &str),
    body: Value,
    tag: Option<String>,
) -> Result<Option<Value>, Failure> {
    let mut request = build_request(target, path)?;
    request.body = Some(Body::of(body.to_string().into_bytes()));
    request.if_match = tag;
    let response = shell.client.execute(&request)?;
    match target.method {
        "PUT" => Ok(None),
        _ => Ok(Some(response.json()?)),
    }
}

fn print(shell: &CommandContext, response: Option<Value>) -> Result<(), Failure> {
    let response = response.unwrap_or_default();
    if !shell.output.is_human_readable() {
        return shell.output.record(response.to_string().as_bytes());
    }
    let secret = response["key"].as_str().unwrap_or_default();
    shell.output.copy(secret.as_bytes())
}

fn create(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let mut body = string_fields(matches, &[ACCOUNT]);
    body.insert(NAME.to_owned(), text(matches, NAME).into());
    body.insert(permissions::SCOPES.to_owned(), json!([]));
    apply_options(&mut body, matches);
    if !body.contains_key(permissions::EXPIRES) {
        return Err("an expiry is required: use --expires TIME, or --expires never".into());
    }
    let issuer = text(matches, ISSUER);
    if let Some(issuer) = &issuer {
        let (subject, audience) = (text(matches, SUBJECT), text(matches, AUDIENCE));
        let jwt = json!({ ISSUER: issuer, SUBJECT: subject, AUDIENCE: audience });
        body.insert("jwt".to_owned(), jwt);
    }
    let path = path(verb.target, |_| None)?;
    let response = send(shell, (verb.target, &path), body.into(), None)?;
    if issuer.is_some() && shell.output.is_human_readable() {
        shell.done(verb.name, &text(matches, NAME).unwrap_or_default());
        return Ok(());
    }
    print(shell, response)
}

fn edit(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let before = current(shell, verb, matches)?;
    let mut body: Map<String, Value> = serde_json::from_value(before.value)?;
    let kept = [
        permissions::SCOPES,
        permissions::EXPIRES,
        permissions::ADDRESSES,
        "rate",
    ];
    body.retain(|field, _| kept.contains(&field.as_str()));
    apply_options(&mut body, matches);
    let path = path(verb.target, |id| text(matches, id))?;
    send(shell, (verb.target, &path), body.into(), before.tag)?;
    shell.done(verb.name, &text(matches, "{name}").unwrap_or_default());
    Ok(())
}

fn rotate(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let body = json!({ OVERLAP: matches.get_one::<u64>(OVERLAP) });
    let path = path(verb.target, |id| text(matches, id))?;
    print(shell, send(shell, (verb.target, &path), body, None)?)
}
