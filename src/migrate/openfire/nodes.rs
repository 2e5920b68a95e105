//! Imports PubSub and PEP nodes: avatars, bookmarks, encryption keys, news.
//!
//! Since 4.3, Openfire also keeps private XML storage (XEP-0049) here, as the item `current` of
//! nodes that only their owner can read.

use std::collections::BTreeMap;

use hearth_base::jid::{BareJid, Domain};
use hearth_service::import::check;
use hearth_service::import::line::{Document, Item, Line, Node};
use hearth_service::pubsub::names::{AFFILIATIONS, SUBSCRIPTIONS, from_name};
use hearth_state::pubsub::{AccessModel, Affiliation, PublishModel, SendLast, Setting, UNLIMITED};
use hearth_xml::ns;

use super::{INTERNAL, Openfire};
use crate::Part;
use crate::report::Report;
use crate::row::Row;

pub(crate) const TABLES: [&str; 5] = [
    "ofpubsubnode",
    "ofpubsubnodegroups",
    "ofpubsubaffiliation",
    "ofpubsubsubscription",
    "ofpubsubitem",
];
/// The service ID of the server-wide PubSub service in Openfire's tables.
const SERVICE: &str = "pubsub";
/// The ID of the item that holds a private storage element.
const CURRENT: &str = "current";

/// The service ID (the owner's JID for PEP) and the node ID.
type Key = (String, String);

#[derive(Default)]
pub(crate) struct Nodes {
    all: BTreeMap<Key, SourceNode>,
    /// The numbers of the rows about root nodes, by table.
    root_rows: BTreeMap<String, usize>,
}

pub(super) fn part_of(service: &str) -> Part {
    if service == SERVICE {
        Part::Rooms
    } else {
        Part::Users
    }
}

#[derive(Default)]
struct SourceNode {
    node: Node,
    /// The owner's roster groups that can read the node.
    groups: Vec<Box<str>>,
    /// Whether `ofPubsubNode` has a row for it as a leaf node.
    exists: bool,
    /// Whether it is a collection node.
    is_collection: bool,
    /// Whether only the owner can read it.
    is_private: bool,
    /// The number of items that look like private storage elements, and of other items.
    elements: usize,
    items: usize,
    /// Why the remaining items cannot be imported.
    item_errors: Vec<String>,
    /// Why items are not valid as private storage elements, although they are valid items.
    element_errors: Vec<String>,
    /// The table of each affiliation or subscription that is invalid or grants nothing.
    void_rows: Vec<String>,
    /// Its index among the imported nodes.
    index: Option<u64>,
}

impl SourceNode {
    /// The numbers of the rows that the node is made of, without its items.
    fn rows(&self) -> [(&'static str, usize); 4] {
        [
            (
                "ofpubsubnode",
                usize::from(self.exists || self.is_collection),
            ),
            ("ofpubsubnodegroups", self.groups.len()),
            ("ofpubsubaffiliation", self.node.affiliations.len()),
            ("ofpubsubsubscription", self.node.subscriptions.len()),
        ]
    }

    fn report_loss(&self, report: &mut Report, label: &str, reason: &str) {
        report.settle(&self.rows(), label, Some(reason));
        report.lose("ofpubsubitem", self.items + self.elements, label, reason);
    }

    /// Whether the node is only used for private storage, even if it is empty.
    fn is_storage(&self) -> bool {
        self.is_private && self.items == 0
    }

    /// Whether items that look like private storage elements really are. Those that others can read
    /// are not, except for the bookmark list.
    fn holds_private_storage(&self, node: &str) -> bool {
        self.is_private || is_bookmark_list(node)
    }
}

/// A private storage element has no full JID as its publisher.
fn looks_like_private_storage(row: &Row) -> bool {
    row.name("id") == CURRENT && !row.name("jid").contains('/')
        || is_bookmark_list(row.name("nodeid"))
}

/// The legacy bookmark list is a private storage element, however it was written.
fn is_bookmark_list(node: &str) -> bool {
    node == ns::BOOKMARK_LIST
}

impl Nodes {
    pub(crate) fn add_row(&mut self, table: &str, row: &Row) {
        let key = (row.name("serviceid"), row.name("nodeid"));
        // The root node of an account or of the service. Contacts are subscribed to it.
        if key.1.is_empty() || key.0 == key.1 {
            *self.root_rows.entry(table.to_owned()).or_default() += 1;
            return;
        }
        let found = self.all.entry((key.0.to_owned(), key.1.to_owned()));
        let found = found.or_default();
        let jid = Some(row.name("jid")).filter(|jid| BareJid::parse(jid).is_ok());
        let jid = jid.map(str::to_owned);
        match table {
            "ofpubsubnode" if row.is_set("leaf") => {
                found.exists = true;
                found.is_private = row.name("accessmodel") == "whitelist" && key.0.contains('@');
                found.node.created = row.time("creationdate");
                found.node.settings = settings(row, key.0 == SERVICE);
            }
            "ofpubsubnode" => found.is_collection = true,
            "ofpubsubaffiliation" => {
                let affiliation = from_name(&AFFILIATIONS, row.name("affiliation")).flatten();
                match jid.zip(affiliation) {
                    Some(entry) => found.node.affiliations.push(entry),
                    None => found.void_rows.push(table.to_owned()),
                }
            }
            "ofpubsubsubscription" => {
                let subscription = from_name(&SUBSCRIPTIONS, row.name("state")).flatten();
                match jid.zip(subscription) {
                    Some(entry) => found.node.subscriptions.push(entry),
                    None => found.void_rows.push(table.to_owned()),
                }
            }
            "ofpubsubnodegroups" => found.groups.push(row.name("rostergroup").into()),
            "ofpubsubitem" if !check::is_node_name(row.name("id")) => {
                found.item_errors.push("an item without an id".into());
            }
            "ofpubsubitem" => match looks_like_private_storage(row) {
                true => {
                    let document = Document {
                        username: CURRENT.into(), // the username is irrelevant for this check
                        xml: row.name("payload").to_owned(),
                    };
                    match check::private(document) {
                        Ok(_) => found.elements += 1,
                        Err(reason) if check::payload(row.name("payload")).is_ok() => {
                            found.element_errors.push(reason.to_string())
                        }
                        Err(reason) => found.item_errors.push(reason.to_string()),
                    }
                }
                false => match check::payload(row.name("payload")) {
                    Ok(_) => found.items += 1,
                    Err(reason) => found.item_errors.push(reason.to_string()),
                },
            },
            _ => {}
        }
    }

    /// Takes the nodes to import, in index order.
    pub(crate) fn take(&mut self) -> Vec<Node> {
        let all = self.all.values_mut().filter(|found| found.index.is_some());
        all.map(|found| std::mem::take(&mut found.node)).collect()
    }
}

/// Openfire creates PEP nodes with one item and presence access, whatever the client requests.
/// Those values are therefore not imported, and the node gets the defaults for its name.
fn settings(row: &Row, is_service_node: bool) -> Vec<Setting> {
    let text =
        |column: &str| Some(Box::<str>::from(row.name(column))).filter(|text| !text.is_empty());
    let switch = |column, setting: fn(bool) -> Setting| setting(row.is_set(column));
    let mut settings = vec![
        switch("deliverpayloads", Setting::IncludesPayloads),
        switch("notifydelete", Setting::NotifiesDelete),
        switch("notifyretract", Setting::NotifiesRetract),
        switch("subscriptionenabled", Setting::HasSubscribers),
    ];
    settings.extend(text("name").map(Setting::Title));
    settings.extend(text("description").map(Setting::Description));
    settings.extend(text("payloadtype").map(Setting::PayloadType));
    settings.extend(match row.name("publishermodel") {
        "open" => Some(Setting::Publish(PublishModel::Open)),
        "subscribers" => Some(Setting::Publish(PublishModel::Subscribers)),
        _ => None,
    });
    let max_items = row.number("maxitems").unwrap_or_default();
    if is_service_node || max_items > 1 {
        let max_items = u32::try_from(max_items)
            .ok()
            .filter(|max_items| *max_items > 0);
        settings.push(Setting::MaxItems(max_items.unwrap_or(UNLIMITED)));
    }
    let access = match row.name("accessmodel") {
        "open" => Some(AccessModel::Open),
        "authorize" => Some(AccessModel::Authorize),
        "whitelist" => Some(AccessModel::Whitelist),
        "roster" => Some(AccessModel::Roster),
        _ if is_service_node => Some(AccessModel::Presence),
        _ => None,
    };
    settings.extend(access.map(Setting::Access));
    if is_service_node {
        let sends = row.is_set("senditemsubscribe");
        settings.extend([
            switch("persistitems", Setting::Persists),
            switch("notifyconfigchanges", Setting::NotifiesConfig),
            Setting::SendLast(if sends {
                SendLast::OnSubscription
            } else {
                SendLast::Never
            }),
        ]);
    }
    settings
}

impl Openfire {
    pub(super) fn convert_nodes(&mut self, domain: &Domain) {
        let mut nodes = std::mem::take(&mut self.nodes);
        let (mut number, mut elements, mut items, mut count) = (0, 0, 0, 0);
        for ((host, name), found) in &mut nodes.all {
            let is_wanted = self.begin_part(part_of(host));
            let label = format!("{name} of {host}");
            match found.holds_private_storage(name) {
                true => found.item_errors.append(&mut found.element_errors),
                false => found.items += found.element_errors.len(),
            }
            for reason in found.item_errors.drain(..) {
                self.report.lose("ofpubsubitem", 1, &label, reason);
            }
            for table in found.void_rows.drain(..) {
                let reason = "an affiliation or subscription that is invalid or grants nothing";
                self.report.lose(&table, 1, &label, reason);
            }
            let rows = found.rows();
            if !found.exists {
                let reason = match found.is_collection {
                    true => "a collection node; only its leaf nodes are imported",
                    false => "data of a node that no longer exists",
                };
                found.report_loss(&mut self.report, &label, reason);
                continue;
            }
            found.node.name.clone_from(name);
            if host != SERVICE {
                let owner = BareJid::parse(host).ok();
                let owner = owner.and_then(|owner| owner.local_user(domain));
                let Some(owner) = owner.filter(|owner| self.is_known(owner)) else {
                    found.report_loss(
                        &mut self.report,
                        &label,
                        "published by a user without an account",
                    );
                    found.exists = false;
                    continue;
                };
                found.node.username = Some(owner.to_string());
            } else {
                self.ensure_node_owner(&label, &mut found.node, domain);
            }
            if !found.holds_private_storage(name) {
                found.items += std::mem::take(&mut found.elements);
            }
            let is_empty = found.is_private && found.items + found.elements == 0;
            let reason = "an empty element of private storage: Openfire writes these every two minutes, so make the dump after it has stopped";
            self.report
                .settle(&rows, &label, is_empty.then_some(reason));
            elements += if is_wanted { found.elements } else { 0 };
            if found.is_storage() || (found.items == 0 && found.elements > 0) {
                continue;
            }
            if !found.groups.is_empty() {
                let groups = std::mem::take(&mut found.groups);
                found.node.settings.push(Setting::Groups(groups));
            }
            if is_wanted {
                items += found.items;
                count += 1;
            }
            found.index = Some(number);
            number += 1;
        }
        self.report.set_recording(true);
        for (table, rows) in &nodes.root_rows {
            self.report.lose_unnamed(table, *rows, INTERNAL);
        }
        self.nodes = nodes;
        self.report
            .count("elements of private storage", elements as u64);
        self.report.count("nodes of publish-subscribe", count);
        self.report.count("published items", items as u64);
    }

    /// A service node is deleted with its last owner, so `admin` becomes the owner of a node that
    /// has none.
    fn ensure_node_owner(&mut self, label: &str, node: &mut Node, domain: &Domain) {
        let has_one = node.affiliations.iter().any(|(jid, what)| {
            let user = BareJid::parse(jid).ok();
            let user = user.and_then(|jid| jid.local_user(domain));
            *what == Affiliation::Owner && user.is_some_and(|user| self.is_known(&user))
        });
        if !has_one {
            let admin = format!("admin@{domain}");
            self.report
                .record_loss(label, format!("had no owner, so {admin} becomes its owner"));
            node.affiliations.retain(|(jid, _)| *jid != admin);
            node.affiliations.push((admin, Affiliation::Owner));
        }
    }

    /// Converts a row into an item with its node's index, or into a private storage element.
    pub(super) fn published(&self, mut row: Row) -> Option<Published> {
        let key = (
            row.name("serviceid").to_owned(),
            row.name("nodeid").to_owned(),
        );
        let found = self.nodes.all.get(&key).filter(|found| found.exists)?;
        if !check::is_node_name(row.name("id")) {
            return None;
        }
        let is_element = looks_like_private_storage(&row) && found.holds_private_storage(&key.1);
        let payload = row.take("payload").unwrap_or_default();
        check::payload(&payload).ok()?;
        if is_element {
            let username = BareJid::parse(&key.0)
                .ok()?
                .local_user(self.domain.as_ref()?)?
                .to_string();
            let document = Document {
                username,
                xml: payload,
            };
            check::private(document.clone()).ok()?;
            return Some(Published::Element(Line::Private(document)));
        }
        let item = Item {
            id: row.take("id").unwrap_or_default(),
            payload,
            at: row.time("creationdate"),
            publisher: row.take("jid").filter(|jid| BareJid::parse(jid).is_ok()),
        };
        Some(Published::Item(found.index?, item))
    }
}

pub(crate) enum Published {
    Item(u64, Item),
    Element(Line),
}
