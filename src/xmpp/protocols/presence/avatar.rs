//! Keeps the avatar hash in presence current (XEP-0153). The server adds it (XEP-0398 §4), so that
//! clients need not download their own avatar to compute it.

use hearth_base::jid::BareJid;
use hearth_service::pubsub::may_see_avatar;
use hearth_xml::Element;

use super::stanza::add_avatar;
use crate::foundations::sender::Sender;

impl Sender {
    /// Directed or MUC presence, with the avatar hash if the recipient may see the avatar.
    pub(crate) fn with_avatar(&self, presence: &Element, to: &BareJid) -> Element {
        let (state, domain) = (self.service().local(), self.service().domain());
        let mut presence = presence.clone();
        let is_available = presence.attr("type").is_none();
        if let Some(user) = self.jid.bare.local_user(domain).filter(|_| is_available)
            && let Some(avatar) = state.vcards.photo(&user)
            && may_see_avatar(domain, &state, &user, to)
        {
            add_avatar(&mut presence, avatar);
        }
        presence
    }
}
