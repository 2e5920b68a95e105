//! Random undeletions of the accounts, groups and files that the other random commands use.

#![allow(clippy::unwrap_used)]

use hearth_base::clock::Timestamp;
use hearth_base::secrets::Verifier;
use proptest::option;
use proptest::prelude::*;

use super::*;
use crate::testing::domain;
use crate::users::User;
use crate::{files, groups, sessions};

/// An object, and what refers to it.
type Parts = (Object, Vec<Link>);

#[inline]
fn account() -> impl Strategy<Value = Parts> {
    let jid = || sessions::arbitrary::jid().prop_map(|jid| jid.bare);
    let locked = option::of(Just(Timestamp(5)));
    (jid(), option::of(jid()), locked).prop_map(|(own, contact, locked)| {
        let name = own.local_user(&domain()).unwrap();
        let contact = contact.filter(|jid| *jid != own).map(|jid| Link::Contact {
            owner: name.clone(),
            jid,
            contact: Arc::default(),
        });

        let user = User {
            name: None,
            email: None,
            verifier: Verifier::dummy(4096),
            created: Timestamp(1),
            modified: Timestamp(2),
            properties: Box::default(),
            permissions: None,
            entry: None,
        };
        let account = Account {
            name,
            user: Arc::new(user),
            deletion: 1,
            archive: None,
            locked,
            last_seen: Some(Timestamp(4)),
            vcard: Some("<vCard/>".into()),
            private: Vec::new(),
            binding: None,
            is_excluded_from_sso: false,
        };
        (Object::Account(Box::new(account)), Vec::from_iter(contact))
    })
}

#[inline]
fn group() -> impl Strategy<Value = Parts> {
    (groups::arbitrary::name(), any::<bool>()).prop_map(|(name, shared)| {
        let group = DeletedGroup {
            name: name.into(),
            description: None,
            shared,
            sharing: groups::Sharing::default(),
            entry: None,
            rules: Vec::new(),
            deletion: 0,
        };
        (Object::Group(Box::new(group)), Vec::new())
    })
}

#[inline]
pub fn command() -> BoxedStrategy<Command> {
    let file = files::arbitrary::file().prop_map(|file| (Object::File(Arc::new(file)), Vec::new()));
    let parts = prop_oneof![2 => account(), 1 => group(), 1 => file];
    (parts, 0..60_u64)
        .prop_map(|((object, links), planned_at)| {
            let new = Undeletion {
                object,
                nodes: Vec::new(),
                links,
            };
            Command::Undelete((Arc::new(new), planned_at))
        })
        .boxed()
}
