//! Finds the copies of a message that the API has sent to a group.
//!
//! They have consecutive numbers and the same `id` attribute, which the server has chosen and a tombstone keeps.

use std::io;

use hearth_state::messages::MAX_GROUP_RECIPIENTS;

use crate::chat::archive::{Resolver, Stored};

/// The numbers of the other members' copies. Empty for any other kind of message. Blocks.
pub(super) fn other_copies(resolver: &Resolver, named: &Stored) -> io::Result<Vec<u64>> {
    let is_copy = |one: &Stored| {
        let feed = one.found.archived.feed.as_ref();
        let message = one.message();
        feed.is_some_and(|feed| feed.caller.is_some())
            && message.from == named.message().from
            && message.to.domain() == resolver.domain.as_str()
            && one.content().0.attr("id") == named.content().0.attr("id")
    };
    if !is_copy(named) {
        return Ok(Vec::new());
    }

    let archived = resolver.archive.state.messages.archived();
    let mut older = (archived.start..named.id()).rev();
    let mut newer = named.id() + 1..archived.end;
    let directions: [&mut dyn Iterator<Item = u64>; 2] = [&mut older, &mut newer];

    let mut copies = Vec::new();
    for numbers in directions {
        for number in numbers.take(MAX_GROUP_RECIPIENTS) {
            match resolver.get(number)? {
                Some(one) if is_copy(&one) => copies.push(number),
                Some(_) => break,
                // It may be a copy that was erased.
                None => {}
            }
        }
    }
    Ok(copies)
}
