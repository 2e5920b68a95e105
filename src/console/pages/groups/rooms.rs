//! The rooms on a group's page: those that are shared with it, and those in which it has an affiliation.

use std::collections::BTreeMap;

use hearth_base::jid::BareJid;
use hearth_state::affiliations::{Affiliate, Affiliation};
use maud::{Markup, html};

use crate::context::call::Call;
use crate::http::fields::link;
use crate::pages::rooms::bookmarks::{joining, room_anchor};

const MAX_ROWS: usize = 200;

pub(super) fn of_group(call: &Call, name: &str) -> Markup {
    let (affiliate, bookmarks) = (
        Affiliate::Group(name.to_owned()),
        &call.state.shared_bookmarks,
    );
    let shared = |room: &BareJid| {
        bookmarks
            .get(room)
            .filter(|one| one.is_for_everyone || one.groups.contains(name))
    };
    let bookmarked = bookmarks.iter().filter(|(room, _)| shared(room).is_some());
    let mut rooms: BTreeMap<BareJid, Option<Affiliation>> =
        bookmarked.map(|(room, _)| (room.clone(), None)).collect();
    for (address, affiliation) in call.state.rooms.of(&affiliate) {
        let jid = address.jid();
        if rooms.len() <= MAX_ROWS || rooms.contains_key(&jid) {
            rooms.insert(jid, Some(affiliation));
        }
    }
    html! {
        h2 { "Rooms" @if call.may_send("bookmarks", "add") { a href=(link("bookmarks", &[("do", "add"), ("group", name)])) { "Share a room with this group" } } }
        @if rooms.is_empty() { p.empty { "This group has no rooms." } } @else {
            div.scroll { table {
                thead { tr { th { "Room" } th { "Shared bookmark" } th { "Affiliation" } } }
                tbody { @for (room, affiliation) in rooms.iter().take(MAX_ROWS) { tr {
                    td { (room_anchor(call, room)) }
                    td { @if let Some(bookmark) = shared(room) { a href=(link("bookmarks", &[("find", room)])) { "joined " (joining(bookmark)) } } }
                    td { (affiliation.map_or("", Affiliation::as_str)) }
                } } }
            } }
        }
        @if rooms.len() > MAX_ROWS { p.quiet { "The group has more than these " (MAX_ROWS) " rooms." } }
    }
}
