//! Converts per-account XML: vCards, and private storage as Openfire kept it before 4.3. Room
//! vCards are in the same table, under the room's JID.

use std::collections::BTreeMap;

use hearth_base::jid::BareJid;
use hearth_service::import::check;
use hearth_service::import::line::{Document, Line, RoomName, RoomVcard};
use hearth_service::profiles::VCARD_MAX;
use hearth_state::services::label;
use hearth_xml::{Element, ns};

use super::{Openfire, normalize_username};
use crate::Part;
use crate::row::Row;

#[derive(Default)]
pub(crate) struct Documents {
    /// The number of documents of each user or room.
    vcards: BTreeMap<String, usize>,
    elements: BTreeMap<String, usize>,
    problems: Vec<Problem>,
}

/// A document that cannot be imported intact.
struct Problem {
    owner: String,
    reason: String,
    /// The table of its row, if nothing of the document is imported.
    lost_from: Option<String>,
}

impl Documents {
    pub(crate) fn record(&mut self, table: &str, row: &Row) {
        let is_vcard = table == "ofvcard";
        let column = if is_vcard { "vcard" } else { "privatedata" };
        let document = Document {
            username: row.name("username").to_owned(),
            xml: row.name(column).to_owned(),
        };
        let owner = document.username.clone();

        if is_vcard && document.xml.len() > VCARD_MAX {
            self.problems.push(Problem {
                owner: owner.clone(),
                reason: "a vCard that is too large, so its photo is removed".into(),
                lost_from: None,
            });
        }

        let checked = match is_vcard {
            true => check::vcard_element(&repair_vcard(document).xml).map(drop),
            false => check::private(document).map(drop),
        };
        match checked {
            Ok(()) if is_vcard => *self.vcards.entry(owner).or_default() += 1,
            Ok(()) => *self.elements.entry(owner).or_default() += 1,
            Err(reason) => self.problems.push(Problem {
                owner,
                reason: reason.to_string(),
                lost_from: Some(table.to_owned()),
            }),
        }
    }
}

/// Whether the owner is a room. Usernames contain no `@`.
fn is_room(owner: &str) -> bool {
    owner.contains('@')
}

pub(super) fn part_of(owner: &str) -> Part {
    if is_room(owner) {
        Part::Rooms
    } else {
        Part::Users
    }
}

/// Removes the photo from an oversized vCard, and adds the namespace that some old clients omit.
fn repair_vcard(document: Document) -> Document {
    let text = document.xml.trim();
    let is_large = text.len() > VCARD_MAX;
    if !is_large && text.contains(ns::VCARD) {
        return document;
    }

    let wrapped = match text.contains(ns::VCARD) {
        true => format!("<x>{text}</x>"),
        false => format!("<x xmlns='{}'>{text}</x>", ns::VCARD),
    };
    let Ok(wrapper) = Element::stored(&wrapped) else {
        return document;
    };
    let Some(mut vcard) = wrapper.children().next().cloned() else {
        return document;
    };

    if is_large {
        vcard.retain_children(|child| !child.is("PHOTO", ns::VCARD));
    }
    Document {
        xml: vcard.to_string(),
        ..document
    }
}

impl Openfire {
    fn report_document_problems(&mut self, part: Part) {
        let problems = self.documents.problems.iter();
        for problem in problems.filter(|problem| part_of(&problem.owner) == part) {
            let Problem { owner, reason, .. } = problem;
            match &problem.lost_from {
                Some(table) => self.report.lose(table, 1, owner, reason),
                None => self.report.record_loss(owner, reason),
            }
        }
    }

    pub(super) fn convert_documents(&mut self) {
        self.report_document_problems(Part::Users);

        // The vCards of rooms are left for `report_room_vcards`.
        let documents = &mut self.documents;
        let vcards = std::mem::take(&mut documents.vcards).into_iter();
        let (of_rooms, mut vcards): (BTreeMap<_, _>, _) =
            vcards.partition(|(owner, _)| is_room(owner));
        documents.vcards = of_rooms;
        let elements = std::mem::take(&mut documents.elements);

        if self.has_directory_vcards && !vcards.is_empty() {
            let rows: usize = std::mem::take(&mut vcards).values().sum();
            self.report.lose(
                "ofvcard",
                rows,
                format!("{rows} vCards"),
                "ignored, because vCards come from the directory",
            );
        }

        let mut known = |table, counts: BTreeMap<String, usize>, what| -> u64 {
            let counts = counts.into_iter();
            let counts =
                counts.filter(|(name, rows)| self.owner(table, *rows, name, what).is_some());
            counts.map(|(_, count)| count as u64).sum()
        };
        let vcards = known("ofvcard", vcards, "a vCard");
        let elements = known("ofprivate", elements, "private data");
        self.report.count("vCards", vcards);
        self.report.count("elements of private storage", elements);
    }

    /// Reports room vCards. It must run after the rooms are converted.
    pub(super) fn report_room_vcards(&mut self) {
        self.report_document_problems(Part::Rooms);
        let vcards = std::mem::take(&mut self.documents).vcards;
        let is_here =
            |room: &String| BareJid::parse(room).is_ok_and(|room| self.messages.has_room(&room));
        let (here, gone): (Vec<_>, Vec<_>) = vcards.into_keys().partition(is_here);
        self.report.count("vCards of rooms", here.len() as u64);
        if !gone.is_empty() {
            let what = format!("vCards of {} rooms", gone.len());
            self.report
                .lose("ofvcard", gone.len(), what, "these rooms no longer exist");
        }
    }

    fn room_vcard(&self, document: Document) -> Option<Line> {
        let server = self.domain.as_ref()?;
        let jid = BareJid::parse(&document.username).ok()?;
        let room = RoomName {
            service: label(jid.domain(), server).to_owned(),
            room: hearth_state::rooms::Address::of(&jid)?.room.to_string(),
        };
        let xml = repair_vcard(document).xml;
        let vcard = RoomVcard { room, xml };
        check::room_vcard(&vcard, server).ok()?;
        self.messages
            .has_room(&jid)
            .then_some(Line::RoomVcard(vcard))
    }

    /// Converts a row to an import line. `None` if it cannot be imported.
    pub(super) fn document(&self, table: &str, mut row: Row) -> Option<Line> {
        let is_vcard = table == "ofvcard";
        let column = if is_vcard { "vcard" } else { "privatedata" };
        let document = Document {
            username: row.take("username").unwrap_or_default(),
            xml: row.take(column).unwrap_or_default(),
        };
        if is_vcard && is_room(&document.username) {
            return self.room_vcard(document);
        }

        normalize_username(&document.username).filter(|name| self.is_known(name))?;
        if is_vcard && self.has_directory_vcards {
            return None;
        }
        if is_vcard {
            let document = repair_vcard(document);
            check::vcard(document.clone()).ok()?;
            return Some(Line::Vcard(document));
        }
        check::private(document.clone()).ok()?;
        Some(Line::Private(document))
    }
}
