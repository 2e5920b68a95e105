//! Converts the tables of an Openfire database to import lines.
//!
//! The first pass keeps the small tables in memory and only counts the rows of the large ones. The
//! second pass converts the large tables, using what the first has found.

mod accounts;
mod bookmarks;
mod components;
mod defaults;
mod documents;
mod federation;
mod group_names;
mod groups;
mod messages;
mod nodes;
mod packet_filter;
mod providers;
mod rehearsal;
mod restrictions;
mod room_copies;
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
use messages::Placement;
use nodes::Published;

use super::account_data::{self, AccountData, Documents};
use super::encoding_check::MojibakeDetector;
use super::kind::DumpFormat;
use super::merge::{self, MessageDigest, MessageOrder};
use super::passwords::{self, SourceAccount};
use super::problem::{DumpError, Result};
use super::report::{Passwords, Report};
use super::row::Row;
use super::security::Undecryptable;
use super::sql::{self, DumpInfo, Sink};
use super::{Options, Part, ReaderWrapper, hsqldb, input::Input};

/// The tables that are kept in memory.
const SMALL_TABLES: [&str; 23] = [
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
    "ofbookmarkperm",
    "ofbookmarkprop",
    "ofpfrules",
    "ofprivacylist",
    "ofextcomponentconf",
    "ofremoteserverconf",
    "ofmucserviceprop",
];
/// Counters, statistics and built-in defaults. They hold no data of users, and are not read.
const IGNORED_TABLES: [&str; 3] = ["ofid", "ofrrds", "ofpubsubdefaultconf"];
const INTERNAL: &str = "needed only by Openfire itself";
/// The table name prefixes of Openfire and its plugins.
const TABLE_PREFIXES: [&str; 2] = ["of", "fp"];
/// Tables that every Openfire database has. A partial dump may lack them.
const REQUIRED_TABLES: [(Part, &str); 6] = [
    (Part::Users, "ofuser"),
    (Part::Users, "ofvcard"),
    (Part::Contacts, "ofroster"),
    (Part::Groups, "ofgroup"),
    (Part::Rooms, "ofmucroom"),
    (Part::Messages, "ofoffline"),
];
/// The oldest schema version with SCRAM credentials.
const MIN_SCHEMA_VERSION: i64 = 22;

#[derive(Default)]
pub(crate) struct Openfire {
    options: Options,
    report: Report,
    message_digest: MessageDigest,
    tables: HashMap<String, Vec<Row>>,
    /// The properties whose values are unknown, by name.
    undecryptable: BTreeMap<String, Undecryptable>,
    contacts: rosters::Contacts,
    documents: documents::Documents,
    nodes: nodes::Nodes,
    messages: messages::Messages,
    mojibake: MojibakeDetector,
    /// Row counts of unsupported tables.
    unsupported_tables: BTreeMap<String, usize>,
    group_names: group_names::GroupNames,
    /// Whether the tables have the names used by Wildfire, Openfire's predecessor.
    is_wildfire: bool,
    domain: Option<Domain>,
    /// The normalized usernames of all imported accounts.
    names: HashSet<Localpart>,
    /// Whether accounts are stored outside the database, such as in LDAP. The cluster may have them
    /// already.
    has_external_users: bool,
    /// Whether the vCards of users came from LDAP, and not from `ofVCard`.
    has_directory_vcards: bool,
    /// The lines in dependency order: before the accounts, the accounts, after them, and after the
    /// messages.
    before_accounts: Vec<Line>,
    source_accounts: Vec<SourceAccount>,
    after_accounts: Vec<Line>,
    final_lines: Vec<Line>,
}

impl Sink for Openfire {
    fn wants(&self, table: &str) -> bool {
        let is_known = TABLE_PREFIXES.iter().any(|start| table.starts_with(start));
        (is_known && !IGNORED_TABLES.contains(&table)) || table == "jiveuser"
    }

    fn row(&mut self, table: &str, row: Row) -> Result<()> {
        self.mojibake.sample(&row);
        self.report.read_row(table);
        match table {
            "jiveuser" => self.is_wildfire = true,
            "ofroster" => self.contacts.record(row),
            "ofrostergroups" => self.contacts.record_group(&row),
            "ofvcard" | "ofprivate" => self.documents.record(table, &row),
            table if nodes::TABLES.contains(&table) => self.nodes.add_row(table, &row),
            "ofoffline" | "ofmucconversationlog" | "ofmessagearchive" => {
                self.messages
                    .record(table, &row, &self.options.parts, &mut self.message_digest)?;
            }
            table if SMALL_TABLES.contains(&table) => match self.tables.get_mut(table) {
                Some(rows) => rows.push(row),
                None => drop(self.tables.insert(table.to_owned(), vec![row])),
            },
            table => *self.unsupported_tables.entry(table.to_owned()).or_default() += 1,
        }
        Ok(())
    }
}

/// Passes the rows that `sink` wants to it. Each pass over the dump is one call.
fn read_rows(
    path: &Path,
    format: &DumpFormat,
    wrap: ReaderWrapper,
    sink: &mut impl Sink,
) -> Result<DumpInfo> {
    let with_path = |error: DumpError| match error {
        DumpError::Sink(error) => DumpError::Sink(error),
        DumpError::File(error) if error.kind() == ErrorKind::UnexpectedEof => {
            DumpError::new(format!(
                "{}: {}",
                path.display(),
                DumpError::truncated("inside the compressed file")
            ))
        }
        reason => DumpError::new(format!("{}: {reason}", path.display())),
    };
    match format {
        DumpFormat::Embedded(script) => {
            hsqldb::read(script, wrap, sink).map_err(with_path)?;
            Ok(DumpInfo::default())
        }
        DumpFormat::Sql { is_mysql } => {
            let file = File::open(path)?;
            let input = Input::new(wrap(file))?;
            sql::read(input, *is_mysql, sink).map_err(with_path)
        }
        DumpFormat::Accounts => Ok(DumpInfo::default()),
    }
}

impl Openfire {
    pub(crate) fn read(
        path: &Path,
        format: &DumpFormat,
        options: Options,
        wrap: ReaderWrapper,
    ) -> Result<Self> {
        let mut openfire = Self {
            options,
            ..Self::default()
        };

        let info = read_rows(path, format, wrap, &mut openfire)?;
        openfire.check_version(path, &info)?;
        openfire.decrypt_properties();
        openfire.report_undecryptable();
        openfire.check_completeness(&info);
        openfire.convert(&info)?;

        // The rows of the large tables are not in memory, so accounting for them takes another pass.
        let mut rehearsal = rehearsal::Rehearsal::new(&mut openfire);
        read_rows(path, format, wrap, &mut rehearsal)?;
        rehearsal.finish()?;
        openfire.report.check_balance();
        Ok(openfire)
    }

    pub(crate) fn report(&self) -> Report {
        self.report.clone()
    }

    pub(crate) fn message_digest(&self) -> MessageDigest {
        self.message_digest.clone()
    }

    /// Whether the two [`MessageOrder`]s differ for this dump.
    pub(crate) fn is_reordered(&self) -> bool {
        self.messages.is_reordered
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
    fn owner(
        &mut self,
        table: &str,
        rows: usize,
        raw_username: &str,
        what: &str,
    ) -> Option<Localpart> {
        let name = normalize_username(raw_username).filter(|name| self.is_known(name));
        if name.is_none() {
            let reason = format!("has {what}, but no account");
            self.report.lose(table, rows, raw_username, reason);
        }
        name
    }

    /// Whether this user's data can be imported.
    fn is_known(&self, name: &Localpart) -> bool {
        self.has_external_users || self.names.contains(name)
    }

    fn check_version(&mut self, path: &Path, info: &DumpInfo) -> Result<()> {
        let mut versions = self.rows("ofversion").iter();
        let own = versions.find(|row| row.name("name") == "openfire");
        let schema = own.and_then(|row| row.number("version"));

        if self.is_wildfire || schema.is_some_and(|schema| schema < MIN_SCHEMA_VERSION) {
            return Err(DumpError::new(format!(
                "{} is from an Openfire version before 4.0: start Openfire 4 or 5 on this database once, stop it, and make the dump again",
                path.display()
            )));
        }
        if schema.is_none() && self.rows("ofuser").is_empty() && self.rows("ofproperty").is_empty()
        {
            let reason = match info.tables.contains("ofuser") {
                true => {
                    "has Openfire's tables, but no rows: create it again without --schema-only or --no-data"
                }
                false => {
                    "has no Openfire tables, whose names begin with \"of\": is it the dump of another database?"
                }
            };
            return Err(DumpError::new(format!("{} {reason}", path.display())));
        }

        let release = match schema {
            Some(26) => "Openfire 4.2 ",
            Some(38) => "Openfire 5.1 ",
            Some(39..=42) => "Openfire 5.2 ",
            _ => "Openfire ",
        };
        let schema = schema.map_or("of an unknown version".into(), |schema| {
            format!("(schema {schema})")
        });
        self.report.server = format!("{release}{schema}");
        Ok(())
    }

    /// Reports data that the database has but the dump lacks or has garbled.
    fn check_completeness(&mut self, info: &DumpInfo) {
        for (part, table) in REQUIRED_TABLES {
            self.begin_part(part);
            if !info.tables.is_empty() && !info.tables.contains(table) {
                let reason = "is not in this dump: dump the whole database";
                self.report
                    .require_decision(format!("the table {table}"), reason);
            }
        }

        self.report.set_recording(true);
        if let Some(charset) = &info.lossy_charset {
            let reason = format!(
                "characters that {charset} lacks, such as emojis, are question marks in this dump: create it again with --default-character-set=utf8mb4"
            );
            self.report.require_decision("texts", reason);
        }
        if self.mojibake.is_garbled() {
            let reason = "are garbled by a wrong encoding, such as ├╝ or Ã¼ for ü: create the dump again, not with > but with --file (pg_dump) or --result-file (mysqldump). If that does not help, add --default-character-set=latin1 to mysqldump";
            self.report.require_decision("texts", reason);
        }

        self.report_push_registrations();
        self.report_unused_tables();
    }

    /// Accounts for the rows of the tables from which nothing is imported.
    fn report_unused_tables(&mut self) {
        if let Some(entries) = self.unsupported_tables.remove("ofsecurityauditlog") {
            let reason = "stay in the dump, which should be kept: entries cannot be imported into Hearth's audit log";
            self.report.lose(
                "ofsecurityauditlog",
                entries,
                format!("{entries} audit log entries"),
                reason,
            );
        }

        for (table, rows) in std::mem::take(&mut self.unsupported_tables) {
            let reason = match table.as_str() {
                "ofconversation" | "ofconparticipant" => {
                    "the Monitoring plugin's list of conversations; only their messages are imported"
                }
                "offasttoken" => {
                    "login tokens (XEP-0484), which are not imported: each client needs its password for the first login"
                }
                _ => "an unsupported table, such as one of a plugin",
            };
            self.report.lose_unnamed(&table, rows, reason);
        }

        let versions = self.rows("ofversion").len();
        self.report.lose_unnamed("ofversion", versions, INTERNAL);
    }

    /// The domain is a property. Very old servers kept it in a file, so it is inferred from room
    /// affiliations.
    fn find_domain(&self) -> Result<Domain> {
        if let Some(cause) = self.undecryptable.get("xmpp.domain") {
            let reason = cause.reason();
            return Err(DumpError::new(format!("the property xmpp.domain {reason}")));
        }
        if let Some(domain) = self.property("xmpp.domain") {
            let domain = Domain::parse(domain.trim());
            return domain
                .map_err(|_| DumpError::new("the property xmpp.domain is not a valid domain"));
        }

        let mut domains = BTreeMap::<&str, usize>::new();
        let owners = self.rows("ofmucaffiliation").iter();
        let users = owners.filter_map(|row| row.text("jid")?.split('/').next()?.split_once('@'));
        for (_, domain) in users {
            *domains.entry(domain).or_default() += 1;
        }
        let most_common = domains.into_iter().max_by_key(|(_, count)| *count);
        let domain = most_common.and_then(|(domain, _)| Domain::parse(domain).ok());
        domain.ok_or_else(|| {
            DumpError::new("the dump lacks the property xmpp.domain of the table ofProperty")
        })
    }

    /// Returns whether this part is selected. What follows is reported only if it is.
    fn begin_part(&mut self, part: Part) -> bool {
        let is_wanted = self.options.parts.has(part);
        self.report.set_recording(is_wanted);
        is_wanted
    }

    /// Converts the rows to import lines, and reports what cannot be imported.
    fn convert(&mut self, info: &DumpInfo) -> Result<()> {
        let domain = self.find_domain()?;
        self.report.domain = domain.to_string();
        self.domain = Some(domain.clone());
        self.has_external_users = !self.providers("user").is_empty();
        self.has_directory_vcards = self.uses_directory("vcard");
        self.resolve_group_names(info.group_collation, &domain);

        // Parts that are not selected are converted too, because the others refer to them: all data
        // of a user needs an account, affiliations need their groups, and messages their rooms.
        self.begin_part(Part::Users);
        self.convert_accounts();
        self.convert_documents();
        self.convert_nodes(&domain);

        self.begin_part(Part::Contacts);
        self.convert_rosters(&domain);

        self.begin_part(Part::Groups);
        self.convert_groups(&domain);

        self.begin_part(Part::Rooms);
        self.convert_rooms(&domain);
        self.report_room_vcards();
        self.convert_bookmarks(&domain);

        self.report.set_recording(true);
        self.messages.find_copies()?;
        self.report_offline_limit();
        self.convert_settings(&domain);

        self.report.set_recording(true);
        self.keep_selected_parts();
        Ok(())
    }

    /// Drops the lines of the parts that are not selected, and counts the others.
    fn keep_selected_parts(&mut self) {
        let parts = &self.options.parts;
        for lines in [
            &mut self.before_accounts,
            &mut self.after_accounts,
            &mut self.final_lines,
        ] {
            lines.retain(|line| parts.has_line(line));
            for line in lines.iter() {
                self.report.count_line(line);
            }
        }

        if !parts.has(Part::Users) {
            self.source_accounts.clear();
            self.report.passwords = Passwords::default();
        }
    }

    /// Runs the second pass, and passes all lines to `sink`, each after those that it depends on.
    pub(crate) fn emit(
        mut self,
        path: &Path,
        format: &DumpFormat,
        order: MessageOrder,
        wrap: ReaderWrapper,
        sink: &mut dyn FnMut(Line) -> Result<()>,
    ) -> Result<()> {
        self.before_accounts.drain(..).try_for_each(&mut *sink)?;

        let iterations = self.property("sasl.scram-sha-1.iteration-count");
        let iterations = iterations.and_then(|count| count.parse().ok()).unwrap_or(0);

        // The import may be running as `admin`, whose password this changes, so that account comes
        // last.
        let is_admin = |source: &SourceAccount| source.account.username == "admin";
        let source_accounts = std::mem::take(&mut self.source_accounts);
        let (admin, others) = source_accounts.into_iter().partition(is_admin);
        passwords::emit_accounts(others, iterations, sink)?;

        let account_data = AccountData::new(self.nodes.take());
        let mut second = SecondPass {
            openfire: &self,
            account_data,
            room_vcards: Documents::new(),
            spooled: merge::MessageSpool::new(),
            appended: merge::MessageSpool::new(),
            order,
            plugin_rows: 0,
        };
        read_rows(path, format, wrap, &mut second)?;
        let SecondPass {
            account_data,
            room_vcards,
            spooled,
            appended,
            ..
        } = second;

        let parts = &self.options.parts;
        account_data.emit(&mut |line| match parts.has_line(&line) {
            true => sink(line),
            false => Ok(()),
        })?;
        self.after_accounts.drain(..).try_for_each(&mut *sink)?;
        account_data::emit(room_vcards, sink)?;

        merge::emit(spooled, sink)?;
        merge::emit(appended, sink)?;

        self.final_lines.drain(..).try_for_each(&mut *sink)?;
        passwords::emit_accounts(admin, iterations, sink)
    }
}

/// The second pass, which spools the rows of the large tables into import order.
struct SecondPass<'o> {
    openfire: &'o Openfire,
    account_data: AccountData,
    /// Lines that must follow their rooms.
    room_vcards: Documents,
    spooled: merge::MessageSpool,
    /// Messages that follow all others.
    appended: merge::MessageSpool,
    order: MessageOrder,
    plugin_rows: usize,
}

impl Sink for SecondPass<'_> {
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
                Some(vcard @ Line::RoomVcard(_)) => Ok(self.room_vcards.push((), &vcard)?),
                Some(document) => self.account_data.document(&document),
                None => Ok(()),
            },
            "ofpubsubitem" => match openfire.published(row) {
                Some(Published::Item(node, item)) => self.account_data.item(node, &item),
                Some(Published::Element(element)) => self.account_data.document(&element),
                None => Ok(()),
            },
            table => self.spool_messages(table, row),
        }
    }
}

impl SecondPass<'_> {
    fn spool_messages(&mut self, table: &str, row: Row) -> Result<()> {
        let placement = if table == "ofmessagearchive" {
            self.plugin_rows += 1;
            let messages = &self.openfire.messages;
            messages.placement(self.plugin_rows, &row, self.order)
        } else {
            Placement::ByTime
        };
        let spool = match placement {
            Placement::ByTime => &mut self.spooled,
            Placement::Appended => &mut self.appended,
            Placement::Duplicate => return Ok(()),
        };

        for (key, message) in self.openfire.convert_message_row(table, row) {
            spool.push(key, &message)?;
        }
        Ok(())
    }
}

/// The normalized form of a username, or `None` if it is invalid.
fn normalize_username(name: &str) -> Option<Localpart> {
    Localpart::parse(name).ok()
}
