//! JSON bodies of `/hearth/v1/communication-rules`.

use std::num::NonZeroUsize;

use hearth_service::communication_rules::Blocking;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Whether the senders may contact the recipients.
#[derive(Clone, Copy, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(inline)]
pub(crate) enum RuleAction {
    Allow,
    Deny,
}

/// The communication rules, in the order in which they are tried.
#[derive(Serialize, JsonSchema)]
pub(crate) struct CommunicationRules {
    pub rules: Vec<CommunicationRule>,
}

/// A rule that allows or denies contact in one direction.
#[derive(Serialize, JsonSchema)]
pub(crate) struct CommunicationRule {
    /// It stays the same when the rule is changed or moved.
    pub id: u64,
    /// Its position in the list, from 1.
    pub position: usize,
    pub action: RuleAction,
    /// The senders, such as `group:Pupils`.
    pub from: String,
    /// The recipients.
    pub to: String,
    /// A disabled rule is skipped.
    pub enabled: bool,
    /// A note for administrators.
    pub description: String,
}

/// A communication rule to create.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct CommunicationRuleRequest {
    /// Accepted only when all rules are replaced, so that a list can be sent back. It has no effect.
    pub id: Option<u64>,
    /// Where to insert a single rule, from 1. The default is the end.
    pub position: Option<NonZeroUsize>,
    pub action: RuleAction,
    /// The senders, such as `group:Pupils`.
    pub from: String,
    /// The recipients.
    pub to: String,
    /// The default is true.
    pub enabled: Option<bool>,
    /// A note for administrators, of up to 255 characters.
    pub description: Option<String>,
}

/// The new list of communication rules.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct CommunicationRulesRequest {
    pub rules: Vec<CommunicationRuleRequest>,
}

/// Changes to a communication rule. What is omitted stays as it is.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct CommunicationRuleChanges {
    /// Its new position, from 1.
    pub position: Option<NonZeroUsize>,
    pub action: Option<RuleAction>,
    /// The senders, such as `group:Pupils`.
    pub from: Option<String>,
    /// The recipients.
    pub to: Option<String>,
    /// A disabled rule is skipped.
    pub enabled: Option<bool>,
    /// A note for administrators, of up to 255 characters.
    pub description: Option<String>,
}

/// A communication rule that has been added.
#[derive(Serialize, JsonSchema)]
pub(crate) struct CreatedCommunicationRule {
    pub id: u64,
}

/// Whether one address may contact another.
#[derive(Serialize, JsonSchema)]
pub(crate) struct CommunicationCheck {
    /// The JID of the sender.
    pub from: String,
    /// The JID of the recipient.
    pub to: String,
    /// What the rules and the federation settings say, without the blocklists.
    pub allowed: bool,
    /// The `id` of the rule that decides; null if none does.
    pub rule: Option<u64>,
    pub blocking: Blocking,
    /// An explanation for an administrator.
    pub reason: String,
}
