//! Imports PubSub and PEP nodes, such as bookmarks, avatars, OMEMO keys and news feeds.

use std::collections::HashMap;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_state::Command;
use hearth_state::pubsub::{
    Affiliation, AffiliationChanges, Command as PubSub, Config, Host, Node as Stored, Restoration,
    Restored, Setting,
};

use super::holders::skipped;
use super::line::Node;
use super::{Done, Fate, Fates, Plan, Run, ServiceError, check};

/// Payloads by the ids of their items.
type Payloads = HashMap<Arc<str>, Arc<str>>;

impl Run<'_> {
    /// Missing items are imported even if the node differs and is not replaced.
    pub(super) async fn nodes(
        &mut self,
        all: impl Iterator<Item = Box<Node>>,
        done: &mut Done,
    ) -> Result<Fates, ServiceError> {
        let now = Timestamp::now();
        let mut plans = Vec::new();
        for node in all {
            let owner = node.username.as_deref().unwrap_or("pubsub");
            let shown = format!("{owner}: {}", node.name);
            let user = node.username.as_deref();
            let user = user.and_then(|name| Localpart::parse(name).ok());
            let host = user.map_or(Host::Service, Host::Account);
            let limits = self.service.pubsub_limits(&host);
            plans.push(match check::node(*node, limits, now) {
                Ok(mut new) => {
                    done.add("node affiliations", self.skip_node_users(&shown, &mut new));
                    let completion = self.complete_node(&new);
                    let (name, mut fate, mut commands) = self.plan_node(shown, new).await?;
                    if completion.is_some() && fate == Fate::Same {
                        fate = Fate::New;
                    }
                    commands.extend(completion);
                    (name, fate, commands)
                }
                Err(why) => (shown, Fate::Refused(why.to_string()), Vec::new()),
            });
        }
        self.carry_out(plans).await
    }

    /// Removes the users without a holder from the node, and reports their affiliations.
    fn skip_node_users(&self, name: &str, new: &mut Restoration) -> Fates {
        let mut fates = Vec::new();
        new.affiliations.retain(|(jid, _)| {
            let why = self.why_skip_jid(jid);
            fates.extend(why.map(|why| skipped(format!("{jid} at {name}"), why)));
            why.is_none()
        });
        new.subscriptions
            .retain(|(jid, _)| self.why_skip_jid(&jid.bare).is_none());
        for item in &mut new.items {
            item.publisher.take_if(|jid| self.is_reassigned_jid(jid));
        }
        let has_owner = new.affiliations.iter().any(|(jid, affiliation)| {
            *affiliation == Affiliation::Owner && jid.local_user(self.service.domain()).is_some()
        });
        if new.address.host == Host::Service && !has_owner {
            let owner = self.fallback_owner();
            new.affiliations
                .extend(owner.map(|owner| (owner, Affiliation::Owner)));
        }
        fates
    }

    /// The command that gives a previously imported node the affiliations that were skipped.
    fn complete_node(&self, new: &Restoration) -> Option<Command> {
        let old = self.state.pubsub.get(&new.address)?;
        let (host, domain) = (&new.address.host, self.service.domain());
        let mut changes = Vec::new();
        for (jid, affiliation) in &new.affiliations {
            if old.affiliation(host, jid, domain).is_none()
                && self.is_newer_than_import(jid, "nodes")
            {
                changes.push((jid.clone(), Some(*affiliation)));
            }
        }
        (!changes.is_empty() && is_configured(old, new)).then(|| {
            Command::PubSub(PubSub::SetAffiliations(AffiliationChanges {
                address: new.address.clone(),
                by: None,
                changes,
            }))
        })
    }

    async fn plan_node(&self, name: String, mut new: Restoration) -> Result<Plan, ServiceError> {
        let restore = |new| vec![Command::PubSub(PubSub::Restore(new))];
        let Some(old) = self.state.pubsub.get(&new.address) else {
            return Ok((name, Fate::New, restore(new)));
        };
        let known = new.items.iter().filter_map(|item| old.item(&item.id));
        let known = self.service.published(known.cloned().collect()).await?;
        let known = known
            .into_iter()
            .map(|(item, text)| (Arc::clone(&item.id), text));
        let known: Payloads = known.collect();
        let is_other = |item: &Restored| {
            let payload = known.get(&item.id);
            payload.is_some_and(|payload| *payload != item.payload)
        };
        let differs = !is_configured(old, &new) || new.items.iter().any(is_other);
        new.replaces = differs && self.import.replaces;
        let (replaces, most) = (new.replaces, new.limits.items);
        new.items.retain(|item| match old.item(&item.id) {
            Some(_) => replaces && is_other(item),
            None => has_place(old, item, most),
        });
        let has_more = !new.items.is_empty();
        let fate = match differs {
            true => self.fate(Some(false)),
            false if has_more => Fate::New,
            false => Fate::Same,
        };
        let commands = if has_more || replaces {
            restore(new)
        } else {
            Vec::new()
        };
        Ok((name, fate, commands))
    }
}

/// Whether the node's configuration is the same. Affiliations and subscriptions are not compared.
fn is_configured(old: &Stored, new: &Restoration) -> bool {
    // A node with many items spans several lines, the last of which may have no items.
    let keeps = Setting::Persists(old.config.persists);
    let config = Config::of(&new.address).with(&new.settings);
    config.with(&[keeps]) == old.config
}

/// Whether a missing item would be retained. Newer items may have displaced it.
fn has_place(old: &Stored, item: &Restored, most: u32) -> bool {
    let newer = old.items().iter().filter(|other| other.at > item.at);
    let most = usize::try_from(old.config.max_items.min(most)).unwrap_or(usize::MAX);
    old.config.persists && newer.count() < most
}
