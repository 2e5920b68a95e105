//! Imports PubSub and PEP nodes, such as bookmarks, avatars, OMEMO keys and news feeds.

use std::collections::HashMap;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_state::Command;
use hearth_state::pubsub::{
    Affiliation, AffiliationChanges, Command as PubSub, Config, Host, ImportedItem, Node as Stored,
    NodeImport, Setting,
};

use super::holders::skipped;
use super::inventory::node_name;
use super::item::Kind;
use super::line::Node;
use super::{ImportOutcome, ImportResult, ImportRun, Outcomes, Plan, ServiceError, check};

/// Payloads by the ids of their items.
type Payloads = HashMap<Arc<str>, Arc<str>>;

impl ImportRun<'_> {
    /// Missing items are imported even if the node differs and is not replaced.
    pub(super) async fn nodes(
        &mut self,
        all: impl Iterator<Item = Box<Node>>,
        done: &mut ImportResult,
    ) -> Result<Outcomes, ServiceError> {
        let now = Timestamp::now();
        let mut plans = Vec::new();
        for node in all {
            let user = node.username.as_deref();
            let label = format!("{}: {}", user.unwrap_or("pubsub"), node.name);
            let user = user.and_then(|name| Localpart::parse(name).ok());
            let host = user.map_or(Host::Service, Host::Account);
            let limits = self.importer.pubsub.limits(&host);
            let mut new = match check::node(*node, limits, now) {
                Ok(new) => new,
                Err(reason) => {
                    plans.push(Plan::refused(label, reason));
                    continue;
                }
            };
            done.add("node affiliations", self.skip_node_users(&label, &mut new));

            let completion = self.complete_node(&new);
            let mut plan = self.plan_node(label, new).await?;
            if completion.is_some() && plan.outcome == ImportOutcome::Same {
                plan.outcome = ImportOutcome::New;
            }
            plan.commands.extend(completion);
            plans.push(plan);
        }
        self.execute(plans).await
    }

    /// Removes the users without a holder from the node, and reports their affiliations.
    fn skip_node_users(&self, name: &str, new: &mut NodeImport) -> Outcomes {
        let mut outcomes = Vec::new();
        new.affiliations.retain(|(jid, _)| {
            let reason = self.jid_skip_reason(jid);
            outcomes.extend(reason.map(|reason| skipped(format!("{jid} at {name}"), reason)));
            reason.is_none()
        });
        new.subscriptions
            .retain(|(jid, _)| self.jid_skip_reason(&jid.bare).is_none());
        for item in &mut new.items {
            item.publisher.take_if(|jid| self.is_reassigned_jid(jid));
        }

        // A node of the service is deleted with its last owner, so it needs one.
        let has_owner = new.affiliations.iter().any(|(jid, affiliation)| {
            *affiliation == Affiliation::Owner
                && jid.local_user(self.importer.backend.domain()).is_some()
        });
        if new.address.host == Host::Service && !has_owner {
            let owner = self.fallback_owner();
            new.affiliations
                .extend(owner.map(|owner| (owner, Affiliation::Owner)));
        }
        outcomes
    }

    /// The command that gives a previously imported node the affiliations that were skipped.
    fn complete_node(&self, new: &NodeImport) -> Option<Command> {
        let old = self.state.pubsub.get(&new.address)?;
        let node = node_name(&new.address);
        let mut changes = Vec::new();
        for (jid, affiliation) in &new.affiliations {
            if self
                .findings
                .was_skipped(Kind::NodeAffiliation.within(&node, jid).key())
            {
                changes.push((jid.clone(), Some(*affiliation)));
            }
        }

        (!changes.is_empty() && has_same_config(old, new)).then(|| {
            Command::PubSub(PubSub::SetAffiliations(AffiliationChanges {
                address: new.address.clone(),
                by: None,
                changes,
            }))
        })
    }

    async fn plan_node(&self, name: String, mut new: NodeImport) -> Result<Plan, ServiceError> {
        let restore = |new| vec![Command::PubSub(PubSub::Restore(new))];
        let Some(old) = self.state.pubsub.get(&new.address) else {
            return Ok(Plan::new(name, ImportOutcome::New, restore(new)));
        };

        let stored = self.stored_payloads(old, &new).await?;
        let has_other_payload = |item: &ImportedItem| {
            let payload = stored.get(&item.id);
            payload.is_some_and(|payload| *payload != item.payload)
        };
        let differs = !has_same_config(old, &new) || new.items.iter().any(has_other_payload);
        new.replaces = differs && self.import.replaces;

        // Only the items that have to be written stay in the command.
        let replaces = new.replaces;
        let max_items = new.limits.items;
        new.items.retain(|item| match old.item(&item.id) {
            Some(_) => replaces && has_other_payload(item),
            None => would_be_retained(old, item, max_items),
        });

        let has_more = !new.items.is_empty();
        let outcome = match differs {
            true => self.planned_outcome(Some(false)),
            false if has_more => ImportOutcome::New,
            false => ImportOutcome::Same,
        };
        let commands = if has_more || replaces {
            restore(new)
        } else {
            Vec::new()
        };
        Ok(Plan::new(name, outcome, commands))
    }

    /// The payloads that the node already has for the ids of the imported items.
    async fn stored_payloads(
        &self,
        old: &Stored,
        new: &NodeImport,
    ) -> Result<Payloads, ServiceError> {
        let items = new.items.iter().filter_map(|item| old.item(&item.id));
        let items = items.cloned().collect();
        let payloads = self.importer.pubsub.read_payloads(items).await?;
        let by_id = payloads
            .into_iter()
            .map(|(item, text)| (Arc::clone(&item.id), text));
        Ok(by_id.collect())
    }
}

/// Whether the node's configuration is the same. Affiliations and subscriptions are not compared.
fn has_same_config(old: &Stored, new: &NodeImport) -> bool {
    // A node with many items spans several lines, the last of which may have no items.
    let persists = Setting::Persists(old.config.persists);
    let config = Config::default_for(&new.address).with(&new.settings);
    config.with(&[persists]) == old.config
}

/// Whether a missing item would be retained. Newer items may have displaced it.
fn would_be_retained(old: &Stored, item: &ImportedItem, max_items: u32) -> bool {
    let newer = old.items().iter().filter(|other| other.at > item.at);
    let max_items = usize::try_from(old.config.max_items.min(max_items)).unwrap_or(usize::MAX);
    old.config.persists && newer.count() < max_items
}
