//! Room vCards, which hold the room's avatar (XEP-0486).

use hearth_base::jid::Jid;
use hearth_service::profiles::room_avatar_hashes;
use hearth_state::State;
use hearth_state::rooms::Address;
use hearth_xml::Element;
use hearth_xml::ns;

use super::address;
use crate::foundations::iq::IqResult;
use crate::foundations::sender::Sender;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// Returns the vCard to anyone who knows the room's JID, or an empty vCard if there is none.
pub(crate) async fn get(sender: &Sender, state: &State, to: &Jid) -> IqResult {
    let address = address(to)?;
    let room = state.rooms.get(&address.service, &address.room);
    room.ok_or(StanzaCondition::ItemNotFound)?;
    let Some(stored) = sender
        .service()
        .profiles
        .room_vcard(state, &address)
        .await?
    else {
        return Ok(Some(Element::new("vCard", ns::VCARD)));
    };
    let vcard = Element::stored(&stored).map_err(|_| StanzaCondition::InternalServerError)?;
    Ok(Some(vcard))
}

/// Replaces the vCard for an owner. An empty one removes it.
pub(crate) async fn set(sender: &Sender, to: &Jid, vcard: &Element) -> Result<(), StanzaError> {
    let is_empty = vcard.children().next().is_none();
    let text = (!is_empty).then(|| vcard.to_string());
    let (service, by) = (sender.service(), sender.jid.bare.clone());
    Ok(service
        .profiles
        .set_room_vcard(address(to)?, by, text)
        .await?)
}

/// The avatar hash (SHA-1) field of the room's disco#info form.
pub(crate) fn avatar_hash_field(state: &State, address: &Address) -> Option<Element> {
    let value = |digest: &str| Element::new("value", ns::DATA).with_text(digest);
    let mut values = room_avatar_hashes(state, address).map(value).peekable();
    values.peek()?;
    let field = Element::new("field", ns::DATA)
        .with_attr("var", "muc#roominfo_avatarhash")
        .with_attr("type", "text-multi");
    Some(field.with_children(values))
}
