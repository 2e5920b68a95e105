//! Names the client software of a session, from what the client has said about itself.

use hearth_state::State;
use hearth_state::sessions::Session;
use hearth_xml::ns;
use hearth_xml::spans::ElementSpan;

/// A longer name ends with an ellipsis.
const MAX_CHARS: usize = 80;
/// Spark has no node of its own. It sends that of its library, and its default resource is its name.
const SMACK: &str = "igniterealtime.org/projects/smack";
/// Entity capabilities nodes, without the scheme and `www.`.
const KNOWN_NODES: &[(&str, &str)] = &[
    (SMACK, "Spark or another Smack client"),
    ("cheogram.com", "Cheogram"),
    ("conversations.im", "Conversations"),
    ("conversejs.org", "Converse"),
    ("dino.im", "Dino"),
    ("gajim.org", "Gajim"),
    ("jitsi.org", "Jitsi"),
    ("miranda-ng.org", "Miranda NG"),
    ("monal-im.org", "Monal"),
    ("monal.im", "Monal"),
    ("pidgin.im", "Pidgin"),
    ("profanity-im.github.io", "Profanity"),
    ("psi-im.org", "Psi"),
    ("psi-plus.com", "Psi+"),
    ("slixmpp.com", "Slixmpp"),
    ("swift.im", "Swift"),
];

/// The software that the client named at its login (XEP-0388), or else the one that the entity capabilities in its
/// presence stand for (XEP-0115). A client can claim any name.
pub fn client_software(state: &State, session: &Session) -> Option<String> {
    let mut devices = state.devices.of(session.username()).iter();
    let device = devices.find(|device| device.session == session.serial);
    let named = device.and_then(|device| device.software.as_deref());
    named.and_then(shortened).or_else(|| {
        let children = ElementSpan::parse_fragment(session.presence.children.as_deref()?)?;
        let caps = children
            .iter()
            .find(|child| child.name == "c" && child.namespace == ns::CAPS)?;
        let resource = session.jid.resource.as_deref().unwrap_or_default();
        shortened(name_of_node(caps.attribute("node")?, resource))
    })
}

fn name_of_node<'n>(node: &'n str, resource: &str) -> &'n str {
    let address = node.split_once("://").map_or(node, |(_, rest)| rest);
    let address = address.trim_start_matches("www.").trim_end_matches('/');
    let known = KNOWN_NODES.iter().find(|(prefix, _)| {
        let rest = address.strip_prefix(*prefix);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['/', '#']))
    });
    match known.copied() {
        Some((SMACK, _)) if resource.to_ascii_lowercase().starts_with("spark") => "Spark",
        Some((_, name)) => name,
        None => address,
    }
}

fn shortened(name: &str) -> Option<String> {
    let name = name.trim();
    match name.char_indices().nth(MAX_CHARS) {
        Some((end, _)) => Some(format!("{}…", &name[..end])),
        None => (!name.is_empty()).then(|| name.to_owned()),
    }
}
