//! vCards (XEP-0054), stored as the client sent them.
//!
//! Only photos are stored separately, as XEP-0084 avatars in PubSub.

use std::ops::Bound;
use std::sync::Arc;

use hearth_base::formats::Since;
use hearth_base::jid::Localpart;
use serde::{Deserialize, Serialize};

use crate::changes::{ItemChange, Kind, TrackedMap, item_changes};
use crate::encoding::{self, DecodeError};
use crate::pubsub::{Host, Split};
use crate::{Collection, Context, Effect, Event, Item, Output, Records, Refusal, State};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Sets the vCard of an account, which must exist.
    Set {
        username: Localpart,
        /// The `vCard` element.
        vcard: Arc<str>,
    },
    /// Removes the vCard of an account, if there is one.
    Delete(Localpart),
    /// Sets or removes the vCard of an account, whose photo is an item of PubSub.
    #[serde(serialize_with = "Since::<2>::variant")]
    SetWithItems(SplitVcard),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SplitVcard {
    pub username: Localpart,
    pub vcard: Split,
}

/// A user's stored vCard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Card {
    /// The `vCard` element without its photo. Empty if there is none.
    text: Arc<str>,
    /// The SHA-1 of the avatar. It is here so that the entity tag of the vCard covers it.
    #[serde(with = "Since::<2>")]
    photo: Option<Arc<str>>,
}

#[derive(Clone, Debug, Default)]
pub struct Vcards {
    by_owner: TrackedMap<Localpart, Card>,
}

impl Vcards {
    /// The vCard as it is stored: without the photo if that is an item of PubSub.
    pub fn get(&self, username: &str) -> Option<&Arc<str>> {
        let card = self.by_owner.get(username)?;
        Some(&card.text).filter(|text| !text.is_empty())
    }

    /// The SHA-1 of the user's avatar, if that is a PubSub item.
    pub fn photo(&self, username: &str) -> Option<&Arc<str>> {
        self.by_owner.get(username)?.photo.as_ref()
    }

    /// All stored vCards, starting after this username.
    pub fn after(&self, username: &str) -> impl Iterator<Item = (&Localpart, &Arc<str>)> {
        let beyond = (Bound::Excluded(username), Bound::Unbounded);
        let cards = self.by_owner.range::<_, str>(beyond);
        cards.map(|(name, card)| (name, &card.text))
    }

    /// Updates a user's vCard, and emits an event if it changed.
    fn change(&mut self, username: Localpart, change: impl FnOnce(&mut Card)) -> Output {
        let old = self.by_owner.get(&username).cloned().unwrap_or_default();
        let mut new = old.clone();
        change(&mut new);
        if new == old {
            return Output::default();
        }
        match new == Card::default() {
            true => drop(self.by_owner.remove(&username)),
            false => drop(self.by_owner.insert(username.clone(), new)),
        }
        Output::with_event(Event::VcardChanged(username))
    }

    fn remove(&mut self, username: Localpart) -> Output {
        self.change(username, |card| card.text = "".into())
    }

    fn split(&mut self, new: SplitVcard) -> Result<Output, Refusal> {
        let SplitVcard { username, vcard } = new;
        match vcard.is_current(self.get(&username)) {
            true => Ok(self.put(username, &vcard, false)),
            false => Err(Refusal::PreconditionFailed),
        }
    }

    fn put(&mut self, username: Localpart, vcard: &Split, overrules: bool) -> Output {
        let text = vcard.rest.clone().unwrap_or_default();
        let mut output = self.change(username.clone(), |card| card.text = text);
        output.effects.push(Effect::ItemsRevised {
            host: Host::Account(username),
            revision: Arc::clone(&vcard.revision),
            overrules,
        });
        output
    }
}

impl Collection for Vcards {
    type Command = Command;

    fn content(&self, item: &Item) -> Option<Vec<u8>> {
        match item {
            Item::Vcard(owner) => match (self.get(owner), self.photo(owner)) {
                (None, None) => None,
                (Some(text), None) => Some(encoding::tag_content(text)),
                both => Some(encoding::tag_content(&both)),
            },
            _ => None,
        }
    }

    fn execute(&mut self, _: &Context, command: Command, state: &State) -> Result<Output, Refusal> {
        match command {
            Command::Set { username, .. } | Command::SetWithItems(SplitVcard { username, .. })
                if !state.users.contains(&username) =>
            {
                Err(Refusal::UserNotFound(username.to_string()))
            }
            Command::Set { username, vcard } => Ok(self.change(username, |card| card.text = vcard)),
            Command::Delete(username) => Ok(self.remove(username)),
            Command::SetWithItems(new) => self.split(new),
        }
    }

    fn on_effect(&mut self, _: &Context, effect: Effect) -> Output {
        match effect {
            Effect::Undeleted(new) => new.account().map_or_else(Output::default, |account| {
                let text = account.vcard.clone().unwrap_or_default();
                self.change(account.name.clone(), |card| {
                    if card.text.is_empty() {
                        card.text = text;
                    }
                })
            }),
            Effect::UserDeleted(name) => self.change(name, |card| *card = Card::default()),
            Effect::UserRenamed { from, to } => {
                let Some(vcard) = self.by_owner.remove(&from) else {
                    return Output::default();
                };
                self.by_owner.insert(to.clone(), vcard);
                Output::with_event(Event::VcardChanged(to))
            }
            Effect::AvatarChanged { user, avatar } => {
                let mut output = self.change(user.clone(), |card| card.photo = avatar);
                output.events.push(Event::AvatarChanged(user));
                output
            }
            Effect::RestrictedProfileDeleted(user) => Output {
                note: self
                    .get(&user)
                    .map(|_| "also deleted the vCard that it restricted".into()),
                ..self.remove(user)
            },
            Effect::VcardSynced { user, vcard } => self.put(user, &vcard, true),
            _ => Output::default(),
        }
    }

    fn track(&mut self) {
        self.by_owner.track();
    }

    fn touched(&mut self, _: &Context) -> Vec<ItemChange> {
        let before = self.by_owner.finish_tracking();
        let changed = self.by_owner.since(&before);
        item_changes(Kind::Vcards, changed, |owner, _| owner.to_string(), Some)
    }

    fn records(&self) -> Records<'_> {
        Box::new(self.by_owner.iter().map(|entry| encoding::record(&entry)))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        let (name, vcard): (Localpart, Card) = encoding::decode(record)?;
        self.by_owner.insert(name, vcard);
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
        prop_oneof![
            (username(), "[A-C]").prop_map(|(username, fill)| Command::Set {
                username,
                vcard: fill.into()
            }),
            username().prop_map(Command::Delete),
            (username(), pubsub::arbitrary::split()).prop_map(|(username, vcard)| {
                Command::SetWithItems(SplitVcard { username, vcard })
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

    fn set(world: &mut World, user: &str, vcard: &str) -> Result<Vec<Event>, Refusal> {
        let command = Command::Set {
            username: name(user),
            vcard: vcard.into(),
        };
        let applied = world.apply(command);
        applied.outcome.map(|_| applied.events)
    }

    fn get<'a>(world: &'a World, user: &str) -> Option<&'a str> {
        world.state.vcards.get(user).map(AsRef::as_ref)
    }

    #[test]
    fn only_accounts_have_a_vcard() {
        let mut world = World::with_users(&["ann"]);
        assert_eq!(
            set(&mut world, "bob", "B"),
            Err(Refusal::UserNotFound("bob".into()))
        );
        set(&mut world, "ann", "A").unwrap();
        assert_eq!((get(&world, "ann"), get(&world, "bob")), (Some("A"), None));
    }

    #[test]
    fn only_a_change_is_an_event() {
        let mut world = World::with_users(&["ann"]);
        let changed = Event::VcardChanged(name("ann"));
        assert_eq!(set(&mut world, "ann", "A").unwrap(), [changed]);
        assert_eq!(set(&mut world, "ann", "A").unwrap(), []);
        world.apply(Command::Delete(name("ann")));
        assert_eq!(world.apply(Command::Delete(name("ann"))).events, []);
    }

    #[test]
    fn a_vcard_follows_its_account() {
        let mut world = World::with_users(&["ann"]);
        set(&mut world, "ann", "A").unwrap();
        world.rename("ann", "anna");
        assert_eq!((get(&world, "ann"), get(&world, "anna")), (None, Some("A")));
        world.apply(users::Command::Delete(name("anna")));
        assert_eq!(world.state.vcards.records().count(), 0);
    }
}
