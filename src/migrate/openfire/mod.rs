//! Converts the tables of an Openfire database to import lines.
//!
//! The first pass keeps the small tables in memory and only counts the rows of the large ones. The
//! second pass converts the large tables, using what the first has found.

mod accounts;
mod documents;
mod groups;
mod messages;
mod nodes;
mod providers;
mod rooms;
mod rosters;
mod services;
mod settings;
#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;
mod unsupported;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::fs::File;
use std::io::ErrorKind;
use std::path::Path;

use hearth_base::jid::{Domain, Localpart};
use hearth_service::import::line::Line;
use nodes::Published;
pub use settings::ACCESS;

use super::account_data::{self, Belongings, Documents};
use super::encoding_check::Letters;
use super::kind::Kind;
use super::merge::{self, Tally};
use super::passwords::{self, Person};
use super::problem::{Problem, Result};
use super::report::{Passwords, Report};
use super::row::Row;
use super::sql::{self, Sink, Told};
use super::{Options, Part, Wrap, hsqldb, input::Input};

/// The tables that are kept in memory.
const SMALL: [&str; 20] = [
    "ofversion",
    "ofproperty",
    "ofuser",
    "ofuserscram",
    "ofuserprop",
    "ofuserflag",
    "ofpresence",
    "ofgroup",
    "ofgroupuser",
    "ofgroupprop",
    "ofmucservice",
    "ofmucroom",
    "ofmucaffiliation",
    "ofmucmember",
    "ofmucroomretiree",
    "ofbookmark",
    "ofprivacylist",
    "ofextcomponentconf",
    "ofremoteserverconf",
    "ofmucserviceprop",
];
/// Internal tables that are skipped without a mention in the report.
const SILENT: [&str; 5] = [
    "ofid",
    "ofrrds",
    "ofconversation",
    "ofconparticipant",
    "ofpubsubdefaultconf",
];
/// The table name prefixes of Openfire and its plugins.
const STARTS: [&str; 2] = ["of", "fp"];
/// Tables that every Openfire database has. A partial dump may lack them.
const NEEDED: [(Part, &str); 6] = [
    (Part::Users, "ofuser"),
    (Part::Users, "ofvcard"),
    (Part::Contacts, "ofroster"),
    (Part::Groups, "ofgroup"),
    (Part::Rooms, "ofmucroom"),
    (Part::Messages, "ofoffline"),
];
/// The oldest schema version with SCRAM credentials.
const OLDEST: i64 = 22;
/// The number of accounts whose credentials are derived in one batch.
const TOGETHER: usize = 512;

#[derive(Default)]
pub struct Openfire {
    options: Options,
    report: Report,
    tally: Tally,
    tables: HashMap<String, Vec<Row>>,
    contacts: rosters::Contacts,
    documents: documents::Documents,
    nodes: nodes::Nodes,
    messages: messages::Messages,
    letters: Letters,
    /// Row counts of unsupported tables.
    others: BTreeMap<String, u64>,
    /// Whether the tables have the names used by Wildfire, Openfire's predecessor.
    is_ancient: bool,
    domain: Option<Domain>,
    /// The normalized usernames of all imported accounts.
    names: HashSet<Localpart>,
    /// Whether accounts are stored outside the database, such as in LDAP. The cluster may have them
    /// already.
    has_others: bool,
    /// Whether the vCards of users came from LDAP, and not from `ofVCard`.
    has_directory_vcards: bool,
    /// The lines in dependency order: before the accounts, the accounts, after them, and after the
    /// messages.
    first: Vec<Line>,
    people: Vec<Person>,
    then: Vec<Line>,
    last: Vec<Line>,
}

impl Sink for Openfire {
    fn wants(&self, table: &str) -> bool {
        let is_known = STARTS.iter().any(|start| table.starts_with(start));
        (is_known && !SILENT.contains(&table)) || table == "jiveuser"
    }

    fn row(&mut self, table: &str, row: Row) -> Result<()> {
        self.letters.note(&row);
        match table {
            "jiveuser" => self.is_ancient = true,
            "ofroster" => self.contacts.note(row),
            "ofrostergroups" => self.contacts.note_group(&row),
            "ofsecurityauditlog" => self.report.count("entries of the audit log", 1),
            "ofvcard" | "ofprivate" => self.documents.note(table, &row),
            table if nodes::TABLES.contains(&table) => self.nodes.note(table, &row),
            "ofoffline" | "ofmucconversationlog" | "ofmessagearchive" => {
                self.messages
                    .note(table, &row, &self.options.parts, &mut self.tally);
            }
            table if SMALL.contains(&table) => match self.tables.get_mut(table) {
                Some(rows) => rows.push(row),
                None => drop(self.tables.insert(table.to_owned(), vec![row])),
            },
            table => *self.others.entry(table.to_owned()).or_default() += 1,
        }
        Ok(())
    }
}

fn read(path: &Path, kind: &Kind, wrap: Wrap, sink: &mut impl Sink) -> Result<Told> {
    let named = |error: Problem| match error {
        Problem::Taker(error) => Problem::Taker(error),
        Problem::File(error) if error.kind() == ErrorKind::UnexpectedEof => Problem::new(format!(
            "{}: {}",
            path.display(),
            Problem::cut("inside the compressed file")
        )),
        why => Problem::new(format!("{}: {why}", path.display())),
    };
    match kind {
        Kind::Embedded(script) => {
            hsqldb::read(script, wrap, sink).map_err(named)?;
            Ok(Told::default())
        }
        Kind::Sql { is_mysql } => {
            let file = File::open(path)?;
            let input = Input::new(wrap(file))?;
            sql::read(input, *is_mysql, sink).map_err(named)
        }
        Kind::Accounts => Ok(Told::default()),
    }
}

impl Openfire {
    pub fn read(path: &Path, kind: &Kind, options: Options, wrap: Wrap) -> Result<Self> {
        let mut openfire = Self {
            options,
            ..Self::default()
        };
        let told = read(path, kind, wrap, &mut openfire)?;
        openfire.check_version(path, &told)?;
        openfire.check_whole(&told);
        openfire.settle()?;
        Ok(openfire)
    }

    pub fn report(&self) -> Report {
        self.report.clone()
    }

    pub fn tally(&self) -> Tally {
        self.tally.clone()
    }

    fn rows(&self, table: &str) -> &[Row] {
        self.tables.get(table).map_or(&[], Vec::as_slice)
    }

    fn take(&mut self, table: &str) -> Vec<Row> {
        self.tables.remove(table).unwrap_or_default()
    }

    fn property(&self, name: &str) -> Option<&str> {
        let mut rows = self.rows("ofproperty").iter();
        rows.find(|row| row.name("name") == name)?.text("propvalue")
    }

    /// The normalized username of an owner. If there is no such account, the data is reported as
    /// lost.
    fn owner(&mut self, given: &str, what: &str) -> Option<Localpart> {
        let name = prepared(given).filter(|name| self.is_known(name));
        if name.is_none() {
            let why = format!("has {what}, but no account");
            self.report.lose(given, why);
        }
        name
    }

    /// Whether this user's data can be imported.
    fn is_known(&self, name: &Localpart) -> bool {
        self.has_others || self.names.contains(name)
    }

    fn check_version(&mut self, path: &Path, told: &Told) -> Result<()> {
        let mut versions = self.rows("ofversion").iter();
        let own = versions.find(|row| row.name("name") == "openfire");
        let schema = own.and_then(|row| row.number("version"));
        if self.is_ancient || schema.is_some_and(|schema| schema < OLDEST) {
            return Err(Problem::new(format!(
                "{} is from an Openfire version before 4.0: start Openfire 4 or 5 on this database once, stop it, and make the dump again",
                path.display()
            )));
        }
        if schema.is_none() && self.rows("ofuser").is_empty() && self.rows("ofproperty").is_empty()
        {
            let why = match told.tables.contains("ofuser") {
                true => {
                    "has Openfire's tables, but no rows: create it again without --schema-only or --no-data"
                }
                false => {
                    "has no Openfire tables, whose names begin with \"of\": is it the dump of another database?"
                }
            };
            return Err(Problem::new(format!("{} {why}", path.display())));
        }
        let release = match schema {
            Some(26) => "Openfire 4.2 ",
            Some(38) => "Openfire 5.1 ",
            Some(40) => "Openfire 5.2 ",
            _ => "Openfire ",
        };
        let schema = schema.map_or("of an unknown version".into(), |schema| {
            format!("(schema {schema})")
        });
        self.report.server = format!("{release}{schema}");
        Ok(())
    }

    /// Reports data that the database has but the dump lacks or has garbled.
    fn check_whole(&mut self, told: &Told) {
        for (part, table) in NEEDED {
            self.heed(part);
            if !told.tables.is_empty() && !told.tables.contains(table) {
                let why = "is not in this dump: dump the whole database";
                self.report.decide(format!("the table {table}"), why);
            }
        }
        self.report.heed(true);
        if let Some(charset) = &told.narrow {
            let why = format!(
                "characters that {charset} lacks, such as emojis, are question marks in this dump: create it again with --default-character-set=utf8mb4"
            );
            self.report.decide("texts", why);
        }
        if self.letters.are_changed() {
            let why = "are garbled by a wrong encoding, such as ├╝ or Ã¼ for ü: create the dump again, not with > but with --file (pg_dump) or --result-file (mysqldump). If that does not help, add --default-character-set=latin1 to mysqldump";
            self.report.decide("texts", why);
        }
        for (table, rows) in std::mem::take(&mut self.others) {
            let what = format!("{table} ({rows} rows)");
            let why = "an unsupported table, such as one of a plugin";
            self.report.lose(what, why);
        }
    }

    /// The domain is a property. Very old servers kept it in a file, so it is inferred from room
    /// affiliations.
    fn find_domain(&self) -> Result<Domain> {
        if let Some(domain) = self.property("xmpp.domain") {
            let domain = Domain::parse(domain.trim());
            return domain
                .map_err(|_| Problem::new("the property xmpp.domain is not a valid domain"));
        }
        let mut domains = BTreeMap::<&str, usize>::new();
        let owners = self.rows("ofmucaffiliation").iter();
        let users = owners.filter_map(|row| row.text("jid")?.split('/').next()?.split_once('@'));
        for (_, domain) in users {
            *domains.entry(domain).or_default() += 1;
        }
        let most = domains.into_iter().max_by_key(|(_, count)| *count);
        let domain = most.and_then(|(domain, _)| Domain::parse(domain).ok());
        domain.ok_or_else(|| {
            Problem::new("the dump lacks the property xmpp.domain of the table ofProperty")
        })
    }

    /// Returns whether this part is selected. What follows is reported only if it is.
    fn heed(&mut self, part: Part) -> bool {
        let is_wanted = self.options.parts.has(part);
        self.report.heed(is_wanted);
        is_wanted
    }

    /// Converts the rows to import lines, and reports what cannot be imported.
    fn settle(&mut self) -> Result<()> {
        let domain = self.find_domain()?;
        self.report.domain = domain.to_string();
        self.domain = Some(domain.clone());
        self.has_others = !self.providers("user").is_empty();
        self.has_directory_vcards = self.uses_directory("vcard");
        self.heed(Part::Users);
        self.settle_accounts();
        self.settle_documents();
        self.settle_nodes(&domain);
        self.heed(Part::Contacts);
        self.settle_contacts(&domain);
        self.heed(Part::Groups);
        self.settle_groups(&domain);
        self.heed(Part::Rooms);
        self.settle_rooms(&domain);
        self.settle_room_vcards();
        self.report.heed(true);
        self.settle_messages();
        self.settle_settings(&domain);
        let parts = &self.options.parts;
        for lines in [&mut self.first, &mut self.then, &mut self.last] {
            lines.retain(|line| parts.has_line(line));
        }
        if !parts.has(Part::Users) {
            self.people.clear();
            self.report.passwords = Passwords::default();
        }
        Ok(())
    }

    pub fn give(
        mut self,
        path: &Path,
        kind: &Kind,
        wrap: Wrap,
        take: &mut dyn FnMut(Line) -> Result<()>,
    ) -> Result<()> {
        self.first.drain(..).try_for_each(&mut *take)?;
        let iterations = self.property("sasl.scram-sha-1.iteration-count");
        let iterations = iterations.and_then(|count| count.parse().ok()).unwrap_or(0);
        let people = std::mem::take(&mut self.people);
        // The import may be running as `admin`, whose password this changes, so that account comes
        // last.
        let is_admin = |person: &Person| person.account.username == "admin";
        let (admin, mut people): (Vec<_>, Vec<_>) = people.into_iter().partition(is_admin);
        while !people.is_empty() {
            let rest = people.split_off(people.len().min(TOGETHER));
            let accounts = passwords::strengthen(std::mem::replace(&mut people, rest), iterations);
            let mut accounts = accounts.into_iter().map(Line::User);
            accounts.try_for_each(&mut *take)?;
        }
        let belongings = Belongings::new(self.nodes.take());
        let mut second = Second {
            openfire: &self,
            belongings,
            of_rooms: Documents::new(),
            kept: merge::Messages::new(),
        };
        read(path, kind, wrap, &mut second)?;
        let Second {
            belongings,
            of_rooms,
            kept,
            ..
        } = second;
        let parts = &self.options.parts;
        belongings.give(&mut |line| match parts.has_line(&line) {
            true => take(line),
            false => Ok(()),
        })?;
        self.then.drain(..).try_for_each(&mut *take)?;
        account_data::give(of_rooms, take)?;
        merge::give(kept, take)?;
        self.last.drain(..).try_for_each(&mut *take)?;
        let admin = passwords::strengthen(admin, iterations);
        admin.into_iter().map(Line::User).try_for_each(take)
    }
}

/// The second pass, which spools the rows of the large tables into import order.
struct Second<'o> {
    openfire: &'o Openfire,
    belongings: Belongings,
    /// Lines that must follow their rooms.
    of_rooms: Documents,
    kept: merge::Messages,
}

impl Sink for Second<'_> {
    fn wants(&self, table: &str) -> bool {
        let parts = &self.openfire.options.parts;
        match table {
            "ofvcard" => parts.has(Part::Users) || parts.has(Part::Rooms),
            "ofprivate" => parts.has(Part::Users),
            "ofpubsubitem" => parts.has(Part::Users) || parts.has(Part::Rooms),
            "ofoffline" => parts.has(Part::Messages),
            "ofmucconversationlog" | "ofmessagearchive" => parts.has(Part::History),
            _ => false,
        }
    }

    fn row(&mut self, table: &str, row: Row) -> Result<()> {
        let openfire = self.openfire;
        match table {
            "ofvcard" | "ofprivate" => match openfire.document(table, row) {
                Some(vcard @ Line::RoomVcard(_)) => Ok(self.of_rooms.push((), &vcard)?),
                Some(document) => self.belongings.document(&document),
                None => Ok(()),
            },
            "ofpubsubitem" => match openfire.published(row) {
                Some(Published::Item(node, item)) => self.belongings.item(node, &item),
                Some(Published::Element(element)) => self.belongings.document(&element),
                None => Ok(()),
            },
            table => {
                for (key, kept) in openfire.past(table, row) {
                    self.kept.push(key, &kept)?;
                }
                Ok(())
            }
        }
    }
}

/// The normalized form of a username, or `None` if it is invalid.
fn prepared(name: &str) -> Option<Localpart> {
    Localpart::parse(name).ok()
}
