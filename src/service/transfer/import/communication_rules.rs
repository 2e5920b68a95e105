//! Imports the communication rules. Their order matters, so the list is compared and stored as a whole.

use std::sync::Arc;

use hearth_state::Command;
use hearth_state::communication_rules::{Command as Rules, Party, Rule};

use super::holders::skipped;
use super::inventory::rule_key;
use super::line::{ImportedRule, ImportedRules};
use super::{ImportOutcome, ImportResult, ImportRun, Outcomes, ServiceError, check};
use crate::chat::communication_rules::check_rule;

pub(super) const KIND: &str = "communication rules";

impl ImportRun<'_> {
    pub(super) async fn communication_rules(
        &self,
        lists: impl Iterator<Item = ImportedRules>,
        done: &mut ImportResult,
    ) -> Result<Outcomes, ServiceError> {
        let all: Vec<ImportedRule> = lists.flat_map(|list| list.rules).collect();
        let mut outcomes = Vec::new();
        let mut names = Vec::new();
        let mut rules = Vec::new();
        for line in all {
            let name = format!("{} {} to {}", line.action, line.from, line.to);
            match self.resolve_rule(&line, &name, done) {
                Ok(rule) => {
                    names.push(name);
                    rules.push(Arc::new(rule));
                }
                Err(outcome) => outcomes.push((name, outcome)),
            }
        }

        let mut outcome = self.compare_rules(&rules);
        if !rules.is_empty() && outcome.needs_write() {
            let replace = Command::CommunicationRules(Rules::Replace(rules));
            if let Some(refusal) = self.try_command(replace).await? {
                outcome = self.outcome_of_refusal(outcome, refusal);
            }
        }

        outcomes.extend(names.into_iter().map(|name| (name, outcome.clone())));
        Ok(outcomes)
    }

    /// The rule as it can be stored here, or why it is left out.
    fn resolve_rule(
        &self,
        line: &ImportedRule,
        name: &str,
        done: &mut ImportResult,
    ) -> Result<Rule, ImportOutcome> {
        let own = self.importer.backend.domain();
        let mut rule = check::communication_rule(line, own)
            .and_then(|rule| check_rule(&self.state, own, &rule).map(|()| rule))
            .map_err(ImportOutcome::refused)?;

        for party in [&mut rule.from, &mut rule.to] {
            if let Party::User(jid) = &*party
                && let Some(reason) = self.jid_skip_reason(jid)
            {
                return Err(ImportOutcome::Skipped(Some(reason.to_owned())));
            }
            if let Party::Group(group) = party.clone()
                && let Some(reason) = self.group_skip_reason(&group)
            {
                let outcome = skipped(format!("{group} in {name}"), reason);
                done.add("groups of rules", vec![outcome]);
                *party = Party::MissingGroup(group);
            }
        }
        Ok(rule)
    }

    /// A list that lacks only what an earlier import had to skip is completed.
    fn compare_rules(&self, new: &[Arc<Rule>]) -> ImportOutcome {
        let old = self.state.communication_rules.list();
        let old = || old.iter().map(|(_, rule)| rule);
        if old().eq(new) {
            return ImportOutcome::Same;
        }
        let own = self.importer.backend.domain();
        let earlier = new
            .iter()
            .filter(|rule| !self.findings.was_skipped(rule_key(rule, own)));
        let earlier: Vec<_> = earlier.collect();
        let is_incomplete = earlier.len() == old().len()
            && old()
                .zip(earlier)
                .all(|(old, new)| lacks_only_groups(old, new));
        match is_incomplete || old().next().is_none() {
            true => ImportOutcome::New,
            // A rule that was edited, or has followed a rename, would be lost together with its original.
            false if self.findings.has_removals => ImportOutcome::Different,
            false => self.planned_outcome(Some(false)),
        }
    }
}

fn lacks_only_groups(old: &Rule, new: &Rule) -> bool {
    let mut parties = old.parties().into_iter().zip(new.parties());
    (old.action, old.is_enabled, &old.description) == (new.action, new.is_enabled, &new.description)
        && parties.all(|pair| match pair {
            (Party::MissingGroup(old), Party::Group(new)) => old == new,
            (old, new) => old == new,
        })
}
