//! Private XML storage (XEP-0049), where clients keep settings, bookmarks and notes.
//!
//! The server treats the contents as opaque. Each element is keyed by its name and namespace.

use std::ops::Bound;
use std::sync::Arc;

use hearth_base::formats::Since;
use hearth_base::jid::Localpart;
use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use crate::encoding::{self, DecodeError};
use crate::pubsub::{Host, Split};
use crate::{Collection, Context, Effect, Exceeded, Output, Records, Refusal, State};

/// The maximum number of elements per user.
pub(crate) const MAX_ELEMENTS_PER_USER: usize = 100;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Sets an element of an account, which must exist.
    Set {
        username: Localpart,
        /// Namespace and name.
        key: Arc<str>,
        element: Arc<str>,
    },
    /// Sets the remainder of an element whose other parts are stored as PubSub items.
    #[serde(serialize_with = "Since::<2>::variant")]
    SetWithItems(SplitElement),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SplitElement {
    pub username: Localpart,
    /// Namespace and name.
    pub key: Arc<str>,
    pub element: Split,
}

#[derive(Clone, Debug, Default)]
pub struct Private {
    by_owner: OrdMap<Localpart, OrdMap<Arc<str>, Arc<str>>>,
}

impl Private {
    pub fn get(&self, username: &str, key: &str) -> Option<&Arc<str>> {
        self.by_owner.get(username)?.get(key)
    }

    /// All elements of a user, in their order.
    pub fn of(&self, username: &str) -> impl Iterator<Item = &Arc<str>> {
        let elements = self.by_owner.get(username).into_iter();
        elements.flat_map(OrdMap::values)
    }

    /// Like [`Private::of`], with their keys.
    pub fn entries(&self, username: &str) -> impl Iterator<Item = (&Arc<str>, &Arc<str>)> {
        self.by_owner.get(username).into_iter().flatten()
    }

    /// Every user's element under a key, starting after the username `after`.
    pub fn all<'s>(
        &'s self,
        key: &'s str,
        after: &str,
    ) -> impl Iterator<Item = (&'s Localpart, &'s Arc<str>)> + use<'s> {
        let beyond = (Bound::Excluded(after), Bound::Unbounded);
        let users = self.by_owner.range::<_, str>(beyond);
        users.filter_map(move |(name, elements)| Some((name, elements.get(key)?)))
    }

    fn set(
        &mut self,
        username: Localpart,
        key: Arc<str>,
        element: Arc<str>,
    ) -> Result<(), Refusal> {
        let elements = self.by_owner.get(&username);
        let is_new = elements.is_none_or(|elements| !elements.contains_key(&key));
        if is_new && elements.map_or(0, OrdMap::len) >= MAX_ELEMENTS_PER_USER {
            return Err(Refusal::TooMany(Exceeded::PrivateElements));
        }
        self.by_owner
            .entry(username)
            .or_default()
            .insert(key, element);
        Ok(())
    }

    fn split(&mut self, new: SplitElement) -> Result<Output, Refusal> {
        let SplitElement {
            username,
            key,
            element,
        } = new;
        if !element.is_current(self.get(&username, &key)) {
            return Err(Refusal::PreconditionFailed);
        }
        match element.rest {
            Some(rest) => self.set(username.clone(), key, rest)?,
            None => self.remove(&username, &key),
        }
        Ok(Output::with_effect(Effect::ItemsRevised {
            host: Host::Account(username),
            revision: element.revision,
            overrules: false,
        }))
    }

    fn remove(&mut self, username: &Localpart, key: &str) {
        if let Some(elements) = self.by_owner.get_mut(username) {
            elements.remove(key);
            if elements.is_empty() {
                self.by_owner.remove(username);
            }
        }
    }
}

impl Collection for Private {
    type Command = Command;

    fn execute(&mut self, _: &Context, command: Command, state: &State) -> Result<Output, Refusal> {
        let (Command::Set { username, .. } | Command::SetWithItems(SplitElement { username, .. })) =
            &command;
        state.users.check_exists(username)?;

        match command {
            Command::Set {
                username,
                key,
                element,
            } => self.set(username, key, element).map(|()| Output::default()),
            Command::SetWithItems(new) => self.split(new),
        }
    }

    fn on_effect(&mut self, _: &Context, effect: Effect) -> Output {
        match effect {
            Effect::Undeleted(new) => {
                if let Some(account) = new.account().filter(|one| !one.private.is_empty()) {
                    let newer = self.by_owner.remove(&account.name).into_iter().flatten();
                    let elements = account.private.iter().cloned().chain(newer).collect();
                    self.by_owner.insert(account.name.clone(), elements);
                }
            }
            Effect::UserDeleted(name) => drop(self.by_owner.remove(&name)),
            Effect::UserRenamed { from, to } => {
                if let Some(elements) = self.by_owner.remove(&from) {
                    self.by_owner.insert(to, elements);
                }
            }
            _ => {}
        }
        Output::default()
    }

    fn records(&self) -> Records<'_> {
        let of_user = |(name, elements): (&'_ Localpart, &'_ OrdMap<Arc<str>, Arc<str>>)| {
            let record = |(key, element)| encoding::record(&(name, key, element));
            elements.iter().map(record).collect::<Vec<_>>()
        };
        Box::new(self.by_owner.iter().flat_map(of_user))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        let (name, key, element): (Localpart, Arc<str>, Arc<str>) = encoding::decode(record)?;
        self.by_owner.entry(name).or_default().insert(key, element);
        Ok(())
    }
}

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary {
    use proptest::prelude::*;

    use super::*;
    use crate::pubsub;

    #[inline]
    pub fn command() -> BoxedStrategy<Command> {
        let username = || {
            prop::sample::select(vec!["ann", "bob", "cyd"])
                .prop_filter_map("a name", |name| Localpart::parse(name).ok())
        };
        let split = pubsub::arbitrary::split();
        prop_oneof![
            (username(), "[ab]", "[A-C]").prop_map(|(username, key, element)| Command::Set {
                username,
                key: key.into(),
                element: element.into(),
            }),
            (username(), "[ab]", split).prop_map(|(username, key, element)| {
                let key = key.into();
                Command::SetWithItems(SplitElement {
                    username,
                    key,
                    element,
                })
            }),
        ]
        .boxed()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::testing::{World, name};
    use crate::users;

    fn set(world: &mut World, user: &str, key: &str) -> Result<(), Refusal> {
        let command = Command::Set {
            username: name(user),
            key: key.into(),
            element: "<a/>".into(),
        };
        world.apply(command).outcome.map(drop)
    }

    #[test]
    fn elements_follow_their_account() {
        let mut world = World::with_users(&["ann"]);
        assert!(set(&mut world, "bob", "a").is_err());
        set(&mut world, "ann", "a").unwrap();
        world.rename("ann", "anna");
        assert!(world.state.private.get("anna", "a").is_some());
        world.apply(users::Command::Delete(name("anna")));
        assert_eq!(world.state.private.records().count(), 0);
    }

    #[test]
    fn elements_per_user_are_limited() {
        let mut world = World::with_users(&["ann"]);
        for n in 0..MAX_ELEMENTS_PER_USER {
            set(&mut world, "ann", &n.to_string()).unwrap();
        }
        assert!(set(&mut world, "ann", "more").is_err());
        set(&mut world, "ann", "0").unwrap();
    }
}
