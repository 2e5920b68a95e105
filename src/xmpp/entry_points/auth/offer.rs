//! The SASL mechanisms and SASL2 features that are offered to a client.

use hearth_base::secrets::ScramHash;
use hearth_xml::Element;
use hearth_xml::ns;

use super::{Mechanism, scram_upgrade};
use crate::foundations::connection::channel_binding::ChannelBinding;

/// The mechanism of guests (RFC 4505). It is not offered with SASL2, whose inline features need an
/// account.
pub(super) const ANONYMOUS: &str = "ANONYMOUS";

#[derive(Clone, Debug)]
pub(crate) struct SaslOffer {
    mechanisms: Vec<Mechanism>,
    pub(super) bindings: Vec<ChannelBinding>,
    /// Whether the connection is encrypted.
    is_secure: bool,
    /// Whether SASL2 (XEP-0388) is offered.
    pub(super) has_sasl2: bool,
    /// Whether FAST token authentication is offered.
    pub(super) has_tokens: bool,
    /// Whether the account only has weak SCRAM credentials, so that a hash upgrade is offered.
    pub(super) offers_upgrade: bool,
    /// Whether [`ANONYMOUS`] is offered.
    pub(super) has_guests: bool,
}

impl SaslOffer {
    /// The offer for an account that has SCRAM credentials for these hashes. `bindings` are the
    /// connection's channel bindings. PLAIN is only offered on encrypted connections.
    pub(crate) fn new(
        hashes: &[ScramHash],
        bindings: Vec<ChannelBinding>,
        is_secure: bool,
    ) -> Self {
        let is_offered = |mechanism: &Mechanism| match mechanism.scram() {
            Some((hash, binds)) => hashes.contains(&hash) && !(binds && bindings.is_empty()),
            None => is_secure,
        };
        let all = Mechanism::ALL.iter().copied();
        Self {
            mechanisms: all.filter(is_offered).collect(),
            bindings,
            is_secure,
            has_sasl2: false,
            has_tokens: false,
            offers_upgrade: false,
            has_guests: false,
        }
    }

    /// Offers PLAIN even if the connection is not encrypted.
    pub(super) fn allow_plain(&mut self) {
        if !self.is_secure {
            self.mechanisms.push(Mechanism::Plain);
        }
    }

    /// Adds SASL2, if the connection is encrypted. `names_account` is whether the client has named
    /// its account, and `has_tokens` whether FAST tokens are enabled.
    #[must_use]
    pub(crate) fn with_sasl2(self, names_account: bool, has_tokens: bool) -> Self {
        let hashes = self.mechanisms.iter().filter_map(|one| one.scram());
        let strongest = hashes.map(|(hash, _)| hash).max();
        Self {
            offers_upgrade: names_account && strongest == Some(ScramHash::Sha1),
            has_sasl2: self.is_secure,
            has_tokens: has_tokens && self.is_secure,
            ..self
        }
    }

    /// The SASL2 stream feature: the same mechanisms, and the inline features. `bind_features` can
    /// be enabled inline with Bind 2.
    pub(crate) fn feature(&self, bind_features: &[&'static str]) -> Option<Element> {
        let mechanism =
            |namespace| move |name| Element::new("mechanism", namespace).with_text(name);

        let bind_features = bind_features
            .iter()
            .map(|&name| Element::new("feature", ns::BIND2).with_attr("var", name));
        let bind_features = Element::new("inline", ns::BIND2).with_children(bind_features);
        let bind = Element::new("bind", ns::BIND2).with_child(bind_features);

        let tokens = self.token_mechanisms().map(mechanism(ns::FAST));
        let fast = Element::new("fast", ns::FAST).with_children(tokens);
        let inline = Element::new("inline", ns::SASL2)
            .with_children([Element::new("sm", ns::SM), bind])
            .with_children(self.has_tokens.then_some(fast));

        let upgrade = Element::new("upgrade", ns::UPGRADE).with_text(scram_upgrade::TASK);
        let authentication = Element::new("authentication", ns::SASL2)
            .with_children(self.mechanisms().map(mechanism(ns::SASL2)))
            .with_child(inline)
            .with_children(self.offers_upgrade.then_some(upgrade));
        self.has_sasl2.then_some(authentication)
    }

    /// The names of the mechanisms, strongest first.
    pub(crate) fn mechanisms(&self) -> impl Iterator<Item = &'static str> {
        self.mechanisms.iter().map(|one| one.name())
    }

    /// The channel binding types to announce. None without a `-PLUS` mechanism, since XEP-0440 has
    /// clients abort on that combination.
    pub(crate) fn bindings(&self) -> impl Iterator<Item = &'static str> {
        let mut scram = self.mechanisms.iter().filter_map(|one| one.scram());
        let has_plus = scram.any(|(_, binds)| binds);
        let bindings = self.bindings.iter().filter(move |_| has_plus);
        bindings.map(|one| one.kind.name())
    }

    pub(super) fn mechanism(&self, name: &str) -> Option<Mechanism> {
        let mut mechanisms = self.mechanisms.iter().copied();
        mechanisms.find(|one| one.name() == name)
    }
}
