//! Templates with LDAP attribute names in braces, such as `{givenName} {sn}`.
//!
//! `(|({displayName})({cn}))` yields the first non-empty alternative. Openfire's properties for
//! full names and vCards use this syntax.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hearth_base::xml::{EscapeContext, escaped, is_allowed};
use hearth_ldap::Entry;

use crate::common::properties::ldap;

/// The maximum photo size in bytes. Every node stores the photos of all users.
const PHOTO_BYTES_MAX: usize = 140_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Template {
    parts: Vec<Part>,
    is_xml: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Part {
    Text(String),
    Attribute(String),
    FirstOf(Vec<Vec<Part>>),
}

fn parse(mut text: &str) -> Vec<Part> {
    let mut parts = Vec::new();
    while !text.is_empty() {
        let choice = text
            .strip_prefix("(|(")
            .and_then(|rest| rest.split_once("))"));
        if let Some((choices, rest)) = choice {
            parts.push(Part::FirstOf(choices.split(")(").map(parse).collect()));
            text = rest;
            continue;
        }
        let attribute = text.strip_prefix('{').and_then(|rest| rest.split_once('}'));
        if let Some((name, rest)) = attribute {
            parts.push(Part::Attribute(name.trim().to_owned()));
            text = rest;
            continue;
        }
        // The first character is known to be literal text.
        let next = text.char_indices().skip(1);
        let next = next.map(|(at, _)| at).find(|at| {
            let rest = text.get(*at..).unwrap_or_default();
            rest.starts_with('{') || rest.starts_with("(|(")
        });
        let (plain, rest) = text.split_at(next.unwrap_or(text.len()));
        parts.push(Part::Text(plain.to_owned()));
        text = rest;
    }
    parts
}

impl Template {
    /// Parses a single attribute name, or a template with placeholders.
    pub(crate) fn from_field(text: &str) -> Self {
        let parts = match text.contains('{') {
            true => parse(text),
            false => vec![Part::Attribute(text.to_owned())],
        };
        let is_xml = false;
        Self { parts, is_xml }
    }

    /// # Errors
    /// The text is not a vCard. The error describes what was expected.
    pub(crate) fn from_vcard(text: &str) -> Result<Self, &'static str> {
        ldap::vcard(text)?;
        let (parts, is_xml) = (parse(text), true);
        Ok(Self { parts, is_xml })
    }

    /// The attributes that the template refers to.
    pub(crate) fn attributes(&self) -> Vec<String> {
        fn collect(parts: &[Part], names: &mut Vec<String>) {
            for part in parts {
                match part {
                    Part::Text(_) => {}
                    Part::Attribute(name) => names.push(name.clone()),
                    Part::FirstOf(choices) => {
                        choices.iter().for_each(|choice| collect(choice, names));
                    }
                }
            }
        }
        let mut names = Vec::new();
        collect(&self.parts, &mut names);
        names
    }

    /// Renders the template for an entry.
    pub(crate) fn render(&self, entry: &Entry) -> String {
        self.render_parts(&self.parts, entry)
    }

    fn render_parts(&self, parts: &[Part], entry: &Entry) -> String {
        let part = |part: &Part| match part {
            Part::Text(text) => text.clone(),
            Part::Attribute(name) => {
                let value = entry.values(name).first();
                value
                    .map(|value| self.format_value(value))
                    .unwrap_or_default()
            }
            Part::FirstOf(choices) => {
                let mut choices = choices
                    .iter()
                    .map(|choice| self.render_parts(choice, entry));
                choices.find(|text| !text.is_empty()).unwrap_or_default()
            }
        };
        parts.iter().map(part).collect()
    }

    /// Formats an attribute value. Binary values, such as photos, are encoded in Base64.
    fn format_value(&self, value: &[u8]) -> String {
        let text = std::str::from_utf8(value).ok();
        let text = text.filter(|text| text.chars().all(is_allowed));
        let text = match text {
            Some(text) => Cow::Borrowed(text),
            None if value.len() > PHOTO_BYTES_MAX => Cow::Borrowed(""),
            None => Cow::Owned(STANDARD.encode(value)),
        };
        match self.is_xml {
            true => escaped(&text, EscapeContext::Text),
            false => text.into_owned(),
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn entry(attributes: &[(&str, &[u8])]) -> Entry {
        let attribute = |(name, value): &(&str, &[u8])| (name.to_string(), vec![value.to_vec()]);
        Entry {
            dn: String::new(),
            attributes: attributes.iter().map(attribute).collect(),
        }
    }

    #[test]
    fn names_are_rendered_from_attributes() {
        let ann = entry(&[("givenname", b"Ann"), ("sn", "O'Müller, jr.".as_bytes())]);
        for (template, name) in [
            ("sn", "O'Müller, jr."),
            ("{givenName} {sn}", "Ann O'Müller, jr."),
            ("(|({displayName})({sn}))", "O'Müller, jr."),
            ("cn", ""),
            ("{", "{"),
        ] {
            assert_eq!(
                Template::from_field(template).render(&ann),
                name,
                "{template}"
            );
        }
    }

    #[test]
    fn values_in_a_vcard_are_escaped() {
        let text = "<vCard xmlns='vcard-temp'><FN>{cn}</FN><N>(|({x})({sn}))</N><PHOTO><BINVAL>{jpegPhoto}</BINVAL></PHOTO></vCard>";
        let template = Template::from_vcard(text).unwrap();
        assert_eq!(template.attributes(), ["cn", "x", "sn", "jpegPhoto"]);
        let odd = entry(&[
            ("cn", b"</FN><&{sn}"),
            ("sn", b"))"),
            ("jpegphoto", b"\xff\xd8"),
        ]);
        let vcard = template.render(&odd);
        assert_eq!(
            vcard,
            "<vCard xmlns='vcard-temp'><FN>&lt;/FN&gt;&lt;&amp;{sn}</FN><N>))</N><PHOTO><BINVAL>/9g=</BINVAL></PHOTO></vCard>"
        );
        assert!(Template::from_vcard("<vCard><FN></vCard>").is_err());
        assert!(Template::from_vcard("cn").is_err());
    }
}
