//! Cancels the subscriptions that other servers and components hold for a JID when its account is deleted
//! or renamed. Otherwise the next holder of the name would inherit them.

use hearth_base::jid::{BareJid, Localpart};

use super::exchange::outbound;
use super::{Contact, Rosters, Subscription, SubscriptionStanza};
use crate::federation::{Item, LinkId, Outbound};
use crate::{Context, Effect, Output};

/// Whether the end of an account has to be announced to this contact.
pub(super) fn is_foreign(cx: &Context, contact: &BareJid) -> bool {
    cx.rules().cancels_subscriptions_of_ended_accounts() && contact.domain() != cx.domain.as_str()
}

impl Rosters {
    /// Cancels both directions, including pending requests (RFC 6121 §3.2, §3.3).
    pub(super) fn cancellations(
        &self,
        cx: &Context,
        owner: &Localpart,
        contact: &BareJid,
    ) -> Output {
        if !is_foreign(cx, contact) {
            return Output::default();
        }
        let state = self.state(owner, contact);
        let stanzas = [
            (state.subscription.has_to() || state.pending_out)
                .then_some(SubscriptionStanza::Unsubscribe),
            (state.subscription.has_from() || state.pending_in)
                .then_some(SubscriptionStanza::Unsubscribed),
        ];
        let cancel = |stanza| {
            let (from, to) = (BareJid::new(Some(owner), &cx.domain), contact.clone());
            Effect::SubscriptionCancelled(Box::new(Outbound {
                link: LinkId {
                    remote: to.to_domain(),
                    local: cx.domain.clone(),
                },
                // They must not count against the next holder of the name.
                sender: BareJid::new(None, &cx.domain),
                item: Item::Subscription {
                    from,
                    to,
                    stanza,
                    children: None,
                },
            }))
        };
        Output {
            effects: stanzas.into_iter().flatten().map(cancel).collect(),
            ..Output::default()
        }
    }

    /// Starts over with a contact who knows a renamed user only by the old JID: asks for their presence
    /// again, and pre-approves their request (RFC 6121 §3.4).
    pub(super) fn resubscribe(
        &mut self,
        owner: &Localpart,
        jid: &BareJid,
        contact: &BareJid,
    ) -> Output {
        self.set_request(owner, contact, None);
        let Some(old) = self.contact(owner, contact) else {
            return Output::default();
        };
        let pending_out = old.subscription.has_to() || old.pending_out;
        let entry = Contact {
            subscription: Subscription::None,
            pending_out,
            pre_approved: old.subscription.has_from() || old.pre_approved,
            ..Contact::clone(old)
        };
        self.put(owner, contact, entry);
        match pending_out {
            true => outbound(jid, contact, SubscriptionStanza::Subscribe, None),
            false => Output::default(),
        }
    }
}
