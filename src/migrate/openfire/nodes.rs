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

    /// Validates a row of `ofPubsubItem`, and counts it as an item, a private storage element or an error.
    fn count_item(&mut self, row: &Row) {
        if !check::is_node_name(row.name("id")) {
            self.item_errors.push("an item without an id".into());
            return;
        }

        let payload = row.name("payload");
        if !looks_like_private_storage(row) {
            match check::payload(payload) {
                Ok(_) => self.items += 1,
                Err(reason) => self.item_errors.push(reason.to_string()),
            }
            return;
        }

        let document = Document {
            username: CURRENT.into(), // the username is irrelevant for this check
            xml: payload.to_owned(),
        };
        match check::private(document) {
            Ok(_) => self.elements += 1,
            Err(reason) if check::payload(payload).is_ok() => {
                self.element_errors.push(reason.to_string())
            }
            Err(reason) => self.item_errors.push(reason.to_string()),
        }
    }

    /// Reports the items, affiliations and subscriptions that cannot be imported.
    fn report_invalid_rows(&mut self, report: &mut Report, name: &str, label: &str) {
        match self.holds_private_storage(name) {
            true => self.item_errors.append(&mut self.element_errors),
            false => self.items += self.element_errors.len(),
        }
        for reason in self.item_errors.drain(..) {
            report.lose("ofpubsubitem", 1, label, reason);
        }

        for table in self.void_rows.drain(..) {
            let reason = "an affiliation or subscription that is invalid or grants nothing";
            report.lose(&table, 1, label, reason);
        }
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

/// What the conversion of the nodes has counted so far.
#[derive(Default)]
struct Totals {
    /// The index of the next node. Nodes of parts that are not selected get one too.
    next_index: u64,
    nodes: u64,
    items: usize,
    elements: usize,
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
        let service = row.name("serviceid");
        let name = row.name("nodeid");
        // The root node of an account or of the service. Contacts are subscribed to it.
        if name.is_empty() || name == service {
            *self.root_rows.entry(table.to_owned()).or_default() += 1;
            return;
        }

        let source = self.all.entry((service.to_owned(), name.to_owned()));
        let source = source.or_default();
        let jid = Some(row.name("jid")).filter(|jid| BareJid::parse(jid).is_ok());
        let jid = jid.map(str::to_owned);
        match table {
            "ofpubsubnode" if row.is_set("leaf") => {
                source.exists = true;
                source.is_private = row.name("accessmodel") == "whitelist" && service.contains('@');
                source.node.created = row.time("creationdate");
                source.node.settings = settings(row, service == SERVICE);
            }
            "ofpubsubnode" => source.is_collection = true,
            "ofpubsubaffiliation" => {
                let affiliation = from_name(&AFFILIATIONS, row.name("affiliation")).flatten();
                match jid.zip(affiliation) {
                    Some(entry) => source.node.affiliations.push(entry),
                    None => source.void_rows.push(table.to_owned()),
                }
            }
            "ofpubsubsubscription" => {
                let subscription = from_name(&SUBSCRIPTIONS, row.name("state")).flatten();
                match jid.zip(subscription) {
                    Some(entry) => source.node.subscriptions.push(entry),
                    None => source.void_rows.push(table.to_owned()),
                }
            }
            "ofpubsubnodegroups" => source.groups.push(row.name("rostergroup").into()),
            "ofpubsubitem" => source.count_item(row),
            _ => {}
        }
    }

    /// Takes the nodes to import, in index order.
    pub(crate) fn take(&mut self) -> Vec<Node> {
        let all = self
            .all
            .values_mut()
            .filter(|source| source.index.is_some());
        all.map(|source| std::mem::take(&mut source.node)).collect()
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
        let mut totals = Totals::default();
        for (key, source) in &mut nodes.all {
            self.convert_node(key, source, &mut totals, domain);
        }

        self.report.set_recording(true);
        for (table, rows) in &nodes.root_rows {
            self.report.lose_unnamed(table, *rows, INTERNAL);
        }
        self.nodes = nodes;

        self.report
            .count("elements of private storage", totals.elements as u64);
        self.report
            .count("nodes of publish-subscribe", totals.nodes);
        self.report.count("published items", totals.items as u64);
    }

    /// Accounts for the rows of a node, and gives it an index if it is imported as a node.
    fn convert_node(
        &mut self,
        (host, name): &Key,
        source: &mut SourceNode,
        totals: &mut Totals,
        domain: &Domain,
    ) {
        let is_wanted = self.begin_part(part_of(host));
        let label = format!("{name} of {host}");
        source.report_invalid_rows(&mut self.report, name, &label);
        if !source.exists {
            let reason = match source.is_collection {
                true => "a collection node; only its leaf nodes are imported",
                false => "data of a node that no longer exists",
            };
            source.report_loss(&mut self.report, &label, reason);
            return;
        }

        // Counted first, because an owner that the import adds is not a row of the dump.
        let rows = source.rows();
        source.node.name.clone_from(name);
        if host == SERVICE {
            self.ensure_node_owner(&label, &mut source.node, domain);
        } else {
            let owner = BareJid::parse(host).ok();
            let owner = owner.and_then(|owner| owner.local_user(domain));
            let Some(owner) = owner.filter(|owner| self.is_known(owner)) else {
                let reason = "published by a user without an account";
                source.report_loss(&mut self.report, &label, reason);
                source.exists = false;
                return;
            };
            source.node.username = Some(owner.to_string());
        }

        if !source.holds_private_storage(name) {
            source.items += std::mem::take(&mut source.elements);
        }
        let is_empty = source.is_private && source.items + source.elements == 0;
        let reason = "an empty element of private storage: Openfire writes these every two minutes, so make the dump after it has stopped";
        self.report
            .settle(&rows, &label, is_empty.then_some(reason));
        if is_wanted {
            totals.elements += source.elements;
        }

        // Private storage elements are imported as documents, without their node.
        if source.is_storage() || (source.items == 0 && source.elements > 0) {
            return;
        }

        if !source.groups.is_empty() {
            let groups = std::mem::take(&mut source.groups);
            source.node.settings.push(Setting::Groups(groups));
        }
        if is_wanted {
            totals.items += source.items;
            totals.nodes += 1;
        }
        source.index = Some(totals.next_index);
        totals.next_index += 1;
    }

    /// A service node is deleted with its last owner, so `admin` becomes the owner of a node that
    /// has none.
    fn ensure_node_owner(&mut self, label: &str, node: &mut Node, domain: &Domain) {
        let has_owner = node.affiliations.iter().any(|(jid, what)| {
            let user = BareJid::parse(jid).ok();
            let user = user.and_then(|jid| jid.local_user(domain));
            *what == Affiliation::Owner && user.is_some_and(|user| self.is_known(&user))
        });
        if !has_owner {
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
        let source = self.nodes.all.get(&key).filter(|source| source.exists)?;
        if !check::is_node_name(row.name("id")) {
            return None;
        }

        let is_element = looks_like_private_storage(&row) && source.holds_private_storage(&key.1);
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
        Some(Published::Item(source.index?, item))
    }
}

pub(crate) enum Published {
    Item(u64, Item),
    Element(Line),
}
