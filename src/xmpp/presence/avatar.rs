//! The avatar hash in presence (XEP-0153). The server adds it (XEP-0398 §4), so that clients need
//! not download their own avatar to compute it.

use hearth_base::jid::{BareJid, Localpart};
use hearth_service::pubsub::may_see_avatar;
use hearth_state::State;
use hearth_xml::Element;
use hearth_xml::ns;

use super::write;
use crate::server::Server;
use crate::session::Session;

/// Adds the avatar hash, unless the client opts out with an empty `<photo/>`.
pub fn add_avatar(presence: &mut Element, hash: &str) {
    let x = presence.child("x", ns::VCARD_UPDATE);
    let photo = x.and_then(|x| x.child("photo", ns::VCARD_UPDATE));
    if photo.is_some_and(|photo| photo.text().trim().is_empty()) {
        return;
    }
    presence.retain_children(|child| !child.is("x", ns::VCARD_UPDATE));
    let photo = Element::new("photo", ns::VCARD_UPDATE).with_text(hash);
    presence.push(Element::new("x", ns::VCARD_UPDATE).with_child(photo));
}

impl Session {
    /// Directed or MUC presence, with the avatar hash if the recipient may see the avatar.
    pub fn with_avatar(&self, presence: &Element, to: &BareJid) -> Element {
        let (state, domain) = (self.service().local(), self.service().domain());
        let mut presence = presence.clone();
        let is_available = presence.attr("type").is_none();
        if let Some(avatar) = state.vcards.photo(&self.user).filter(|_| is_available)
            && may_see_avatar(domain, &state, &self.user, to)
        {
            add_avatar(&mut presence, avatar);
        }
        presence
    }
}

impl Server {
    /// Rebroadcasts the presence of a user's sessions with the new avatar hash.
    pub fn broadcast_avatar_change(&self, state: &State, user: &Localpart) {
        let sessions = state.sessions.of(user);
        for session in sessions.filter(|session| session.presence.available) {
            let mut presence = write(state, session);
            if state.vcards.photo(user).is_none() {
                add_avatar(&mut presence, "");
            }
            self.broadcast_presence(state, session, presence);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hash_is_added_unless_the_client_opts_out() {
        let update = |photo: Option<&str>| {
            let photo = photo.map(|hash| Element::new("photo", ns::VCARD_UPDATE).with_text(hash));
            Element::new("x", ns::VCARD_UPDATE).with_children(photo)
        };
        for (before, after) in [
            (None, "abc"),
            (Some(update(None)), "abc"),
            (Some(update(Some("old"))), "abc"),
            (Some(update(Some(""))), ""),
        ] {
            let mut presence = Element::new("presence", ns::CLIENT).with_children(before);
            add_avatar(&mut presence, "abc");
            let expected = Element::new("presence", ns::CLIENT).with_child(update(Some(after)));
            assert_eq!(presence.to_string(), expected.to_string());
        }
    }
}
