//! `hearth message`: sends, reads and follows messages.

use clap::{Arg, ArgMatches};
use serde_json::Value;
use ureq::http::Method;

use super::Resource;
use crate::cli::Failure;
use crate::cli::arguments::query_id;
use crate::cli::client::ApiRequest;
use crate::cli::commands::watch::follow;
use crate::cli::output::Column;
use crate::cli::request::{encoded, path, query_without, send_json, string_fields, text};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{ConfirmPolicy, Verb, get, post, verb};

pub(crate) static MESSAGES: Resource = Resource {
    name: "message",
    aliases: &[],
    about: "Send, read and follow messages",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb(
        "send",
        "Send a message to a user, a group or a room",
        post("/messages").own(),
    )
    .named(&["body"])
    .more(send_arguments)
    .run(send),
    verb(
        "list",
        "Read or search the archive of a user",
        get("/users/{username}/messages").own(),
    )
    .columns(ARCHIVE_COLUMNS)
    .run(list),
    verb(
        "conversations",
        "List a user's conversations with their unread counts",
        get("/users/{username}/conversations").own(),
    )
    .run(conversations),
    verb(
        "watch",
        "Print messages as they are sent",
        get("/messages").own(),
    )
    .run(watch),
    verb(
        "announce",
        "Send a message to all connected users",
        post("/messages/users"),
    )
    .named(&["body"])
    .care(ConfirmPolicy::Ask),
    verb(
        "unread",
        "Count the offline messages of a user, given by JID",
        get("/archive/messages/unread/{jid}"),
    ),
];

const ARCHIVE_COLUMNS: &[Column] = &[
    ("ID", "id"),
    ("TIME", "time"),
    ("FROM", "from"),
    ("TO", "to"),
    ("TEXT", "body"),
];

fn send_arguments() -> Vec<Arg> {
    let option = |name: &'static str, value: &'static str, help: &'static str| {
        Arg::new(name).long(name).value_name(value).help(help)
    };
    vec![
        option(
            "to",
            "USER|JID",
            "The recipient: a user, or the JID of a room",
        )
        .required_unless_present("group"),
        option("group", "GROUP", "Send it to each member of this group").conflicts_with("to"),
        option("from", "USER", "The sender [default: the server]"),
        option("nick", "NICK", "The sender's nickname in the room"),
    ]
}

fn send(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let body = string_fields(matches, &["body", "to", "group", "from", "nick"]);
    let response = send_json(shell, verb, matches, body)?;
    shell.output.record_or_field(response.reader(), "id")
}

/// Prints one page of an archive.
pub(super) fn list(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
) -> Result<(), Failure> {
    let page = fetch_page(shell, verb, matches, "messages")?;
    print_page(shell, &page, "messages", verb.columns)
}

fn conversations(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let mut page = fetch_page(shell, verb, matches, "conversations")?;
    let all = page["conversations"].as_array_mut().into_iter().flatten();
    for conversation in all.filter(|_| shell.output.is_human_readable()) {
        for field in ["time", "body"] {
            conversation[field] = conversation["lastMessage"][field].clone();
        }
    }
    let columns = [
        ("WITH", "with"),
        ("UNREAD", "unread"),
        ("TIME", "time"),
        ("LAST MESSAGE", "body"),
    ];
    print_page(shell, &page, "conversations", &columns)
}

/// Skips the empty pages of a search.
fn fetch_page(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
    list: &str,
) -> Result<Value, Failure> {
    let (path, mut after) = request_path(verb, matches, &["after"])?;
    loop {
        let request = ApiRequest::new(Method::GET, path.clone());
        let request = request.with(&format!("after={}", encoded(&after)));
        let page: Value = shell.client.execute(&request)?.json()?;
        match page["next"].as_str().filter(|_| page[list][0].is_null()) {
            Some(next) => next.clone_into(&mut after),
            None => return Ok(page),
        }
    }
}

fn print_page(
    shell: &CommandContext,
    page: &Value,
    list: &str,
    columns: &[Column],
) -> Result<(), Failure> {
    shell.output.list(page.to_string().as_bytes(), columns)?;
    if let Some(next) = page["next"].as_str() {
        eprintln!("hearth: there are more {list}; continue with --after {next}");
    }
    Ok(())
}

fn watch(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let (path, after) = request_path(verb, matches, &["after", "wait"])?;
    let columns = ARCHIVE_COLUMNS.get(1..).unwrap_or_default();
    follow(&shell.client, &path, after, |event| {
        match shell.output.is_human_readable() {
            true => shell.output.line(&event["data"], columns),
            false => shell.output.line(event, &[("POSITION", "id")]),
        }
    })
}

/// The path with its query, except for some parameters, and the value of `--after`.
fn request_path(
    verb: &Verb,
    matches: &ArgMatches,
    except: &[&str],
) -> Result<(String, String), Failure> {
    let path = path(verb.target, |id| text(matches, id))?;
    let query = query_without(verb.target, matches, except)?;
    let after = text(matches, &query_id("after"));
    Ok((path + &query, after.unwrap_or_default()))
}
