//! Imports chat rooms (MUC) and their affiliations.

use std::collections::{HashMap, HashSet};

use chrono::DateTime;
use hearth_base::clock::Timestamp;
use hearth_base::groupjid;
use hearth_base::jid::{Domain, Jid};
use hearth_service::import::check::{self, ROOM_TEXT_MAX};
use hearth_service::import::line::{Affiliated, Line, Room, RoomName, Subject};
use hearth_state::affiliations::Affiliation;
use hearth_state::rooms::{AllowPm, Password, Role, Settings};
use hearth_xml::{Element, ns};

use super::Openfire;
use super::services::Services;
use crate::row::{Row, sanitized};

/// The columns of the room registration form, which are not imported.
const REGISTRATION_COLUMNS: [&str; 5] = ["firstname", "lastname", "url", "email", "faqentry"];

/// Affiliations, each with the table of its row.
type Sourced = Vec<(&'static str, Affiliated)>;

impl Openfire {
    pub(super) fn convert_rooms(&mut self, domain: &Domain) {
        let services = self.convert_services(domain);
        let mut affiliations = self.affiliations();
        let groups: HashSet<String> = self.after_accounts.iter().filter_map(Line::group).collect();

        let mut seen = HashSet::new();
        for row in self.take("ofmucroom") {
            let name = room_name(&row, &services);
            let loss = match check::address(&name, domain) {
                Ok(address) if seen.insert(address.jid()) => None,
                Ok(_) => Some("differs from another room only in letter case".to_owned()),
                Err(reason) => Some(reason.to_string()),
            };
            if let Some(reason) = loss {
                self.report.lose("ofmucroom", 1, label(&name), reason);
                continue;
            }

            let mut sourced = affiliations.remove(row.name("roomid")).unwrap_or_default();
            self.drop_bad_affiliations(&label(&name), &groups, &mut sourced);
            self.convert_room(&row, name, sourced, domain);
        }

        // Each room has taken its affiliations, so the rest have no imported room.
        for (table, _) in affiliations.values().flatten() {
            let subject = format!("roles in {} rooms", affiliations.len());
            let reason = "these rooms no longer exist, or are not imported";
            self.report.lose(table, 1, subject, reason);
        }

        self.convert_retired_rooms(&services, domain);
    }

    /// Adds a room to the import, unless the cluster would reject it.
    fn convert_room(&mut self, row: &Row, name: RoomName, sourced: Sourced, domain: &Domain) {
        let label = label(&name);
        let (mut rows, mut affiliations): (Vec<_>, Vec<_>) = sourced
            .into_iter()
            .map(|(table, one)| ((table, 1), one))
            .unzip();
        rows.push(("ofmucroom", 1));
        self.ensure_room_owner(&label, &mut affiliations, domain);

        let mut room = Room {
            settings: settings(row),
            subject: subject(row.name("subject")),
            created: row.time("creationdate"),
            modified: row.time("modificationdate"),
            affiliations,
            name,
        };
        if truncate_texts(&mut room) {
            let reason = format!(
                "has a text field of more than {ROOM_TEXT_MAX} characters, which is truncated"
            );
            self.report.record_loss(&label, reason);
        }

        match check::room(room.clone(), domain) {
            Ok(definition) => {
                self.report.count("rooms", 1);
                self.report.settle(&rows, &label, None);
                let id = row.name("roomid").to_owned();
                self.messages.add_room(id, definition.address.jid());
                self.after_accounts.push(Line::Room(Box::new(room)));
            }
            Err(reason) => self.report.settle(&rows, &label, Some(&reason.to_string())),
        }
    }

    fn convert_retired_rooms(&mut self, services: &Services, domain: &Domain) {
        for row in self.take("ofmucroomretiree") {
            let name = room_name(&row, services);
            let label = label(&name);
            if !row.name("alternatejid").is_empty() {
                let reason =
                    "a retired room: Hearth does not redirect visitors to its alternate room";
                self.report.record_loss(&label, reason);
            }

            match check::address(&name, domain) {
                Ok(_) => {
                    self.report.imported("ofmucroomretiree", 1);
                    self.after_accounts.push(Line::Retired(name));
                }
                Err(reason) => self
                    .report
                    .lose("ofmucroomretiree", 1, label, reason.to_string()),
            }
        }
    }

    fn ensure_room_owner(&mut self, room: &str, affiliated: &mut Vec<Affiliated>, domain: &Domain) {
        let mut ranks = affiliated.iter().map(|one| one.affiliation);
        if ranks.any(|rank| rank == Affiliation::Owner) {
            return;
        }

        let jid = format!("admin@{domain}");
        self.report
            .record_loss(room, format!("had no owner, so {jid} becomes its owner"));
        affiliated.retain(|one| one.jid != jid);
        affiliated.push(Affiliated {
            jid,
            affiliation: Affiliation::Owner,
            nickname: None,
        });
    }

    /// Drops invalid affiliations, so that they do not prevent the import of the room. A JID with
    /// several affiliations keeps the first.
    fn drop_bad_affiliations(
        &mut self,
        room: &str,
        groups: &HashSet<String>,
        affiliated: &mut Sourced,
    ) {
        let mut known = HashSet::new();
        let has_external = self.has_external_groups();
        affiliated.retain(|(table, one)| {
            let reason = match Jid::parse(&one.jid) {
                Err(_) => "not a valid JID, so the affiliation is skipped",
                Ok(jid) => match groupjid::decode(&jid) {
                    Some(group) if !has_external && !groups.contains(&group) => {
                        "a group that is not in this dump, so the affiliation is skipped"
                    }
                    _ if known.insert(jid.bare.clone()) => return true,
                    _ => "has several affiliations, of which one is kept",
                },
            };
            self.report
                .lose(table, 1, format!("{} in {room}", one.jid), reason);
            false
        });
    }

    /// The affiliations by room ID.
    fn affiliations(&mut self) -> HashMap<String, Sourced> {
        let mut all = HashMap::<String, Sourced>::new();
        for mut row in self.take("ofmucaffiliation") {
            let Some(affiliation) = affiliation(&row) else {
                let reason = "an affiliation that is unknown or grants nothing";
                self.report
                    .lose("ofmucaffiliation", 1, row.name("jid"), reason);
                continue;
            };
            let affiliated = Affiliated {
                jid: row.take("jid").unwrap_or_default(),
                affiliation,
                nickname: None,
            };
            let room = all.entry(row.name("roomid").to_owned()).or_default();
            room.push(("ofmucaffiliation", affiliated));
        }

        for mut row in self.take("ofmucmember") {
            let is_filled = |column: &&str| !row.name(column).is_empty();
            if REGISTRATION_COLUMNS.iter().any(is_filled) {
                let reason = "the room registration form of a member is not imported";
                self.report.record_loss(row.name("jid"), reason);
            }
            let member = Affiliated {
                jid: row.take("jid").unwrap_or_default(),
                affiliation: Affiliation::Member,
                nickname: row.take("nickname"),
            };
            let room = all.entry(row.name("roomid").to_owned()).or_default();
            room.push(("ofmucmember", member));
        }

        // The order decides which affiliation a JID keeps if it has several.
        let rank = |(_, one): &(&str, Affiliated)| {
            Affiliation::ALL
                .iter()
                .position(|known| *known == one.affiliation)
        };
        for room in all.values_mut() {
            room.sort_by_key(rank);
        }
        all
    }
}

fn room_name(row: &Row, services: &Services) -> RoomName {
    RoomName {
        service: services.name(row.name("serviceid")).to_owned(),
        room: row.name("name").to_owned(),
    }
}

/// How the report names a room.
fn label(name: &RoomName) -> String {
    format!("{}@{}", name.room, name.service)
}

/// Decodes the affiliation in a row of `ofMucAffiliation`.
fn affiliation(row: &Row) -> Option<Affiliation> {
    match row.number("affiliation")? {
        10 => Some(Affiliation::Owner),
        20 => Some(Affiliation::Admin),
        30 => Some(Affiliation::Member),
        40 => Some(Affiliation::Outcast),
        _ => None,
    }
}

/// Truncates strings that are too long, and returns whether there were any.
fn truncate_texts(room: &mut Room) -> bool {
    let is_long = |text: &str| text.chars().nth(ROOM_TEXT_MAX).is_some();
    let settings = &mut room.settings;
    let mut was_long = false;
    for text in [&mut settings.natural_name, &mut settings.description] {
        if let Some(text) = text.as_mut().filter(|text| is_long(text)) {
            *text = sanitized(text, ROOM_TEXT_MAX).into();
            was_long = true;
        }
    }
    if let Some(subject) = room.subject.as_mut().filter(|one| is_long(&one.text)) {
        subject.text = sanitized(&subject.text, ROOM_TEXT_MAX);
        was_long = true;
    }
    was_long
}

fn settings(row: &Row) -> Settings {
    let text = |column| row.text(column).map(Box::from);
    let broadcast = row.number("rolestobroadcast").unwrap_or(7);
    let roles = [
        (4, Role::Moderator),
        (2, Role::Participant),
        (1, Role::Visitor),
    ];
    let roles = roles.into_iter().filter(|(bit, _)| broadcast & bit != 0);

    let password = row.text("roompassword").filter(|text| !text.is_empty());
    Settings {
        natural_name: text("naturalname"),
        description: text("description"),
        password: password.map(Password::new),
        max_users: row
            .number("maxusers")
            .and_then(|max| u32::try_from(max).ok())
            .unwrap_or(0),
        persistent: true,
        public: row.is_set("publicroom"),
        registration_enabled: row.is_set("canregister"),
        can_anyone_discover_jid: row.is_set("candiscoverjid"),
        can_occupants_change_subject: row.is_set("canchangesubject"),
        can_occupants_invite: row.is_set("caninvite"),
        can_change_nickname: row.is_set("canchangenick"),
        log_enabled: row.is_set("logenabled"),
        login_restricted_to_nickname: row.is_set("usereservednick"),
        members_only: row.is_set("membersonly"),
        moderated: row.is_set("moderated"),
        broadcast: roles.map(|(_, role)| role).collect(),
        allow_pm: match row.number("allowpm") {
            Some(1) => AllowPm::Participants,
            Some(2) => AllowPm::Moderators,
            Some(3) => AllowPm::None,
            _ => AllowPm::Anyone,
        },
    }
}

/// Newer Openfire versions store the whole subject stanza, older ones only its text.
fn subject(text: &str) -> Option<Subject> {
    if text.is_empty() {
        return None;
    }

    let message = Element::stored(text.trim()).ok();
    let Some(message) = message.filter(|one| one.name() == "message") else {
        let text = text.to_owned();
        return Some(Subject {
            text,
            at: None,
            by: None,
        });
    };

    let subject = message.children().find(|child| child.name() == "subject")?;
    let stamp = message
        .child("delay", ns::DELAY)
        .and_then(|delay| delay.attr("stamp"));
    let at = stamp.and_then(|stamp| DateTime::parse_from_rfc3339(stamp).ok());
    let by = message.attr("from").and_then(|from| from.split_once('/'));
    Some(Subject {
        text: subject.text().into_owned(),
        at: at.map(|at| Timestamp(at.timestamp_millis())),
        by: by.map(|(_, nick)| nick.to_owned()),
    })
}
