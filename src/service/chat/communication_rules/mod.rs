//! Administration of the communication rules. [`crate::common::reach`] applies them.

mod check;
mod health;
mod notation;

use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain};
use hearth_state::communication_rules::{Changes, Command as RuleCommand, Party, Rule};
use hearth_state::rooms::Address;
use hearth_state::{Command, Refusal, Reply, State};

pub use self::check::{Blocking, Explanation, check_contact, explain};
pub(crate) use self::health::{deleted_rule_group, lost_group_warning, warning};
pub use self::health::{last_members, lost_group};
pub use self::notation::{action_name, describe, parse_action, parse_party, party_name};
use crate::common::backend::Request;
use crate::common::domains::{DomainOwner, owner};
use crate::common::group_names;
use crate::{AuditText, Backend, Caller, Invalid, ServiceError};

pub const MAX_DESCRIPTION_CHARS: usize = 255;

/// The first of this server's rooms among `recipients` that does not exist. A room that a rule names already is accepted,
/// so that the list stays editable after the room is destroyed.
pub(crate) fn unknown_room<'p>(
    state: &State,
    own: &Domain,
    recipients: &[&'p Party],
) -> Option<&'p BareJid> {
    let rules = state.communication_rules.list();
    recipients.iter().find_map(|&party| {
        let Party::User(jid) = party else {
            return None;
        };
        let at = Address::of(jid)?;
        let is_unknown = owner(state, own, jid.domain()) == DomainOwner::Rooms
            && state.rooms.get(&at.service, &at.room).is_none()
            && !rules.iter().any(|(_, rule)| rule.to == *party);
        is_unknown.then_some(jid)
    })
}

/// Rejects a party that no rule could be enforced for.
fn check_party(
    state: &State,
    own: &Domain,
    party: &Party,
    is_recipient: bool,
) -> Result<(), Invalid> {
    let domain = match party {
        Party::User(jid) => jid.domain(),
        Party::Domain(domain) => domain,
        _ => return Ok(()),
    };
    match owner(state, own, domain) {
        DomainOwner::Accounts | DomainOwner::Component | DomainOwner::Remote => Ok(()),
        DomainOwner::Rooms if is_recipient => Ok(()),
        DomainOwner::Rooms => Err(Invalid::Request(format!(
            "the rooms at {domain} can only be the recipient of a rule"
        ))),
        _ => Err(Invalid::Request(format!(
            "{domain} is a service of this server, to which rules do not apply"
        ))),
    }
}

/// Gives a party that is a group its [stored name](group_names).
pub(crate) fn respell_party(state: &State, party: &mut Party) -> Result<(), Invalid> {
    if let Party::Group(name) = party {
        *name = group_names::respell(state, name)?.into();
    }
    Ok(())
}

fn check_description(text: &str) -> Result<(), Invalid> {
    Invalid::check_length(text, MAX_DESCRIPTION_CHARS, "The description", "")?;
    Invalid::check_xml_chars(text, "The description")
}

/// Validates a rule, except for the existence of its accounts and groups.
pub(crate) fn check_rule(state: &State, own: &Domain, rule: &Rule) -> Result<(), Invalid> {
    check_party(state, own, &rule.from, false)?;
    check_party(state, own, &rule.to, true)?;
    check_description(&rule.description)
}

/// Changes the communication rules. Only administrators may.
pub struct CommunicationRuleManager {
    backend: Arc<Backend>,
}

impl CommunicationRuleManager {
    pub(crate) fn new(backend: &Arc<Backend>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
        })
    }

    /// Inserts a rule after `index` others, or else at the end. Returns its id.
    ///
    /// # Errors
    /// The rule is invalid, its account, group or room does not exist, there are too many rules, or the cluster is unavailable.
    pub async fn add(
        &self,
        caller: &Caller,
        mut rule: Rule,
        index: Option<usize>,
    ) -> Result<u64, ServiceError> {
        let state = self.backend.read_for(caller).await?;
        respell_party(&state, &mut rule.from)?;
        respell_party(&state, &mut rule.to)?;

        let own = self.backend.domain();
        check_rule(&state, own, &rule)?;
        let details = Vec::from_iter(
            [describe(&rule, own)]
                .into_iter()
                .chain(index.map(position)),
        );
        let text = AuditText::with_details("added a communication rule", details);
        match self
            .execute(
                caller,
                &state,
                text,
                RuleCommand::Add((Arc::new(rule), index)),
            )
            .await?
        {
            Reply::Number(id) => Ok(id),
            _ => Err(ServiceError::internal("the new rule has no id")),
        }
    }

    /// # Errors
    /// As [`Self::add`], or no rule has this id.
    pub async fn update(
        &self,
        caller: &Caller,
        id: u64,
        mut changes: Changes,
    ) -> Result<(), ServiceError> {
        let state = self.backend.read_for(caller).await?;
        for party in changes.from.iter_mut().chain(&mut changes.to) {
            respell_party(&state, party)?;
        }

        let own = self.backend.domain();
        let mut details = Vec::from_iter(
            changes
                .action
                .map(|action| format!("action = {}", action_name(action))),
        );
        for (field, party, is_recipient) in
            [("from", &changes.from, false), ("to", &changes.to, true)]
        {
            if let Some(party) = party {
                check_party(&state, own, party, is_recipient)?;
                details.push(format!("{field} = {}", party_name(party, own)));
            }
        }
        changes
            .description
            .as_deref()
            .map(check_description)
            .transpose()?;
        details.extend(
            changes
                .is_enabled
                .map(|is_enabled| format!("enabled = {is_enabled}")),
        );
        details.extend(changes.index.map(position));
        let text = AuditText::with_details(format!("changed communication rule {id}"), details);
        self.execute(
            caller,
            &state,
            text,
            RuleCommand::Update((id, Box::new(changes))),
        )
        .await
        .map(drop)
    }

    /// # Errors
    /// No rule has this id, or the cluster is unavailable.
    pub async fn delete(&self, caller: &Caller, id: u64) -> Result<(), ServiceError> {
        let text = AuditText::new(format!("deleted communication rule {id}"));
        let state = self.backend.read_for(caller).await?;
        self.execute(caller, &state, text, RuleCommand::Delete(id))
            .await
            .map(drop)
    }

    /// Replaces all rules at once.
    ///
    /// # Errors
    /// As [`Self::add`].
    pub async fn replace(&self, caller: &Caller, mut rules: Vec<Rule>) -> Result<(), ServiceError> {
        let own = self.backend.domain();
        let state = self.backend.read_for(caller).await?;
        for rule in &mut rules {
            respell_party(&state, &mut rule.from)?;
            respell_party(&state, &mut rule.to)?;
            check_rule(&state, own, rule)?;
        }

        let details = Vec::from_iter(rules.iter().map(|rule| describe(rule, own)));
        let text = AuditText::with_details("replaced the communication rules", details);
        let command = RuleCommand::Replace(rules.into_iter().map(Arc::new).collect());
        self.execute(caller, &state, text, command).await.map(drop)
    }

    async fn execute(
        &self,
        caller: &Caller,
        state: &State,
        text: AuditText,
        command: RuleCommand,
    ) -> Result<Reply, ServiceError> {
        let recipients: Vec<&Party> = match &command {
            RuleCommand::Add((rule, _)) => vec![&rule.to],
            RuleCommand::Update((_, changes)) => changes.to.iter().collect(),
            RuleCommand::Replace(rules) => rules.iter().map(|rule| &rule.to).collect(),
            _ => Vec::new(),
        };
        if let Some(room) = unknown_room(state, self.backend.domain(), &recipients) {
            return Err(Refusal::RoomNotFound(room.to_string()).into());
        }

        let rule = match &command {
            RuleCommand::Add((rule, _)) => Some(rule),
            RuleCommand::Update((id, _)) | RuleCommand::Delete(id) => {
                let mut rules = state.communication_rules.list().iter();
                rules.find(|(own, _)| own == id).map(|(_, rule)| rule)
            }
            _ => None,
        };
        let users =
            rule.into_iter()
                .flat_map(|rule| rule.parties())
                .filter_map(|party| match party {
                    Party::User(jid) => Some(jid),
                    _ => None,
                });
        let text = text.about_users(users, self.backend.domain());

        let request = Request::audited(caller, text, Command::CommunicationRules(command));
        self.backend.execute_with_reply(request).await
    }
}

fn position(index: usize) -> String {
    format!("position = {}", index.saturating_add(1))
}
