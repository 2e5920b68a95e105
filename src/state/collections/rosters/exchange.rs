//! The presence subscription handshake (RFC 6121 §3), applied to both rosters atomically.
//!
//! The rosters of two local users therefore cannot get out of sync. With a contact at another domain,
//! only the user's side is here.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Localpart};

use super::subscription::{SubscriptionStanza, SubscriptionState};
use super::{
    Contact, ContactContext, InboundSubscription, REQUEST_SIZE_MAX, REQUESTS_MAX, Rosters,
};
use crate::federation::{Item, LinkId, Outbound};
use crate::{Effect, Event, Exceeded, Output, Refusal};

/// One side of an exchange.
#[derive(Clone, Copy)]
pub(super) struct Party<'p> {
    pub(super) name: &'p Localpart,
    pub(super) jid: &'p BareJid,
}

impl Rosters {
    /// Processes a subscription stanza that a user sends to a contact.
    pub(super) fn exchange(
        &mut self,
        sender: Party<'_>,
        contact: &BareJid,
        stanza: SubscriptionStanza,
        children: Option<Arc<str>>,
        context: &ContactContext,
    ) -> Result<Output, Refusal> {
        check_size(children.as_deref())?;
        let is_set_by_group = match stanza {
            SubscriptionStanza::Subscribe | SubscriptionStanza::Unsubscribe => {
                !context.shared_groups.is_empty()
            }
            SubscriptionStanza::Subscribed | SubscriptionStanza::Unsubscribed => context.is_seen,
        };
        if is_set_by_group {
            return Ok(Output::default()); // a shared group determines the subscription
        }
        let (state, is_routed) = self.state(sender.name, contact).after_sending(stanza);
        let pending_in = false;
        let needs_no_item = SubscriptionState {
            pending_in,
            ..state
        } == SubscriptionState::default();
        if !needs_no_item && self.contact(sender.name, contact).is_none() {
            self.check_size(sender.name)?;
        }
        let recipient = context.user.as_ref().filter(|_| is_routed);
        let recipient = recipient.map(|name| Party { name, jid: contact });
        let is_request = stanza == SubscriptionStanza::Subscribe;
        let recipient = recipient.filter(|_| !(is_request && context.is_blocked));
        if let Some(recipient) = recipient.filter(|_| is_request) {
            self.check_requests(recipient.name, sender.jid)?;
        }
        let mut output = Output::default();
        if let Some(recipient) = recipient {
            output.append(self.deliver(sender.jid, recipient, stanza, children));
        } else if is_routed {
            output.append(outbound(sender.jid, contact, stanza, children));
        }
        output.append(self.set_state(sender.name, contact, state, None));
        if let Some(recipient) = recipient.filter(|_| is_request) {
            output.append(self.auto_approve(sender, recipient));
        }
        Ok(output)
    }

    /// Processes a subscription stanza from another domain.
    pub(super) fn receive(
        &mut self,
        name: &Localpart,
        inbound: InboundSubscription,
        context: &ContactContext,
    ) -> Result<Output, Refusal> {
        let InboundSubscription {
            owner,
            contact,
            stanza,
            children,
        } = inbound;
        check_size(children.as_deref())?;
        if stanza == SubscriptionStanza::Subscribe {
            self.check_requests(name, &contact)?;
        }
        let mut output = Output::default();
        if !context.is_seen || stanza != SubscriptionStanza::Subscribe {
            output = self.deliver(&contact, Party { name, jid: &owner }, stanza, children);
        }
        let is_approved = context.is_seen || self.state(name, &contact).subscription.has_from();
        if stanza == SubscriptionStanza::Subscribe && is_approved {
            let mut approval = outbound(&owner, &contact, SubscriptionStanza::Subscribed, None);
            approval.append(output);
            output = approval;
        }
        Ok(output)
    }

    /// Processes a subscription stanza on the recipient's side.
    pub(super) fn deliver(
        &mut self,
        sender: &BareJid,
        recipient: Party<'_>,
        stanza: SubscriptionStanza,
        children: Option<Arc<str>>,
    ) -> Output {
        let old = self.state(recipient.name, sender);
        let (state, is_delivered) = old.after_receiving(stanza);
        let mut output = Output::default();
        if is_delivered {
            output.events.push(Event::Subscription {
                from: sender.clone(),
                to: recipient.name.clone(),
                stanza,
                children: children.clone(),
            });
        }
        output.append(self.set_state(recipient.name, sender, state, children));
        output
    }

    /// Approves a request automatically if the recipient has already approved it (RFC 6121 §3.1.3).
    fn auto_approve(&mut self, sender: Party<'_>, recipient: Party<'_>) -> Output {
        let state = self.state(recipient.name, sender.jid);
        if !state.subscription.has_from() {
            return Output::default();
        }
        let granted = SubscriptionStanza::Subscribed;
        self.deliver(recipient.jid, sender, granted, None)
    }

    pub(super) fn state(&self, owner: &str, contact: &BareJid) -> SubscriptionState {
        let entry = self.contact(owner, contact);
        SubscriptionState {
            subscription: entry.map(|entry| entry.subscription).unwrap_or_default(),
            pending_out: entry.is_some_and(|entry| entry.pending_out),
            pending_in: self.request(owner, contact).is_some(),
            pre_approved: entry.is_some_and(|entry| entry.pre_approved),
        }
    }

    /// Stores a subscription state, and the content of a new pending request.
    fn set_state(
        &mut self,
        owner: &Localpart,
        contact: &BareJid,
        state: SubscriptionState,
        request: Option<Arc<str>>,
    ) -> Output {
        let old = self.state(owner, contact);
        if state.pending_in != old.pending_in {
            let request = state.pending_in.then(|| request.unwrap_or_default());
            self.set_request(owner, contact, request);
        }
        let pending_in = old.pending_in;
        if (SubscriptionState {
            pending_in,
            ..state
        }) == old
        {
            return Output::default();
        }
        let entry = self.contact(owner, contact);
        let entry = Contact {
            subscription: state.subscription,
            pending_out: state.pending_out,
            pre_approved: state.pre_approved,
            ..entry.map(|entry| Contact::clone(entry)).unwrap_or_default()
        };
        self.put(owner, contact, entry);
        Output::with_event(Event::RosterChanged {
            owner: owner.clone(),
            contact: contact.clone(),
            previous: old.subscription,
        })
    }

    fn check_requests(&self, owner: &str, sender: &BareJid) -> Result<(), Refusal> {
        let count = self.requests(owner).count();
        if count >= REQUESTS_MAX && self.request(owner, sender).is_none() {
            return Err(Refusal::TooMany(Exceeded::SubscriptionRequests));
        }
        Ok(())
    }
}

/// Sends a subscription stanza, if its recipient is at another domain.
pub(super) fn outbound(
    from: &BareJid,
    to: &BareJid,
    stanza: SubscriptionStanza,
    children: Option<Arc<str>>,
) -> Output {
    if from.domain() == to.domain() {
        return Output::default();
    }
    let (from, to) = (from.clone(), to.clone());
    let outbound = Outbound {
        link: LinkId::between(&from.clone().into(), &to.clone().into()),
        sender: from.clone(),
        item: Item::Subscription {
            from: from.clone(),
            to: to.clone(),
            stanza,
            children: children.clone(),
        },
    };
    Output {
        effects: vec![Effect::ForOtherDomain(Box::new(outbound))],
        ..Output::with_event(Event::SubscriptionSent {
            from,
            to,
            stanza,
            children,
        })
    }
}

fn check_size(children: Option<&str>) -> Result<(), Refusal> {
    match children.is_some_and(|text| text.len() > REQUEST_SIZE_MAX) {
        true => Err(Refusal::TooMany(Exceeded::PresenceBytes)),
        false => Ok(()),
    }
}
