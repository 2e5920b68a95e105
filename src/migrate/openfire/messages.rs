//! Converts archived and offline messages.
//!
//! Openfire itself logs groupchat messages. All other history is in the tables of the Monitoring
//! plugin, which also archives groupchat messages, whether or not they are logged.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::io;

use hearth_base::jid::{BareJid, Domain, Jid};
use hearth_base::xml::{EscapeContext, escaped};
use hearth_service::import::check;
use hearth_service::import::line::Message;
use hearth_state::messages::MAX_OFFLINE_MESSAGES;
use hearth_xml::Element;

use super::room_copies::{RoomCopies, RoomRow, RowSet};
use super::{Openfire, normalize_username};
use crate::merge::{MessageDigest, MessageOrder, SpooledMessage};
use crate::parts::{Part, Parts};
use crate::row::{Row, sanitized};

#[derive(Default)]
pub(crate) struct Messages {
    /// The JID of each imported room, by room id.
    rooms: HashMap<String, BareJid>,
    /// The same JIDs as a set.
    addresses: HashSet<String>,
    /// The domains of the chat services.
    pub services: HashSet<String>,
    /// The time of the first message in Openfire's own room log.
    room_log_start: Option<i64>,

    /// The number of offline messages by user.
    offline_counts: BTreeMap<String, usize>,

    /// The number of the plugin's rows so far. They are numbered from 1, in the order of the dump.
    plugin_rows: usize,

    /// The rows that may be groupchat messages, until the rooms are known.
    unmatched: RoomCopies,
    /// The plugin's rows that the room log has too.
    copies: RowSet,
    /// Whether the two [`MessageOrder`]s differ for this dump.
    pub is_reordered: bool,
}

/// Where a row goes in the sequence of an import's messages.
pub(super) enum Placement {
    ByTime,
    Appended,
    Duplicate,
}

fn domain_of(jid: &str) -> &str {
    let bare = jid.split('/').next().unwrap_or_default();
    bare.split_once('@').map_or(bare, |(_, domain)| domain)
}

impl Messages {
    pub(crate) fn add_room(&mut self, id: String, room: BareJid) {
        self.addresses.insert(room.to_string());
        self.rooms.insert(id, room);
    }

    /// Whether the room with this JID is imported.
    pub(crate) fn has_room(&self, address: &BareJid) -> bool {
        self.addresses.contains(address.as_str())
    }

    /// Notes a row in the first pass, and adds it to the digest that identifies the import.
    pub(crate) fn record(
        &mut self,
        table: &str,
        row: &Row,
        parts: &Parts,
        digest: &mut MessageDigest,
    ) -> io::Result<()> {
        self.plugin_rows += usize::from(table == "ofmessagearchive");
        let part = match table {
            "ofoffline" => Part::Messages,
            _ => Part::History,
        };
        if !parts.has(part) {
            return Ok(());
        }

        let (time_column, to_column, text_column) = match table {
            "ofoffline" => ("creationdate", "username", "stanza"),
            "ofmucconversationlog" => ("logtime", "roomid", "body"),
            _ => ("sentdate", "tojid", "body"),
        };
        let is_room_log = table == "ofmucconversationlog";
        if is_room_log && (row.name("body").is_empty() || row.name("nickname").is_empty()) {
            return Ok(());
        }
        let Some(sent) = row.time(time_column) else {
            return Ok(());
        };

        let at = sent.0;
        if is_room_log {
            self.record_log_row(row, at)?;
        }
        let to = row.name(to_column);
        digest.add(
            Some(sent),
            [table, &at.to_string(), to, row.name(text_column)],
        );

        match table {
            "ofoffline" if check::is_message(row.name("stanza")) => {
                *self.offline_counts.entry(to.to_owned()).or_default() += 1
            }
            "ofmessagearchive" => self.record_plugin_row(row, at)?,
            _ => {}
        }
        Ok(())
    }

    fn record_log_row(&mut self, row: &Row, at: i64) -> io::Result<()> {
        self.room_log_start = Some(self.room_log_start.map_or(at, |first| first.min(at)));
        self.unmatched.add_log_row(&RoomRow::new(
            row.name("roomid"),
            at,
            row.name("sender"),
            row.name("nickname"),
            row.name("body"),
        ))
    }

    fn record_plugin_row(&mut self, row: &Row, at: i64) -> io::Result<()> {
        let [from, to, body, stanza] =
            ["fromjid", "tojid", "body", "stanza"].map(|name| row.name(name));
        let is_damaged = from.is_empty() || to.is_empty() || (body.is_empty() && stanza.is_empty());
        // Only the plugin stores chats, and the private messages of a room.
        let is_private =
            !row.name("ispmforjid").is_empty() || (from != to && domain_of(from) == domain_of(to));
        if !is_damaged && !is_private {
            let row = RoomRow::new(to, at, from, row.name("tojidresource"), body);
            self.unmatched.add_plugin_row(self.plugin_rows, row)?;
        }
        Ok(())
    }

    /// Matches the plugin's rows with the room log. The rooms must have been added.
    pub(super) fn find_copies(&mut self) -> io::Result<()> {
        let is_deleted =
            |jid: &str| self.services.contains(domain_of(jid)) && !self.addresses.contains(jid);
        let is_same_room = |id: &str, jid: &str| match self.rooms.get(id) {
            Some(room) => room.as_str() == jid,
            None => is_deleted(jid),
        };
        std::mem::take(&mut self.unmatched).match_rows(is_same_room, |(number, row), is_copy| {
            if is_copy {
                self.copies.insert(number);
            }
            self.is_reordered |= self.addresses.contains(&row.room)
                && is_copy != was_left_out(self.room_log_start, row.at);
        })
    }

    /// Why a row is lost if it cannot be converted.
    pub(super) fn loss_reason(&self, table: &str, row: &Row) -> &'static str {
        let is_room_log = table == "ofmucconversationlog";
        let to = row.name("tojid");
        let is_orphan = match is_room_log {
            true => !self.rooms.contains_key(row.name("roomid")),
            false => self.services.contains(domain_of(to)) && !self.addresses.contains(to),
        };

        let times = ["creationdate", "logtime", "sentdate"];
        if is_room_log && row.name("body").is_empty() {
            "have no text, such as changes of a room's subject"
        } else if is_room_log && row.name("nickname").is_empty() {
            "were sent by rooms, not by users"
        } else if times.iter().all(|column| row.time(column).is_none()) {
            "have no timestamp"
        } else if is_orphan {
            "were sent in rooms that no longer exist"
        } else {
            "are damaged"
        }
    }

    /// Places the plugin's row with this number.
    pub(super) fn placement(&self, number: usize, row: &Row, order: MessageOrder) -> Placement {
        let is_groupchat =
            self.addresses.contains(row.name("tojid")) && row.name("ispmforjid").is_empty();
        let sent = row.time("sentdate").filter(|_| is_groupchat);
        let is_left_out = sent.is_some_and(|at| was_left_out(self.room_log_start, at.0));
        match order {
            MessageOrder::Former if !is_left_out => Placement::ByTime,
            _ if self.copies.contains(number) => Placement::Duplicate,
            MessageOrder::Former => Placement::Appended,
            MessageOrder::Chronological => Placement::ByTime,
        }
    }
}

/// Hearth 0.4 and earlier left out all of the plugin's groupchat messages since the start of the room log.
fn was_left_out(room_log_start: Option<i64>, at: i64) -> bool {
    room_log_start.is_some_and(|first| at >= first)
}

/// Builds a stanza for a message of which only the body was stored.
fn stanza_from_body(kind: &str, body: &str) -> String {
    format!(
        "<message type='{kind}'><body>{}</body></message>",
        escaped(body, EscapeContext::Text)
    )
}

fn is_valid_jid(text: &str) -> bool {
    BareJid::parse(text).is_ok()
}

fn full_jid(bare: &str, resource: Option<&str>) -> String {
    match resource.filter(|resource| !resource.is_empty()) {
        Some(resource) => format!("{bare}/{resource}"),
        None => bare.to_owned(),
    }
}

impl Openfire {
    pub(super) fn report_offline_limit(&mut self) {
        for (user, count) in &std::mem::take(&mut self.messages.offline_counts) {
            let is_known = normalize_username(user).is_some_and(|name| self.is_known(&name));
            if is_known && *count > MAX_OFFLINE_MESSAGES {
                let reason = format!(
                    "has more than {MAX_OFFLINE_MESSAGES} offline messages; the newest are kept for delivery, and all are archived"
                );
                self.report.record_loss(user, reason);
            }
        }
    }

    /// Converts a row to messages, each with its sort key.
    pub(super) fn convert_message_row(
        &self,
        table: &str,
        row: Row,
    ) -> Vec<((i64, i64), SpooledMessage)> {
        let Some(domain) = &self.domain else {
            return Vec::new();
        };
        let number = row.number("messageid").unwrap_or_default();
        let body = sanitized(row.name("body"), usize::MAX);
        let messages = match table {
            "ofoffline" => self.offline_message(row, domain).into_iter().collect(),
            "ofmucconversationlog" => self.room_log_message(row).into_iter().collect(),
            _ => self.plugin_messages(&row),
        };

        let is_valid =
            |spooled: &SpooledMessage| check::message(spooled.message.clone(), domain).is_ok();
        let repair = |mut spooled: SpooledMessage| {
            if is_valid(&spooled) {
                return Some(spooled);
            }
            // The stanza is invalid, so it is rebuilt from the body column.
            let kind = match spooled.message.said_by {
                Some(_) => "groupchat",
                None => "chat",
            };
            spooled.message.stanza = stanza_from_body(kind, &body);
            Some(spooled).filter(|spooled| !body.is_empty() && is_valid(spooled))
        };

        let messages = messages.into_iter().filter_map(repair);
        messages
            .map(|spooled| ((spooled.message.at.0, number), spooled))
            .collect()
    }

    fn offline_message(&self, mut row: Row, domain: &Domain) -> Option<SpooledMessage> {
        normalize_username(row.name("username")).filter(|name| self.is_known(name))?;
        let at = row.time("creationdate")?;
        let stanza = row.take("stanza")?;

        let message = Element::stored(stanza.trim()).ok()?;
        let from = message.attr("from").filter(|from| is_valid_jid(from));
        let from = from.map_or_else(|| domain.to_string(), str::to_owned);
        let body = message.children().find(|child| child.name() == "body");
        let body = body
            .map(|body| body.text().into_owned())
            .unwrap_or_default();
        let message = Message {
            at,
            from,
            to: format!("{}@{domain}", row.name("username")),
            stanza,
            waits: true,
            said_by: None,
        };
        Some(SpooledMessage::new(message, &[&body], false))
    }

    fn room_log_message(&self, mut row: Row) -> Option<SpooledMessage> {
        let body = row.text("body").filter(|body| !body.is_empty())?.to_owned();
        let at = row.time("logtime")?;
        let room = self.messages.rooms.get(row.name("roomid"))?;
        let nick = row.text("nickname").filter(|nick| !nick.is_empty())?;

        let from = format!("{room}/{nick}");
        let sender = Some(row.name("sender")).filter(|sender| is_valid_jid(sender));
        let message = Message {
            at,
            to: room.to_string(),
            said_by: Some(sender.unwrap_or(&from).to_owned()),
            from,
            stanza: row
                .take("stanza")
                .unwrap_or_else(|| stanza_from_body("groupchat", &body)),
            waits: false,
        };
        Some(SpooledMessage::new(message, &[&body], false))
    }

    fn plugin_messages(&self, row: &Row) -> Vec<SpooledMessage> {
        let Some(at) = row.time("sentdate") else {
            return Vec::new();
        };
        let body = row.name("body");
        let stanza = row.text("stanza").filter(|text| !text.is_empty());
        if body.is_empty() && stanza.is_none() {
            return Vec::new();
        }

        let sender = full_jid(row.name("fromjid"), row.text("fromjidresource"));
        let to = row.name("tojid");
        let resource = row.text("tojidresource");
        let is_room = self.messages.services.contains(domain_of(to));
        let kind = if is_room { "groupchat" } else { "chat" };
        let text = stanza.map_or_else(|| stanza_from_body(kind, body), str::to_owned);
        let message = |from: &str, to: &str, said_by| {
            let message = Message {
                at,
                from: from.to_owned(),
                to: to.to_owned(),
                stanza: text.clone(),
                waits: false,
                said_by,
            };
            SpooledMessage::new(message, &[body], false)
        };

        if !is_room {
            return vec![message(&sender, &full_jid(to, resource), None)];
        }

        // For a message in a room, the plugin stores the sender's nickname as the resource of the room.
        let parsed = stanza.and_then(|text| Element::stored(text.trim()).ok());
        if let Some(other) = row.text("ispmforjid").filter(|jid| !jid.is_empty()) {
            return private_message_copies(parsed.as_ref(), &sender, other, full_jid(to, resource))
                .into_iter()
                .map(|(from, to)| message(&from, &to, None))
                .collect();
        }

        if !self.messages.addresses.contains(to) {
            return Vec::new();
        }
        vec![message(&full_jid(to, resource), to, Some(sender))]
    }
}

/// The sender and recipient JIDs of each user's copy of a private message in a room.
fn private_message_copies(
    stanza: Option<&Element>,
    sender: &str,
    recipient: &str,
    nick_of_sender: String,
) -> Vec<(String, String)> {
    let is_occupant = |jid: &&str| Jid::parse(jid).is_ok_and(|jid| jid.resource.is_some());
    let attribute = |name| stanza?.attr(name).filter(is_occupant).map(str::to_owned);
    let from = attribute("from").unwrap_or(nick_of_sender);
    let to_recipient = (from, recipient.to_owned());
    let to_occupant = attribute("to").map(|to| (sender.to_owned(), to));
    to_occupant.into_iter().chain([to_recipient]).collect()
}
