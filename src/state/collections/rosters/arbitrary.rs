//! Random commands. They use few names, so that they affect the same rosters.

use hearth_base::jid::BareJid;
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;

use super::{Command, Contact, ImportedRoster, Subscription, SubscriptionStanza};

#[inline]
fn jid(jids: &[&'static str]) -> impl Strategy<Value = BareJid> + use<> {
    prop::sample::select(jids.to_vec()).prop_filter_map("a JID", |text| BareJid::parse(text).ok())
}

#[inline]
fn owner() -> impl Strategy<Value = BareJid> {
    jid(&["ann@example.org", "bob@example.org", "cyd@example.org"])
}

#[inline]
fn contact() -> impl Strategy<Value = BareJid> {
    jid(&[
        "ann@example.org",
        "bob@example.org",
        "cyd@example.org",
        "ann@elsewhere.org",
    ])
}

#[inline]
fn nickname() -> impl Strategy<Value = Option<Box<str>>> {
    option::of(prop::sample::select(vec!["", "Tobi"]).prop_map(Box::from))
}

#[inline]
fn groups() -> impl Strategy<Value = Vec<Box<str>>> {
    vec(
        prop::sample::select(vec!["Crew", "Drivers", "Friends"]).prop_map(Box::from),
        0..3,
    )
}

#[inline]
fn subscription() -> impl Strategy<Value = Subscription> {
    (any::<bool>(), any::<bool>()).prop_map(|(has_to, has_from)| Subscription::of(has_to, has_from))
}

#[inline]
pub fn stanza() -> impl Strategy<Value = SubscriptionStanza> {
    prop::sample::select(vec![
        SubscriptionStanza::Subscribe,
        SubscriptionStanza::Subscribed,
        SubscriptionStanza::Unsubscribe,
        SubscriptionStanza::Unsubscribed,
    ])
}

#[inline]
pub fn command() -> BoxedStrategy<Command> {
    let entry = || {
        let entry = (nickname(), groups(), subscription());
        entry.prop_map(|(nickname, groups, subscription)| Contact {
            nickname,
            groups: groups.into(),
            subscription,
            ..Contact::default()
        })
    };
    let contacts = vec((contact(), entry()), 0..3);
    let requests = vec((contact(), "[a-b]".prop_map(Into::into)), 0..2);
    let list =
        (owner(), contacts, requests).prop_filter_map("a name", |(owner, contacts, requests)| {
            let owner = owner.local_user(&crate::testing::domain())?;
            Some(ImportedRoster {
                owner,
                contacts,
                requests,
            })
        });
    let change = (
        nickname(),
        option::of(groups()),
        subscription(),
        any::<bool>(),
    );
    prop_oneof![
        1 => vec(list, 1..3).prop_map(Command::Replace),
        1 => (owner(), contact(), entry()).prop_map(|(owner, contact, entry)| Command::Add {
            owner,
            contact,
            entry
        }),
        1 => (owner(), contact(), change).prop_map(
            |(owner, contact, (nickname, groups, subscription, replace))| Command::Update {
                owner,
                contact,
                nickname,
                groups,
                subscription,
                replace
            }
        ),
        1 => (owner(), contact()).prop_map(|(owner, contact)| Command::Remove { owner, contact }),
        1 => (owner(), contact(), nickname(), groups()).prop_map(
            |(owner, contact, nickname, groups)| Command::Set {
                owner,
                contact,
                nickname,
                groups
            }
        ),
        4 => (owner(), contact(), stanza(), option::of("[a-b]")).prop_map(
            |(owner, contact, stanza, children)| Command::Send {
                owner,
                contact,
                stanza,
                children: children.map(Into::into)
            }
        ),
    ]
    .boxed()
}
