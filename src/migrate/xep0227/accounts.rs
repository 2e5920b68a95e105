//! First pass over an XEP-0227 export: keeps small data in memory and counts the rest.

use std::collections::BTreeMap;
use std::path::Path;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{Domain, Jid, Localpart};
use hearth_base::secrets::{Credential, ScramHash, Secret};
use hearth_service::export::{JSON, PERSON};
use hearth_service::import::check;
use hearth_service::import::line::{Account, Contact, Line, Roster, Seen};
use hearth_service::pubsub::vcard4;
use hearth_service::rosters::NICKNAME_MAX;
use hearth_state::rosters::Subscription;
use hearth_xml::{Element, ns};

use super::extensions::Own;
use super::nodes::{self, Nodes};
use super::second_pass::{Second, To};
use super::{Take, archived, offline, read, time};
use crate::account_data::{self, Belongings, Documents};
use crate::merge::{self, Tally};
use crate::passwords::{self, Person, credential};
use crate::privacy::PrivacyLists;
use crate::problem::{Problem, Result};
use crate::report::{Passwords, Report};
use crate::row::fitting;
use crate::{Options, Part, Wrap};

const SCRAM: &str = "urn:xmpp:pie:0#scram";
/// How many accounts have their SCRAM credentials derived in one batch.
const TOGETHER: usize = 512;

#[derive(Default)]
pub struct Accounts {
    options: Options,
    report: Report,
    tally: Tally,
    domain: Option<Domain>,
    people: BTreeMap<Localpart, Person>,
    /// Rosters by owner.
    rosters: BTreeMap<Localpart, Roster>,
    privacy_lists: PrivacyLists,
    seen: Vec<Line>,
    nodes: Nodes,
    /// The users who have a vCard, and whether it exists only as vCard4.
    vcards: BTreeMap<Localpart, bool>,
    own: Own,
    /// The number of accounts whose password equals their username, as Openfire's export plugin
    /// writes them.
    suspicious: usize,
    /// Whether ungrouped contacts have an empty group, which identifies Openfire's export plugin.
    is_of_plugin: bool,
    /// See [`offline::export_time`].
    exported: Timestamp,
}

impl Accounts {
    pub fn read(path: &Path, options: Options, wrap: Wrap) -> Result<Self> {
        let mut accounts = Self {
            options,
            exported: offline::export_time(path)?,
            ..Self::default()
        };
        read(path, wrap, &mut accounts)?;
        let domain = accounts.domain.clone();
        let domain =
            domain.ok_or_else(|| Problem::new(format!("{} has no accounts", path.display())))?;
        if accounts.suspicious > 0 && accounts.is_of_plugin {
            return Err(Problem::new(format!(
                "{}: {} accounts have their own name as password. The plugin userImportExport of Openfire writes that where it cannot read the password: make a dump of the database instead",
                path.display(),
                accounts.suspicious
            )));
        }
        accounts.settle(&domain);
        Ok(accounts)
    }

    pub fn report(&self) -> Report {
        self.report.clone()
    }

    pub fn tally(&self) -> Tally {
        self.tally.clone()
    }

    fn settle(&mut self, domain: &Domain) {
        self.report.server = "Accounts in XEP-0227".into();
        self.report.domain = domain.to_string();
        self.report.heed(self.options.parts.has(Part::Contacts));
        self.check_rosters();
        let has_users = self.options.parts.has(Part::Users);
        self.report.heed(has_users);
        if self.people.is_empty() {
            self.report
                .decide("accounts", "there is none in these files");
        }
        for (name, person) in &self.people {
            let credentials = &person.account.credentials;
            let has_best = credentials
                .iter()
                .any(|one| one.hash() == ScramHash::Sha256);
            let passwords = &mut self.report.passwords;
            match (&person.password, credentials.is_empty()) {
                (Some(_), _) => passwords.readable += 1,
                (None, true) => passwords.none.push(name.to_string()),
                (None, false) => {
                    passwords.keys += 1;
                    passwords.weak += u64::from(!has_best);
                }
            }
        }
        self.report.count("accounts", self.people.len() as u64);
        self.report.count("vCards", self.vcards.len() as u64);
        self.privacy_lists.count(&mut self.report);
        self.report
            .count("nodes of publish-subscribe", self.nodes.count());
        if !has_users {
            self.report.passwords = Passwords::default();
        }
    }

    /// Drops rosters that are empty or cannot be imported.
    fn check_rosters(&mut self) {
        let report = &mut self.report;
        self.rosters
            .retain(|name, roster| match check::roster(roster.clone()) {
                Ok(list) => {
                    report.count("contacts", list.contacts.len() as u64);
                    report.count("requests of contacts", list.requests.len() as u64);
                    !(list.contacts.is_empty() && list.requests.is_empty())
                }
                Err(why) => {
                    report.lose(
                        name.to_string(),
                        format!("the roster cannot be imported: {why}"),
                    );
                    false
                }
            });
    }

    pub fn give(
        self,
        path: &Path,
        wrap: Wrap,
        take: &mut dyn FnMut(Line) -> Result<()>,
    ) -> Result<()> {
        let parts = self.options.parts.clone();
        let mut take = |line: Line| match parts.has_line(&line) {
            true => take(line),
            false => Ok(()),
        };
        self.own.services.into_iter().try_for_each(&mut take)?;
        let is_admin = |person: &Person| person.account.username == "admin";
        let (admin, people): (Vec<_>, Vec<_>) = self.people.into_values().partition(is_admin);
        let mut people = people.into_iter().peekable();
        while people.peek().is_some() {
            let some = people.by_ref().take(TOGETHER).collect();
            for account in passwords::strengthen(some, 0) {
                take(Line::User(account))?;
            }
        }
        self.privacy_lists.into_lines().try_for_each(&mut take)?;
        self.seen.into_iter().try_for_each(&mut take)?;
        let (places, nodes) = self.nodes.into_places();
        let mut belongings = Belongings::new(nodes);
        let (mut of_rooms, mut kept) = (Documents::new(), merge::Messages::new());
        if let Some(domain) = &self.domain {
            let to = To {
                belongings: &mut belongings,
                of_rooms: &mut of_rooms,
                kept: &mut kept,
            };
            let mut second =
                Second::new(domain, &parts, (&places, &self.vcards), self.exported, to);
            read(path, wrap, &mut second)?;
        }
        belongings.give(&mut take)?;
        for roster in self.rosters.into_values() {
            take(Line::Roster(roster))?;
        }
        self.own.places.into_iter().try_for_each(&mut take)?;
        account_data::give(of_rooms, &mut take)?;
        merge::give(kept, &mut take)?;
        self.own.properties.into_iter().try_for_each(&mut take)?;
        passwords::strengthen(admin, 0)
            .into_iter()
            .map(Line::User)
            .try_for_each(take)
    }

    fn person(&mut self, owner: &str) -> Option<&mut Person> {
        self.people.get_mut(&Localpart::parse(owner).ok()?)
    }

    fn keys(&mut self, owner: &str, element: &Element) {
        let text = |name| {
            element
                .child(name, SCRAM)
                .map(|child| child.text().into_owned())
        };
        let rounds = text("iter-count").and_then(|text| text.trim().parse().ok());
        let keys = || {
            credential(
                &text("salt")?,
                rounds?,
                &text("stored-key")?,
                &text("server-key")?,
            )
        };
        if let (Some(keys), Some(person)) = (keys(), self.person(owner)) {
            let credentials = &mut person.account.credentials;
            credentials.retain(|other| other.hash() != keys.hash());
            credentials.push(keys);
            credentials.sort_by_key(Credential::hash);
        }
    }

    /// Reads the account details that Hearth's own export adds.
    fn about(&mut self, owner: &str, element: &Element) {
        let Some(Person { account, .. }) = self.person(owner) else {
            return;
        };
        let text = |name| {
            element
                .child(name, PERSON)
                .map(|text| text.text().into_owned())
        };
        let stamp = |name| element.attr(name).and_then(time);
        account.name = text("name");
        account.email = text("email");
        account.created = stamp("created");
        account.modified = stamp("modified");
        account.locked = element.attr("locked").is_some();
        let properties = element.children().filter(|one| one.name() == "property");
        let properties = properties.filter_map(|one| {
            let key = one.attr("key")?;
            Some((key.to_owned(), one.text().into_owned()))
        });
        account.properties = properties.collect();
        let username = account.username.clone();
        let seen = stamp("last-seen").map(|at| Line::Seen(Seen { username, at }));
        self.seen.extend(seen);
    }

    fn roster(&mut self, owner: &str, element: &Element) {
        let Ok(name) = Localpart::parse(owner) else {
            return;
        };
        let roster = self.rosters.entry(name).or_insert_with(|| Roster {
            username: owner.to_owned(),
            ..Roster::default()
        });
        if element.name() == "presence" {
            if let ("subscribe", Some(from)) = (
                element.attr("type").unwrap_or_default(),
                element.attr("from"),
            ) {
                roster.requests.push((from.to_owned(), element.to_string()));
            }
            return;
        }
        for item in element.children().filter(|child| child.name() == "item") {
            let groups = item.children().filter(|child| child.name() == "group");
            let groups = groups.map(|group| fitting(&group.text(), NICKNAME_MAX));
            let groups: Vec<String> = groups.collect();
            self.is_of_plugin |= groups.iter().any(String::is_empty);
            let subscription = match item.attr("subscription") {
                Some("to") => Subscription::To,
                Some("from") => Subscription::From,
                Some("both") => Subscription::Both,
                Some("remove") => continue,
                _ => Subscription::None,
            };
            let jid = item.attr("jid").unwrap_or_default().to_owned();
            if Jid::parse(&jid).is_err() {
                let why = "no address, so the contact is left out";
                self.report.lose(format!("{jid} of {owner}"), why);
                continue;
            }
            roster.contacts.retain(|contact| contact.jid != jid);
            roster.contacts.push(Contact {
                jid,
                nickname: item.attr("name").map(|name| fitting(name, NICKNAME_MAX)),
                groups: groups
                    .into_iter()
                    .filter(|group| !group.is_empty())
                    .collect(),
                subscription,
                asked: item.attr("ask") == Some("subscribe"),
                approved: item.attr("approved") == Some("true"),
            });
        }
    }

    fn message(
        &mut self,
        owner: &str,
        element: &Element,
        at: Option<Timestamp>,
        kind: &'static str,
    ) {
        if at.is_none() {
            let why = "messages that are damaged, or have no time";
            self.report.lose(owner, why);
            return;
        }
        self.tally.add(at, [owner, &element.to_string()]);
        self.report.count(kind, 1);
    }

    fn privacy(&mut self, owner: &str, element: &Element) {
        if let Ok(owner) = Localpart::parse(owner) {
            self.privacy_lists
                .add_query(&owner, element, &mut self.report);
        }
    }
}

/// Parses what ejabberd before 21.12 writes after `scram:` in the `password` attribute:
/// `[sha256,]stored key,server key,salt,iterations`.
fn ejabberd_credential(text: &str) -> Option<Credential> {
    let fields = text.strip_prefix("sha256,").unwrap_or(text);
    let fields: Vec<&str> = fields.splitn(5, ',').collect();
    let &[stored, server, salt, iterations] = fields.as_slice() else {
        return None;
    };
    credential(salt, iterations.trim().parse().ok()?, stored, server)
}

impl Take for Accounts {
    fn host(&mut self, name: &str) -> Result<()> {
        let domain = Domain::parse(name)
            .map_err(|_| Problem::new(format!("{name} is not a valid domain")))?;
        let first = self.domain.get_or_insert_with(|| domain.clone());
        if *first == domain {
            return Ok(());
        }
        Err(Problem::new(format!(
            "the accounts are of several domains, such as {first} and {domain}: a cluster serves one, so import each into its own"
        )))
    }

    fn user(&mut self, user: &Element) -> Result<()> {
        let name = user.attr("name").unwrap_or_default();
        let account = Account {
            username: name.to_owned(),
            credentials: Vec::new(),
            name: None,
            email: None,
            created: None,
            modified: None,
            properties: Vec::new(),
            locked: false,
        };
        let (name, _) = match check::account(account.clone(), Timestamp(0)) {
            Ok(checked) => checked,
            Err(why) => {
                self.report.lose(name, why.to_string());
                return Ok(());
            }
        };
        let password = user
            .attr("password")
            .filter(|password| !password.is_empty());
        let scram = password.and_then(|password| password.strip_prefix("scram:"));
        let password = password.filter(|_| scram.is_none());
        self.suspicious += usize::from(password == Some(&*account.username));
        let person = self.people.entry(name).or_insert(Person {
            account,
            password: None,
        });
        person.password = password.map(Secret::new).or_else(|| person.password.take());
        if let Some(keys) = scram.and_then(ejabberd_credential) {
            person.account.credentials = vec![keys];
        }
        Ok(())
    }

    fn part(&mut self, owner: &str, place: &Element, part: Element) -> Result<()> {
        // The other elements check for themselves whether their part is selected.
        let is_of_user = matches!(place.name(), "user" | "items" | "pubsub");
        let is_wanted = !is_of_user || self.options.parts.has(Part::Users);
        self.report.heed(is_wanted);
        match (place.name(), part.name(), part.namespace()) {
            ("archive", ..) if self.options.parts.has(Part::History) => {
                let at = archived(&part).map(|(_, at)| at);
                self.message(owner, &part, at, "messages of the past, some of them twice");
            }
            ("offline-messages", ..) if self.options.parts.has(Part::Messages) => {
                let (sent, is_message) = (offline::sent(&part), part.is("message", ns::CLIENT));
                if is_message && sent.is_none() {
                    let why = "the time of offline messages without <delay>: they are imported with the modification time of the export";
                    self.report.lose(owner, why);
                }
                let at = is_message.then_some(sent.unwrap_or(self.exported));
                self.message(owner, &part, at, "messages that wait");
            }
            // The nodes of a user without an account are not imported.
            ("items", ..) | (_, "pubsub", _) if self.person(owner).is_none() => {}
            ("items", "item", ns::PUBSUB) => {
                let node = place.attr("node").unwrap_or_default();
                if let Err(why) = check::payload(&nodes::item(&part).payload) {
                    self.report
                        .lose(format!("{node} of {owner}"), why.to_string());
                }
                self.nodes.find(owner, node);
                if let (vcard4::NODE, Ok(name)) = (node, Localpart::parse(owner)) {
                    self.vcards.entry(name).or_insert(true);
                }
            }
            ("server", "json", JSON) => {
                if let Some(domain) = &self.domain {
                    let into = (&mut self.report, &mut self.tally);
                    self.own.note(&part, domain, &self.options, into);
                }
            }
            ("user", name, namespace) => match (name, namespace) {
                ("scram-credentials", SCRAM) => self.keys(owner, &part),
                ("person", PERSON) => self.about(owner, &part),
                ("query", ns::ROSTER) | ("presence", _) => self.roster(owner, &part),
                ("query", ns::PRIVACY) => self.privacy(owner, &part),
                ("vCard", ns::VCARD) => {
                    let name = Localpart::parse(owner).ok();
                    self.vcards.extend(name.map(|name| (name, false)));
                }
                ("query", ns::PRIVATE) => {
                    let count = part.children().count() as u64;
                    self.report.count("elements of private storage", count);
                }
                ("pubsub", ns::PUBSUB_OWNER) => self.nodes.configure(owner, &part),
                _ => {}
            },
            _ => {}
        }
        Ok(())
    }
}
