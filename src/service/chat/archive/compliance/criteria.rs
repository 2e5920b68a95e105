//! The criteria of a search, as the caller gives them and in validated form.

use hearth_base::clock::Timestamp;
use hearth_base::iso_date::{Interval, day_or_timestamp};
use hearth_base::jid::{BareJid, Domain};
use hearth_state::messages::{Archived, archives_with};
use hearth_state::{State, Table};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::parties::{Parties, Party};
use super::query::TextQuery;
use crate::Invalid;
use crate::chat::archive::{ArchiveManager, check_text, room_of};
use crate::chat::rooms::services;

/// The maximum number of names in each list.
const NAMES_MAX: usize = 50;
/// For how many of the accounts that were renamed to one name the earlier messages are found. It bounds the cursor.
const HOLDERS_MAX: usize = 32;
/// The longest name and the longest time, in bytes.
const NAME_MAX: usize = 2047;
const TIME_MAX: usize = 64;

/// What a compliance search looks for. A message must meet all criteria that are present.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SearchCriteria {
    /// The start of the period: an RFC 3339 time, or a day in UTC such as `2026-03-01`.
    pub start: Option<String>,
    /// The end of the period, inclusive, in the same form.
    pub end: Option<String>,
    /// Only messages from or to any of these usernames or bare JIDs, up to 50.
    #[serde(default)]
    pub participants: Vec<String>,
    /// Only one-to-one messages between one of `participants` and one of these, up to 50.
    #[serde(default)]
    pub with: Vec<String>,
    /// Only messages in any of these rooms, by name or JID, up to 50.
    #[serde(default)]
    pub rooms: Vec<String>,
    /// Only messages that contain all of these words or quoted phrases, ignoring case and accents. `OR` joins alternatives, and a word can end in `*`.
    pub text: Option<String>,
}

impl SearchCriteria {
    /// One line for each criterion that is present.
    pub(super) fn describe(&self) -> Vec<String> {
        let all = [
            ("start", self.start.as_slice()),
            ("end", self.end.as_slice()),
            ("participants", self.participants.as_slice()),
            ("with", self.with.as_slice()),
            ("rooms", self.rooms.as_slice()),
            ("text", self.text.as_slice()),
        ];
        let present = all.into_iter().filter(|(_, values)| !values.is_empty());
        let mut lines: Vec<_> = present
            .map(|(name, values)| format!("{name} = {}", values.join(", ")))
            .collect();
        if lines.is_empty() {
            lines.push("all messages".to_owned());
        }
        lines
    }
}

pub(super) struct Filter {
    pub start: Option<Timestamp>,
    pub end: Option<Timestamp>,
    participants: Vec<BareJid>,
    pub with: Vec<BareJid>,
    pub rooms: Vec<BareJid>,
    pub text: Option<TextQuery>,
}

/// The archive numbers of the accounts that a filter names. They find messages from before a rename.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Accounts {
    participants: Vec<u64>,
    with: Vec<u64>,
}

impl Filter {
    pub(super) fn parse(
        criteria: &SearchCriteria,
        manager: &ArchiveManager,
        state: &State,
    ) -> Result<Self, Invalid> {
        let person = |name: &str| parse_participant(name, manager, state);
        let room = |name: &str| parse_room(name, manager.backend.domain());
        let filter = Self {
            start: parse_time(criteria.start.as_deref(), "start")?.map(|time| time.first),
            end: parse_time(criteria.end.as_deref(), "end")?.map(|time| time.last),
            participants: parse_names(&criteria.participants, "participants", person)?,
            with: parse_names(&criteria.with, "with", person)?,
            rooms: parse_names(&criteria.rooms, "rooms", room)?,
            text: criteria.text.as_deref().map(TextQuery::parse).transpose()?,
        };
        let rule = if filter
            .start
            .zip(filter.end)
            .is_some_and(|(start, end)| end < start)
        {
            "the period ends before it starts"
        } else if filter.participants.is_empty() && !filter.with.is_empty() {
            "\"with\" names the other side of a conversation, so it needs at least one participant"
        } else {
            return Ok(filter);
        };
        Err(Invalid::Request(rule.into()))
    }

    /// The criteria as they were understood.
    pub(super) fn describe(&self) -> Vec<String> {
        let names = |jids: &[BareJid]| jids.iter().map(ToString::to_string).collect();
        let parsed = SearchCriteria {
            start: self.start.map(Timestamp::to_stamp),
            end: self.end.map(Timestamp::to_stamp),
            participants: names(&self.participants),
            with: names(&self.with),
            rooms: names(&self.rooms),
            text: self.text.as_ref().map(|text| text.description.clone()),
        };
        parsed.describe()
    }

    /// Unknown names are no error, because deleted accounts and rooms can have messages.
    pub(super) fn warnings(&self, state: &State, domain: &Domain) -> Vec<String> {
        const UNKNOWN: &str = "Check the spelling, or, if it was deleted or renamed, also search for its other names.";
        let users = self
            .participants
            .iter()
            .chain(&self.with)
            .filter_map(|jid| jid.local_user(domain));
        let mut warnings: Vec<_> = users
            .filter(|name| !state.users.contains(name))
            .map(|name| format!("There is no account {name}. {UNKNOWN}"))
            .collect();
        warnings.extend(
            self.rooms
                .iter()
                .filter_map(|jid| match room_of(state, jid) {
                    Some(room) if room.settings.log_enabled || state.messages.records_all() => None,
                    Some(_) => Some(format!("The room {jid} does not log new messages.")),
                    None => Some(format!("This server has no room {jid}. {UNKNOWN}")),
                }),
        );
        warnings.extend(self.text.iter().flat_map(|text| text.warnings.clone()));
        let archive = state.required_keys(Table::Archive);
        if archive.lost.overlaps(&archive.range) {
            warnings.push(
                "Some messages were lost to damage on disk; `hearth cluster losses` lists them."
                    .to_owned(),
            );
        }
        if self.rooms.is_empty()
            && !state.messages.archives_chats()
            && !state.messages.records_all()
        {
            warnings.push("New one-to-one messages are not archived.".to_owned());
        }
        warnings
    }

    pub(super) fn accounts(&self, state: &State, domain: &Domain) -> Accounts {
        let numbers = |jids: &[BareJid]| -> Vec<u64> {
            let names = jids.iter().filter_map(|jid| jid.local_name(domain));
            let renamed = names.clone().flat_map(|name| {
                let newest = state.messages.coverage.renamed_to(name).into_iter().rev();
                newest.take(HOLDERS_MAX)
            });
            let keys: Vec<_> = names
                .map(|name| state.messages.archives.index_key(name, None))
                .collect();
            archives_with(&keys).chain(renamed).collect()
        };
        Accounts {
            participants: numbers(&self.participants),
            with: numbers(&self.with),
        }
    }

    /// Whether a record is in the period and the rooms, and may have the words. It does not parse the stanza.
    pub(super) fn may_match(&self, archived: &Archived) -> bool {
        let message = &archived.message;
        let is_in = |room: &BareJid| *room == message.from.bare || *room == message.to.bare;
        self.start.is_none_or(|start| archived.at >= start)
            && self.end.is_none_or(|end| archived.at <= end)
            && (self.rooms.is_empty() || self.rooms.iter().any(is_in))
            && self
                .text
                .as_ref()
                .is_none_or(|text| text.filter.may_match(archived))
    }

    pub(super) fn matches_parties(
        &self,
        Parties { from, to, .. }: &Parties,
        accounts: &Accounts,
    ) -> bool {
        let is_among = |party: &Party, jids: &[BareJid], numbers: &[u64]| {
            jids.is_empty()
                || jids.contains(&party.jid.bare)
                || party
                    .archive
                    .is_some_and(|number| numbers.contains(&number))
        };
        [(from, to), (to, from)].into_iter().any(|(one, other)| {
            is_among(one, &self.participants, &accounts.participants)
                && is_among(other, &self.with, &accounts.with)
        })
    }
}

fn parse_time(text: Option<&str>, field: &'static str) -> Result<Option<Interval>, Invalid> {
    check_text(text, TIME_MAX, field)?;
    let Some(text) = text else {
        return Ok(None);
    };

    day_or_timestamp(text).map(Some).ok_or_else(|| {
        Invalid::Request(format!(
            "{field} must be a day such as 2026-03-01, or a time such as 2026-03-01T09:00:00Z"
        ))
    })
}

fn parse_names(
    names: &[String],
    field: &str,
    parse: impl Fn(&str) -> Result<BareJid, Invalid>,
) -> Result<Vec<BareJid>, Invalid> {
    if names.len() > NAMES_MAX {
        return Err(Invalid::Request(format!(
            "{field} has more than {NAMES_MAX} names"
        )));
    }
    let checked = |name: &String| {
        check_text(Some(name), NAME_MAX, "a name")?;
        if name.contains('/') {
            return Err(Invalid::Request(format!(
                "{name} has a resource; search for the bare JID"
            )));
        }
        parse(name)
    };
    names.iter().map(checked).collect()
}

fn parse_participant(
    name: &str,
    manager: &ArchiveManager,
    state: &State,
) -> Result<BareJid, Invalid> {
    let jid = manager.contact(name)?.into_bare();
    match state.services.get(jid.domain()) {
        Some(_) => Err(Invalid::Request(format!(
            "{jid} is a room, not a participant; list it under rooms"
        ))),
        None => Ok(jid),
    }
}

fn parse_room(name: &str, domain: &Domain) -> Result<BareJid, Invalid> {
    let jid = match name.contains('@') {
        true => BareJid::parse(name),
        false => BareJid::parse(&format!("{name}@{}.{domain}", services::DEFAULT)),
    };
    let room = jid
        .ok()
        .filter(|jid| jid.has_node() && jid.domain() != domain.as_str());
    room.ok_or_else(|| {
        Invalid::Request(format!(
            "{name:?} is neither the name nor the JID of a room"
        ))
    })
}
