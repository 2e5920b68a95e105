//! Puts back the contacts of an undeleted account, in both directions.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Localpart};

use super::account_end::is_foreign;
use super::change::roster_changed;
use super::{Contact, Rosters, Subscription};
use crate::undeletions::{Digest, Link, Undeletion};
use crate::{Context, Output};

impl Contact {
    /// What a tombstone keeps of this item of the roster of `owner`.
    pub(super) fn digest(&self, owner: &BareJid, contact: &BareJid) -> Digest {
        Digest::user(owner).contact(Digest::user(contact), self.subscription, self.pre_approved)
    }
}

impl Rosters {
    pub(super) fn undelete(&mut self, cx: &Context, new: &Undeletion) -> Output {
        let mut output = Output::default();
        for link in &new.links {
            match link {
                Link::Contact {
                    owner,
                    jid,
                    contact,
                } => output.append(self.put_back(cx, owner, jid, contact)),
                // The deletion has denied the requests from other domains.
                Link::Request {
                    owner,
                    jid,
                    children,
                } if !is_foreign(cx, jid) && !self.state(owner, jid).subscription.has_from() => {
                    self.set_request(owner, jid, Some(Arc::clone(children)));
                }
                _ => {}
            }
        }
        output
    }

    fn put_back(
        &mut self,
        cx: &Context,
        owner: &Localpart,
        jid: &BareJid,
        old: &Contact,
    ) -> Output {
        let contact = match self.contact(owner, jid) {
            None => old.clone(),
            // The owner has added the contact again, who was not there to approve a subscription.
            Some(added) if added.subscription == Subscription::None => Contact {
                subscription: old.subscription,
                ..Contact::clone(added)
            },
            Some(_) => return Output::default(),
        };
        self.put(owner, jid, contact);
        match is_foreign(cx, jid) {
            true => self.resubscribe(owner, &BareJid::new(Some(owner), &cx.domain), jid),
            false => roster_changed(owner.clone(), jid.clone(), Subscription::None),
        }
    }
}
