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
    pub fn sees(self) -> bool {
        matches!(self, Self::To | Self::Both)
    }

    /// Whether the contact is subscribed to the user's presence: `from` or `both`.
    pub fn is_seen(self) -> bool {
        matches!(self, Self::From | Self::Both)
    }

    pub fn of(sees: bool, is_seen: bool) -> Self {
        match (sees, is_seen) {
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
pub struct SubscriptionState {
    pub subscription: Subscription,
    /// The owner has requested a subscription to the contact.
    pub asked: bool,
    /// The contact has requested a subscription to the owner.
    pub is_asked: bool,
    /// The owner has approved the contact's subscription before it was requested (RFC 6121 §3.4).
    pub approved: bool,
}

impl SubscriptionState {
    /// The state after the owner has sent a stanza, and whether the stanza is routed to the contact
    /// (RFC 6121 §A.2).
    pub fn after_sending(self, stanza: SubscriptionStanza) -> (Self, bool) {
        let (sees, is_seen) = (self.subscription.sees(), self.subscription.is_seen());
        match stanza {
            SubscriptionStanza::Subscribe => {
                let asked = !sees;
                (Self { asked, ..self }, true)
            }
            SubscriptionStanza::Unsubscribe => (self.without_sight(), true),
            SubscriptionStanza::Subscribed if self.is_asked => (self.seen(), true),
            SubscriptionStanza::Subscribed => {
                let approved = !is_seen;
                (Self { approved, ..self }, false)
            }
            SubscriptionStanza::Unsubscribed => {
                let approved = false;
                let state = self.unseen();
                (Self { approved, ..state }, is_seen || self.is_asked)
            }
        }
    }

    /// The state after a stanza from the contact, and whether the stanza is delivered to the
    /// owner's clients (RFC 6121 §A.3).
    pub fn after_receiving(self, stanza: SubscriptionStanza) -> (Self, bool) {
        let (sees, is_seen) = (self.subscription.sees(), self.subscription.is_seen());
        match stanza {
            SubscriptionStanza::Subscribe if is_seen => (self, false),
            SubscriptionStanza::Subscribe if self.approved => (self.seen(), false),
            SubscriptionStanza::Subscribe => {
                let is_asked = true;
                (Self { is_asked, ..self }, !self.is_asked)
            }
            SubscriptionStanza::Unsubscribe => (self.unseen(), is_seen || self.is_asked),
            SubscriptionStanza::Subscribed if self.asked => {
                let subscription = Subscription::of(true, is_seen);
                let asked = false;
                let state = Self {
                    subscription,
                    asked,
                    ..self
                };
                (state, true)
            }
            SubscriptionStanza::Subscribed => (self, false),
            SubscriptionStanza::Unsubscribed => (self.without_sight(), sees || self.asked),
        }
    }

    /// Removes the owner's subscription to the contact, and any pending request for it.
    fn without_sight(self) -> Self {
        Self {
            subscription: Subscription::of(false, self.subscription.is_seen()),
            asked: false,
            ..self
        }
    }

    /// Adds the contact's subscription to the owner, which settles a pending request.
    fn seen(self) -> Self {
        Self {
            subscription: Subscription::of(self.subscription.sees(), true),
            is_asked: false,
            approved: false,
            ..self
        }
    }

    /// Removes the contact's subscription to the owner, and any pending request for it.
    fn unseen(self) -> Self {
        Self {
            subscription: Subscription::of(self.subscription.sees(), false),
            is_asked: false,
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
        let state = |(_, subscription, asked, is_asked)| SubscriptionState {
            subscription,
            asked,
            is_asked,
            approved: false,
        };
        STATES.into_iter().map(state)
    }

    fn name((state, goes_on): (SubscriptionState, bool)) -> String {
        let now = (state.subscription, state.asked, state.is_asked);
        let is_it = |(_, one, asked, is_asked): &(&str, _, _, _)| (*one, *asked, *is_asked) == now;
        let found = STATES.into_iter().find(is_it);
        let name = found.map_or("impossible", |(name, ..)| name);
        format!("{name}{}", if goes_on { "!" } else { "" })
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
    fn an_approval_waits_for_the_request() {
        for state in states() {
            let (early, goes_on) = state.after_sending(Subscribed);
            let is_early = !state.is_asked && !state.subscription.is_seen();
            assert_eq!(early.approved, is_early, "{state:?}");
            if is_early {
                assert!(!goes_on);
                let (granted, is_told) = early.after_receiving(Subscribe);
                assert!(granted.subscription.is_seen() && !granted.approved && !is_told);
                assert!(!early.after_sending(Unsubscribed).0.approved);
            }
        }
    }
}
