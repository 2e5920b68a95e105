//! What becomes of a webhook and its reach when its owner is renamed, deleted or replaced.

use std::sync::Arc;

use hearth_base::jid::Domain;

use super::{Owner, Webhook, WebhookRef, Webhooks};
use crate::issuer::Issuer;
use crate::reach::Reach;
use crate::{Authority, Context, Effect, Refusal, State};

impl Webhook {
    /// What the webhook may deliver, or last could. `None` if its owner's permissions have ended
    /// without a record, as they did before format 5.
    pub fn reach(&self, state: &State, domain: &Domain) -> Option<Reach> {
        let of_owner = self
            .owner
            .current_reach(state, domain)
            .or_else(|| self.former_owner_reach())?;
        Some(self.limit.intersection(&of_owner))
    }

    fn former_owner_reach(&self) -> Option<Reach> {
        let was_administrator = self.owner.issuer.authority.is_administrator();
        self.last_owner_reach
            .clone()
            .or(was_administrator.then_some(Reach::Unlimited))
    }
}

impl Owner {
    /// Includes permissions that have expired or whose account is locked.
    fn current_reach(&self, state: &State, domain: &Domain) -> Option<Reach> {
        let permissions = match &self.issuer.authority {
            Authority::Anonymous | Authority::Deleted => return None,
            Authority::Full => None,
            Authority::Key(name) => {
                let key = state
                    .keys
                    .get(name)
                    .filter(|key| Some(key.created) == self.since)?;
                Some(&key.permissions)
            }
            Authority::Administrator(name) | Authority::DelegatedAdmin(name) => {
                match state.properties.is_admin(name, domain) {
                    true => None,
                    false => Some(state.users.get(name)?.permissions.as_deref()?),
                }
            }
        };
        Some(Reach::of(permissions))
    }
}

impl Webhooks {
    pub(super) fn take_over(
        &mut self,
        cx: &Context,
        id: u64,
        issuer: Issuer,
        limit: Option<Reach>,
    ) -> Result<(), Refusal> {
        let by = Authority::Full;
        self.change(&WebhookRef { id, by }, |webhook| {
            webhook.owner = Owner {
                issuer,
                since: None,
                is_exact: true,
            };
            webhook.last_owner_reach = None;
            webhook.tag = cx.index;
            if let Some(limit) = limit {
                webhook.limit = limit;
            }
        })
    }

    pub(super) fn follow_owners(&mut self, cx: &Context, effect: &Effect) {
        self.replace_each(|webhook| {
            let follows = webhook.owner.is_exact || cx.rules().records_issuers();
            let issuer = webhook.owner.issuer.after(effect).filter(|_| follows)?;
            let mut webhook = webhook.clone();
            if issuer.authority == Authority::Deleted && cx.rules().keeps_webhook_reach() {
                webhook.last_owner_reach = webhook.former_owner_reach();
            }
            webhook.owner.issuer = issuer;
            Some(webhook)
        });
    }

    pub(super) fn follow_reach(&mut self, effect: &Effect) {
        self.replace_each(|webhook| {
            let reach = match effect {
                Effect::PermissionsEnding(owner, reach) if webhook.owner.issuer.is(owner) => {
                    Reach::clone(reach)
                }
                _ => webhook.last_owner_reach.as_ref()?.after(effect)?,
            };
            Some(Webhook {
                last_owner_reach: Some(reach),
                ..webhook.clone()
            })
        });
        self.replace_each(|webhook| {
            Some(Webhook {
                limit: webhook.limit.after(effect)?,
                ..webhook.clone()
            })
        });
    }

    fn replace_each(&mut self, replacement: impl Fn(&Webhook) -> Option<Webhook>) {
        let changed = self
            .iter()
            .filter_map(|(id, webhook)| Some((id, Arc::new(replacement(webhook)?))));
        let changed: Vec<_> = changed.collect();
        self.by_id.extend(changed);
    }
}
