//! Before format 4, a webhook did not follow the rename or deletion of its owner. When the format is
//! raised, each owner is checked once, so that a later holder of the name does not inherit the webhook.

use std::sync::Arc;

use super::{Webhook, Webhooks};
use crate::keys::Keys;
use crate::users::Users;
use crate::{Authority, Effect, FormatRules, Output};

impl Webhooks {
    pub(super) fn migrate(&self, from: FormatRules, to: FormatRules) -> Output {
        let old = self
            .iter()
            .filter(|_| to.records_issuers() && !from.records_issuers());
        let effects = old.map(|(id, webhook)| Effect::WebhookOwnerInDoubt(id, Arc::clone(webhook)));
        Output {
            effects: effects.collect(),
            ..Output::default()
        }
    }

    pub(super) fn disown(&mut self, id: u64) {
        if let Some(webhook) = self.by_id.get_mut(&id).map(Arc::make_mut) {
            webhook.owner.issuer = webhook.owner.issuer.deleted();
        }
    }
}

impl Webhook {
    pub(crate) fn check_account(&self, id: u64, users: &Users) -> Output {
        let account = self.owner.issuer.authority.account();
        let is_newer = |name: &str| {
            users
                .get(name)
                .is_none_or(|user| user.created > self.created)
        };
        gone_if(account.is_some_and(|name| is_newer(name)), id)
    }

    pub(crate) fn check_key(&self, id: u64, keys: &Keys) -> Output {
        let is_other = |name: &str| keys.get(name).map(|key| key.created) != self.owner.since;
        gone_if(
            matches!(&self.owner.issuer.authority, Authority::Key(name) if is_other(name)),
            id,
        )
    }
}

fn gone_if(is_gone: bool, id: u64) -> Output {
    match is_gone {
        true => Output::with_effect(Effect::WebhookOwnerGone(id)),
        false => Output::default(),
    }
}
