//! Removes remote occupants whose server bounces the room's stanzas (XEP-0045 §17.1.2).

use hearth_base::jid::Jid;
use hearth_xml::Element;

use super::address;
use crate::foundations::sender::Sender;
use crate::foundations::stanza_error::means_gone;

pub(super) async fn handle_bounce(sender: &Sender, to: &Jid, stanza: &Element) {
    let service = sender.service();
    if let Ok(address) = address(to)
        && means_gone(stanza)
        && sender.occupant_jid(&service.local(), &address).is_some()
    {
        let _ = service.rooms.evict_occupant(address, sender.serial).await; // the next stanza bounces too
    }
}
