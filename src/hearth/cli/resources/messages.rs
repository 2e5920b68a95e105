//! `hearth message`: sends, reads, changes and follows messages.

use clap::ArgMatches;
use clap::builder::{StringValueParser, TypedValueParser};
use hearth_rest::handlers as api;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;

use super::Resource;
use crate::cli::Failure;
use crate::cli::commands::watch::follow;
use crate::cli::output::Column;
use crate::cli::request::{self, encoded, parse, text};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{ConfirmPolicy, Override, Verb, verb};

pub(crate) static MESSAGES: Resource = Resource {
    name: "message",
    about: "Send, read and follow messages",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb(
        "send",
        "Send a message to a user, a group or a room",
        &api::chat::SEND,
    )
    .named(&["/body"])
    .overrides(SEND)
    .quiet("id"),
    verb(
        "list",
        "Read or search the archive of a user",
        &api::archives::OF_USER,
    )
    .columns(ARCHIVE_COLUMNS)
    .run(list),
    verb(
        "show",
        "Show a message with its latest text and its reactions",
        &api::archives::MESSAGE_OF_USER,
    ),
    verb(
        "edit",
        "Replace the text of a message that a user has sent",
        &api::chat::EDIT_IN_CHAT,
    )
    .named(&["/body"])
    .overrides(&[TEXT]),
    verb(
        "retract",
        "Retract messages that a user has sent",
        &api::chat::RETRACT_IN_CHAT,
    )
    .aliases(&["delete"])
    .care(ConfirmPolicy::AskOnTerminal)
    .for_each(),
    verb(
        "mark-read",
        "Mark a user's conversation as read",
        &api::chat::MARK_READ,
    )
    .overrides(&[("/upTo", |arg| arg.value_name("ID"))]),
    verb(
        "conversations",
        "List a user's conversations with their unread counts",
        &api::archives::CONVERSATIONS,
    )
    .columns(&[
        ("WITH", "with"),
        ("UNREAD", "unread"),
        ("TIME", "lastMessage.time"),
        ("LAST MESSAGE", "lastMessage.body"),
    ])
    .run(|shell, verb, matches| print_page(shell, verb, matches, "conversations")),
    verb(
        "watch",
        "Print messages as they are sent",
        &api::feed::READ_MESSAGES,
    )
    // The command polls until it is stopped.
    .without(&["?wait"])
    .run(watch),
    verb(
        "announce",
        "Send a message to all connected users",
        &api::messages::BROADCAST,
    )
    .overrides(&[TEXT])
    .named(&["/body"])
    .care(ConfirmPolicy::Ask),
    verb(
        "unread",
        "Count the offline messages of a user, given by JID",
        &api::messages::UNREAD,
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

pub(super) const TEXT: Override = ("/body", |arg| arg.value_name("TEXT"));

const SEND: &[Override] = &[
    TEXT,
    ("/body", |arg| {
        arg.required(false)
            .required_unless_present_any(["/attachments", "/metadata"])
    }),
    ("/to", |arg| {
        arg.value_name("USER|JID").required_unless_present("/group")
    }),
    ("/group", |arg| {
        arg.value_name("GROUP").conflicts_with("/to")
    }),
    ("/attachments", |arg| {
        arg.long("attach")
            .value_name("URL")
            .value_parser(StringValueParser::new().map(|url| json!({ "url": url })))
    }),
];

/// What the pages of messages and of conversations have in common.
#[derive(Deserialize)]
struct Page {
    #[serde(alias = "conversations")]
    messages: Vec<IgnoredAny>,
    next: Option<String>,
    unread: Option<u64>,
}

/// Prints one page of an archive.
pub(super) fn list(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
) -> Result<(), Failure> {
    print_page(shell, verb, matches, "messages")
}

/// Skips the empty pages of a search.
fn print_page(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
    items: &str,
) -> Result<(), Failure> {
    let request = request::from_args(verb.endpoint, matches, &["?after"])?;
    let page_after = |after: &str| {
        let request = request.with(&format!("after={}", encoded(after)));
        parse::<Page>(shell.client.execute(&request)?)
    };
    let (mut page, mut json) = page_after(&text(matches, "?after").unwrap_or_default())?;
    while page.messages.is_empty()
        && let Some(next) = &page.next
    {
        (page, json) = page_after(next)?;
    }
    if shell.output.is_human_readable()
        && let Some(total @ 1..) = page.unread
    {
        eprintln!("hearth: unread in all conversations: {total}");
    }
    shell.output.list(json.as_bytes(), verb.columns)?;
    if let Some(next) = page.next {
        eprintln!("hearth: there are more {items}; continue with --after {next}");
    }
    Ok(())
}

fn watch(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let request = request::from_args(verb.endpoint, matches, &["?after", "?wait"])?;
    let after = text(matches, "?after").unwrap_or_default();
    let columns = ARCHIVE_COLUMNS.get(1..).unwrap_or_default();
    follow(&shell.client, &request, after, |event| {
        match shell.output.is_human_readable() {
            true => shell.output.line(&event.fields.data, columns),
            false => shell.output.line(&event.json, &[("POSITION", "id")]),
        }
    })
}
