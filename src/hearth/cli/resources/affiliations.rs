//! `hearth room affiliation`: a room's owners, admins, members and outcasts.

use clap::ArgMatches;
use serde_json::json;

use crate::cli::Failure;
use crate::cli::request::{build_request, path, text, texts};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{Verb, delete, get, post, put, verb};

const ALL: &str = "/chatrooms/{roomName}/{affiliation}";
const ONE: &str = "/chatrooms/{roomName}/{affiliation}/{jid}";
const GROUP: &str = "/chatrooms/{roomName}/{affiliation}/group/{groupname}";

pub(crate) const LIST: Verb = verb(
    "affiliation list",
    "List the JIDs with an affiliation",
    get(ALL),
)
.columns(&[("JID", "")]);

pub(crate) const SET: Verb = verb(
    "affiliation set",
    "Replace the list of JIDs with an affiliation",
    put(ALL),
)
.named(&["members"])
.only(&["members"])
.run(set);

pub(crate) const ADD: Verb = verb(
    "affiliation add",
    "Grant an affiliation to users or groups",
    post(ONE),
)
.also(&[post(ALL), post(GROUP)])
.for_each();

pub(crate) const REMOVE: Verb = verb(
    "affiliation remove",
    "Revoke an affiliation from users or groups",
    delete(ONE),
)
.also(&[delete(GROUP)])
.for_each();

/// The list in the body must have the same name as the affiliation in the path.
fn set(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let list = text(matches, "{affiliation}").unwrap_or_default();
    let path = path(verb.target, |id| text(matches, id))?;
    let jids = texts(matches, "members");
    let request = build_request(verb.target, &path)?.json(&json!({ list.as_str(): jids }));
    shell.client.execute(&request)?;
    shell.done(verb.name, &list);
    Ok(())
}
