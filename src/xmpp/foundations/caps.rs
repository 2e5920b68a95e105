//! Entity capabilities (XEP-0115): the hash that lets both sides cache a `disco#info` result.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hearth_xml::{Element, ns};
use sha1::{Digest, Sha1};

/// The verification string (`ver`) of a `disco#info` result.
pub(crate) fn version(info: &Element) -> String {
    STANDARD.encode(Sha1::digest(hash_input(info)))
}

/// The input of the hash (§5.1): every identity, feature, field and value, each followed by `<`.
pub(crate) fn hash_input(info: &Element) -> String {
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

#[cfg(test)]
mod tests {
    use hearth_xml::forms::result_form;

    use super::*;
    use crate::foundations::disco_info::{identity, info};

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
