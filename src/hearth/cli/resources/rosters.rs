//! `hearth roster`: manages a user's roster.

use clap::ArgMatches;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use hearth_rest::handlers as api;
use serde_json::Value;

use super::Resource;
use crate::cli::edit::{self, CurrentEntity, Edit};
use crate::cli::output::SUBSCRIPTIONS;
use crate::cli::request::text;
use crate::cli::responses::Roster;
use crate::cli::shell::CommandContext;
use crate::cli::verb::{BodySource, ConfirmPolicy, Override, Verb, verb};
use crate::cli::{Failure, Status, refusal};

const CONTACT: Override = ("{rosterJid}", |arg| arg.value_name("JID"));
const SUBSCRIPTION: Override = ("/subscriptionType", |arg| {
    let number = |name: String| Value::from(SUBSCRIPTIONS.iter().position(|one| *one == name));
    arg.long("subscription")
        .value_name("STATE")
        .value_parser(PossibleValuesParser::new(SUBSCRIPTIONS).map(number))
        .help("Presence subscription state")
});

pub(crate) static ROSTERS: Resource = Resource {
    name: "roster",
    aliases: &["contact"],
    about: "Manage a user's roster (contact list)",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb("list", "List the contacts of a user", &api::rosters::GET).columns(&[
        ("JID", "jid"),
        ("NICKNAME", "nickname"),
        ("SUBSCRIPTION", "subscriptionType"),
        ("GROUPS", "groups"),
    ]),
    verb("add", "Add a contact", &api::rosters::CREATE)
        .overrides(&[SUBSCRIPTION])
        .named(&["/jid"]),
    verb("edit", "Change a contact", &api::rosters::UPDATE)
        .overrides(&[CONTACT, SUBSCRIPTION])
        .only(&["/nickname", "/subscriptionType", "/groups"])
        .form(BodySource::Changed(&EDIT)),
    verb("remove", "Remove contacts", &api::rosters::DELETE)
        .overrides(&[CONTACT])
        .for_each()
        .care(ConfirmPolicy::Ask),
];

static EDIT: Edit = Edit::new(current);

/// The API cannot fetch a single roster item, so this searches the whole roster.
fn current(shell: &CommandContext, matches: &ArgMatches) -> Result<CurrentEntity, Failure> {
    let CurrentEntity { value, tag } = edit::current(shell, matches, &api::rosters::GET)?;
    let roster: Roster = serde_json::from_value(value.into())?;

    let jid = text(matches, "{rosterJid}").unwrap_or_default();
    let mut contacts = roster.contacts.into_iter();
    let contact = contacts
        .find(|contact| contact.fields.jid.eq_ignore_ascii_case(&jid))
        .ok_or_else(|| refusal(Status::NotFound, format!("{jid} is not in the roster")))?;

    Ok(CurrentEntity {
        value: serde_json::from_value(contact.json)?,
        tag,
    })
}
