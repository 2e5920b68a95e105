//! Listing and changing roles and affiliations (XEP-0045 §8, §9).

use std::collections::HashSet;

use hearth_base::jid::{BareJid, Jid, Resource};
use hearth_state::affiliations::Affiliation;
use hearth_state::rooms::{Address, Change, ModerationAction, Occupant, Role};
use hearth_xml::Element;
use hearth_xml::ns;

use super::affiliation_lists::Lists;
use super::{address, nickname};
use crate::foundations::sender::Sender;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

fn item() -> Element {
    Element::new("item", ns::MUC_ADMIN)
}

fn affiliation(name: &str) -> Result<Option<Affiliation>, StanzaError> {
    let known = Affiliation::ALL.into_iter();
    match known.clone().find(|one| one.as_str() == name) {
        None if name != "none" => Err(StanzaCondition::BadRequest.into()),
        found => Ok(found),
    }
}

fn role(name: &str) -> Result<Option<Role>, StanzaError> {
    match Role::from_name(name) {
        None if name != "none" => Err(StanzaCondition::BadRequest.into()),
        found => Ok(found),
    }
}

/// Lists the users with the requested affiliation or role.
pub(crate) fn list(sender: &Sender, to: &Jid, query: &Element) -> Result<Element, StanzaError> {
    let (state, address) = (sender.service().local(), address(to)?);
    let room = state.rooms.get(&address.service, &address.room);
    let room = room.ok_or(StanzaCondition::ItemNotFound)?;
    let requested = query.child("item", ns::MUC_ADMIN);
    let requested = requested.ok_or(StanzaCondition::BadRequest)?;

    let items = match (requested.attr("affiliation"), requested.attr("role")) {
        (Some(name), _) => {
            let wanted = affiliation(name)?.ok_or(StanzaCondition::BadRequest)?;
            Lists::new(&state, room, sender).read(wanted, query)?
        }
        (None, Some(name)) => {
            let wanted = role(name)?.ok_or(StanzaCondition::BadRequest)?;
            if room
                .occupant(sender.serial)
                .is_none_or(|own| own.role != Role::Moderator)
            {
                return Err(StanzaCondition::Forbidden.into());
            }
            let all = room.iter().filter(|one| one.role == wanted);
            all.map(|one| inside(one)).collect()
        }
        (None, None) => return Err(StanzaCondition::BadRequest.into()),
    };
    Ok(Element::new("query", ns::MUC_ADMIN).with_children(items))
}

fn inside(occupant: &Occupant) -> Element {
    let affiliation = occupant.affiliation.map_or("none", Affiliation::as_str);
    item()
        .with_attr("affiliation", affiliation)
        .with_attr("jid", occupant.session.to_string())
        .with_attr("nick", occupant.nick.to_string())
        .with_attr("role", occupant.role.as_str())
}

/// Changes roles and affiliations.
pub(crate) async fn change(sender: &Sender, to: &Jid, query: &Element) -> Result<(), StanzaError> {
    let address = address(to)?;
    let items = Vec::from_iter(query.children().filter(|one| one.is("item", ns::MUC_ADMIN)));
    if items.is_empty() {
        return Err(StanzaCondition::BadRequest.into());
    }

    let changes = changes(sender, &address, &items)?;
    if changes.is_empty() {
        return Ok(());
    }

    let (jid, serial) = (sender.jid.clone(), sender.serial);
    let service = sender.service();
    Ok(service
        .rooms
        .moderate_room(address, jid, serial, changes)
        .await?)
}

/// What the items of a request change. Some clients send back a whole list, which must not turn what users have through a group
/// into affiliations of their own.
fn changes(
    sender: &Sender,
    address: &Address,
    items: &[&Element],
) -> Result<Vec<Change>, StanzaError> {
    let state = sender.service().local();
    let room = state.rooms.get(&address.service, &address.room);
    let lists = room.map(|room| Lists::new(&state, room, sender));
    let lists = lists.filter(Lists::is_for_manager);

    let (mut changes, mut changed_jids) = (Vec::new(), HashSet::new());
    for item in items {
        let is_restated = lists
            .as_ref()
            .is_some_and(|lists| lists.is_restated_by(item));
        if items.len() > 1 && is_restated && !changed_jids.contains(&item.attr("jid")) {
            continue;
        }

        changed_jids.insert(item.attr("jid"));
        changes.push(parse_change(item)?);
        changes.extend(reservation(item)?);
    }

    if let (
        Some(lists),
        [
            Change {
                action: ModerationAction::Affiliation(user, None),
                ..
            },
        ],
    ) = (&lists, &changes[..])
    {
        lists.check_removable(user)?;
    }
    Ok(changes)
}

/// The nickname reservation in an affiliation item, if any. An empty nickname removes the
/// reservation (§9.5).
fn reservation(item: &Element) -> Result<Option<Change>, StanzaError> {
    let can_reserve = |name: &&str| !matches!(*name, "none" | "outcast");
    let affiliation = item.attr("affiliation").filter(can_reserve);
    let (Some(_), Some(jid), Some(nick)) = (affiliation, item.attr("jid"), item.attr("nick"))
    else {
        return Ok(None);
    };
    let user = BareJid::parse(jid).map_err(|_| StanzaCondition::JidMalformed)?;
    let nick = match nick {
        "" => None,
        nick => Some(nickname(nick).ok_or(StanzaCondition::JidMalformed)?),
    };
    Ok(Some(Change {
        action: ModerationAction::Nickname(user, nick),
        reason: None,
    }))
}

fn parse_change(item: &Element) -> Result<Change, StanzaError> {
    let reason = item.child("reason", ns::MUC_ADMIN);
    let what = match (item.attr("affiliation"), item.attr("role")) {
        (Some(name), None) => {
            let jid = item.attr("jid").ok_or(StanzaCondition::BadRequest)?;
            let jid = BareJid::parse(jid).map_err(|_| StanzaCondition::JidMalformed)?;
            ModerationAction::Affiliation(jid, affiliation(name)?)
        }
        (None, Some(name)) => {
            let nick = item.attr("nick").ok_or(StanzaCondition::BadRequest)?;
            let nick = Resource::parse(nick).map_err(|_| StanzaCondition::JidMalformed)?;
            ModerationAction::Role(nick, role(name)?)
        }
        _ => return Err(StanzaCondition::BadRequest.into()),
    };
    Ok(Change {
        action: what,
        reason: reason.map(|reason| reason.text().into()),
    })
}
