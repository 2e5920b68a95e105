//! `hearth message`: sends, reads, changes and follows messages.

use clap::{Arg, ArgAction, ArgMatches};
use serde_json::{Value, json};
use ureq::http::Method;

use super::Resource;
use crate::cli::Failure;
use crate::cli::arguments::query_id;
use crate::cli::client::ApiRequest;
use crate::cli::commands::watch::follow;
use crate::cli::output::Column;
use crate::cli::request::{encoded, path, query_without, send_json, string_fields, text, texts};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{ConfirmPolicy, Verb, delete, get, patch, post, put, verb};

const ONE: &str = "/users/{username}/messages/{message}";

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
        "show",
        "Show a message with its latest text and its reactions",
        get(ONE).own(),
    ),
    verb(
        "edit",
        "Replace the text of a message that a user has sent",
        patch(ONE).own(),
    )
    .named(&["body"])
    .run(edit),
    verb(
        "retract",
        "Retract messages that a user has sent",
        delete(ONE).own(),
    )
    .care(ConfirmPolicy::AskOnTerminal)
    .for_each(),
    verb(
        "mark-read",
        "Mark a user's conversation as read",
        put("/users/{username}/conversations/{with}/read").own(),
    )
    .more(|| {
        vec![option(
            "upTo",
            "up-to",
            "ID",
            "The last message that is read [default: all]",
        )]
    })
    .run(mark_read),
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
    super::archive_search::SEARCH,
];

const ARCHIVE_COLUMNS: &[Column] = &[
    ("ID", "id"),
    ("TIME", "time"),
    ("FROM", "from"),
    ("TO", "to"),
    ("TEXT", "body"),
];

fn option(field: &'static str, name: &'static str, value: &'static str, help: &'static str) -> Arg {
    Arg::new(field).long(name).value_name(value).help(help)
}

fn send_arguments() -> Vec<Arg> {
    let reply = option(
        "replyTo",
        "reply-to",
        "ID",
        "The message that it replies to",
    );
    let option = |name, value, help| option(name, name, value, help);
    vec![
        Arg::new("body")
            .help("Text of the message")
            .value_name("TEXT")
            .required_unless_present_any(["attach", "metadata"]),
        option(
            "to",
            "USER|JID",
            "The recipient: a user, or the JID of a room, an occupant or a user elsewhere",
        )
        .required_unless_present("group"),
        option("group", "GROUP", "Send it to each member of this group").conflicts_with("to"),
        option("from", "USER", "The sender [default: the server]"),
        option("nick", "NICK", "The sender's nickname in the room"),
        option(
            "attach",
            "URL",
            "Link to a file, such as one from `hearth file upload`",
        )
        .action(ArgAction::Append),
        option("metadata", "JSON", "A JSON object for applications")
            .value_parser(|text: &str| serde_json::from_str::<Value>(text)),
        option("thread", "THREAD", "The thread that it belongs to"),
        reply,
    ]
}

fn send(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let mut body = string_fields(
        matches,
        &["body", "to", "group", "from", "nick", "thread", "replyTo"],
    );
    let attachments = texts(matches, "attach")
        .into_iter()
        .map(|url| json!({ "url": url }));
    let attachments = Some(Vec::from_iter(attachments)).filter(|all| !all.is_empty());
    body.extend(attachments.map(|all| ("attachments".to_owned(), all.into())));
    body.extend(
        matches
            .get_one::<Value>("metadata")
            .map(|object| ("metadata".to_owned(), object.clone())),
    );
    let response = send_json(shell, verb, matches, body)?;
    shell.output.record_or_field(response.reader(), "id")
}

pub(super) fn edit(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
) -> Result<(), Failure> {
    send_json(shell, verb, matches, string_fields(matches, &["body"]))?;
    shell.done(verb.name, &text(matches, "{message}").unwrap_or_default());
    Ok(())
}

fn mark_read(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    send_json(shell, verb, matches, string_fields(matches, &["upTo"]))?;
    shell.done(verb.name, &text(matches, "{with}").unwrap_or_default());
    Ok(())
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
    if shell.output.is_human_readable()
        && let Some(total) = page["unread"].as_u64().filter(|total| *total > 0)
    {
        eprintln!("hearth: unread in all conversations: {total}");
    }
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
