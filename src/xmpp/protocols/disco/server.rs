//! The server's own features, and the entity capabilities (XEP-0115) that announce them.

use std::sync::OnceLock;

use hearth_service::Service;
use hearth_service::pubsub::access::is_pep_enabled;
use hearth_service::stun_turn::relays;
use hearth_state::State;
use hearth_xml::{Element, ns};

use super::contact_addresses;
use crate::foundations::caps::version;
use crate::foundations::disco_info::{identity, info};
use crate::protocols::server_info::SOFTWARE_NAME;
use crate::protocols::{pubsub, register};

/// The features that are always advertised.
const SERVER_FEATURES: &[&str] = &[
    ns::DISCO_INFO,
    ns::DISCO_ITEMS,
    ns::PING,
    ns::VERSION,
    ns::TIME,
    ns::LAST_ACTIVITY,
    ns::VCARD,
    ns::PRIVATE,
    ns::COMMANDS,
    ns::BLOCKING,
    ns::PRIVACY,
    ns::CARBONS,
    ns::CAPS,
    ns::OFFLINE,
    ns::RETRACT,
    ns::RETRACT_0,
];

/// The caps `node`, which identifies the software.
pub(crate) const CAPS_NODE: &str = "urn:hearth:server";

/// Which optional features are enabled. They depend on properties.
fn options(state: &State) -> [bool; 3] {
    [
        register::is_enabled(state),
        !relays(state).is_empty(),
        is_pep_enabled(state),
    ]
}

/// The server's current `disco#info` result.
pub(crate) fn server_info(state: &State) -> Element {
    info_with(options(state)).with_children(contact_addresses::form(state))
}

fn info_with([has_registration, has_relays, has_pep]: [bool; 3]) -> Element {
    let mut identities = vec![identity("server", "im").with_attr("name", SOFTWARE_NAME)];
    let mut features = SERVER_FEATURES.to_vec();
    if has_registration {
        features.push(ns::REGISTER);
    }
    if has_relays {
        features.push(ns::EXTDISCO);
    }
    if has_pep {
        // Older clients look for PEP on the server instead of on their account.
        identities.push(identity("pubsub", "pep"));
        features.push(ns::PUBSUB);
        features.extend(pubsub::FEATURES);
    }
    info(identities, &features)
}

/// The `<c/>` element of the stream features.
pub(crate) fn server_caps(service: &Service) -> Element {
    // Cached per combination of options, because every login needs one.
    static VERSIONS: [OnceLock<String>; 8] = [const { OnceLock::new() }; 8];
    let state = service.local();
    let options = options(&state);
    let [a, b, c] = options.map(usize::from);
    let version = match contact_addresses::form(&state) {
        Some(form) => version(&info_with(options).with_child(form)),
        None => VERSIONS[4 * a + 2 * b + c]
            .get_or_init(|| version(&info_with(options)))
            .clone(),
    };
    Element::new("c", ns::CAPS)
        .with_attr("hash", "sha-1")
        .with_attr("node", CAPS_NODE)
        .with_attr("ver", version)
}
