//! The XEP-0060 names of affiliations and subscription states.

use hearth_state::pubsub::{Affiliation, Subscription};

pub const AFFILIATIONS: [(&str, Option<Affiliation>); 6] = [
    ("owner", Some(Affiliation::Owner)),
    ("publisher", Some(Affiliation::Publisher)),
    ("publish-only", Some(Affiliation::PublishOnly)),
    ("member", Some(Affiliation::Member)),
    ("outcast", Some(Affiliation::Outcast)),
    ("none", None),
];
pub const SUBSCRIPTIONS: [(&str, Option<Subscription>); 3] = [
    ("subscribed", Some(Subscription::Subscribed)),
    ("pending", Some(Subscription::Pending)),
    ("none", None),
];

pub fn name<T: PartialEq>(all: &[(&'static str, T)], value: &T) -> &'static str {
    let found = all.iter().find(|(_, known)| known == value);
    found.map_or("none", |(name, _)| name)
}

/// The value with this name, if any.
pub fn from_name<T: Copy>(all: &[(&str, T)], name: &str) -> Option<T> {
    let found = all.iter().find(|(known, _)| *known == name);
    found.map(|(_, value)| *value)
}
