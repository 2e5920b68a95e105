//! `hearth roster`: manages a user's roster.

use clap::ArgMatches;
use serde_json::Value;

use super::Resource;
use crate::cli::request::{build_request, path, text};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{
    BodySource, ConfirmPolicy, CurrentEntity, Verb, delete, get, post, put, verb,
};
use crate::cli::{Failure, Status, refusal};

const ROSTER: &str = "/users/{username}/roster";
const CONTACT: &str = "/users/{username}/roster/{rosterJid}";

pub(crate) static ROSTERS: Resource = Resource {
    name: "roster",
    aliases: &["contact"],
    about: "Manage a user's roster (contact list)",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb("list", "List the contacts of a user", get(ROSTER)).columns(&[
        ("JID", "jid"),
        ("NICKNAME", "nickname"),
        ("SUBSCRIPTION", "subscriptionType"),
        ("GROUPS", "groups"),
    ]),
    verb("add", "Add a contact", post(ROSTER)).named(&["jid"]),
    verb("edit", "Change a contact", put(CONTACT))
        .only(&["nickname", "subscriptionType", "groups"])
        .form(BodySource::Changed(current)),
    verb("remove", "Remove contacts", delete(CONTACT))
        .for_each()
        .care(ConfirmPolicy::Ask),
];

/// The API cannot fetch a single roster item, so this searches the whole roster.
fn current(
    shell: &CommandContext,
    _: &Verb,
    matches: &ArgMatches,
) -> Result<CurrentEntity, Failure> {
    let roster = get(ROSTER);
    let path = path(roster, |id| text(matches, id))?;
    let list: Value = shell
        .client
        .execute(&build_request(roster, &path)?)?
        .json()?;
    let jid = text(matches, "{rosterJid}").unwrap_or_default();
    let contacts = list["rosterItem"].as_array().into_iter().flatten();
    let found = contacts.into_iter().find(|contact| {
        contact["jid"]
            .as_str()
            .is_some_and(|known| known.eq_ignore_ascii_case(&jid))
    });
    let missing = || refusal(Status::NotFound, format!("{jid} is not in the roster"));
    Ok(CurrentEntity {
        value: found.cloned().ok_or_else(missing)?,
        tag: None,
    })
}
