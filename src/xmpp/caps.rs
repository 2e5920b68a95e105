//! The server's service discovery features, and entity capabilities hashes (XEP-0115) that let both
//! sides cache them.

use std::sync::OnceLock;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hearth_service::Service;
use hearth_service::privacy::has_privacy_lists;
use hearth_service::pubsub::access::is_pep_enabled;
use hearth_service::stun_turn::relays;
use hearth_state::State;
use hearth_xml::Element;
use hearth_xml::ns;
use sha1::{Digest, Sha1};

use super::disco::contact_addresses;
use super::pubsub;
use super::register;

/// The software name.
pub const NAME: &str = "Hearth";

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
    ns::CARBONS,
    ns::CAPS,
    ns::OFFLINE,
    ns::RETRACT,
    ns::RETRACT_0,
];

/// The caps `node`, which identifies the software.
pub const NODE: &str = "urn:hearth:server";

/// Which optional features are enabled. They depend on properties or on the store format.
fn options(state: &State) -> [bool; 4] {
    [
        register::is_enabled(state),
        !relays(state).is_empty(),
        is_pep_enabled(state),
        has_privacy_lists(state),
    ]
}

/// The server's current `disco#info` result.
pub fn server_info(state: &State) -> Element {
    info_with(options(state)).with_children(contact_addresses::form(state))
}

fn info_with([has_registration, has_relays, has_pep, has_privacy]: [bool; 4]) -> Element {
    let mut identities = vec![identity("server", "im").with_attr("name", NAME)];
    let mut features = SERVER_FEATURES.to_vec();
    if has_registration {
        features.push(ns::REGISTER);
    }
    if has_relays {
        features.push(ns::EXTDISCO);
    }
    if has_privacy {
        features.push(ns::PRIVACY);
    }
    if has_pep {
        // Older clients look for PEP on the server instead of on their account.
        identities.push(identity("pubsub", "pep"));
        features.push(ns::PUBSUB);
        features.extend(pubsub::FEATURES);
    }
    info(identities, &features)
}

pub fn of_server(service: &Service) -> Element {
    // Cached per combination of options, because every login needs one.
    static VERSIONS: [OnceLock<String>; 16] = [const { OnceLock::new() }; 16];
    let state = service.local();
    let options = options(&state);
    let [a, b, c, d] = options.map(usize::from);
    let version = match contact_addresses::form(&state) {
        Some(form) => version(&info_with(options).with_child(form)),
        None => VERSIONS[8 * a + 4 * b + 2 * c + d]
            .get_or_init(|| version(&info_with(options)))
            .clone(),
    };
    Element::new("c", ns::CAPS)
        .with_attr("hash", "sha-1")
        .with_attr("node", NODE)
        .with_attr("ver", version)
}

/// The verification string (`ver`) of a `disco#info` result.
pub fn version(info: &Element) -> String {
    STANDARD.encode(Sha1::digest(hash_input(info)))
}

/// The input of the hash (§5.1): every identity, feature, field and value, each followed by `<`.
pub fn hash_input(info: &Element) -> String {
    let attr = |one: &Element, name| one.attr(name).unwrap_or_default().to_owned();
    let named = |name| {
        let all = info.children();
        all.filter(move |one: &&Element| one.is(name, ns::DISCO_INFO))
    };
    let identity = |one: &Element| {
        let language = one.lang().unwrap_or_default().to_owned();
        [
            attr(one, "category"),
            attr(one, "type"),
            language,
            attr(one, "name"),
        ]
    };
    let mut identities: Vec<_> = named("identity").map(identity).collect();
    let mut features: Vec<_> = named("feature").map(|one| attr(one, "var")).collect();
    let mut forms: Vec<_> = info.children().filter_map(form).collect();
    identities.sort_unstable();
    features.sort_unstable();
    forms.sort_unstable();
    let identities = identities.iter().map(|parts| parts.join("/"));
    let all = identities
        .chain(features)
        .chain(forms.into_iter().flatten());
    all.flat_map(|part| [part, "<".to_owned()]).collect()
}

/// A form's `FORM_TYPE`, followed by its sorted fields and their values.
fn form(form: &Element) -> Option<Vec<String>> {
    if !form.is("x", ns::DATA) {
        return None;
    }
    let field = |field: &Element| {
        let values = field.children().filter(|one| one.name() == "value");
        let mut values: Vec<_> = values.map(|one| one.text().into_owned()).collect();
        values.sort_unstable();
        (field.attr("var").unwrap_or_default().to_owned(), values)
    };
    let mut fields: Vec<_> = form.children().map(field).collect();
    fields.sort_unstable();
    let kind = fields.iter().position(|(name, _)| name == "FORM_TYPE")?;
    let (_, kind) = fields.remove(kind);
    let fields = fields
        .into_iter()
        .flat_map(|(name, values)| [vec![name], values]);
    Some([kind].into_iter().chain(fields).flatten().collect())
}

pub fn identity(category: &str, kind: &str) -> Element {
    Element::new("identity", ns::DISCO_INFO)
        .with_attr("category", category)
        .with_attr("type", kind)
}

pub fn info(identities: impl IntoIterator<Item = Element>, features: &[&str]) -> Element {
    let feature = |name: &&str| Element::new("feature", ns::DISCO_INFO).with_attr("var", *name);
    Element::new("query", ns::DISCO_INFO)
        .with_children(identities)
        .with_children(features.iter().map(feature))
}

#[cfg(test)]
mod tests {
    use hearth_xml::forms::result_form;

    use super::*;

    /// The complex generation example of XEP-0115.
    #[test]
    fn the_hash_covers_identities_features_and_forms() {
        let named = |name, language| {
            let client = identity("client", "pc").with_attr("name", name);
            client.with_lang(language)
        };
        let features = [ns::MUC, ns::CAPS, ns::DISCO_INFO, ns::DISCO_ITEMS];
        let field = |name, values: &[&str]| {
            let values = values.iter().map(|text| (*text).to_owned());
            (name, "text-multi", values.collect())
        };
        let form = result_form(
            "urn:xmpp:dataforms:softwareinfo",
            [
                field("software_version", &["0.11"]),
                field("software", &["Psi"]),
                field("os_version", &["10.5.1"]),
                field("os", &["Mac"]),
                field("ip_version", &["ipv6", "ipv4"]),
            ],
        );
        let info = info([named("Psi 0.11", "en"), named("Ψ 0.11", "el")], &features);
        let version = version(&info.with_child(form));
        assert_eq!(version, "q07IKJEyjvHSyhy//CH0CxmKi8w=");
    }
}
