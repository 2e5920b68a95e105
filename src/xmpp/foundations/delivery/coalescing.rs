//! The cost of a queued stanza, and the coalescing of presence in the queues of links.
//!
//! Availability is state, so a recipient that has fallen behind needs only the newest of each sender.

use std::collections::{HashMap, HashSet, VecDeque};
use std::hash::Hash;
use std::sync::Arc;

use hearth_xml::{StanzaClass, StanzaText};

/// What an entry of a queue takes besides its text.
pub(crate) const ENTRY_BYTES: usize = 64;
/// A queue is first coalesced at this cost, and then whenever it has doubled.
pub(crate) const FIRST_COALESCING_BYTES: usize = 64 << 10;

/// The memory that one more queued copy of a stanza takes. Its recipients share the text.
pub(crate) fn cost(stanza: &Arc<StanzaText>) -> usize {
    ENTRY_BYTES + stanza.size() / Arc::strong_count(stanza)
}

fn is_presence(stanza: &StanzaText) -> bool {
    stanza.name() == "presence"
}

/// Identifies the sender of a presence that states nothing but availability. Subscriptions, errors and the
/// status codes of rooms are events.
fn availability(stanza: &StanzaText) -> Option<&str> {
    match is_presence(stanza).then(|| stanza.class())? {
        StanzaClass::Availability {
            from,
            has_status_code: false,
        } => Some(from),
        _ => None,
    }
}

/// Drops each availability that a later one from the same sender to the same recipient replaces, unless a
/// presence event for that recipient lies between them. `stanza` returns an entry's recipient and stanza.
pub(crate) fn coalesce<T, R: Hash + Eq>(
    queue: &mut VecDeque<T>,
    stanza: impl Fn(&T) -> Option<(R, &StanzaText)>,
) {
    let mut later: HashMap<R, HashSet<&str>> = HashMap::new();
    let mut is_current = |entry| match stanza(entry).filter(|(_, stanza)| is_presence(stanza)) {
        None => true,
        Some((to, stanza)) => match availability(stanza) {
            Some(sender) => later.entry(to).or_default().insert(sender),
            None => {
                later.remove(&to);
                true
            }
        },
    };
    let mut kept: Vec<bool> = queue.iter().rev().map(&mut is_current).collect();
    queue.retain(|_| kept.pop().unwrap_or(true));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kept(texts: &[(u8, &str)]) -> Vec<usize> {
        let entry = |(at, (to, text)): (usize, &(u8, &str))| {
            (at, *to, StanzaText::from_serialized((*text).to_owned()))
        };
        let mut queue: VecDeque<_> = texts.iter().enumerate().map(entry).collect();
        coalesce(&mut queue, |(_, to, stanza)| Some((*to, stanza)));
        queue.into_iter().map(|(at, ..)| at).collect()
    }

    const ANN: &str = "<presence from='ann@example.org/pc'/>";
    const ANN_LEFT: &str = "<presence from='ann@example.org/pc' type='unavailable'/>";

    #[test]
    fn only_the_newest_availability_of_a_sender_is_kept_for_each_recipient() {
        let (bob, message) = (
            "<presence from='bob@example.org/pc'/>",
            "<message from='ann@example.org/pc'/>",
        );
        assert_eq!(
            kept(&[(1, ANN), (2, ANN), (1, bob), (1, message), (1, ANN_LEFT)]),
            [1, 2, 3, 4]
        );
    }

    #[test]
    fn events_are_kept_with_the_availability_before_them() {
        for event in [
            "<presence from='ann@example.org' type='unsubscribed'/>",
            "<presence from='ann@example.org/pc' type='error'/>",
            "<presence from='ann@example.org/pc'><x xmlns='http://jabber.org/protocol/muc#user'><status code='307'/></x></presence>",
        ] {
            assert_eq!(
                kept(&[(1, ANN), (1, event), (1, event), (1, ANN)]),
                [0, 1, 2, 3]
            );
        }
    }
}
