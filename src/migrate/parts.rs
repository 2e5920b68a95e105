//! The parts of an import, which can be selected or skipped.

use std::collections::BTreeSet;
use std::str::FromStr;

use hearth_service::import::line::Line;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    /// Accounts and their personal data.
    Users,
    Contacts,
    Groups,
    /// Chat rooms, chat services, shared bookmarks, and the nodes of the PubSub service.
    Rooms,
    /// Offline messages.
    Messages,
    /// Archived messages.
    History,
    /// System properties, external components, federation rules and communication rules.
    Settings,
}

impl Part {
    pub const ALL: [(Self, &'static str); 7] = [
        (Self::Users, "users"),
        (Self::Contacts, "rosters"),
        (Self::Groups, "groups"),
        (Self::Rooms, "rooms"),
        (Self::Messages, "messages"),
        (Self::History, "history"),
        (Self::Settings, "settings"),
    ];
}

impl FromStr for Part {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::ALL.iter().find(|(_, name)| *name == text);
        let names = Self::ALL.map(|(_, name)| name).join(", ");
        found
            .map(|(part, _)| *part)
            .ok_or_else(|| format!("the parts are {names}"))
    }
}

/// A selection of parts, stored as the set of skipped ones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Parts(BTreeSet<Part>);

impl Parts {
    /// If `only` is not empty, all other parts are skipped.
    pub fn new(only: &[Part], without: &[Part]) -> Self {
        let all = Part::ALL.iter().map(|(part, _)| *part);
        let is_skipped =
            |part: &Part| without.contains(part) || !(only.is_empty() || only.contains(part));
        Self(all.filter(is_skipped).collect())
    }

    pub fn has(&self, part: Part) -> bool {
        !self.0.contains(&part)
    }

    /// Whether a line belongs to a selected part.
    pub(crate) fn has_line(&self, line: &Line) -> bool {
        let part = match line {
            Line::Begin(_) | Line::End(_) => return true,
            Line::Node(node) if node.username.is_none() => Part::Rooms,
            Line::Directory(_)
            | Line::User(_)
            | Line::AccountExtras(_)
            | Line::Vcard(_)
            | Line::Private(_)
            | Line::Blocks(_)
            | Line::Seen(_)
            | Line::Node(_) => Part::Users,
            Line::Roster(_) => Part::Contacts,
            Line::Group(_) | Line::GroupSharing(_) => Part::Groups,
            Line::Service(_)
            | Line::Room(_)
            | Line::Retired(_)
            | Line::RoomVcard(_)
            | Line::SharedBookmark(_) => Part::Rooms,
            Line::Message(message) if message.waits => Part::Messages,
            Line::Message(_) => Part::History,
            Line::Property(_)
            | Line::Component(_)
            | Line::RemoteDomain(_)
            | Line::CommunicationRules(_) => Part::Settings,
        };
        self.has(part)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_are_selected_or_skipped() {
        let all = Parts::default();
        assert!(Part::ALL.iter().all(|(part, _)| all.has(*part)));
        let some = Parts::new(&[Part::Users, Part::Rooms], &[Part::Rooms]);
        assert!(some.has(Part::Users) && !some.has(Part::Rooms) && !some.has(Part::History));
        let most = Parts::new(&[], &[Part::History]);
        assert!(most.has(Part::Messages) && !most.has(Part::History));
        assert_eq!("groups".parse(), Ok(Part::Groups));
        assert_eq!("rosters".parse(), Ok(Part::Contacts));
        assert_eq!("rosters".parse(), Ok(Part::Contacts));
        assert!("group".parse::<Part>().is_err());
    }
}
