//! Which domains are allowed. A rule covers the subdomains of its domain, and the most specific one
//! applies.

use hearth_base::jid::Domain;
use serde::{Deserialize, Serialize};

use super::Federation;
use crate::{Event, Exceeded, Output, Refusal};

pub const MAX_RULES: usize = 10_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Policy {
    Allow,
    Deny,
    /// Only IQ requests go out, and only their responses come in.
    Push,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    pub policy: Policy,
    /// Whether the peer is accepted without a valid certificate, on the evidence of DNS (XEP-0220).
    pub dialback: bool,
}

impl Federation {
    /// All rules, sorted by domain.
    pub fn rules(&self) -> impl Iterator<Item = (&Domain, &Rule)> {
        self.rules.iter()
    }

    /// The rule that was set for exactly this domain.
    pub fn rule(&self, domain: &str) -> Option<&Rule> {
        self.rules.get(domain)
    }

    /// The rule that applies to a domain.
    pub fn rule_for(&self, domain: &str) -> Option<&Rule> {
        let mut names = std::iter::successors(Some(domain), |name| Some(name.split_once('.')?.1));
        names.find_map(|name| self.rule(name))
    }

    pub(super) fn set_rule(&mut self, domain: Domain, rule: Rule) -> Result<Output, Refusal> {
        if self.rules.len() >= MAX_RULES && self.rule(&domain).is_none() {
            return Err(Refusal::TooMany(Exceeded::FederationRules));
        }
        self.rules.insert(domain, rule);
        Ok(Output::with_event(Event::FederationChanged))
    }

    pub(super) fn delete_rule(&mut self, domain: &Domain) -> Result<Output, Refusal> {
        match self.rules.remove(domain) {
            Some(_) => Ok(Output::with_event(Event::FederationChanged)),
            None => Err(Refusal::FederationRuleNotFound(domain.to_string())),
        }
    }
}
