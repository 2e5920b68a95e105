//! The `hearth user` commands that grant, revoke and list permissions. API keys share their
//! options.

use clap::{Arg, ArgAction, ArgMatches};
use serde_json::{Map, Value};

use crate::cli::Failure;
use crate::cli::request::{build_request, path, text, texts};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{Verb, delete, get, put, verb};

const PERMISSIONS_PATH: &str = "/users/{username}/rights";

pub(crate) const SCOPES: &str = "scopes";
pub(crate) const EXPIRES: &str = "expires";
pub(crate) const ADDRESSES: &str = "addresses";
const ADMINISTRATOR: &str = "administrator";
const NEVER: &str = "never";

pub(crate) const LIST: Verb = verb(
    "permissions",
    "List administrators and delegated administrators with their permissions",
    get("/rights").own(),
)
.aliases(&["rights"])
.columns(&[
    ("USER", "username"),
    ("ADMINISTRATOR", ADMINISTRATOR),
    ("SCOPES", SCOPES),
    ("EXPIRES", EXPIRES),
    ("ADDRESSES", ADDRESSES),
]);

pub(crate) const GRANT: Verb = verb(
    "grant",
    "Make a user an administrator, or a delegated administrator limited to --scope",
    put(PERMISSIONS_PATH).own(),
)
.aliases(&["appoint"])
.more(arguments)
.run(grant);

pub(crate) const REVOKE: Verb = verb(
    "revoke",
    "Revoke the administrative permissions of users",
    delete(PERMISSIONS_PATH).own(),
)
.aliases(&["dismiss"])
.for_each();

/// The options for scopes, expiry and allowed addresses.
pub(crate) fn options() -> [Arg; 3] {
    let list = |id, long, value| {
        Arg::new(id)
            .long(long)
            .value_name(value)
            .value_delimiter(',')
            .action(ArgAction::Append)
    };
    [
        list(SCOPES, "scope", "SCOPE").help("Scopes to grant, such as users:read or rooms:write"),
        Arg::new(EXPIRES)
            .long(EXPIRES)
            .value_name("TIME")
            .help("Expiry time, such as 2027-03-01T00:00:00Z, or never"),
        list(ADDRESSES, "address", "ADDRESS")
            .help("Allowed IP addresses or ranges [default: anywhere]"),
    ]
}

fn arguments() -> Vec<Arg> {
    let administrator = Arg::new(ADMINISTRATOR)
        .long(ADMINISTRATOR)
        .action(ArgAction::SetTrue)
        .required_unless_present(SCOPES)
        .conflicts_with(SCOPES)
        .help("Grant full administrator access");
    std::iter::once(administrator).chain(options()).collect()
}

/// Applies the permission options to a request body.
pub(crate) fn apply_options(body: &mut Map<String, Value>, matches: &ArgMatches) {
    for list in [SCOPES, ADDRESSES] {
        let values = texts(matches, list);
        if !values.is_empty() {
            body.insert(list.to_owned(), values.into());
        }
    }
    if let Some(expires) = text(matches, EXPIRES) {
        let expires = Some(expires).filter(|time| time != NEVER);
        body.insert(EXPIRES.to_owned(), expires.into());
    }
}

fn grant(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let mut body = Map::new();
    let is_administrator = matches.get_flag(ADMINISTRATOR);
    body.insert(ADMINISTRATOR.to_owned(), is_administrator.into());
    apply_options(&mut body, matches);
    let path = path(verb.target, |id| text(matches, id))?;
    let request = build_request(verb.target, &path)?.json(&body.into());
    shell.client.execute(&request)?;
    shell.done(verb.name, &text(matches, "{username}").unwrap_or_default());
    Ok(())
}
