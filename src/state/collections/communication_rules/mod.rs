//! Communication rules: an ordered list that allows or denies contact between users, groups and domains.
//!
//! A rule follows the accounts and groups that it names, so a later holder of the name does not inherit it.

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary;
mod matching;
mod occupants;
mod presumed;
#[cfg(test)]
mod tests;
mod undeletion;

use std::sync::Arc;

use hearth_base::formats::Since;
use hearth_base::jid::{BareJid, Domain};
use serde::{Deserialize, Serialize};

pub use self::matching::{SenderRules, Target};
pub(crate) use self::occupants::AffectedOccupants;
pub use self::occupants::OccupantCheck;
use crate::encoding::{self, DecodeError};
use crate::groups::{PresumedGroup, PresumedMembers};
use crate::undeletions::{self, Tombstone};
use crate::{Collection, Context, Effect, Exceeded, Item, Output, Records, Refusal, Reply, State};

pub const MAX_RULES: usize = 1_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    Allow,
    Deny,
}

/// The senders or the recipients that a rule is about.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Party {
    Anyone,
    Guests,
    /// One address: an account, a room, or one at another domain.
    User(BareJid),
    Group(Arc<str>),
    /// A group that no longer exists. It keeps the rule for an administrator to correct, and only a deny rule still applies
    /// to its last members.
    MissingGroup(Arc<str>),
    /// A domain and its subdomains.
    Domain(Domain),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    pub action: Action,
    pub from: Party,
    pub to: Party,
    pub is_enabled: bool,
    pub description: String,
}

impl Rule {
    pub fn parties(&self) -> [&Party; 2] {
        [&self.from, &self.to]
    }
}

/// The parts of a rule to change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Changes {
    pub action: Option<Action>,
    pub from: Option<Party>,
    pub to: Option<Party>,
    pub is_enabled: Option<bool>,
    pub description: Option<String>,
    /// How many rules precede it afterwards. A larger number moves it to the end.
    pub index: Option<usize>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Inserts a rule at this index, or else at the end. Replies with its id.
    #[serde(serialize_with = "Since::<4>::variant")]
    Add((Arc<Rule>, Option<usize>)),
    #[serde(serialize_with = "Since::<4>::variant")]
    Update((u64, Box<Changes>)),
    #[serde(serialize_with = "Since::<4>::variant")]
    Delete(u64),
    /// Replaces the whole list. The rules get new ids, unless the list is the same.
    #[serde(serialize_with = "Since::<4>::variant")]
    Replace(Vec<Arc<Rule>>),
    /// Makes the deny rules and the bans of a group apply to these users too.
    #[serde(serialize_with = "Since::<5>::variant")]
    AddPresumed((PresumedGroup, Vec<BareJid>)),
    /// A directory sync has stored whether these users are members.
    #[serde(serialize_with = "Since::<5>::variant")]
    RemovePresumed((PresumedGroup, Vec<BareJid>)),
    /// Makes several edits in their order, or none.
    #[serde(serialize_with = "Since::<7>::variant")]
    Patch(Vec<Edit>),
}

/// One step of a [`Command::Patch`]. The values are those of the command with the same name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Edit {
    Add((Arc<Rule>, Option<usize>)),
    Update((u64, Box<Changes>)),
    Delete(u64),
}

impl Command {
    fn parties(&self) -> Vec<&Party> {
        match self {
            Self::Add((rule, _)) => rule.parties().into(),
            Self::Update((_, changes)) => changes.from.iter().chain(&changes.to).collect(),
            Self::Delete(_) | Self::AddPresumed(_) | Self::RemovePresumed(_) => Vec::new(),
            Self::Replace(rules) => rules
                .iter()
                .take(MAX_RULES)
                .flat_map(|rule| rule.parties())
                .collect(),
            Self::Patch(edits) => edits.iter().flat_map(Edit::parties).collect(),
        }
    }
}

impl Edit {
    fn parties(&self) -> Vec<&Party> {
        match self {
            Self::Add((rule, _)) => rule.parties().into(),
            Self::Update((_, changes)) => changes.from.iter().chain(&changes.to).collect(),
            Self::Delete(_) => Vec::new(),
        }
    }
}

impl Party {
    /// Refuses a local account or a group that does not exist.
    fn check_exists(&self, cx: &Context, state: &State) -> Result<(), Refusal> {
        match self {
            Self::User(jid) => jid
                .local_user(&cx.domain)
                .map_or(Ok(()), |name| state.users.check_exists(&name)),
            Self::Group(name) => state.groups.check_exists(name),
            _ => Ok(()),
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommunicationRules {
    /// Ids are never reused.
    last_id: u64,
    list: Arc<Vec<(u64, Arc<Rule>)>>,
    #[serde(with = "Since::<5>")]
    presumed: PresumedMembers,
}

impl CommunicationRules {
    /// The rules with their ids, in the order in which they are tried.
    pub fn list(&self) -> &[(u64, Arc<Rule>)] {
        &self.list
    }

    /// # Errors
    /// No rule has this id.
    pub fn index_of(&self, id: u64) -> Result<usize, Refusal> {
        let index = self.list.iter().position(|(own, _)| *own == id);
        index.ok_or(Refusal::CommunicationRuleNotFound(id))
    }

    fn insert(&mut self, id: u64, rule: Arc<Rule>, index: Option<usize>) {
        let index = index.unwrap_or(usize::MAX).min(self.list.len());
        Arc::make_mut(&mut self.list).insert(index, (id, rule));
    }

    fn add(&mut self, rule: Arc<Rule>, index: Option<usize>) {
        self.last_id += 1;
        self.insert(self.last_id, rule, index);
    }

    fn remove(&mut self, id: u64) -> Result<(usize, Rule), Refusal> {
        let index = self.index_of(id)?;
        let (_, rule) = Arc::make_mut(&mut self.list).remove(index);
        Ok((index, Arc::unwrap_or_clone(rule)))
    }

    fn update(&mut self, id: u64, changes: Changes) -> Result<(), Refusal> {
        let (index, old) = self.remove(id)?;
        let rule = Rule {
            action: changes.action.unwrap_or(old.action),
            from: changes.from.unwrap_or(old.from),
            to: changes.to.unwrap_or(old.to),
            is_enabled: changes.is_enabled.unwrap_or(old.is_enabled),
            description: changes.description.unwrap_or(old.description),
        };
        self.insert(id, Arc::new(rule), changes.index.or(Some(index)));
        Ok(())
    }

    fn patch(&mut self, cx: &Context, edits: Vec<Edit>) -> Result<Output, Refusal> {
        let mut output = Output::default();
        let mut rules = self.clone();

        for edit in edits {
            match edit {
                Edit::Add((rule, index)) => rules.add(rule, index),
                Edit::Update((id, changes)) => {
                    rules.update(id, *changes)?;
                    output
                        .effects
                        .extend(undeletions::Change::RuleEdited(id).into_effect(cx));
                }
                Edit::Delete(id) => drop(rules.remove(id)?),
            }
            if rules.list.len() > MAX_RULES {
                return Err(Refusal::TooMany(Exceeded::CommunicationRules));
            }
        }

        *self = rules;
        Ok(output)
    }

    /// Executes a command whose accounts and groups exist.
    pub(crate) fn apply(&mut self, cx: &Context, command: Command) -> Result<Output, Refusal> {
        let too_many = || Refusal::TooMany(Exceeded::CommunicationRules);
        let mut output = Output::default();
        match command {
            Command::Add(_) if self.list.len() >= MAX_RULES => return Err(too_many()),
            Command::Add((rule, index)) => {
                self.add(rule, index);
                output.reply = Some(Reply::Number(self.last_id));
                output.note = Some(format!("id = {}", self.last_id));
            }
            Command::Update((id, changes)) => {
                self.update(id, *changes)?;
                output
                    .effects
                    .extend(undeletions::Change::RuleEdited(id).into_effect(cx));
            }
            Command::Delete(id) => drop(self.remove(id)?),
            Command::Replace(rules) if rules.len() > MAX_RULES => return Err(too_many()),
            Command::Replace(rules) if self.list.iter().map(|(_, rule)| rule).eq(&rules) => {}
            Command::Replace(rules) => {
                self.list = Arc::default();
                rules.into_iter().for_each(|rule| self.add(rule, None));
            }
            Command::Patch(edits) => output = self.patch(cx, edits)?,
            Command::AddPresumed((group, users)) => output
                .effects
                .push(Effect::MembershipsUnknown(group, users)),
            Command::RemovePresumed((group, users)) => {
                output.effects.push(Effect::MembershipsKnown(group, users))
            }
        }
        self.prune_presumed();
        Ok(output)
    }

    /// The ids of the rules that name this party.
    fn naming(&self, party: &Party) -> impl Iterator<Item = u64> {
        let rules = self.list.iter();
        rules.filter_map(move |(id, rule)| rule.parties().contains(&party).then_some(*id))
    }

    /// Like [`Self::replace_party`], and reports the rules for the tombstone of the party.
    fn end_party(
        &mut self,
        cx: &Context,
        old: &Party,
        new: Option<&Party>,
        item: undeletions::Digest,
    ) -> Output {
        let tombstone = Tombstone {
            rules: self.naming(old).collect(),
            ..Tombstone::default()
        };

        let mut output = self.replace_party(old, new);
        output.effects.extend(tombstone.into_effect(cx, item));
        output
    }

    /// Replaces a party in all rules, or deletes the rules that name it.
    fn replace_party(&mut self, old: &Party, new: Option<&Party>) -> Output {
        let ids: Vec<String> = self.naming(old).map(|id| id.to_string()).collect();
        if ids.is_empty() {
            return Output::default();
        }
        let follow = |party: &Party| {
            if party == old {
                new.cloned()
            } else {
                Some(party.clone())
            }
        };
        let rules = self.list.iter().filter_map(|(id, rule)| {
            let (from, to) = (follow(&rule.from)?, follow(&rule.to)?);
            Some((
                *id,
                Arc::new(Rule {
                    from,
                    to,
                    ..Rule::clone(rule)
                }),
            ))
        });
        self.list = Arc::new(rules.collect());
        let verb = new.map_or("deleted", |_| "changed");
        Output {
            note: Some(format!(
                "also {verb} communication rules: {}",
                ids.join(", ")
            )),
            ..Output::default()
        }
    }
}

impl Collection for CommunicationRules {
    type Command = Command;

    fn content(&self, item: &Item) -> Option<Vec<u8>> {
        match item {
            Item::CommunicationRules => Some(encoding::tag_content(&self.list)),
            _ => None,
        }
    }

    fn execute(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        for party in command.parties() {
            party.check_exists(cx, state)?;
        }

        let mut output = self.apply(cx, command)?;
        if cx.rules().removes_denied_occupants() {
            output.effects.push(Effect::CommunicationRulesChanged);
        }
        Ok(output)
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        let jid = |name| BareJid::new(Some(name), &cx.domain);
        let presumption = match &effect {
            Effect::UserDeleted(name) => self.presumed.ending(cx, &jid(name)),
            _ => None,
        };
        self.presumed.follow(cx, &effect);
        if let Effect::Rewound(rewind) = &effect {
            self.last_id = self.last_id.max(rewind.first_id);
        }

        let mut output = match &effect {
            Effect::Undeleted(new) => self.undelete(new),
            Effect::UserDeleted(name) => {
                let item = undeletions::Digest::user(&jid(name));
                self.end_party(cx, &Party::User(jid(name)), None, item)
            }
            Effect::GroupDeleted { name, .. } => {
                let missing = Party::MissingGroup(Arc::clone(name));
                let item = undeletions::Digest::group(name);
                self.end_party(cx, &Party::Group(Arc::clone(name)), Some(&missing), item)
            }
            Effect::UserRenamed { from, to } => {
                self.replace_party(&Party::User(jid(from)), Some(&Party::User(jid(to))))
            }
            Effect::GroupRenamed { from, to, .. } => {
                let [from, to] = [from, to].map(|name| Party::Group(Arc::clone(name)));
                self.replace_party(&from, Some(&to))
            }
            _ => Output::default(),
        };

        self.prune_presumed();
        output.effects.extend(presumption);
        output
    }

    fn records(&self) -> Records<'_> {
        Box::new(
            (self.last_id > 0)
                .then(|| encoding::record(self))
                .into_iter(),
        )
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        *self = encoding::decode(record)?;
        Ok(())
    }
}
