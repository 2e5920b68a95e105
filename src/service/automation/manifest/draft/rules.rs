//! Drafts the communication rules. They are an ordered list without names, so a rule is identified by its two parties.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use hearth_state::communication_rules::{Changes, Command as Rules, Edit, MAX_RULES, Party, Rule};
use hearth_state::{Command, Exceeded, Item, Precondition, Refusal, State};
use serde_json::Value;
use serde_json::value::RawValue;

use super::Drafter;
use crate::automation::manifest::{ItemError, ItemRef, Kind, RuleDocument};
use crate::automation::patch::Patch;
use crate::chat::communication_rules::{
    check_rule, describe, parse_action, parse_party, party_name, respell_party, unknown_room,
};
use crate::chat::groups::truncated_list;
use crate::common::backend::Request;
use crate::{AuditText, ServiceError};

type Stored = [(u64, Arc<Rule>)];
/// The indexes of the stored rules that no declared one has matched yet, by their name.
type Unmatched = HashMap<String, VecDeque<usize>>;

/// A rule of the new list.
struct Listed {
    /// Its index in the stored list.
    stored: Option<usize>,
    rule: Arc<Rule>,
}

impl Drafter<'_> {
    pub(super) async fn write_rules(&mut self, declared: &[(ItemRef, &RawValue)]) {
        // A manifest can delete all rules and add as many.
        let source = ItemRef::new(Kind::Rules, "");
        if declared.len() > 2 * MAX_RULES {
            return self.fail(ItemError::new(
                &source,
                Refusal::TooMany(Exceeded::CommunicationRules),
            ));
        }

        let (state, own) = (self.state(), self.manager.backend.domain());
        let stored = state.communication_rules.list();
        let mut unmatched = Unmatched::new();
        for (index, (_, rule)) in stored.iter().enumerate() {
            unmatched
                .entry(RuleDocument::of(rule, own).name())
                .or_default()
                .push_back(index);
        }

        let errors_before = self.error_count;
        let mut list = Vec::new();
        for (source, text) in declared {
            match self.merge_rule(&state, text, &mut unmatched) {
                Ok(rule) => list.extend(rule),
                Err(error) => self.fail(ItemError::new(source, error)),
            }
            self.take_translation_warnings(source);
        }
        if self.error_count > errors_before {
            return;
        }

        if !self.options.prune {
            let omitted = Vec::from_iter(unmatched.into_values().flatten());
            self.draft.kept += omitted.len();
            keep_omitted(&mut list, stored, omitted);
        }

        let written = self.edit_rules(&state, &list).await;
        self.finish(&source, "", written);
    }

    /// `None` if the declaration deletes the rule.
    fn merge_rule(
        &self,
        state: &State,
        text: &RawValue,
        unmatched: &mut Unmatched,
    ) -> Result<Option<Listed>, ServiceError> {
        let own = self.manager.backend.domain();
        let mut fields = self.parse(text)?;
        let party = |side| {
            parse_party(
                &self
                    .translation
                    .party(fields[side].as_str().unwrap_or_default()),
                own,
            )
        };
        let (mut from, mut to) = (party("from")?, party("to")?);
        respell_party(state, &mut from)?;
        respell_party(state, &mut to)?;

        let name = format!("{} to {}", party_name(&from, own), party_name(&to, own));
        let index = unmatched.get_mut(&name).and_then(VecDeque::pop_front);
        if fields.get("action").is_some_and(Value::is_null) {
            return Ok(None);
        }

        let stored = state.communication_rules.list();
        let old = index
            .map(|index| RuleDocument::of(&stored[index].1, own))
            .unwrap_or_default();
        let new = Patch::<RuleDocument>::parse(fields.take(), own)?.apply("", &old)?;
        let rule = Rule {
            action: parse_action(&new.action)?,
            from,
            to,
            is_enabled: new.enabled,
            description: new.description,
        };

        if index.is_none_or(|index| *stored[index].1 != rule) {
            check_rule(state, own, &rule)?;
            check_parties(state, own, &rule)?;
        }
        Ok(Some(Listed {
            stored: index,
            rule: Arc::new(rule),
        }))
    }

    async fn edit_rules(&self, state: &State, list: &[Listed]) -> Result<(), ServiceError> {
        let backend = &self.manager.backend;
        let edits = edits(state.communication_rules.list(), list);
        if edits.is_empty() {
            return Ok(());
        }

        let rules = Vec::from_iter(list.iter().map(|one| describe(&one.rule, backend.domain())));
        let text =
            AuditText::with_details("replaced the communication rules", truncated_list(&rules));
        let request = Request::audited(
            &self.drafting,
            text,
            Command::CommunicationRules(Rules::Patch(edits)),
        );

        // The positions are valid only for this list.
        let item = Item::CommunicationRules;
        let tag = state.tag(&backend.tag_key(), &item);
        let unchanged = Precondition::unchanged(backend.tag_key(), item, tag);
        backend.execute(request.only_if(unchanged)).await
    }
}

/// The state machine checks accounts and groups too, but could not say which rule names a missing one.
fn check_parties(
    state: &State,
    own: &hearth_base::jid::Domain,
    rule: &Rule,
) -> Result<(), Refusal> {
    for party in rule.parties() {
        match party {
            Party::Group(name) if !state.groups.contains(name) => {
                return Err(Refusal::GroupNotFound(name.to_string()));
            }
            Party::User(jid) => {
                if let Some(name) = jid
                    .local_user(own)
                    .filter(|name| !state.users.contains(name))
                {
                    return Err(Refusal::UserNotFound(name.to_string()));
                }
            }
            _ => {}
        }
    }

    match unknown_room(state, own, &[&rule.to]) {
        Some(room) => Err(Refusal::RoomNotFound(room.to_string())),
        None => Ok(()),
    }
}

/// An omitted rule stays behind the nearest one that precedes it now.
fn keep_omitted(list: &mut Vec<Listed>, stored: &Stored, mut omitted: Vec<usize>) {
    omitted.sort_unstable();

    for index in omitted {
        let position_of = |earlier| list.iter().position(|one| one.stored == Some(earlier));
        let position = (0..index)
            .rev()
            .find_map(position_of)
            .map_or(0, |position| position + 1);

        let rule = Arc::clone(&stored[index].1);
        list.insert(
            position,
            Listed {
                stored: Some(index),
                rule,
            },
        );
    }
}

/// The edits that turn the stored list into the new one.
fn edits(stored: &Stored, list: &[Listed]) -> Vec<Edit> {
    let is_listed = |index: &usize| list.iter().any(|one| one.stored == Some(*index));
    let (remaining, deleted): (VecDeque<_>, VecDeque<_>) = (0..stored.len()).partition(is_listed);
    let mut edits = Vec::from_iter(
        deleted
            .into_iter()
            .map(|index| Edit::Delete(stored[index].0)),
    );

    // The stored rules that are not in their place yet, in their current order.
    let mut remaining = remaining;
    for (
        position,
        Listed {
            stored: index,
            rule,
        },
    ) in list.iter().enumerate()
    {
        let Some(index) = *index else {
            edits.push(Edit::Add((Arc::clone(rule), Some(position))));
            continue;
        };

        let (id, old) = &stored[index];
        let is_in_place = remaining.front() == Some(&index);
        remaining.retain(|other| *other != index);
        if !is_in_place || old != rule {
            let changes = Changes {
                action: Some(rule.action),
                is_enabled: Some(rule.is_enabled),
                description: Some(rule.description.clone()),
                index: Some(position),
                ..Changes::default()
            };
            edits.push(Edit::Update((*id, Box::new(changes))));
        }
    }
    edits
}
