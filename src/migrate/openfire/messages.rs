//! Converts archived and offline messages.
//!
//! Openfire itself logs groupchat messages. All other history is in the tables of the Monitoring
//! plugin, which also has a second copy of groupchat messages.

use std::collections::{BTreeMap, HashMap, HashSet};

use hearth_base::jid::{BareJid, Domain, Jid};
use hearth_base::xml::{Place, escaped};
use hearth_service::import::check;
use hearth_service::import::line::Message;
use hearth_state::messages::WAITING_MAX;
use hearth_xml::Element;

use super::{Openfire, prepared};
use crate::merge::{Kept, Tally};
use crate::parts::{Part, Parts};
use crate::row::{Row, fitting};

const DAY: i64 = 24 * 3600 * 1000;

#[derive(Default)]
pub struct Messages {
    /// The JID of each imported room, by room id.
    rooms: HashMap<String, BareJid>,
    /// The same JIDs as a set.
    addresses: HashSet<String>,
    /// The domains of the chat services.
    pub services: HashSet<String>,
    /// The time of the first message in Openfire's own room log.
    first_said: Option<i64>,
    /// The number of logged messages by room id.
    said: BTreeMap<String, u64>,
    /// The number of offline messages by user.
    waiting: BTreeMap<String, usize>,
    /// The number of messages with malformed XML or without a sender or recipient.
    broken: u64,
    /// The number of messages without a timestamp.
    undated: u64,
    /// The number of messages sent by rooms themselves.
    by_rooms: u64,
    /// Counts of the plugin's messages, by day and by recipient if that is on another domain, such
    /// as a room.
    archived: BTreeMap<(String, i64), u64>,
}

fn domain_of(jid: &str) -> &str {
    let bare = jid.split('/').next().unwrap_or_default();
    bare.split_once('@').map_or(bare, |(_, domain)| domain)
}

impl Messages {
    pub fn add_room(&mut self, id: String, room: BareJid) {
        self.addresses.insert(room.to_string());
        self.rooms.insert(id, room);
    }

    /// Whether the room with this JID is imported.
    pub fn has_room(&self, address: &BareJid) -> bool {
        self.addresses.contains(address.as_str())
    }

    pub fn note(&mut self, table: &str, row: &Row, parts: &Parts, tally: &mut Tally) {
        let part = match table {
            "ofoffline" => Part::Messages,
            _ => Part::History,
        };
        if !parts.has(part) {
            return;
        }
        let (time, text) = match table {
            "ofoffline" => ("creationdate", "stanza"),
            "ofmucconversationlog" => ("logtime", "body"),
            _ => ("sentdate", "body"),
        };
        let is_said = table == "ofmucconversationlog";
        if is_said && row.name("body").is_empty() {
            return;
        }
        if is_said && row.name("nickname").is_empty() {
            self.by_rooms += 1;
            return;
        }
        let Some(sent) = row.time(time) else {
            self.undated += 1;
            return;
        };
        let at = sent.0;
        if is_said {
            self.first_said = Some(self.first_said.map_or(at, |first| first.min(at)));
            *self.said.entry(row.name("roomid").to_owned()).or_default() += 1;
        }
        let to = match table {
            "ofoffline" => "username",
            "ofmucconversationlog" => "roomid",
            _ => "tojid",
        };
        let at_text = at.to_string();
        tally.add(Some(sent), [table, &at_text, row.name(to), row.name(text)]);
        match table {
            "ofoffline" if !check::is_message(row.name("stanza")) => self.broken += 1,
            "ofoffline" => *self.waiting.entry(row.name(to).to_owned()).or_default() += 1,
            "ofmessagearchive" => {
                let (from, to) = (row.name("fromjid"), row.name(to));
                if from.is_empty() || to.is_empty() {
                    self.broken += 1;
                    return;
                }
                // Only the plugin stores the private messages of a room.
                let is_private = !row.name("ispmforjid").is_empty();
                let is_near = is_private || domain_of(from) == domain_of(to);
                let to = if is_near { "" } else { to };
                let key = (to.to_owned(), at / DAY);
                *self.archived.entry(key).or_default() += 1;
            }
            _ => {}
        }
    }

    /// Whether Openfire's own room log covers this time.
    fn is_said_then(&self, at: i64) -> bool {
        self.first_said.is_some_and(|first| at >= first)
    }
}

/// Builds a stanza for a message of which only the body was stored.
fn made(kind: &str, body: &str) -> String {
    format!(
        "<message type='{kind}'><body>{}</body></message>",
        escaped(body, Place::Text)
    )
}

fn is_address(text: &str) -> bool {
    BareJid::parse(text).is_ok()
}

fn joined(bare: &str, resource: Option<&str>) -> String {
    match resource.filter(|resource| !resource.is_empty()) {
        Some(resource) => format!("{bare}/{resource}"),
        None => bare.to_owned(),
    }
}

impl Openfire {
    pub(super) fn settle_messages(&mut self) {
        let messages = &self.messages;
        let first_day = messages.first_said.map(|first| first / DAY);
        let (here, gone): (Vec<_>, Vec<_>) = messages
            .said
            .iter()
            .partition(|(room, _)| messages.rooms.contains_key(*room));
        let sum = |rooms: Vec<(&String, &u64)>| rooms.into_iter().map(|(_, count)| count).sum();
        let (mut past, mut unfound): (u64, u64) = (sum(here), sum(gone));
        for ((to, day), count) in &messages.archived {
            let is_room = messages.services.contains(domain_of(to));
            if is_room && first_day.is_some_and(|first| *day >= first) {
                continue; // duplicates of Openfire's own room log
            }
            match !is_room || messages.addresses.contains(to) {
                true => past += count,
                false => unfound += count,
            }
        }
        for (count, why) in [
            (unfound, "were sent in rooms that no longer exist"),
            (messages.by_rooms, "were sent by rooms, not by users"),
            (messages.broken, "are damaged"),
            (messages.undated, "have no timestamp"),
        ] {
            if count > 0 {
                self.report.lose(format!("{count} messages"), why);
            }
        }
        let mut waiting = 0;
        for (user, count) in &std::mem::take(&mut self.messages.waiting) {
            if self.owner(user, "offline messages").is_none() {
                continue;
            }
            waiting += *count as u64;
            if *count > WAITING_MAX {
                let why = format!(
                    "has more than {WAITING_MAX} offline messages; the newest are kept for delivery, and all are archived"
                );
                self.report.lose(user, why);
            }
        }
        self.report.count("messages that wait", waiting);
        self.report.count("messages of the past", past);
    }

    /// Converts a row to messages, each with its sort key.
    pub(super) fn past(&self, table: &str, row: Row) -> Vec<((i64, i64), Kept)> {
        let Some(domain) = &self.domain else {
            return Vec::new();
        };
        let number = row.number("messageid").unwrap_or_default();
        let body = fitting(row.name("body"), usize::MAX);
        let messages = match table {
            "ofoffline" => self.waiting(row, domain).into_iter().collect(),
            "ofmucconversationlog" => self.said(row).into_iter().collect(),
            _ => self.archived(&row),
        };
        let is_good = |kept: &Kept| check::message(kept.message.clone(), domain).is_ok();
        let mended = |mut kept: Kept| {
            if is_good(&kept) {
                return Some(kept);
            }
            // The stanza is invalid, so it is rebuilt from the body column.
            let kind = match kept.message.said_by {
                Some(_) => "groupchat",
                None => "chat",
            };
            kept.message.stanza = made(kind, &body);
            Some(kept).filter(|kept| !body.is_empty() && is_good(kept))
        };
        let messages = messages.into_iter().filter_map(mended);
        messages
            .map(|kept| ((kept.message.at.0, number), kept))
            .collect()
    }

    fn waiting(&self, mut row: Row, domain: &Domain) -> Option<Kept> {
        prepared(row.name("username")).filter(|name| self.is_known(name))?;
        let (at, stanza) = (row.time("creationdate")?, row.take("stanza")?);
        let message = Element::stored(stanza.trim()).ok()?;
        let from = message.attr("from").filter(|from| is_address(from));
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
        Some(Kept::new(message, &[&body], false))
    }

    fn said(&self, mut row: Row) -> Option<Kept> {
        let body = row.text("body").filter(|body| !body.is_empty())?.to_owned();
        let (at, room) = (
            row.time("logtime")?,
            self.messages.rooms.get(row.name("roomid"))?,
        );
        let nick = row.text("nickname").filter(|nick| !nick.is_empty())?;
        let from = format!("{room}/{nick}");
        let sender = Some(row.name("sender")).filter(|sender| is_address(sender));
        let message = Message {
            at,
            to: room.to_string(),
            said_by: Some(sender.unwrap_or(&from).to_owned()),
            from,
            stanza: row
                .take("stanza")
                .unwrap_or_else(|| made("groupchat", &body)),
            waits: false,
        };
        Some(Kept::new(message, &[&body], false))
    }

    fn archived(&self, row: &Row) -> Vec<Kept> {
        let Some(at) = row.time("sentdate") else {
            return Vec::new();
        };
        let (from, to) = (row.name("fromjid"), row.name("tojid"));
        let (sender, resource) = (
            joined(from, row.text("fromjidresource")),
            row.text("tojidresource"),
        );
        let body = row.name("body");
        let is_room = self.messages.services.contains(domain_of(to));
        let stanza = row.text("stanza").filter(|text| !text.is_empty());
        if body.is_empty() && stanza.is_none() {
            return Vec::new();
        }
        let kind = if is_room { "groupchat" } else { "chat" };
        let text = stanza.map_or_else(|| made(kind, body), str::to_owned);
        let message = |from: &str, to: &str, said_by| {
            let message = Message {
                at,
                from: from.to_owned(),
                to: to.to_owned(),
                stanza: text.clone(),
                waits: false,
                said_by,
            };
            Kept::new(message, &[body], false)
        };
        if !is_room {
            return vec![message(&sender, &joined(to, resource), None)];
        }
        let spoken = stanza.and_then(|text| Element::stored(text.trim()).ok());
        if let Some(other) = row.text("ispmforjid").filter(|jid| !jid.is_empty()) {
            return whispered(spoken.as_ref(), &sender, other, joined(to, resource))
                .into_iter()
                .map(|(from, to)| message(&from, &to, None))
                .collect();
        }
        let is_here = self.messages.addresses.contains(to);
        if !is_here || self.messages.is_said_then(at.0) {
            return Vec::new();
        }
        vec![message(&joined(to, resource), to, Some(sender))]
    }
}

/// The sender and recipient JIDs of each user's copy of a private message in a room.
fn whispered(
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
