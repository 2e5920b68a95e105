//! The presence subscription state machine (RFC 6121 §3 and Appendix A).
//!
//! Four types of presence stanza change a subscription. Each updates the sender's roster first, and
//! then the recipient's.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The state of the presence subscriptions between a user and a contact (RFC 6121 §2.1.2.5).
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
pub enum Subscription {
    #[default]
    None,
    /// The user is subscribed to the contact's presence.
    To,
    /// The contact is subscribed to the user's presence.
    From,
    Both,
}

impl Subscription {
    /// The value of the `subscription` attribute.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::To => "to",
            Self::From => "from",
            Self::Both => "both",
        }
    }

    /// Whether the user is subscribed to the contact's presence: `to` or `both`.
    pub fn has_to(self) -> bool {
        matches!(self, Self::To | Self::Both)
    }

    /// Whether the contact is subscribed to the user's presence: `from` or `both`.
    pub fn has_from(self) -> bool {
        matches!(self, Self::From | Self::Both)
    }

    pub fn of(has_to: bool, has_from: bool) -> Self {
        match (has_to, has_from) {
            (false, false) => Self::None,
            (true, false) => Self::To,
            (false, true) => Self::From,
            (true, true) => Self::Both,
        }
    }
}

/// The type of a presence stanza that changes subscriptions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SubscriptionStanza {
    /// The sender requests a subscription to the recipient's presence.
    Subscribe,
    /// The sender approves the recipient's subscription.
    Subscribed,
    /// The sender unsubscribes from the recipient's presence.
    Unsubscribe,
    /// The sender denies or cancels the recipient's subscription.
    Unsubscribed,
}

/// The subscription state between a roster's owner and a contact. Without `pre_approved`, these are
/// the nine states of RFC 6121 §A.1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct SubscriptionState {
    pub subscription: Subscription,
    /// The owner has requested a subscription to the contact.
    pub pending_out: bool,
    /// The contact has requested a subscription to the owner.
    pub pending_in: bool,
    /// The owner has approved the contact's subscription before it was requested (RFC 6121 §3.4).
    pub pre_approved: bool,
}

impl SubscriptionState {
    /// The state after the owner has sent a stanza, and whether the stanza is routed to the contact
    /// (RFC 6121 §A.2).
    pub(crate) fn after_sending(self, stanza: SubscriptionStanza) -> (Self, bool) {
        let (has_to, has_from) = (self.subscription.has_to(), self.subscription.has_from());
        match stanza {
            SubscriptionStanza::Subscribe => {
                let pending_out = !has_to;
                (
                    Self {
                        pending_out,
                        ..self
                    },
                    true,
                )
            }
            SubscriptionStanza::Unsubscribe => (self.without_to(), true),
            SubscriptionStanza::Subscribed if self.pending_in => (self.with_from(), true),
            SubscriptionStanza::Subscribed => {
                let pre_approved = !has_from;
                (
                    Self {
                        pre_approved,
                        ..self
                    },
                    false,
                )
            }
            SubscriptionStanza::Unsubscribed => {
                let pre_approved = false;
                let state = self.without_from();
                (
                    Self {
                        pre_approved,
                        ..state
                    },
                    has_from || self.pending_in,
                )
            }
        }
    }

    /// The state after a stanza from the contact, and whether the stanza is delivered to the
    /// owner's clients (RFC 6121 §A.3).
    pub(crate) fn after_receiving(self, stanza: SubscriptionStanza) -> (Self, bool) {
        let (has_to, has_from) = (self.subscription.has_to(), self.subscription.has_from());
        match stanza {
            SubscriptionStanza::Subscribe if has_from => (self, false),
            SubscriptionStanza::Subscribe if self.pre_approved => (self.with_from(), false),
            SubscriptionStanza::Subscribe => {
                let pending_in = true;
                (Self { pending_in, ..self }, !self.pending_in)
            }
            SubscriptionStanza::Unsubscribe => (self.without_from(), has_from || self.pending_in),
            SubscriptionStanza::Subscribed if self.pending_out => {
                let subscription = Subscription::of(true, has_from);
                let pending_out = false;
                let state = Self {
                    subscription,
                    pending_out,
                    ..self
                };
                (state, true)
            }
            SubscriptionStanza::Subscribed => (self, false),
            SubscriptionStanza::Unsubscribed => (self.without_to(), has_to || self.pending_out),
        }
    }

    /// Removes the owner's subscription to the contact, and any pending request for it.
    fn without_to(self) -> Self {
        Self {
            subscription: Subscription::of(false, self.subscription.has_from()),
            pending_out: false,
            ..self
        }
    }

    /// Adds the contact's subscription to the owner, which settles a pending request.
    fn with_from(self) -> Self {
        Self {
            subscription: Subscription::of(self.subscription.has_to(), true),
            pending_in: false,
            pre_approved: false,
            ..self
        }
    }

    /// Removes the contact's subscription to the owner, and any pending request for it.
    fn without_from(self) -> Self {
        Self {
            subscription: Subscription::of(self.subscription.has_to(), false),
            pending_in: false,
            ..self
        }
    }
}

#[cfg(test)]
mod tests {
    use super::SubscriptionStanza::{Subscribe, Subscribed, Unsubscribe, Unsubscribed};
    use super::*;

    /// The states of RFC 6121 §A.1: subscription, pending out, pending in.
    const STATES: [(&str, Subscription, bool, bool); 9] = [
        ("None", Subscription::None, false, false),
        ("None+Out", Subscription::None, true, false),
        ("None+In", Subscription::None, false, true),
        ("None+OutIn", Subscription::None, true, true),
        ("To", Subscription::To, false, false),
        ("To+In", Subscription::To, false, true),
        ("From", Subscription::From, false, false),
        ("From+Out", Subscription::From, true, false),
        ("Both", Subscription::Both, false, false),
    ];

    /// The tables of §A.2 and §A.3: the successor of each state, with `!` if the stanza is routed
    /// or delivered.
    #[rustfmt::skip]
    const SENT: [(SubscriptionStanza, &str); 4] = [
        (Subscribe,    "None+Out! None+Out! None+OutIn! None+OutIn! To! To+In! From+Out! From+Out! Both!"),
        (Unsubscribe,  "None! None! None+In! None+In! None! None+In! From! From! From!"),
        (Subscribed,   "None None+Out From! From+Out! To Both! From From+Out Both"),
        (Unsubscribed, "None None+Out None! None+Out! To To! None! None+Out! To!"),
    ];
    #[rustfmt::skip]
    const RECEIVED: [(SubscriptionStanza, &str); 4] = [
        (Subscribe,    "None+In! None+OutIn! None+In None+OutIn To+In! To+In From From+Out Both"),
        (Unsubscribe,  "None None+Out None! None+Out! To To! None! None+Out! To!"),
        (Subscribed,   "None To! None+In To+In! To To+In From Both! Both"),
        (Unsubscribed, "None None! None+In None+In! None! None+In! From From! From!"),
    ];

    fn states() -> impl Iterator<Item = SubscriptionState> {
        let state = |(_, subscription, pending_out, pending_in)| SubscriptionState {
            subscription,
            pending_out,
            pending_in,
            pre_approved: false,
        };
        STATES.into_iter().map(state)
    }

    fn name((state, is_routed): (SubscriptionState, bool)) -> String {
        let now = (state.subscription, state.pending_out, state.pending_in);
        let is_match = |(_, one, pending_out, pending_in): &(&str, _, _, _)| {
            (*one, *pending_out, *pending_in) == now
        };
        let found = STATES.into_iter().find(is_match);
        let name = found.map_or("impossible", |(name, ..)| name);
        format!("{name}{}", if is_routed { "!" } else { "" })
    }

    #[test]
    fn every_state_changes_as_the_rfc_says() {
        for (stanza, expected) in SENT {
            let next = states().map(|state| name(state.after_sending(stanza)));
            assert_eq!(next.collect::<Vec<_>>().join(" "), expected, "{stanza:?}");
        }
        for (stanza, expected) in RECEIVED {
            let next = states().map(|state| name(state.after_receiving(stanza)));
            assert_eq!(next.collect::<Vec<_>>().join(" "), expected, "{stanza:?}");
        }
    }

    #[test]
    fn a_pre_approval_takes_effect_when_the_request_arrives() {
        for state in states() {
            let (early, is_routed) = state.after_sending(Subscribed);
            let is_early = !state.pending_in && !state.subscription.has_from();
            assert_eq!(early.pre_approved, is_early, "{state:?}");
            if is_early {
                assert!(!is_routed);
                let (granted, is_delivered) = early.after_receiving(Subscribe);
                assert!(granted.subscription.has_from() && !granted.pre_approved && !is_delivered);
                assert!(!early.after_sending(Unsubscribed).0.pre_approved);
            }
        }
    }
}
