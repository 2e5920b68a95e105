//! The rooms tab of a user's page: where the user is, and their effective affiliations.

use std::collections::BTreeSet;

use hearth_base::jid::{BareJid, Localpart};
use hearth_base::scopes::Area;
use hearth_service::names::Named;
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::rooms::Address;
use maud::{Markup, html};

use crate::context::call::Call;
use crate::pages::rooms::bookmarks::room_anchor;
use crate::ui::names::{self, shown};

const MAX_ROOMS_SHOWN: usize = 200;

pub(super) fn tab(call: &Call, name: &Localpart) -> Markup {
    let sessions = call.state.sessions.of(name);
    let joined = BTreeSet::from_iter(
        sessions.flat_map(|session| call.state.rooms.entered_by(&session.serial)),
    );

    let user = call.service().jid(name);
    let affiliated = affiliated(call, &user);
    html! {
        h2 { "Joined rooms" }
        @if joined.is_empty() { p.empty { (shown(name)) " has not joined any rooms." } }
        ul { @for address in joined.iter().take(MAX_ROOMS_SHOWN) { li { (room_anchor(call, &address.jid())) } } }

        h2 { "Affiliations" }
        @if affiliated.is_empty() { p.empty { (shown(name)) " has no room affiliations." } } @else {
            div.scroll { table {
                thead { tr { th { "Room" } th { "Affiliation" } th { "Through" } } }
                tbody { @for address in affiliated.iter().take(MAX_ROOMS_SHOWN) { (row(call, &user, address).unwrap_or_default()) } }
            } }
        }
        @if joined.len().max(affiliated.len()) > MAX_ROOMS_SHOWN { p.quiet { "Only the first " (MAX_ROOMS_SHOWN) " rooms of each list are shown." } }
    }
}

/// The rooms with an entry that can apply to the user.
fn affiliated(call: &Call, user: &BareJid) -> BTreeSet<Address> {
    let rooms = &call.state.rooms;
    let groups = call
        .state
        .groups
        .of(user)
        .map(|group| Affiliate::Group(group.to_string()));
    let own = [user.clone(), BareJid::new(None, &user.to_domain())].map(Affiliate::User);

    let mut found = BTreeSet::new();
    for affiliate in own.into_iter().chain(groups) {
        found.extend(
            rooms
                .of(&affiliate)
                .take(MAX_ROOMS_SHOWN + 1)
                .map(|(address, _)| address.clone()),
        );
    }

    // The ban of a deleted group holds for its last members. No index leads from them to the rooms.
    if !call.is_update {
        let banning = rooms
            .iter()
            .filter(|(_, room)| room.affiliations.presumed_outcasts().any(|jid| jid == user));
        found.extend(banning.map(|(address, _)| address));
    }
    found
}

fn row(call: &Call, user: &BareJid, address: &Address) -> Option<Markup> {
    let affiliations = &call
        .state
        .rooms
        .get(&address.service, &address.room)?
        .affiliations;
    let (source, effective) = affiliations.deciding(user, call.state.groups.of(user))?;

    let personal = Affiliate::User(user.clone());
    let overridden = affiliations.of(&personal).filter(|own| *own != effective);
    Some(html! {
        tr {
            td { (room_anchor(call, &address.jid())) }
            td { span.tag.bad[effective == Affiliation::Outcast] { (effective.as_str()) } }
            td {
                @if source == personal { "own entry" }
                @else if matches!(source, Affiliate::Group(_)) && !call.may_read(Area::Groups) { "a group" }
                @else { (names::describe(call, &Named::of_affiliate(&source, call.service().domain()))) }
                @if let Some(own) = overridden { " " span.quiet { "overrides the user's own entry as " (own.as_str()) } }
            }
        }
    })
}
