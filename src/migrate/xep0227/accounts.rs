//! First pass over an XEP-0227 export: keeps small data in memory and counts the rest.

use std::collections::BTreeMap;
use std::path::Path;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{Domain, Jid, Localpart};
use hearth_base::secrets::{Credential, ScramHash, Secret};
use hearth_service::export::{JSON_NS, OMITTED_PROPERTY, PERSONAL_DATA_NS, SERVER_NS};
use hearth_service::import::check;
use hearth_service::import::line::{Account, Contact, Line, Roster, Seen};
use hearth_service::profiles::vcard4;
use hearth_service::rosters::NICKNAME_MAX;
use hearth_state::rosters::Subscription;
use hearth_xml::{Element, ns};

use super::extensions::{self, ServerExtensions};
use super::nodes::{self, Nodes};
use super::second_pass::{SecondPass, SecondPassOutput, VcardFormat};
use super::{ExportVisitor, archived, offline, parse_time, read};
use crate::account_data::{self, AccountData, Documents};
use crate::merge::{self, MessageDigest};
use crate::passwords::{self, SourceAccount, credential};
use crate::privacy::PrivacyLists;
use crate::problem::{DumpError, Result};
use crate::report::{Passwords, Report};
use crate::row::sanitized;
use crate::{Options, Part, ReaderWrapper};

const SCRAM: &str = "urn:xmpp:pie:0#scram";

#[derive(Default)]
pub(crate) struct Accounts {
    options: Options,
    report: Report,
    message_digest: MessageDigest,
    domain: Option<Domain>,
    users: BTreeMap<Localpart, SourceAccount>,
    /// Rosters by owner.
    rosters: BTreeMap<Localpart, Roster>,
    privacy_lists: PrivacyLists,
    seen: Vec<Line>,
    nodes: Nodes,
    /// The users who have a vCard.
    vcards: BTreeMap<Localpart, VcardFormat>,
    extensions: ServerExtensions,
    /// The number of accounts whose password equals their username, as Openfire's export plugin
    /// writes them.
    passwords_like_name: usize,
    /// Whether ungrouped contacts have an empty group, which identifies Openfire's export plugin.
    is_from_openfire_plugin: bool,
    /// See [`offline::export_time`].
    exported: Timestamp,
}

impl Accounts {
    pub(crate) fn read(path: &Path, options: Options, wrap: ReaderWrapper) -> Result<Self> {
        let mut accounts = Self {
            options,
            exported: offline::export_time(path)?,
            ..Self::default()
        };
        read(path, wrap, &mut accounts)?;

        let domain = accounts.domain.clone();
        let domain =
            domain.ok_or_else(|| DumpError::new(format!("{} has no accounts", path.display())))?;
        if accounts.passwords_like_name > 0 && accounts.is_from_openfire_plugin {
            return Err(DumpError::new(format!(
                "{}: {} accounts have their own name as password. Openfire's userImportExport plugin writes that when it cannot read the password: make a dump of the database instead",
                path.display(),
                accounts.passwords_like_name
            )));
        }

        accounts.finish(&domain);
        Ok(accounts)
    }

    pub(crate) fn report(&self) -> Report {
        self.report.clone()
    }

    pub(crate) fn message_digest(&self) -> MessageDigest {
        self.message_digest.clone()
    }

    /// Completes the report after the first pass.
    fn finish(&mut self, domain: &Domain) {
        self.report.server = "Accounts in XEP-0227".into();
        self.report.domain = domain.to_string();

        self.report
            .set_recording(self.options.parts.has(Part::Contacts));
        self.check_rosters();

        let has_users = self.options.parts.has(Part::Users);
        self.report.set_recording(has_users);
        if self.users.is_empty() {
            self.report
                .require_decision("accounts", "these files contain none");
        }
        self.count_passwords();
        self.report.count("accounts", self.users.len() as u64);
        self.report.count("vCards", self.vcards.len() as u64);
        self.privacy_lists.count(&mut self.report);
        self.report
            .count("nodes of publish-subscribe", self.nodes.count());
        if !has_users {
            self.report.passwords = Passwords::default();
        }
    }

    fn count_passwords(&mut self) {
        let passwords = &mut self.report.passwords;
        for (name, user) in &self.users {
            let credentials = &user.account.credentials;
            let has_sha256 = credentials
                .iter()
                .any(|one| one.hash() == ScramHash::Sha256);
            match (&user.password, credentials.is_empty()) {
                (Some(_), _) => passwords.readable += 1,
                (None, true) => passwords.none.push(name.to_string()),
                (None, false) => {
                    passwords.hashed_only += 1;
                    passwords.weak += u64::from(!has_sha256);
                }
            }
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
                Err(reason) => {
                    report.record_loss(
                        name.to_string(),
                        format!("the roster cannot be imported: {reason}"),
                    );
                    false
                }
            });
    }

    /// Runs the second pass, and passes all lines to `sink`, each after those that it depends on.
    pub(crate) fn emit(
        self,
        path: &Path,
        wrap: ReaderWrapper,
        sink: &mut dyn FnMut(Line) -> Result<()>,
    ) -> Result<()> {
        let parts = self.options.parts.clone();
        let mut sink = |line: Line| match parts.has_line(&line) {
            true => sink(line),
            false => Ok(()),
        };
        let ServerExtensions {
            services,
            groups_and_rooms,
            properties,
        } = self.extensions;
        services.into_iter().try_for_each(&mut sink)?;

        // The import may be running as `admin`, whose password this changes, so that account comes
        // last.
        let is_admin = |user: &SourceAccount| user.account.username == "admin";
        let (admin, others) = self.users.into_values().partition(is_admin);
        passwords::emit_accounts(others, 0, &mut sink)?;
        self.privacy_lists.into_lines().try_for_each(&mut sink)?;
        self.seen.into_iter().try_for_each(&mut sink)?;

        let (node_indexes, nodes) = self.nodes.into_indexed();
        let mut account_data = AccountData::new(nodes);
        let mut room_vcards = Documents::new();
        let mut messages = merge::MessageSpool::new();
        if let Some(domain) = &self.domain {
            let output = SecondPassOutput {
                account_data: &mut account_data,
                room_vcards: &mut room_vcards,
                messages: &mut messages,
            };
            let mut second = SecondPass::new(
                domain,
                &parts,
                &node_indexes,
                &self.vcards,
                self.exported,
                output,
            );
            read(path, wrap, &mut second)?;
        }

        account_data.emit(&mut sink)?;
        for roster in self.rosters.into_values() {
            sink(Line::Roster(roster))?;
        }
        groups_and_rooms.into_iter().try_for_each(&mut sink)?;
        account_data::emit(room_vcards, &mut sink)?;
        merge::emit(messages, &mut sink)?;

        properties.into_iter().try_for_each(&mut sink)?;
        passwords::emit_accounts(admin, 0, &mut sink)
    }

    fn user_mut(&mut self, owner: &str) -> Option<&mut SourceAccount> {
        self.users.get_mut(&Localpart::parse(owner).ok()?)
    }

    fn add_credential(&mut self, owner: &str, element: &Element) {
        if let (Some(new), Some(user)) = (scram_credential(element), self.user_mut(owner)) {
            let credentials = &mut user.account.credentials;
            credentials.retain(|other| other.hash() != new.hash());
            credentials.push(new);
            credentials.sort_by_key(Credential::hash);
        }
    }

    /// Reads the account details that Hearth's own export adds.
    fn add_account_details(&mut self, owner: &str, element: &Element) {
        let Some(SourceAccount { account, .. }) = self.user_mut(owner) else {
            return;
        };
        let text = |name| {
            element
                .child(name, PERSONAL_DATA_NS)
                .map(|text| text.text().into_owned())
        };
        let stamp = |name| element.attr(name).and_then(parse_time);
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

    /// Adds a roster, or a `<presence>` with a pending subscription request.
    fn roster(&mut self, owner: &str, element: &Element) {
        let Ok(name) = Localpart::parse(owner) else {
            return;
        };
        let roster = self.rosters.entry(name).or_insert_with(|| Roster {
            username: owner.to_owned(),
            ..Roster::default()
        });

        if element.name() == "presence" {
            if element.attr("type") == Some("subscribe")
                && let Some(from) = element.attr("from")
            {
                roster.requests.push((from.to_owned(), element.to_string()));
            }
            return;
        }

        for item in element.children().filter(|child| child.name() == "item") {
            let groups = item.children().filter(|child| child.name() == "group");
            let groups = groups.map(|group| sanitized(&group.text(), NICKNAME_MAX));
            let groups: Vec<String> = groups.collect();
            self.is_from_openfire_plugin |= groups.iter().any(String::is_empty);

            let subscription = match item.attr("subscription") {
                Some("to") => Subscription::To,
                Some("from") => Subscription::From,
                Some("both") => Subscription::Both,
                Some("remove") => continue,
                _ => Subscription::None,
            };
            let jid = item.attr("jid").unwrap_or_default().to_owned();
            if Jid::parse(&jid).is_err() {
                let reason = "not a valid JID, so the contact is skipped";
                self.report.record_loss(format!("{jid} of {owner}"), reason);
                continue;
            }

            roster.contacts.retain(|contact| contact.jid != jid);
            roster.contacts.push(Contact {
                jid,
                nickname: item.attr("name").map(|name| sanitized(name, NICKNAME_MAX)),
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
            let reason = "messages that are malformed or have no timestamp";
            self.report.record_loss(owner, reason);
            return;
        }
        self.message_digest.add(at, [owner, &element.to_string()]);
        self.report.count(kind, 1);
    }

    fn offline_message(&mut self, owner: &str, element: &Element) {
        let sent = offline::sent(element);
        let is_message = element.is("message", ns::CLIENT);
        if is_message && sent.is_none() {
            let reason = "the time of offline messages without <delay>: they are imported with the modification time of the export";
            self.report.record_loss(owner, reason);
        }

        let at = is_message.then_some(sent.unwrap_or(self.exported));
        self.message(owner, element, at, "messages that wait");
    }

    /// Notes an item of a PEP node. Its payload is left for the second pass.
    fn item(&mut self, owner: &str, node: &str, element: &Element) {
        if let Err(reason) = check::payload(&nodes::item(element).payload) {
            self.report
                .record_loss(format!("{node} of {owner}"), reason.to_string());
        }

        self.nodes.get_or_create(owner, node);
        if node == vcard4::NODE
            && let Ok(name) = Localpart::parse(owner)
        {
            self.vcards.entry(name).or_insert(VcardFormat::OnlyVcard4);
        }
    }

    /// Handles a child of `<user>`.
    fn user_data(&mut self, owner: &str, element: &Element) {
        match (element.name(), element.namespace()) {
            ("scram-credentials", SCRAM) => self.add_credential(owner, element),
            ("person", PERSONAL_DATA_NS) => self.add_account_details(owner, element),
            ("query", ns::ROSTER) | ("presence", _) => self.roster(owner, element),
            ("query", ns::PRIVACY) => self.privacy(owner, element),
            ("vCard", ns::VCARD) => {
                if let Ok(name) = Localpart::parse(owner) {
                    self.vcards.insert(name, VcardFormat::Legacy);
                }
            }
            ("query", ns::PRIVATE) => {
                let count = element.children().count() as u64;
                self.report.count("elements of private storage", count);
            }
            ("pubsub", ns::PUBSUB_OWNER) => self.nodes.configure(owner, element),
            _ => {}
        }
    }

    fn privacy(&mut self, owner: &str, element: &Element) {
        if let Ok(owner) = Localpart::parse(owner) {
            self.privacy_lists
                .add_query(&owner, element, &mut self.report);
        }
    }
}

/// Parses a `<scram-credentials>` element.
fn scram_credential(element: &Element) -> Option<Credential> {
    let text = |name| element.child(name, SCRAM).map(|child| child.text());
    let iterations = text("iter-count")?.trim().parse().ok()?;
    credential(
        &text("salt")?,
        iterations,
        &text("stored-key")?,
        &text("server-key")?,
    )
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

impl ExportVisitor for Accounts {
    fn host(&mut self, name: &str) -> Result<()> {
        let domain = Domain::parse(name)
            .map_err(|_| DumpError::new(format!("{name} is not a valid domain")))?;
        let first = self.domain.get_or_insert_with(|| domain.clone());
        if *first == domain {
            return Ok(());
        }
        Err(DumpError::new(format!(
            "the accounts belong to several domains, such as {first} and {domain}: a cluster serves one, so import each into its own"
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
            Err(reason) => {
                self.report.record_loss(name, reason.to_string());
                return Ok(());
            }
        };

        // Older versions of ejabberd put a SCRAM credential in place of the password.
        let password = user
            .attr("password")
            .filter(|password| !password.is_empty());
        let scram = password.and_then(|password| password.strip_prefix("scram:"));
        let password = password.filter(|_| scram.is_none());
        self.passwords_like_name += usize::from(password == Some(&*account.username));

        // An export may repeat a user, and then need not repeat the password.
        let source = self.users.entry(name).or_insert(SourceAccount {
            account,
            password: None,
        });
        if let Some(password) = password {
            source.password = Some(Secret::new(password));
        }
        if let Some(credential) = scram.and_then(ejabberd_credential) {
            source.account.credentials = vec![credential];
        }
        Ok(())
    }

    fn part(&mut self, owner: &str, parent: &Element, part: Element) -> Result<()> {
        // The other elements check for themselves whether their part is selected.
        let is_of_user = matches!(parent.name(), "user" | "items" | "pubsub");
        let is_wanted = !is_of_user || self.options.parts.has(Part::Users);
        self.report.set_recording(is_wanted);

        match (parent.name(), part.name(), part.namespace()) {
            ("archive", ..) if self.options.parts.has(Part::History) => {
                let at = archived(&part).map(|(_, at)| at);
                self.message(owner, &part, at, "messages of the past, some of them twice");
            }
            ("offline-messages", ..) if self.options.parts.has(Part::Messages) => {
                self.offline_message(owner, &part);
            }
            // The nodes of a user without an account are not imported.
            ("items", ..) | (_, "pubsub", _) if self.user_mut(owner).is_none() => {}
            ("items", "item", ns::PUBSUB) => {
                self.item(owner, parent.attr("node").unwrap_or_default(), &part);
            }
            ("server", "json", JSON_NS) => {
                if let Some(domain) = &self.domain {
                    self.extensions.add(
                        &part,
                        domain,
                        &self.options,
                        &mut self.report,
                        &mut self.message_digest,
                    );
                }
            }
            ("server", OMITTED_PROPERTY, SERVER_NS) if self.options.parts.has(Part::Settings) => {
                let key = part.attr("key").unwrap_or_default();
                extensions::report_omitted_property(key, &self.options, &mut self.report);
            }
            ("user", ..) => self.user_data(owner, &part),
            _ => {}
        }
        Ok(())
    }
}
