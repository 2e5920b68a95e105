//! Who sees whose presence, and who has asked for it (RFC 6121 §3 and Appendix A).
//!
//! Two users agree by four kinds of stanzas. Each changes what the sender's roster says, and then
//! what the recipient's says.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Who sees whose presence (RFC 6121 §2.1.2.5).
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
pub enum Subscription {
    #[default]
    None,
    /// The user sees the contact.
    To,
    /// The contact sees the user.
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

    /// Whether the user sees the contact.
    pub fn sees(self) -> bool {
        matches!(self, Self::To | Self::Both)
    }

    /// Whether the contact sees the user.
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
    /// The sender asks to see the recipient.
    Subscribe,
    /// The recipient may see the sender.
    Subscribed,
    /// The sender no longer wants to see the recipient.
    Unsubscribe,
    /// The recipient may not see the sender, or no longer.
    Unsubscribed,
}

/// What one roster says about the subscriptions of its owner and a contact. Without `approved`
/// these are the nine states of RFC 6121 §A.1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SubscriptionState {
    pub subscription: Subscription,
    /// The owner has asked to see the contact ("pending out").
    pub asked: bool,
    /// The contact has asked to see the owner ("pending in").
    pub is_asked: bool,
    /// The owner has agreed before the contact asks (RFC 6121 §3.4).
    pub approved: bool,
}

impl SubscriptionState {
    /// The state after the owner has sent a stanza, and whether the contact gets it (RFC 6121
    /// §A.2).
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

    /// The state after a stanza came from the contact, and whether the owner's clients get it (RFC
    /// 6121 §A.3).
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

    /// The owner does not see the contact, and does not ask for it.
    fn without_sight(self) -> Self {
        Self {
            subscription: Subscription::of(false, self.subscription.is_seen()),
            asked: false,
            ..self
        }
    }

    /// The contact sees the owner, and so no longer asks for it.
    fn seen(self) -> Self {
        Self {
            subscription: Subscription::of(self.subscription.sees(), true),
            is_asked: false,
            approved: false,
            ..self
        }
    }

    /// The contact does not see the owner, and has no request.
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

    /// The tables of §A.2 and §A.3: what follows each of the states, with `!` if the stanza goes
    /// on.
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
