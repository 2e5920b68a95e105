//! Webhooks: URLs that are notified of changes, and the delivery status of each.
//!
//! A feed is their queue, so a webhook is only a cursor into it, which its deliveries
//! advance.

mod legacy_formats;
mod ownership;

use std::fmt;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
use hearth_base::jid::{BareJid, Localpart};
use hearth_base::position::Position;
use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use crate::changes::Kind;
use crate::encoding::{self, DecodeError};
use crate::issuer::Issuer;
use crate::reach::Reach;
use crate::{
    Authority, Collection, Context, Effect, Exceeded, Item, Output, Records, Refusal, Reply, State,
};

/// The maximum number of webhooks.
pub(crate) const MAX_WEBHOOKS: usize = 100;

/// The secret that deliveries are signed with. Signing needs the secret itself, so it cannot be
/// hashed.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SigningKey(pub Box<[u8]>);

impl fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SigningKey(***)")
    }
}

/// The value of the `Authorization` header that a receiver requires.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Authorization(pub String);

impl fmt::Debug for Authorization {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Authorization(***)")
    }
}

/// The creator of a webhook. It delivers only what its owner may read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Owner {
    pub issuer: Issuer,
    /// When the owner's API key was created, to distinguish it from a later key of the same name.
    pub since: Option<Timestamp>,
    /// Before format 4, administrators are not told apart from each other or from the shared secret.
    #[serde(with = "Since::<4>")]
    is_exact: bool,
}

impl Owner {
    pub fn new(issuer: Issuer, since: Option<Timestamp>) -> Self {
        Self {
            issuer,
            since,
            is_exact: false,
        }
    }

    /// `None` if an older format has not recorded which administrator it was.
    pub fn recorded(&self) -> Option<&Issuer> {
        (self.is_exact || self.issuer.authority != Authority::Full).then_some(&self.issuer)
    }
}

/// A delivery that has failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    pub reason: String,
    /// The number of consecutive failures.
    pub attempts: u32,
    /// When it is retried.
    pub retry_at: Timestamp,
}

/// The delivery status of a webhook.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeliveryStatus {
    /// Everything up to here is delivered.
    pub position: Position,
    /// When the oldest change happened that should have been delivered by now.
    pub waiting_since: Option<Timestamp>,
    pub failure: Option<Failure>,
    /// Whether the webhook is disabled, because the receiver responded with 410 Gone or the only
    /// user in its filter was deleted.
    pub is_disabled: bool,
    /// Where the batch in flight ends, so that every retry has the same events and `webhook-id`.
    #[serde(with = "Since::<3>")]
    pub batch_end: Option<Position>,
}

impl DeliveryStatus {
    /// A status with everything delivered up to this position.
    pub fn at(position: Position) -> Self {
        Self {
            position,
            waiting_since: None,
            failure: None,
            is_disabled: false,
            batch_end: None,
        }
    }

    /// The delivery lag in seconds.
    pub fn lag_seconds(&self, at: Timestamp) -> u64 {
        let since = self.waiting_since.map_or(at, |since| since.min(at));
        u64::try_from((at.0 - since.0) / 1000).unwrap_or(0)
    }
}

/// The settings of a webhook that API clients control.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    pub url: String,
    /// Empty: all that its owner may read.
    pub kinds: Vec<Kind>,
    #[serde(with = "Since::<3>")]
    pub authorization: Option<Authorization>,
    /// Present if the webhook follows the message feed instead of the change feed.
    #[serde(with = "Since::<3>")]
    pub messages: Option<MessageFilter>,
}

/// Selects messages of the message feed. Without users and rooms, it selects those to anybody.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageFilter {
    /// Messages to these users.
    pub users: Vec<Localpart>,
    /// Messages in these rooms.
    pub rooms: Vec<BareJid>,
    /// Only messages with a recipient who is offline, or absent from the room.
    pub offline: bool,
    /// Whether it also reports edits, reactions and retractions, and messages that have only a payload.
    #[serde(with = "Since::<4>")]
    pub updates: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Webhook {
    pub settings: Settings,
    pub owner: Owner,
    pub created: Timestamp,
    pub key: SigningKey,
    /// The key before the last rotation, and until when deliveries are also signed with it.
    pub previous_key: Option<(SigningKey, Timestamp)>,
    /// The log index of its last change. Progress reports from before that are ignored.
    pub tag: u64,
    pub status: DeliveryStatus,
    /// Set by a takeover. The webhook delivers nothing beyond it, whatever its owner may read.
    #[serde(with = "Since::<5>")]
    pub limit: Reach,
    /// The reach of its owner when their permissions last ended.
    #[serde(with = "Since::<5>")]
    last_owner_reach: Option<Reach>,
}

/// A progress report for one webhook.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    pub id: u64,
    /// See [`Webhook::tag`].
    pub tag: u64,
    pub status: DeliveryStatus,
}

/// The webhook to change, and on whose behalf. Only administrators can change those of others.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebhookRef {
    pub id: u64,
    pub by: Authority,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Replies with the webhook's id ([`Reply::Number`]).
    Create {
        #[serde(serialize_with = "Since::<2>::variant")]
        settings: Settings,
        owner: Owner,
        key: SigningKey,
        position: Position,
    },
    /// Also re-enables a disabled webhook.
    Update {
        #[serde(serialize_with = "Since::<2>::variant")]
        target: WebhookRef,
        settings: Settings,
        /// Moves the cursor, to skip or replay changes.
        position: Option<Position>,
    },
    /// Deliveries are also signed with the old key until `until`.
    Rotate {
        #[serde(serialize_with = "Since::<2>::variant")]
        target: WebhookRef,
        key: SigningKey,
        until: Timestamp,
    },
    #[serde(serialize_with = "Since::<2>::variant")]
    Delete(WebhookRef),
    /// Delivery progress, reported by the leader at most once a second.
    #[serde(serialize_with = "Since::<2>::variant")]
    RecordProgress(Vec<Progress>),
    /// An administrator becomes the owner. Deliveries continue from where they stopped.
    #[serde(serialize_with = "Since::<4>::variant")]
    TakeOver((u64, Issuer)),
    /// A takeover that also sets [`Webhook::limit`].
    #[serde(serialize_with = "Since::<5>::variant")]
    TakeOverWithin((u64, Issuer, Reach)),
}

#[derive(Clone, Debug, Default)]
pub struct Webhooks {
    by_id: OrdMap<u64, Arc<Webhook>>,
}

impl Webhooks {
    /// All webhooks, the oldest first.
    pub fn iter(&self) -> impl Iterator<Item = (u64, &Arc<Webhook>)> {
        self.by_id.iter().map(|(id, webhook)| (*id, webhook))
    }

    pub fn get(&self, id: u64) -> Option<&Arc<Webhook>> {
        self.by_id.get(&id)
    }

    fn change(
        &mut self,
        target: &WebhookRef,
        change: impl FnOnce(&mut Webhook),
    ) -> Result<(), Refusal> {
        let found = self.by_id.get_mut(&target.id);
        let found = found.filter(|webhook| webhook.is_managed_by(&target.by));
        let webhook = found.ok_or(Refusal::WebhookNotFound(target.id))?;
        change(Arc::make_mut(webhook));
        Ok(())
    }

    /// Keeps the message filters on an account that was renamed, or without `new_name` deleted.
    fn follow_user(&mut self, cx: &Context, name: &Localpart, new_name: Option<&Localpart>) {
        let naming = self.by_id.iter().filter(|(_, webhook)| {
            let filter = webhook.settings.messages.as_ref();
            filter.is_some_and(|filter| filter.users.contains(name))
        });
        for id in naming.map(|(id, _)| *id).collect::<Vec<_>>() {
            let Some(webhook) = self.by_id.get_mut(&id).map(Arc::make_mut) else {
                continue;
            };
            let Some(filter) = &mut webhook.settings.messages else {
                continue;
            };
            webhook.tag = cx.index;
            match new_name {
                Some(new_name) => {
                    let named = filter.users.iter_mut().filter(|user| *user == name);
                    named.for_each(|user| *user = new_name.clone());
                }
                // An empty filter would select everybody's messages.
                None if filter.rooms.is_empty() && filter.users.iter().all(|user| user == name) => {
                    webhook.status.is_disabled = true;
                }
                None => filter.users.retain(|user| user != name),
            }
        }
    }

    fn advance(&mut self, mut progress: Progress) {
        let found = self.by_id.get_mut(&progress.id);
        let Some(webhook) = found.filter(|webhook| webhook.tag == progress.tag) else {
            return;
        };
        if progress.status.position == webhook.status.position {
            // A periodic report may be older than the batch. Before format 3 both are `None`.
            progress.status.batch_end = progress.status.batch_end.or(webhook.status.batch_end);
        }
        if progress.status.position.order() >= webhook.status.position.order() {
            Arc::make_mut(webhook).status = progress.status;
        }
    }
}

impl Webhook {
    /// Whether this caller can see and change it.
    pub fn is_managed_by(&self, caller: &Authority) -> bool {
        self.owner.issuer.is_managed_by(caller)
    }
}

impl Collection for Webhooks {
    type Command = Command;

    fn content(&self, item: &Item) -> Option<Vec<u8>> {
        match item {
            Item::Webhook(id) => self.get(*id).map(|webhook| {
                // `tag` changes with the settings, with a takeover, and when an edit moves the cursor.
                encoding::tag_content(&(webhook.tag, &webhook.owner, &webhook.key))
            }),
            _ => None,
        }
    }

    fn execute(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        if let Command::TakeOverWithin((.., limit)) = &command
            && let Some(account) = limit.account()
        {
            state.users.check_exists(account)?;
        }

        match command {
            Command::Create { .. } if self.by_id.len() >= MAX_WEBHOOKS => {
                return Err(Refusal::TooMany(Exceeded::Webhooks));
            }
            Command::Create {
                settings,
                owner,
                key,
                position,
            } => {
                let is_exact = cx.rules().records_issuers();
                let webhook = Webhook {
                    settings,
                    owner: Owner { is_exact, ..owner },
                    created: cx.at,
                    key,
                    previous_key: None,
                    tag: cx.index,
                    status: DeliveryStatus::at(position),
                    limit: Reach::Unlimited,
                    last_owner_reach: None,
                };
                self.by_id.insert(cx.new_id(), Arc::new(webhook));
                return Ok(Output {
                    reply: Some(Reply::Number(cx.new_id())),
                    ..Output::default()
                });
            }
            Command::Update {
                target,
                settings,
                position,
            } => self.change(&target, |webhook| {
                webhook.settings = settings;
                webhook.tag = cx.index;
                webhook.status = DeliveryStatus {
                    batch_end: webhook.status.batch_end.filter(|_| position.is_none()),
                    ..DeliveryStatus::at(position.unwrap_or(webhook.status.position))
                };
            })?,
            Command::Rotate { target, key, until } => self.change(&target, |webhook| {
                let previous_key = std::mem::replace(&mut webhook.key, key);
                webhook.previous_key = Some((previous_key, until));
            })?,
            Command::Delete(target) => {
                self.change(&target, |_| {})?;
                self.by_id.remove(&target.id);
            }
            Command::RecordProgress(all) => all.into_iter().for_each(|one| self.advance(one)),
            Command::TakeOver((id, issuer)) => self.take_over(cx, id, issuer, None)?,
            Command::TakeOverWithin((id, issuer, limit)) => {
                self.take_over(cx, id, issuer, Some(limit))?
            }
        }
        Ok(Output::default())
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        self.follow_owners(cx, &effect);
        self.follow_reach(&effect);
        match effect {
            Effect::KeyRevoked(key) => {
                let kept = self
                    .by_id
                    .iter()
                    .filter(|(_, one)| !one.owner.issuer.is_key(&key));
                self.by_id = kept.map(|(id, one)| (*id, Arc::clone(one))).collect();
            }
            Effect::FormatRaised { from, to } => return self.migrate(from, to),
            Effect::WebhookOwnerGone(id) => self.disown(id),
            Effect::UserRenamed { from, to } => self.follow_user(cx, &from, Some(&to)),
            Effect::UserDeleted(user) => self.follow_user(cx, &user, None),
            _ => {}
        }
        Output::default()
    }

    fn records(&self) -> Records<'_> {
        Box::new(self.by_id.iter().map(|entry| encoding::record(&entry)))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        let (id, webhook): (u64, Arc<Webhook>) = encoding::decode(record)?;
        self.by_id.insert(id, webhook);
        Ok(())
    }
}

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary {
    use hearth_base::position::Epoch;
    use proptest::prelude::*;
    use uuid::Uuid;

    use super::*;
    use crate::permissions::arbitrary::permissions;

    #[inline]
    fn position() -> impl Strategy<Value = Position> {
        (0..9_u64, prop::option::of(0..3_u32)).prop_map(|(index, event)| Position {
            epoch: Epoch::of(Uuid::nil()),
            index,
            event,
        })
    }

    #[inline]
    pub fn command() -> BoxedStrategy<Command> {
        let key = || SigningKey([7; 32].into());
        let authority = || {
            let all = vec![Authority::Full, Authority::Key("portal".into())];
            prop::sample::select(all)
        };
        let target = move || (1..40_u64, authority()).prop_map(|(id, by)| WebhookRef { id, by });
        let settings = || {
            prop::collection::vec(prop::sample::select(vec![Kind::Users, Kind::Rooms]), 0..2)
                .prop_map(|kinds| Settings {
                    url: "https://receiver.example/in".into(),
                    authorization: kinds
                        .contains(&Kind::Rooms)
                        .then(|| Authorization("Bearer token".into())),
                    messages: kinds.is_empty().then(|| MessageFilter {
                        offline: true,
                        ..MessageFilter::default()
                    }),
                    kinds,
                })
        };
        let failure = || {
            prop::option::of((1..4_u32).prop_map(|attempts| Failure {
                reason: "status 500".into(),
                attempts,
                retry_at: Timestamp(5),
            }))
        };
        let progress = (1..40_u64, 1..40_u64, position(), failure(), any::<bool>()).prop_map(
            |(id, tag, position, failure, is_disabled)| Progress {
                id,
                tag,
                status: DeliveryStatus {
                    failure,
                    is_disabled,
                    batch_end: (id % 4 == 0).then_some(Position {
                        index: 9,
                        ..position
                    }),
                    ..DeliveryStatus::at(position)
                },
            },
        );
        prop_oneof![
            3 => (settings(), authority(), position()).prop_map(move |(settings, authority, position)| {
                let name = "REST API".into();
                let owner = Owner::new(Issuer { name, authority }, None);
                Command::Create { settings, owner, key: key(), position }
            }),
            1 => (target(), settings(), prop::option::of(position()))
                .prop_map(|(target, settings, position)| Command::Update { target, settings, position }),
            1 => target().prop_map(move |target| Command::Rotate { target, key: key(), until: Timestamp(9) }),
            1 => target().prop_map(Command::Delete),
            1 => (1..40_u64).prop_map(|id| Command::TakeOver((id, Issuer { name: "root".into(), authority: Authority::Full }))),
            1 => (1..40_u64, prop::option::of(permissions())).prop_map(|(id, permissions)| {
                let issuer = Issuer { name: "root".into(), authority: Authority::Full };
                Command::TakeOverWithin((id, issuer, Reach::of(permissions.as_ref())))
            }),
            1 => prop::collection::vec(progress, 1..3).prop_map(Command::RecordProgress),
        ]
        .boxed()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, clippy::panic)]
mod tests {
    use hearth_base::position::Epoch;
    use uuid::Uuid;

    use super::*;
    use crate::testing::World;

    fn at(index: u64) -> Position {
        let (epoch, event) = (Epoch::of(Uuid::nil()), None);
        Position {
            epoch,
            index,
            event,
        }
    }

    fn created(world: &mut World, authority: Authority) -> u64 {
        let settings = Settings {
            url: "https://receiver.example/in".into(),
            kinds: Vec::new(),
            authorization: None,
            messages: None,
        };
        let (name, since) = ("portal".to_owned(), None);
        let create = Command::Create {
            settings,
            owner: Owner::new(Issuer { name, authority }, since),
            key: SigningKey([1; 32].into()),
            position: at(10),
        };
        match world.apply(create).outcome.unwrap() {
            Reply::Number(id) => id,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_position_only_advances_unless_it_is_set() {
        let mut world = World::default();
        let id = created(&mut world, Authority::Full);
        let mut advance = |tag, index| {
            let status = DeliveryStatus::at(at(index));
            let progress = Progress { id, tag, status };
            world.apply(Command::RecordProgress(vec![progress]));
            world.state.webhooks.get(id).unwrap().status.position.index
        };
        assert_eq!([advance(id, 20), advance(id, 15)], [20, 20]);
        let settings = world.state.webhooks.get(id).unwrap().settings.clone();
        let by = Authority::Full;
        let again = Command::Update {
            target: WebhookRef { id, by },
            settings,
            position: Some(at(5)),
        };
        world.apply(again).outcome.unwrap();
        let late = Progress {
            id,
            tag: id,
            status: DeliveryStatus::at(at(30)),
        };
        world.apply(Command::RecordProgress(vec![late]));
        assert_eq!(
            world.state.webhooks.get(id).unwrap().status.position.index,
            5
        );
    }

    #[test]
    fn a_key_changes_its_own_webhooks_only() {
        let mut world = World::default();
        let key = |name: &str| Authority::Key(name.into());
        let id = created(&mut world, key("portal"));
        let mut delete = |by| world.apply(Command::Delete(WebhookRef { id, by })).outcome;
        assert_eq!(delete(key("other")), Err(Refusal::WebhookNotFound(id)));
        assert_eq!(delete(key("portal")), Ok(Reply::Done));
    }
}
