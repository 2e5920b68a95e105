//! `hearth roster`: manages a user's roster.

use clap::ArgMatches;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use hearth_rest::handlers as api;
use hearth_service::names::Field;
use serde_json::Value;

use super::Resource;
use crate::cli::body::{self, EntityFile};
use crate::cli::edit::{self, CurrentEntity, Edit};
use crate::cli::names::Resolver;
use crate::cli::output::SUBSCRIPTIONS;
use crate::cli::request::{self, text};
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
        .named(&["/jid"])
        .run(add),
    verb("edit", "Change a contact", &api::rosters::UPDATE)
        .overrides(&[CONTACT, SUBSCRIPTION])
        .only(&["/nickname", "/subscriptionType", "/groups"])
        .form(BodySource::Changed(&EDIT)),
    verb("remove", "Remove contacts", &api::rosters::DELETE)
        .overrides(&[CONTACT])
        .for_each()
        .care(ConfirmPolicy::Ask)
        .run(remove),
];

static EDIT: Edit = Edit::new(current);

fn add(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let Some(typed) = text(matches, "/jid") else {
        return request::run(shell, verb, matches);
    };

    let mut contact = body::fields(verb, matches, EntityFile::read(matches)?.as_ref())?;
    let jid = Resolver::new(&shell.client, Field::Address).to_store(&typed)?;
    contact.insert("jid".to_owned(), jid.into());

    let request = request::from_args(verb.endpoint, matches, &[])?.json(&contact.into());
    shell.client.execute(&request)?;
    shell.done(verb.name, &typed);
    Ok(())
}

fn remove(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let rows = || {
        let roster: Roster = shell
            .client
            .execute(&request::from_args(&api::rosters::GET, matches, &[])?)?
            .json()?;
        Ok(roster
            .contacts
            .into_iter()
            .map(|contact| contact.fields.jid)
            .collect())
    };

    let resolver = Resolver::new(&shell.client, Field::Address);
    request::run_for_each(shell, verb, matches, |name| resolver.to_remove(name, rows))
}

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
