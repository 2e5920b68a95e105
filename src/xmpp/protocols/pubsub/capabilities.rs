//! PEP interest from entity capabilities (XEP-0115): a client advertises `name+notify` for each
//! node that it wants notifications from.

use std::collections::BTreeSet;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hearth_service::rosters::visibility::watched;
use hearth_xml::Element;
use hearth_xml::ns;
use sha1::{Digest, Sha1};
use sha2::Sha256;

use super::interest::NodeNames;
use super::interests::{CapsLookup, GainedInterest};
use super::notifications::{due, own_catch_up_notifications};
use crate::foundations::caps::hash_input;
use crate::foundations::session::Session;

/// The id prefix of a capabilities query. The rest of the id is the hash algorithm and the
/// verification string.
const CAPS_QUERY_PREFIX: &str = "caps-";
/// The maximum number of node names per client.
const NAMES_MAX: usize = 100;
/// The maximum length of such a name, in bytes.
const NAME_MAX: usize = 255;

impl Session {
    /// Handles the capabilities in the client's presence, and queries the client if they are
    /// unknown.
    pub(crate) fn handle_caps(&self, presence: &Element) {
        let Some((caps_key, query)) = advertised(presence) else {
            return;
        };
        let (own, stream) = (&self.jid.bare, self.client.stream);
        let known = self
            .server
            .pubsub
            .interests
            .lock()
            .advertise_caps(own, stream, &caps_key);
        match known {
            CapsLookup::Unchanged => {}
            CapsLookup::New(gained) => self.catch_up(gained),
            CapsLookup::Unknown => {
                let query = Element::new("iq", ns::CLIENT)
                    .with_attr("type", "get")
                    .with_attr("id", format!("{CAPS_QUERY_PREFIX}{caps_key}"))
                    .with_attr("from", self.service().domain().as_str())
                    .with_child(query);
                self.client.outbox.push(query.into());
            }
        }
    }

    /// Handles the result of a capabilities query.
    pub(crate) fn handle_caps_result(&self, iq: &Element) {
        let id = iq
            .attr("id")
            .and_then(|id| id.strip_prefix(CAPS_QUERY_PREFIX));
        let (Some(caps_key), Some(info)) = (id, iq.child("query", ns::DISCO_INFO)) else {
            return;
        };
        let text = hash_input(info);
        let resolved = (caps_key, notify_nodes(&text), is_verified(caps_key, &text));
        let (own, stream) = (&self.jid.bare, self.client.stream);
        let gained = self
            .server
            .pubsub
            .interests
            .lock()
            .resolve_caps(own, stream, resolved);
        if let Some(gained) = gained {
            self.catch_up(gained);
        }
    }

    /// Sends the items that are due for the nodes in which the client has become interested.
    fn catch_up(&self, gained: GainedInterest) {
        if gained.names.is_empty() {
            return;
        }
        let (service, own) = (self.service(), &self.jid.bare);
        let state = service.local();
        let first = own_catch_up_notifications(&state, service.domain(), &self.user, &gained);
        let others = due(
            service,
            own,
            gained,
            Box::new(watched(&state, service.domain(), own)),
        );
        let all = first.into_iter().chain(others);
        self.client.outbox.push_notifications(Box::new(all));
    }
}

/// The key of the capabilities that a presence advertises, and the query that resolves them.
pub(super) fn advertised(presence: &Element) -> Option<(Arc<str>, Element)> {
    let caps = presence.child("c", ns::CAPS)?;
    let attr = |name| caps.attr(name).unwrap_or_default();
    let node = format!("{}#{}", attr("node"), attr("ver"));
    let query = Element::new("query", ns::DISCO_INFO).with_attr("node", node);
    Some((format!("{} {}", attr("hash"), attr("ver")).into(), query))
}

/// The `+notify` node names in a hash input. Taking them from the hashed text means that a matching
/// hash always implies the same names, however the XML was structured.
pub(super) fn notify_nodes(input: &str) -> NodeNames {
    let parts = input.split('<');
    let names = parts.filter_map(|part| part.strip_suffix("+notify"));
    let names = names.filter(|name| name.len() <= NAME_MAX);
    let names: BTreeSet<&str> = names.take(NAMES_MAX).collect();
    names.into_iter().map(Arc::from).collect()
}

/// Whether the advertised verification string matches the hash input.
pub(super) fn is_verified(caps_key: &str, text: &str) -> bool {
    let (hash, version) = caps_key.split_once(' ').unwrap_or_default();
    let digest = match hash {
        "sha-1" => STANDARD.encode(Sha1::digest(text)),
        "sha-256" => STANDARD.encode(Sha256::digest(text)),
        _ => return false,
    };
    digest == version
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::foundations::caps::version;
    use crate::foundations::disco_info::{identity, info};

    #[test]
    fn capabilities_are_only_shared_if_the_hash_matches() {
        let client = || [identity("client", "phone")];
        let honest = info(client(), &[ns::CAPS, "urn:b+notify", "urn:a+notify"]);
        let caps_key = format!("sha-1 {}", version(&honest));
        let text = hash_input(&honest);
        assert!(is_verified(&caps_key, &text));
        assert_eq!(
            notify_nodes(&text)
                .iter()
                .map(|name| &**name)
                .collect::<Vec<_>>(),
            ["urn:a", "urn:b"]
        );
        // The same hash input, split into different features, yields the same names.
        let joined = info(client(), &[ns::CAPS, "urn:a+notify<urn:b+notify"]);
        assert_eq!(notify_nodes(&hash_input(&joined)), notify_nodes(&text));
        let other = info(client(), &[ns::CAPS, "urn:a+notify"]);
        assert!(!is_verified(&caps_key, &hash_input(&other)));
    }
}
