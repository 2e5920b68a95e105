//! Federation with other XMPP servers, as operators manage it.
//!
//! ```text
//! links    what the connections write to the log
//! report   the state of each link, and the result of a check
//! ```

mod links;
mod report;

use std::sync::{Arc, OnceLock};

use futures_util::future::BoxFuture;
use hearth_base::jid::Domain;
use hearth_state::federation::{Command as Change, Policy, Rule, Step};
use hearth_state::{Command, Refusal};

pub use self::report::{CheckedStep, LinkReport, link_reports};
use crate::common::backend::Request;
use crate::common::domains::{self, DomainOwner};
use crate::{AuditText, Backend, Caller, Invalid, ServiceError};

/// Connects to a domain, and reports each step up to the first that fails.
pub type Prober = Box<dyn Fn(Domain) -> BoxFuture<'static, Vec<CheckedStep>> + Send + Sync>;

/// The names of the policies in the API.
pub const POLICIES: [(&str, Policy); 3] = [
    ("allow", Policy::Allow),
    ("deny", Policy::Deny),
    ("push", Policy::Push),
];

pub fn policy_name(policy: Policy) -> &'static str {
    let found = POLICIES.iter().find(|(_, one)| *one == policy);
    found.map_or("", |(name, _)| name)
}

pub struct FederationManager {
    backend: Arc<Backend>,
    /// Present if this node is a gateway.
    prober: OnceLock<Prober>,
}

/// # Errors
/// The text is not the name of a domain.
pub fn parse_domain(text: &str) -> Result<Domain, Invalid> {
    let domain = Domain::parse(text).ok().filter(|name| !name.contains('*'));
    domain.ok_or_else(|| {
        Invalid::Request(format!(
            "{text:?} is not a domain; use a name such as example.org, which covers its subdomains"
        ))
    })
}

impl FederationManager {
    pub(crate) fn new(backend: &Arc<Backend>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            prober: OnceLock::new(),
        })
    }

    /// Creates or replaces the rule for a domain and its subdomains.
    ///
    /// # Errors
    /// The domain is invalid or one of ours, there are too many rules, or the cluster is unavailable.
    pub async fn set_rule(
        &self,
        caller: &Caller,
        domain: &str,
        rule: Rule,
    ) -> Result<(), ServiceError> {
        let domain = parse_domain(domain)?;
        // A rule for our own domain covers its subdomains that other servers have.
        let owner = domains::owner(
            &*self.backend.read_for(caller).await?,
            self.backend.domain(),
            &domain,
        );
        if !matches!(owner, DomainOwner::Remote | DomainOwner::Accounts) {
            return Err(Refusal::DomainInUse(domain.to_string()).into());
        }
        let details = [
            format!("policy = {}", policy_name(rule.policy)),
            format!("dialback = {}", rule.dialback),
        ];
        let text =
            AuditText::with_details(format!("set the federation rule for {domain}"), details);
        let command = Command::Federation(Change::SetRule((domain, rule)));
        self.backend
            .execute(Request::audited(caller, text, command))
            .await
    }

    /// # Errors
    /// The domain has no rule, or the cluster is unavailable.
    pub async fn delete_rule(&self, caller: &Caller, domain: &str) -> Result<(), ServiceError> {
        let domain = Domain::parse(domain)
            .map_err(|_| Refusal::FederationRuleNotFound(domain.to_owned()))?;
        let text = AuditText::new(format!("deleted the federation rule for {domain}"));
        let command = Command::Federation(Change::DeleteRule(domain));
        self.backend
            .execute(Request::audited(caller, text, command))
            .await
    }

    pub fn set_prober(&self, prober: Prober) {
        let _ = self.prober.set(prober); // a node has one XMPP server
    }

    /// Tries a connection from this node to a domain, and back. Takes at most half a minute.
    ///
    /// # Errors
    /// The domain is invalid, or the cluster is unavailable.
    pub async fn check(&self, domain: &str) -> Result<Vec<CheckedStep>, ServiceError> {
        let domain = parse_domain(domain)?;
        self.backend.read().await?;
        Ok(match self.prober.get() {
            Some(prober) => prober(domain).await,
            None => vec![CheckedStep::failed(
                Step::Configuration,
                format!("federation.listen is not set on {}", self.backend.host),
            )],
        })
    }
}
