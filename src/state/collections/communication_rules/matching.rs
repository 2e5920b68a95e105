//! Finds the rule that decides whether one address may contact another.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain};

use super::{Action, CommunicationRules, Party, Rule};
use crate::groups::{Groups, PresumedMembers};
use crate::{Context, Refusal, State};

/// Whom a sender wants to contact.
#[derive(Clone, Copy, Debug)]
pub enum Target<'a> {
    /// A user, a guest, or any address at a component or another server.
    Peer(&'a BareJid),
    /// A room of this server. It has its own access control, so only a rule that names it or its service applies.
    Room(&'a BareJid),
}

impl<'a> Target<'a> {
    fn jid(self) -> &'a BareJid {
        let (Self::Peer(jid) | Self::Room(jid)) = self;
        jid
    }

    /// No rule applies to the server itself, or among a user's own clients.
    fn is_exempt(self, own: &Domain, from: &BareJid) -> bool {
        let to = self.jid();
        from == to || from.as_str() == own.as_str() || to.as_str() == own.as_str()
    }

    /// Tests whether a rule's recipients include this target.
    fn matcher(
        self,
        groups: &'a Groups,
        presumed: &'a PresumedMembers,
        own: &'a Domain,
    ) -> impl Fn(&Rule) -> bool {
        let includes = matcher(groups, presumed, own, self.jid());
        move |rule| {
            includes(&rule.to, rule.action)
                && !matches!((self, &rule.to), (Self::Room(_), Party::Anyone))
        }
    }
}

impl CommunicationRules {
    /// The first enabled rule that matches, with its id. It scans the list, so use [`Self::of_sender`] for many targets.
    pub fn first_match(
        &self,
        groups: &Groups,
        own: &Domain,
        from: &BareJid,
        target: Target,
    ) -> Option<&(u64, Arc<Rule>)> {
        if target.is_exempt(own, from) {
            return None;
        }
        let is_sender = matcher(groups, &self.presumed, own, from);
        let is_recipient = target.matcher(groups, &self.presumed, own);
        self.list.iter().find(|(_, rule)| {
            rule.is_enabled && is_sender(&rule.from, rule.action) && is_recipient(rule)
        })
    }

    /// Tests whether the rules deny a user this room, as [`Self::first_match`] decides it. `None` if they deny it to nobody.
    pub(super) fn room_denial<'a>(
        &'a self,
        groups: &'a Groups,
        own: &'a Domain,
        room: &'a BareJid,
    ) -> Option<impl Fn(&BareJid) -> bool + use<'a>> {
        let target = Target::Room(room);
        let is_recipient = target.matcher(groups, &self.presumed, own);
        let all = self.list.iter().map(|(_, rule)| &**rule);
        let rules: Vec<&Rule> = all
            .filter(|rule| rule.is_enabled && is_recipient(rule))
            .collect();

        let has_denial = rules.iter().any(|rule| rule.action == Action::Deny);
        has_denial.then_some(move |user: &BareJid| {
            let is_sender = matcher(groups, &self.presumed, own, user);
            let first = rules.iter().find(|rule| is_sender(&rule.from, rule.action));
            !target.is_exempt(own, user) && first.is_some_and(|rule| rule.action == Action::Deny)
        })
    }

    /// Selects the rules that apply to one sender.
    pub fn of_sender<'a>(
        &'a self,
        groups: &'a Groups,
        own: &Domain,
        from: &'a BareJid,
    ) -> SenderRules<'a> {
        let is_sender = matcher(groups, &self.presumed, own, from);
        let mut by_recipient = BTreeMap::new();
        let mut group_denials = Vec::new();
        for (index, entry @ (_, rule)) in self.list.iter().enumerate() {
            if !rule.is_enabled || !is_sender(&rule.from, rule.action) {
                continue;
            }
            if rule.action == Action::Deny
                && matches!(rule.to, Party::Group(_) | Party::MissingGroup(_))
            {
                group_denials.push((index, entry));
            }
            if let Some(key) = PartyKey::of(&rule.to) {
                by_recipient.entry(key).or_insert((index, entry));
            }
        }
        SenderRules {
            groups,
            own: own.clone(),
            from,
            by_recipient,
            presumed: &self.presumed,
            group_denials,
        }
    }
}

/// A borrowed [`Party`] that can match somebody.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum PartyKey<'a> {
    Anyone,
    Guests,
    User(&'a str),
    Group(&'a str),
    Domain(&'a str),
}

impl<'a> PartyKey<'a> {
    fn of(party: &'a Party) -> Option<Self> {
        match party {
            Party::Anyone => Some(Self::Anyone),
            Party::Guests => Some(Self::Guests),
            Party::User(jid) => Some(Self::User(jid.as_str())),
            Party::Group(name) => Some(Self::Group(name)),
            Party::MissingGroup(_) => None,
            Party::Domain(domain) => Some(Self::Domain(domain.as_str())),
        }
    }
}

/// A rule's index in the list, and the rule with its id.
type Ranked<'a> = (usize, &'a (u64, Arc<Rule>));

/// The enabled rules of one sender, indexed so that a check visits only those that name the target.
#[derive(Debug)]
pub struct SenderRules<'a> {
    groups: &'a Groups,
    own: Domain,
    from: &'a BareJid,
    /// Of several rules with the same recipients, only the first can decide.
    by_recipient: BTreeMap<PartyKey<'a>, Ranked<'a>>,
    presumed: &'a PresumedMembers,
    /// The rules that can apply to a presumed member.
    group_denials: Vec<Ranked<'a>>,
}

impl<'a> SenderRules<'a> {
    /// The same as [`CommunicationRules::first_match`].
    pub fn first_match(&self, target: Target) -> Option<&'a (u64, Arc<Rule>)> {
        let has_no_rules = self.by_recipient.is_empty() && self.group_denials.is_empty();
        if has_no_rules || target.is_exempt(&self.own, self.from) {
            return None;
        }
        let is_recipient = target.matcher(self.groups, self.presumed, &self.own);
        let matching = self
            .candidates(target.jid())
            .filter(|(_, (_, rule))| is_recipient(rule));
        matching
            .min_by_key(|(index, _)| *index)
            .map(|(_, entry)| entry)
    }

    /// The rules whose recipients may include `to`.
    pub(super) fn candidates<'s>(&'s self, to: &'s BareJid) -> impl Iterator<Item = Ranked<'a>> {
        let index: &'s BTreeMap<PartyKey<'s>, Ranked<'a>> = &self.by_recipient;
        let domains =
            std::iter::successors(Some(to.domain()), |domain| Some(domain.split_once('.')?.1));
        let if_presumed = self.presumed.has_user(to).then_some(&self.group_denials);
        [
            PartyKey::Anyone,
            PartyKey::Guests,
            PartyKey::User(to.as_str()),
        ]
        .into_iter()
        .chain(self.groups.of(to).map(|name| PartyKey::Group(name)))
        .chain(domains.map(PartyKey::Domain))
        .filter_map(move |key| index.get(&key).copied())
        .chain(if_presumed.into_iter().flatten().copied())
    }
}

/// Tests whether the party of a rule with some action includes `jid`.
fn matcher<'a>(
    groups: &'a Groups,
    presumed: &'a PresumedMembers,
    own: &'a Domain,
    jid: &'a BareJid,
) -> impl Fn(&Party, Action) -> bool {
    let memberships = LazyCell::new(move || BTreeSet::from_iter(groups.of(jid)));
    move |party, action| match party {
        _ if action == Action::Deny && presumed.includes(groups, party, jid) => true,
        Party::Anyone => true,
        Party::Guests => jid.domain() == own.as_str() && jid.is_guest(),
        Party::User(user) => user == jid,
        Party::Group(name) => memberships.contains(name),
        Party::MissingGroup(_) => false,
        // Neither the server's domain nor one above it stands for the server's rooms and components.
        Party::Domain(domain) if is_within(own, domain) && is_within(jid.domain(), own) => {
            jid.domain() == domain.as_str()
        }
        Party::Domain(domain) => is_within(jid.domain(), domain),
    }
}

fn is_within(domain: &str, parent: &str) -> bool {
    domain
        .strip_suffix(parent)
        .is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
}

fn refuse_if_denied(found: Option<&(u64, Arc<Rule>)>) -> Result<(), Refusal> {
    match found {
        Some((_, rule)) if rule.action == Action::Deny => Err(Refusal::DeniedByRule),
        _ => Ok(()),
    }
}

impl State {
    /// A node proposes messages without first catching up with the log, so they are checked again when they are applied.
    pub(crate) fn check_communication(
        &self,
        cx: &Context,
        from: &BareJid,
        to: Target,
    ) -> Result<(), Refusal> {
        let rules = &self.communication_rules;
        refuse_if_denied(rules.first_match(&self.groups, &cx.domain, from, to))
    }

    /// [`Self::check_communication`] for one sender and many targets.
    pub(crate) fn communication_checker<'a>(
        &'a self,
        cx: &'a Context,
        from: &'a BareJid,
    ) -> impl FnMut(Target) -> Result<(), Refusal> {
        let rules = &self.communication_rules;
        let selected = LazyCell::new(move || rules.of_sender(&self.groups, &cx.domain, from));
        let mut is_first = true;
        // Most commands have one recipient, for whom a scan is cheaper than building the index.
        move |to| match std::mem::take(&mut is_first) {
            true => self.check_communication(cx, from, to),
            false => refuse_if_denied(selected.first_match(to)),
        }
    }
}
