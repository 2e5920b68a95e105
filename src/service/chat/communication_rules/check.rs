//! Answers "may A reach B?" with the functions that decide it for a message.

use hearth_base::jid::{BareJid, Domain};
use hearth_base::scopes::Area;
use hearth_state::blocks::StanzaKind;
use hearth_state::communication_rules::Party;
use hearth_state::federation::LinkId;
use hearth_state::{Refusal, State};
use schemars::JsonSchema;
use serde::Serialize;

use super::notation::parse_address;
use super::{describe, last_members, party_name};
use crate::common::domains::{DomainOwner, check_link, owner};
use crate::common::reach::{Reach, reach};
use crate::{Caller, ServiceError};

pub struct Explanation {
    pub from: BareJid,
    pub to: BareJid,
    /// Whether the rules and the federation settings allow it, whatever the blocklists say.
    pub is_allowed: bool,
    /// The id of the rule that decides, if one does.
    pub rule: Option<u64>,
    /// Why [`Self::is_allowed`] has its value, in a sentence for an administrator.
    pub reason: String,
    pub blocking: Blocking,
}

/// What the blocklists and privacy lists of two users say.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub enum Blocking {
    NotConsulted,
    NotBlocked,
    BlockedBySender,
    BlockedByRecipient,
}

impl Explanation {
    pub fn is_blocked(&self) -> bool {
        matches!(
            self.blocking,
            Blocking::BlockedBySender | Blocking::BlockedByRecipient
        )
    }

    /// A sentence about the blocklists, unless they were consulted and block nothing.
    pub fn blocking_note(&self) -> Option<String> {
        let Self { from, to, .. } = self;
        Some(match self.blocking {
            Blocking::NotBlocked => return None,
            Blocking::NotConsulted => format!(
                "Blocklists were not consulted, because that requires the scope {}.",
                Area::Privacy.read()
            ),
            Blocking::BlockedBySender => format!("{from} has blocked {to}."),
            Blocking::BlockedByRecipient => format!("{to} has blocked {from}."),
        })
    }

    /// The reason, and the note about the blocklists.
    pub fn text(&self) -> String {
        match self.blocking_note() {
            Some(note) if self.is_allowed && self.is_blocked() => {
                format!("The rules allow it, but {note}")
            }
            Some(note) => format!("{} {note}", self.reason),
            None => self.reason.clone(),
        }
    }
}

/// Like [`check_contact`], for a username, a JID or `guests`.
///
/// # Errors
/// An address is invalid, or is that of an account which does not exist.
pub fn explain(
    state: &State,
    own: &Domain,
    caller: &Caller,
    from: &str,
    to: &str,
) -> Result<Explanation, ServiceError> {
    let address = |text: &str| -> Result<BareJid, ServiceError> {
        if text == party_name(&Party::Guests, own) && !state.users.contains(text) {
            let guest = hearth_base::guests::new_name().map_err(ServiceError::internal)?;
            return Ok(BareJid::new(Some(&guest), own));
        }
        Ok(parse_address(text, own)?)
    };

    check_contact(state, own, caller, address(from)?, address(to)?)
}

/// Explains whether one address may contact another. The settings of rooms are not considered, and blocklists only if the
/// caller may read personal data.
///
/// # Errors
/// An address is that of an account which does not exist.
pub fn check_contact(
    state: &State,
    own: &Domain,
    caller: &Caller,
    from: BareJid,
    to: BareJid,
) -> Result<Explanation, ServiceError> {
    for jid in [&from, &to].into_iter().filter(|jid| !jid.is_guest()) {
        if let Some(name) = jid
            .local_user(own)
            .filter(|name| !state.users.contains(name))
        {
            return Err(Refusal::UserNotFound(name.to_string()).into());
        }
    }

    let verdict = reach(state, own, &from, &to);
    let remote = [&from, &to]
        .into_iter()
        .filter(|jid| owner(state, own, jid.domain()) == DomainOwner::Remote);
    let unroutable = remote
        .map(|jid| LinkId::between(&BareJid::new(None, own).into(), &jid.clone().into()))
        .find_map(|link| check_link(state, own, &link, false).err());

    let (rule, reason) = match (verdict, &unroutable) {
        (_, Some(why)) if verdict.is_allowed() => (None, format!("No rule denies it, but {why}.")),
        (Reach::Allowed, _) => (None, "No rule applies, so it is allowed.".to_owned()),
        (Reach::Unsupported, _) => (
            None,
            "Such a sender can never address this recipient, whatever the rules say.".to_owned(),
        ),
        (Reach::ByRule(id, _), _) => (
            Some(id),
            describe_rule(state, own, id, verdict, [&from, &to])?,
        ),
    };

    Ok(Explanation {
        is_allowed: verdict.is_allowed() && unroutable.is_none(),
        blocking: blocking(state, own, caller, &from, &to),
        from,
        to,
        rule,
        reason,
    })
}

fn describe_rule(
    state: &State,
    own: &Domain,
    id: u64,
    verdict: Reach,
    addresses: [&BareJid; 2],
) -> Result<String, Refusal> {
    let rules = &state.communication_rules;
    let index = rules.index_of(id)?;
    let rule = &rules.list()[index].1;

    let mut sides = rule.parties().into_iter().zip(addresses);
    let presumed = sides.find(|(party, jid)| {
        verdict.is_denied_by_rule() && rules.presumed().includes(&state.groups, party, jid)
    });
    let note = match presumed {
        Some((party, jid)) if last_members(state, party) > 0 => {
            format!(" {jid} was a member when the group was deleted.")
        }
        Some((_, jid)) => format!(" {jid} counts as a member until an LDAP sync shows otherwise."),
        None => String::new(),
    };

    let rule = describe(rule, own);
    Ok(format!(
        "The rule at position {} is the first that applies: {rule}.{note}",
        index + 1
    ))
}

fn blocking(
    state: &State,
    own: &Domain,
    caller: &Caller,
    from: &BareJid,
    to: &BareJid,
) -> Blocking {
    // Each session can have a privacy list of its own, and one that allows the message is enough.
    let allows = |owner: &BareJid, peer: &BareJid, kind| {
        let name = owner.local_user(own);
        let sessions = Vec::from_iter(
            name.iter()
                .flat_map(|name| state.sessions.of(name))
                .cloned(),
        );
        state
            .privacy_filter(own, owner, &peer.clone().into())
            .any_allows(&sessions, kind)
    };

    if !caller.has_scope(Area::Privacy.read()) {
        Blocking::NotConsulted
    } else if !allows(from, to, StanzaKind::Other) {
        Blocking::BlockedBySender
    } else if !allows(to, from, StanzaKind::Message) {
        Blocking::BlockedByRecipient
    } else {
        Blocking::NotBlocked
    }
}
