//! The presence subscription handshake (RFC 6121 §3), applied to both rosters atomically.
//!
//! Both users are local, so their rosters cannot get out of sync.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Localpart};

use super::subscription::{SubscriptionStanza, SubscriptionState};
use super::{Contact, Known, REQUEST_SIZE_MAX, REQUESTS_MAX, Rosters};
use crate::{Event, Output, Refusal};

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
        known: &Known,
    ) -> Result<Output, Refusal> {
        if children
            .as_ref()
            .is_some_and(|text| text.len() > REQUEST_SIZE_MAX)
        {
            return Err(Refusal::TooMany("bytes in one presence".into()));
        }
        let is_decided = match stanza {
            SubscriptionStanza::Subscribe | SubscriptionStanza::Unsubscribe => {
                !known.through.is_empty()
            }
            SubscriptionStanza::Subscribed | SubscriptionStanza::Unsubscribed => known.is_seen,
        };
        if is_decided {
            return Ok(Output::default()); // a shared group determines the subscription
        }
        let (state, goes_on) = self.state(sender.name, contact).after_sending(stanza);
        let is_asked = false;
        let is_stranger = SubscriptionState { is_asked, ..state } == SubscriptionState::default();
        if !is_stranger && self.contact(sender.name, contact).is_none() {
            self.check_size(sender.name)?;
        }
        let recipient = known.user.as_ref().filter(|_| goes_on);
        let recipient = recipient.map(|name| Party { name, jid: contact });
        let is_request = stanza == SubscriptionStanza::Subscribe;
        let recipient = recipient.filter(|_| !(is_request && known.is_blocked));
        if let Some(recipient) = recipient.filter(|_| is_request) {
            self.check_requests(recipient.name, sender.jid)?;
        }
        let mut output = Output::default();
        if let Some(recipient) = recipient {
            output.append(self.deliver(sender.jid, recipient, stanza, children));
        }
        output.append(self.set_state(sender.name, contact, state, None));
        if let Some(recipient) = recipient.filter(|_| is_request) {
            output.append(self.answer_request(sender, recipient));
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
        let (state, is_told) = old.after_receiving(stanza);
        let mut output = Output::default();
        if is_told {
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
    fn answer_request(&mut self, sender: Party<'_>, recipient: Party<'_>) -> Output {
        let state = self.state(recipient.name, sender.jid);
        if !state.subscription.is_seen() {
            return Output::default();
        }
        let granted = SubscriptionStanza::Subscribed;
        self.deliver(recipient.jid, sender, granted, None)
    }

    fn state(&self, owner: &str, contact: &BareJid) -> SubscriptionState {
        let entry = self.contact(owner, contact);
        SubscriptionState {
            subscription: entry.map(|entry| entry.subscription).unwrap_or_default(),
            asked: entry.is_some_and(|entry| entry.asked),
            is_asked: self.request(owner, contact).is_some(),
            approved: entry.is_some_and(|entry| entry.approved),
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
        if state.is_asked != old.is_asked {
            let request = state.is_asked.then(|| request.unwrap_or_default());
            self.set_request(owner, contact, request);
        }
        let is_asked = old.is_asked;
        if (SubscriptionState { is_asked, ..state }) == old {
            return Output::default();
        }
        let entry = self.contact(owner, contact);
        let entry = Contact {
            subscription: state.subscription,
            asked: state.asked,
            approved: state.approved,
            ..entry.map(|entry| Contact::clone(entry)).unwrap_or_default()
        };
        self.put(owner, contact, entry);
        Output::with_event(Event::RosterChanged {
            owner: owner.clone(),
            contact: contact.clone(),
            had: old.subscription,
        })
    }

    fn check_requests(&self, owner: &str, sender: &BareJid) -> Result<(), Refusal> {
        let count = self.requests(owner).count();
        if count >= REQUESTS_MAX && self.request(owner, sender).is_none() {
            return Err(Refusal::TooMany("subscription requests".into()));
        }
        Ok(())
    }
}
