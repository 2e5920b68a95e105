//! How the domain of a peer is written on the wire.
//!
//! Hearth stores an internationalised domain with A-labels (`xn--`), but a JID has U-labels (RFC 7622 §3.2.1),
//! and servers compare the two as text. A server can be configured with either.

use std::borrow::Cow;

use hearth_base::jid::Domain;
use hearth_xml::StanzaText;

#[derive(Clone, Debug)]
pub(super) struct Spelling {
    stored: Domain,
    written: String,
}

impl Spelling {
    /// The spellings to try, in order.
    pub(super) fn all(domain: &Domain) -> Vec<Self> {
        let mut all = vec![domain.to_unicode(), domain.to_string()];
        all.dedup();
        all.into_iter()
            .map(|written| Self {
                stored: domain.clone(),
                written,
            })
            .collect()
    }

    pub(super) fn as_str(&self) -> &str {
        &self.written
    }

    pub(super) fn jid<'j>(&self, jid: &'j str) -> Cow<'j, str> {
        let (bare, resource) = jid.split_at(jid.find('/').unwrap_or(jid.len()));
        match bare
            .strip_suffix(self.stored.as_str())
            .filter(|_| self.written != self.stored.as_str())
        {
            Some(user) => [user, &self.written, resource].concat().into(),
            None => jid.into(),
        }
    }

    /// The stanza with its `to` in this spelling.
    pub(super) fn stanza<'s>(&self, stanza: &'s StanzaText) -> Cow<'s, StanzaText> {
        let respelled = || {
            let text = Some(stanza.as_str()).filter(|_| self.written != self.stored.as_str())?;
            let start = text[..text.find('>')?].find(" to='")? + " to='".len();
            let end = start + text[start..].find('\'')?;
            Some([&text[..start], &self.jid(&text[start..end]), &text[end..]].concat())
        };
        respelled().map_or(Cow::Borrowed(stanza), |text| {
            Cow::Owned(StanzaText::from_serialized(text))
        })
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn only_the_domain_of_the_recipient_is_respelled() {
        assert_eq!(
            Spelling::all(&Domain::parse("example.org").unwrap()).len(),
            1
        );
        let all = Spelling::all(&Domain::parse("müller.example").unwrap());
        assert_eq!(
            Vec::from_iter(all.iter().map(Spelling::as_str)),
            ["müller.example", "xn--mller-kva.example"]
        );
        let message = |domain| {
            format!(
                "<message to='a@{domain}/xn--mller-kva.example'><a to='xn--mller-kva.example'/></message>"
            )
        };
        let stanza = StanzaText::from_serialized(message("xn--mller-kva.example"));
        assert_eq!(all[0].stanza(&stanza).as_str(), message("müller.example"));
    }
}
