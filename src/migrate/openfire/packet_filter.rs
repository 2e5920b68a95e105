//! Converts the rules of the Packet Filter plugin to communication rules.
//!
//! Hearth's rules have no packet type, so some match more than they did. Wherever that, or a rule that is left out, could
//! allow what Openfire denied, the report asks for a decision.

use std::collections::{BTreeSet, HashSet};

use hearth_base::jid::{BareJid, Domain};
use hearth_service::communication_rules::MAX_DESCRIPTION_CHARS;
use hearth_service::federation::parse_domain;
use hearth_service::import::line::{ImportedRule, ImportedRules, Line};
use hearth_state::communication_rules::{Action, MAX_RULES, Party, Rule};

use super::Openfire;
use crate::row::{Row, sanitized};

/// The group name that the plugin stores for "Any Group".
const ANY_GROUP: &str = "i7o33osvi5tecn42ndicol72dd9ca20f1o6";
/// The subdomains of the services that rules do not apply to.
const EXEMPT_SERVICES: [&str; 3] = ["pubsub", "search", "httpfileupload"];

const UNKNOWN: &str =
    "is left out: its action, or the type of its source or destination, is unknown";
const NO_ADDRESS: &str =
    "is left out: its source or destination is neither user@domain nor *@domain in lower case";
const NO_ACCOUNT: &str = "is left out: it names an account that does not exist";
const SERVICE: &str = "is left out: Hearth's rules apply neither to the server and its services, nor to what rooms send";
const NO_GROUP: &str = "has no effect, because its group does not exist: choose another with hearth rule edit, or delete the rule";
const ALL_TYPES: &str = "applied to one type of packet, but covers every kind of contact in Hearth";
const ANYONE: &str = "has anyone in place of Any Group, which Hearth lacks";
const DISABLED: &str = "is imported disabled, because it is broader in Hearth and could allow what a later rule denied: review it, and enable it with hearth rule edit";
const SUBDOMAINS: &str = "also covers the subdomains of its domain in Hearth";
const ROOMS: &str = "does not keep users out of this server's rooms, because anyone does not include them in Hearth: to do so, add a rule that denies the domain of the chat service";
const PRESENCE: &str =
    "does not hide the presence of existing contacts and shared groups in Hearth";
const DROP: &str = "dropped packets silently, but in Hearth the sender gets an error";
const LOG: &str = "logged the packets that it matched, which Hearth does not";

/// The last part of the rule's class name: `Pass`, `Reject` or `Drop`.
fn class(row: &Row) -> &str {
    row.name("rulef").rsplit('.').next().unwrap_or_default()
}

/// Whether a packet type matches all packets of another. `Message` has the subtypes `MessageChat` and `MessageGroupChat`.
fn includes(packet_type: &str, other: &str) -> bool {
    match packet_type {
        "Any" => true,
        "Message" => other.starts_with("Message"),
        _ => packet_type == other,
    }
}

impl Openfire {
    pub(super) fn convert_packet_filter(&mut self, own: &Domain) {
        let mut rows = self.take("ofpfrules");
        rows.sort_by_key(|row| (row.number("ruleorder"), row.number("id")));
        let groups: HashSet<String> = self.after_accounts.iter().filter_map(Line::group).collect();

        // Whether a rule allows too much depends on what later rules deny, so the last comes first.
        let mut rules = Vec::new();
        let mut denied_later = BTreeSet::new();
        for (index, row) in rows.iter().enumerate().rev() {
            let subject = format!("Packet Filter rule {}", index + 1);
            let is_active = !row.is_set("disabled");
            let denies = is_active && class(row) != "Pass";
            let notes = match self.communication_rule(row, own, &groups) {
                Ok(mut rule) => {
                    let notes = adapt(&mut rule, row, own, &denied_later);
                    rules.push(ImportedRule::of(&rule, own));
                    notes
                }
                Err(reason) => {
                    self.report.lose("ofpfrules", 1, &subject, reason);
                    vec![(reason, denies && reason != NO_ACCOUNT)]
                }
            };

            for (reason, needs_decision) in notes {
                match needs_decision && is_active {
                    true => self.report.require_decision(&subject, reason),
                    false => self.report.record_loss(&subject, reason),
                }
            }
            denied_later.extend(denies.then(|| row.name("type")));
        }
        rules.reverse();

        if rules.len() > MAX_RULES {
            let reason = format!(
                "none is imported, so all contact is allowed: Hearth takes up to {MAX_RULES}, so use groups to shorten the list"
            );
            self.report.lose_unnamed("ofpfrules", rules.len(), &reason);
            self.report
                .require_decision(format!("{} Packet Filter rules", rules.len()), reason);
        } else if !rules.is_empty() {
            self.report.imported("ofpfrules", rules.len());
            self.after_accounts
                .push(Line::CommunicationRules(ImportedRules { rules }));
        }
    }

    /// The error says why the row is left out.
    fn communication_rule(
        &self,
        row: &Row,
        own: &Domain,
        groups: &HashSet<String>,
    ) -> Result<Rule, &'static str> {
        let party = |kind: &str, name: &str, is_sender: bool| match row.name(kind) {
            "Any" => Ok(Party::Anyone),
            "Group" if name == ANY_GROUP => Ok(Party::Anyone),
            "Group" if self.has_external_groups() || groups.contains(name) => {
                Ok(Party::Group(name.into()))
            }
            "Group" => Ok(Party::MissingGroup(name.into())),
            "Component" => {
                self.address_party(&format!("*@{}", name.to_lowercase()), own, is_sender)
            }
            "User" | "Other" => self.address_party(name, own, is_sender),
            _ => Err(UNKNOWN),
        };
        Ok(Rule {
            action: match class(row) {
                "Pass" => Action::Allow,
                "Reject" | "Drop" => Action::Deny,
                _ => return Err(UNKNOWN),
            },
            from: party("sourcetype", row.name("fromjid"), true)?,
            to: party("desttype", row.name("tojid"), false)?,
            is_enabled: !row.is_set("disabled"),
            description: sanitized(row.name("description"), MAX_DESCRIPTION_CHARS),
        })
    }

    /// The plugin compares addresses as text, so one that is not normalized never matched.
    fn address_party(
        &self,
        text: &str,
        own: &Domain,
        is_sender: bool,
    ) -> Result<Party, &'static str> {
        let jid = BareJid::parse(text).ok().filter(|jid| jid.as_str() == text);
        let jid = jid.ok_or(NO_ADDRESS)?;
        let domain = parse_domain(jid.domain()).map_err(|_| NO_ADDRESS)?;

        let is_exempt = |label: &&str| domain.as_str() == format!("{label}.{own}");
        if text == own.as_str()
            || EXEMPT_SERVICES.iter().any(is_exempt)
            || (is_sender && self.is_chat_service(&domain, own))
        {
            return Err(SERVICE);
        }

        match text.split_once('@') {
            None => Err(NO_ADDRESS),
            Some(("*", _)) => Ok(Party::Domain(domain)),
            _ if jid
                .local_user(own)
                .is_some_and(|name| !self.is_known(&name)) =>
            {
                Err(NO_ACCOUNT)
            }
            _ => Ok(Party::User(jid)),
        }
    }
}

/// Disables a rule that would allow too much, given the packet types that later rules deny. Returns how the rule differs
/// from its row, and for each difference whether it needs a decision.
fn adapt(
    rule: &mut Rule,
    row: &Row,
    own: &Domain,
    denied_later: &BTreeSet<&str>,
) -> Vec<(&'static str, bool)> {
    let packet_type = row.name("type");
    let denies = rule.action == Action::Deny;
    let has_any_group = [row.name("fromjid"), row.name("tojid")].contains(&ANY_GROUP);
    let allows_more = rule.is_enabled
        && !denies
        && denied_later
            .iter()
            .any(|other| has_any_group || !includes(packet_type, other));
    rule.is_enabled &= !allows_more;

    let is_ours = |domain: &Domain| domain == own || domain.ends_with(&format!(".{own}"));
    let parties = rule.parties();
    let has_remote_domain = parties
        .iter()
        .any(|party| matches!(party, Party::Domain(domain) if !is_ours(domain)));
    let has_missing_group = parties
        .iter()
        .any(|party| matches!(party, Party::MissingGroup(_)));
    let has_any = [row.name("sourcetype"), row.name("desttype")].contains(&"Any");
    let notes = [
        allows_more.then_some((DISABLED, true)),
        (packet_type != "Any").then_some((ALL_TYPES, denies && packet_type != "Message")),
        has_any_group.then_some((ANYONE, denies)),
        has_remote_domain.then_some((SUBDOMAINS, !denies && !denied_later.is_empty())),
        (denies && has_any).then_some((ROOMS, true)),
        (denies && includes(packet_type, "Presence"))
            .then_some((PRESENCE, packet_type == "Presence")),
        has_missing_group.then_some((NO_GROUP, false)),
        (class(row) == "Drop").then_some((DROP, false)),
        row.is_set("log").then_some((LOG, false)),
    ];
    notes.into_iter().flatten().collect()
}
