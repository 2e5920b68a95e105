//! `hearth session`: lists and closes client sessions.

use clap::ArgMatches;
use hearth_rest::handlers as api;

use super::Resource;
use crate::cli::shell::CommandContext;
use crate::cli::verb::{Verb, verb};
use crate::cli::{Failure, request};

pub(crate) static SESSIONS: Resource = Resource {
    name: "session",
    about: "List and close the sessions of XMPP clients",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb(
        "list",
        "List the sessions on all nodes",
        &api::sessions::LIST,
    )
    .also(&[&api::sessions::LIST_NAMED])
    .columns(COLUMNS)
    .run(list),
    verb(
        "show",
        "List the available sessions of a user",
        &api::sessions::OF_USER,
    )
    .also(&[&api::sessions::OF_USER_NAMED])
    .columns(COLUMNS)
    .run(list),
    verb("count", "Count the sessions", &api::sessions::COUNT),
    verb(
        "close",
        "Close all sessions of users, or one by its full JID",
        &api::sessions::KICK,
    )
    .aliases(&["delete"])
    .also(&[&api::sessions::CLOSE])
    .for_each()
    .run(close),
];

const COLUMNS: &[(&str, &str)] = &[
    ("SESSION", "sessionId"),
    ("PRESENCE", "presenceStatus"),
    ("ADDRESS", "hostAddress"),
    ("NODE", "node"),
    ("CONNECTED", "creationDate"),
];

/// A terminal gets the list from the verb's other endpoint, which has the names of the nodes.
fn list(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    // A command must select the same sessions on a terminal as in a pipe.
    let uses_node = |id| request::text(matches, id).is_some_and(|text| text.contains("node"));
    if let [endpoint] = verb.also
        && shell.output.is_for_terminal()
        && !["?filter", "?sort"].into_iter().any(uses_node)
    {
        return request::run(shell, &Verb { endpoint, ..*verb }, matches);
    }
    request::run(shell, verb, matches)
}

fn close(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let names = request::texts(matches, "{username}");
    request::for_each(shell, verb, &names, |name| {
        let endpoint = match name.contains('/') {
            true => &api::sessions::CLOSE,
            false => verb.endpoint,
        };
        let request = request::to_item(endpoint, |_| Some(name.to_owned()))?;
        shell.client.execute(&request).map(drop)
    })
}
