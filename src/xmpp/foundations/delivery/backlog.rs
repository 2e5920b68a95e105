//! The ordered queue of items that are waiting to be written to a client.
//!
//! A client that joins a room may receive thousands of stanzas, and stream management retains each
//! one until it is acknowledged. So lists are written incrementally, as the client acknowledges.

use std::collections::VecDeque;

use super::outbox::{Item, Outgoing};
use crate::protocols::pubsub::notifications::Notification;

/// How many archived messages are read at a time.
const ARCHIVE_PAGE_SIZE: usize = 50;

/// The next unit to write.
pub(crate) enum BacklogPart {
    Stanza(Outgoing),
    /// See [`Item::History`].
    History(Vec<u64>),
    /// See [`Item::Offline`].
    Offline(Vec<u64>),
    Notification(Notification),
}

#[derive(Default)]
pub(crate) struct Backlog(VecDeque<Item>);

impl Backlog {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Appends items to the queue.
    pub(crate) fn push_back(&mut self, mut items: VecDeque<Item>) {
        match self.0.is_empty() {
            true => self.0 = items,
            false => self.0.append(&mut items),
        }
    }

    /// Returns the unread rest of a page of archived messages.
    pub(crate) fn put_back(&mut self, rest: Item) {
        self.0.push_front(rest);
    }

    /// Removes and returns all items.
    pub(crate) fn take(&mut self) -> VecDeque<Item> {
        std::mem::take(&mut self.0)
    }

    pub(crate) fn starts_with_stanza(&self) -> bool {
        matches!(self.0.front(), Some(Item::Stanza(_)))
    }

    /// The next part. A single stanza waits until `can_send` it, and everything else until the client has room
    /// for more.
    pub(crate) fn next(
        &mut self,
        has_room: bool,
        has_room_for_archived: bool,
        can_send: impl Fn(&Outgoing) -> bool,
    ) -> Option<BacklogPart> {
        loop {
            let Some(first) = self.0.front_mut() else {
                self.0 = VecDeque::new(); // frees the buffer of an idle client
                return None;
            };

            // A list stays at the front and yields its next part. A single item is removed below.
            let part = match first {
                Item::Stanza(one) if !can_send(one) => return None,
                Item::Stanza(_) => None,
                _ if !has_room => return None,
                Item::History(rest) | Item::Offline(rest)
                    if !rest.is_empty() && !has_room_for_archived =>
                {
                    return None;
                }
                Item::List(list) => list.next().map(BacklogPart::Stanza),
                Item::History(messages) => page(messages).map(BacklogPart::History),
                Item::Offline(messages) => page(messages).map(BacklogPart::Offline),
                Item::Notification(_) => None,
            };
            if part.is_some() {
                return part;
            }

            match self.0.pop_front() {
                Some(Item::Stanza(one)) => return Some(BacklogPart::Stanza(one)),
                Some(Item::Notification(one)) => return Some(BacklogPart::Notification(one)),
                _ => {} // an exhausted list
            }
        }
    }
}

/// Removes the next page from the front of `messages`.
fn page(messages: &mut Vec<u64>) -> Option<Vec<u64>> {
    let rest = messages.split_off(messages.len().min(ARCHIVE_PAGE_SIZE));
    Some(std::mem::replace(messages, rest)).filter(|page| !page.is_empty())
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_xml::ns;
    use hearth_xml::{Element, StanzaText};

    use super::*;
    use crate::foundations::sm::StreamManagement;

    fn stanza(number: usize) -> Outgoing {
        let presence = Element::new("presence", ns::CLIENT).with_attr("id", number.to_string());
        Outgoing::new(StanzaText::new(presence).into())
    }

    #[test]
    fn a_list_of_any_length_reaches_a_client_that_acknowledges() {
        const COUNT: usize = 10_000;
        let mut backlog = Backlog::default();
        let list = Item::List(Box::new((0..COUNT).map(stanza)));
        backlog.push_back(VecDeque::from([list, Item::Stanza(stanza(COUNT))]));
        let enable = Element::new("enable", ns::SM);
        let mut management = StreamManagement::enable(&enable, 0);
        let mut written = Vec::new();
        while !backlog.is_empty() {
            let before = written.len();
            while let Some(BacklogPart::Stanza(one)) =
                backlog.next(management.has_room(), true, |_| true)
            {
                written.push(one.stanza.as_str().to_owned());
                management.sent(one).unwrap();
            }
            assert!(written.len() > before, "nothing more is written");
            let received = u32::try_from(written.len()).unwrap();
            management.acknowledge(received).unwrap();
        }
        let all = (0..=COUNT).map(|number| stanza(number).stanza.as_str().to_owned());
        assert!(all.eq(written));
    }

    #[test]
    fn messages_from_the_archive_are_read_in_pages() {
        let mut backlog = Backlog::default();
        let all: Vec<u64> = (0..ARCHIVE_PAGE_SIZE as u64 + 1).collect();
        backlog.push_back(VecDeque::from([
            Item::Offline(all.clone()),
            Item::History(vec![7]),
        ]));
        assert!(backlog.next(false, true, |_| true).is_none());
        let mut read = Vec::new();
        while let Some(BacklogPart::Offline(page)) = backlog.next(true, true, |_| true) {
            assert!(page.len() <= ARCHIVE_PAGE_SIZE);
            read.extend(page);
        }
        assert_eq!(read, all);
        assert!(backlog.next(true, true, |_| true).is_none() && backlog.is_empty());
    }
}
