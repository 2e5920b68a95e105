//! The nodes that are up, in the order in which they started.
//!
//! Every start of a process writes an entry. Its log index is the node's incarnation, so no clock
//! decides who is senior.

use std::net::IpAddr;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::formats::{self, Since};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::changes::{ItemChange, Kind, TrackedMap, item_changes};
use super::encoding::{self, DecodeError};
use super::maintenance::{self, Maintenance, MaintenanceByNode};
use super::silences::{NewSilence, Silence, Silences};
use super::tables::{KeyRanges, Loss};
use super::{
    Collection, Context, Effect, Event, FormatRules, Lookup, LookupResult, Output, ReadSet,
    Records, Refusal, Reply, Table,
};

/// How many nodes can be up.
pub const MAX_NODES: usize = 256;

/// A node that is up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Its id, which stays the same across restarts.
    pub node: Uuid,
    /// Log index of the entry that announced this start of its process.
    pub incarnation: u64,
    pub host: String,
    pub address: Option<IpAddr>,
    pub joined: Timestamp,
}

/// The zone of a member. `None` if it has none, or is no longer a member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeZone {
    pub node: Uuid,
    pub zone: Option<String>,
}

/// The cluster's values of `xmpp.archive_days` and `xmpp.archive_messages`. In both, 0 is no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchiveLimits {
    pub days: u32,
    pub messages: u64,
}

impl ArchiveLimits {
    /// The property `conversation.maxAge` takes precedence over the configured days.
    #[must_use]
    pub fn with_max_age(self, max_age: Option<u32>) -> Self {
        Self {
            days: max_age.unwrap_or(self.days),
            ..self
        }
    }

    /// The limits that keep whatever one of the two keeps.
    #[must_use]
    pub fn longest(self, other: Self) -> Self {
        Self {
            days: longest([self.days, other.days]),
            messages: longest([self.messages, other.messages]),
        }
    }

    pub(crate) fn covers(self, other: Self) -> bool {
        self.longest(other) == self
    }
}

/// The longest of these limits, where 0 is no limit.
pub fn longest<T: Copy + Default + Ord>(values: impl IntoIterator<Item = T>) -> T {
    let length = |value: &T| (*value == T::default(), *value);
    values.into_iter().max_by_key(length).unwrap_or_default()
}

/// The limits that the members have agreed on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retention {
    pub limits: ArchiveLimits,
    /// The cluster whose members may shorten them. A restored or recovered cluster has another id.
    pub cluster: Uuid,
}

/// A compare-and-swap, so that a deposed leader cannot undo what its successor has set.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RetentionChange {
    pub old: Option<Retention>,
    pub new: Retention,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// A process of this node has started. Replies with its incarnation ([`Reply::Number`]).
    Up {
        node: Uuid,
        host: String,
        address: Option<IpAddr>,
    },
    /// This incarnation of a node has ended, and a batch of its sessions is closed. The leader
    /// repeats the command until none is left. A newer incarnation of the same node stays up.
    Down { node: Uuid, incarnation: u64 },
    /// Every node pins the state at this index, so that their checksums can be compared.
    PinState,
    /// Every member reads this format: write it from now on. The format never goes down.
    RaiseFormat(u8),
    /// A complete backup of the cluster was taken.
    #[serde(serialize_with = "Since::<2>::unit")]
    RecordBackup,
    /// No node has these records, and none needs them from now on.
    #[serde(serialize_with = "Since::<5>::variant")]
    AcceptLoss(Loss),
    #[serde(serialize_with = "Since::<5>::variant")]
    SetRetention(RetentionChange),
    #[serde(serialize_with = "Since::<5>::variant")]
    BeginMaintenance(maintenance::Begin),
    #[serde(serialize_with = "Since::<5>::variant")]
    EndMaintenance(maintenance::End),
    #[serde(serialize_with = "Since::<5>::variant")]
    SetZone(NodeZone),
    /// An operator has chosen this incarnation as the leader. `None` withdraws the choice.
    #[serde(serialize_with = "Since::<5>::variant")]
    PinLeader(Option<u64>),
    /// Replies with the id of the silence ([`Reply::Number`]).
    #[serde(serialize_with = "Since::<5>::variant")]
    AddSilence(NewSilence),
    /// Refused with [`Refusal::PreconditionFailed`] if no active silence has this id.
    #[serde(serialize_with = "Since::<5>::variant")]
    EndSilence(u64),
    /// A directory sync has completed, and left this many accounts whose entries exist.
    #[serde(serialize_with = "Since::<6>::variant")]
    RecordSync(u64),
}

/// All nodes that are up, the format that they write, the limits of their archive, and when they were backed up.
#[derive(Clone, Debug)]
pub struct Nodes {
    by_incarnation: OrdMap<u64, Arc<Member>>,
    /// Derived from `by_incarnation`.
    incarnations: TrackedMap<Uuid, u64>,
    format: u8,
    backed_up: Option<Timestamp>,
    lost: [KeyRanges; Table::ALL.len()],
    retention: Option<Retention>,
    maintenance: MaintenanceByNode,
    /// Includes the members that are down.
    zones: OrdMap<Uuid, String>,
    /// An incarnation, which may have ended.
    pinned_leader: Option<u64>,
    silences: Silences,
    synced_users: Option<u64>,
}

#[derive(Serialize, Deserialize)]
enum Record {
    Format(u8),
    Member(Arc<Member>),
    #[serde(serialize_with = "Since::<2>::variant")]
    BackedUp(Timestamp),
    #[serde(serialize_with = "Since::<5>::variant")]
    Lost(Loss),
    #[serde(serialize_with = "Since::<5>::variant")]
    Retention(Retention),
    #[serde(serialize_with = "Since::<5>::variant")]
    Maintenance(Maintenance),
    #[serde(serialize_with = "Since::<5>::variant")]
    Zone(NodeZone),
    #[serde(serialize_with = "Since::<5>::variant")]
    PinnedLeader(u64),
    #[serde(serialize_with = "Since::<5>::variant")]
    Silence(Silence),
    #[serde(serialize_with = "Since::<6>::variant")]
    SyncedUsers(u64),
}

impl Default for Nodes {
    fn default() -> Self {
        Self {
            by_incarnation: OrdMap::new(),
            incarnations: TrackedMap::default(),
            format: formats::OLDEST,
            backed_up: None,
            lost: Default::default(),
            retention: None,
            maintenance: MaintenanceByNode::default(),
            zones: OrdMap::new(),
            pinned_leader: None,
            silences: Silences::default(),
            synced_users: None,
        }
    }
}

impl Nodes {
    #[cfg(any(test, feature = "testing"))]
    pub fn with_format(format: u8) -> Self {
        Self {
            format,
            ..Self::default()
        }
    }

    /// The format of new log entries: the newest that every member reads.
    pub fn format(&self) -> u8 {
        self.format
    }

    /// When the last complete backup was made.
    pub fn backed_up(&self) -> Option<Timestamp> {
        self.backed_up
    }

    /// `None` until the leader has heard the limits of all members.
    pub fn retention(&self) -> Option<Retention> {
        self.retention
    }

    /// See [`Command::RecordSync`].
    pub fn synced_users(&self) -> Option<u64> {
        self.synced_users
    }

    /// Whether `xmpp.archive_days` differs from its default.
    pub fn has_chosen_retention(&self) -> bool {
        let default = hearth_base::config::Xmpp::DEFAULT_ARCHIVE_DAYS;
        self.retention.is_some_and(|one| one.limits.days != default)
    }

    /// The zone that a member last reported to a leader.
    pub fn zone(&self, node: Uuid) -> Option<&str> {
        self.zones.get(&node).map(String::as_str)
    }

    /// The nodes that have a zone.
    pub fn zoned(&self) -> impl Iterator<Item = Uuid> {
        self.zones.keys().copied()
    }

    fn set_zone(&mut self, NodeZone { node, zone }: NodeZone) {
        match zone {
            Some(zone) => self.zones.insert(node, zone),
            None => self.zones.remove(&node),
        };
    }

    /// The leader that an operator has chosen, while that process is up.
    pub fn pinned_leader(&self) -> Option<&Arc<Member>> {
        self.by_incarnation.get(&self.pinned_leader?)
    }

    /// The planned maintenance of a node, which may be up or down.
    pub fn maintenance(&self, node: Uuid) -> Option<&Maintenance> {
        self.maintenance.get(node)
    }

    pub fn all_maintenance(&self) -> impl Iterator<Item = &Maintenance> {
        self.maintenance.iter()
    }

    /// The silences that have not expired, oldest first.
    pub fn silences(&self, at: Timestamp) -> impl Iterator<Item = &Silence> {
        self.silences.active(at)
    }

    pub(crate) fn lost(&self, table: Table) -> KeyRanges {
        self.lost[table as usize].clone()
    }

    /// The losses that operators have accepted.
    pub fn losses(&self) -> impl Iterator<Item = Loss> {
        let tables = Table::ALL.into_iter().zip(&self.lost);
        tables.flat_map(|(table, lost)| lost.iter().map(move |keys| Loss { table, keys }))
    }

    fn accept_loss(&mut self, Loss { table, keys }: Loss) {
        self.lost[table as usize].insert(keys);
    }

    pub fn get(&self, node: Uuid) -> Option<&Arc<Member>> {
        self.by_incarnation.get(self.incarnations.get(&node)?)
    }

    /// Whether this incarnation of the node is up.
    pub fn is_up(&self, node: Uuid, incarnation: u64) -> bool {
        self.incarnations.get(&node) == Some(&incarnation)
    }

    /// All nodes, the senior member first.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Member>> {
        self.by_incarnation.values()
    }

    /// The node that has been up longest.
    pub fn senior(&self) -> Option<&Arc<Member>> {
        self.iter().next()
    }

    pub fn len(&self) -> usize {
        self.by_incarnation.len()
    }

    fn put(&mut self, member: Arc<Member>) {
        self.incarnations.insert(member.node, member.incarnation);
        self.by_incarnation.insert(member.incarnation, member);
    }

    fn up(
        &mut self,
        cx: &Context,
        node: Uuid,
        host: String,
        address: Option<IpAddr>,
    ) -> Result<Output, Refusal> {
        let old = self.incarnations.get(&node).copied();
        if old.is_none() && self.len() >= MAX_NODES {
            return Err(Refusal::TooManyNodes);
        }
        let mut output = old.map_or_else(Output::default, |old| self.down(node, old));
        self.put(Arc::new(Member {
            node,
            incarnation: cx.index,
            host,
            address,
            joined: cx.at,
        }));
        output.reply = Some(Reply::Number(cx.index));
        output.events.push(Event::NodeUp {
            node,
            incarnation: cx.index,
        });
        Ok(output)
    }

    fn down(&mut self, node: Uuid, incarnation: u64) -> Output {
        let mut output = Output::with_effect(Effect::NodeGone { node, incarnation });
        if self.is_up(node, incarnation) {
            self.incarnations.remove(&node);
            self.by_incarnation.remove(&incarnation);
            output.events.push(Event::NodeDown { node, incarnation });
        }
        output
    }
}

impl Collection for Nodes {
    type Command = Command;

    fn lookup(&self, lookup: &Lookup) -> LookupResult {
        match lookup {
            Lookup::IsUp(node, incarnation) => LookupResult::Is(self.is_up(*node, *incarnation)),
            Lookup::HasRetention(_) => LookupResult::Is(self.has_chosen_retention()),
            _ => LookupResult::Unknown,
        }
    }

    fn on_effect(&mut self, _: &Context, effect: Effect) -> Output {
        let Effect::MaxAgeChanged(max_ages) = effect else {
            return Output::default();
        };

        let configured = self
            .retention
            .map(|stored| stored.limits)
            .unwrap_or_default();
        let limits = max_ages.map(|max_age| configured.with_max_age(max_age));
        Output::with_effect(Effect::RetentionChanged(limits))
    }

    fn execute(&mut self, cx: &Context, command: Command, _: &ReadSet) -> Result<Output, Refusal> {
        match command {
            Command::Up {
                node,
                host,
                address,
            } => self.up(cx, node, host, address),
            Command::Down { node, incarnation } => Ok(self.down(node, incarnation)),
            Command::PinState => Ok(Output::with_event(Event::Marked)),
            Command::RaiseFormat(format)
                if cx.rules().migrates_on_raise() && format > self.format =>
            {
                let (from, to) = (FormatRules::of(self.format), FormatRules::of(format));
                self.format = format;
                Ok(Output::with_effect(Effect::FormatRaised { from, to }))
            }
            Command::RaiseFormat(format) => {
                self.format = self.format.max(format);
                Ok(Output::default())
            }
            Command::SetRetention(change) if change.old != self.retention => {
                Err(Refusal::PreconditionFailed)
            }
            Command::SetRetention(change) => {
                let old = self
                    .retention
                    .replace(change.new)
                    .filter(|_| cx.rules().guards_retention());
                let changed =
                    old.map(|old| Effect::ArchiveLimitsChanged([old.limits, change.new.limits]));
                Ok(changed.map(Output::with_effect).unwrap_or_default())
            }
            Command::RecordSync(users) => {
                self.synced_users = Some(users);
                Ok(Output::default())
            }
            Command::SetZone(NodeZone {
                node,
                zone: Some(_),
            }) if self.zones.len() >= MAX_NODES && self.zone(node).is_none() => {
                Err(Refusal::TooManyNodes)
            }
            Command::SetZone(zone) => {
                self.set_zone(zone);
                Ok(Output::default())
            }
            Command::PinLeader(incarnation) => {
                self.pinned_leader = incarnation;
                Ok(Output::default())
            }
            Command::BeginMaintenance(begin) => {
                self.maintenance.begin(cx, &begin)?;
                let drained = self.incarnations.get(&begin.node).copied();
                self.pinned_leader = self.pinned_leader.filter(|pin| Some(*pin) != drained);
                Ok(Output::default())
            }
            Command::EndMaintenance(end) => {
                self.maintenance.end(&end);
                Ok(Output::default())
            }
            Command::AddSilence(new) => Ok(Output {
                reply: Some(Reply::Number(self.silences.add(cx, new)?)),
                ..Output::default()
            }),
            Command::EndSilence(id) => self.silences.end(cx, id).map(|()| Output::default()),
            Command::AcceptLoss(loss) => {
                self.accept_loss(loss);
                Ok(Output::default())
            }
            Command::RecordBackup => {
                self.backed_up = Some(cx.at);
                Ok(Output::default())
            }
        }
    }

    fn track(&mut self) {
        self.incarnations.track();
    }

    fn touched(&mut self, _: &Context) -> Vec<ItemChange> {
        let before = self.incarnations.finish_tracking();
        let changed = self.incarnations.since(&before);
        item_changes(Kind::Nodes, changed, |node, _| node.to_string(), Some)
    }

    fn records(&self) -> Records<'_> {
        let format = std::iter::once(Record::Format(self.format));
        let members = self.iter().cloned().map(Record::Member);
        Box::new(
            format
                .chain(members)
                .chain(self.backed_up.map(Record::BackedUp))
                .chain(self.losses().map(Record::Lost))
                .chain(self.retention.map(Record::Retention))
                .chain(self.synced_users.map(Record::SyncedUsers))
                .chain(self.all_maintenance().copied().map(Record::Maintenance))
                .chain(self.zones.iter().map(|(node, zone)| {
                    let (node, zone) = (*node, Some(zone.clone()));
                    Record::Zone(NodeZone { node, zone })
                }))
                .chain(self.pinned_leader.map(Record::PinnedLeader))
                .chain(self.silences.iter().cloned().map(Record::Silence))
                .map(|record| encoding::record(&record)),
        )
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        match encoding::decode(record)? {
            Record::Format(format) => self.format = format,
            Record::Member(member) => self.put(member),
            Record::BackedUp(at) => self.backed_up = Some(at),
            Record::Zone(zone) => self.set_zone(zone),
            Record::PinnedLeader(incarnation) => self.pinned_leader = Some(incarnation),
            Record::Maintenance(maintenance) => self.maintenance.put(maintenance),
            Record::Silence(silence) => self.silences.put(silence),
            Record::Lost(loss) => self.accept_loss(loss),
            Record::SyncedUsers(users) => self.synced_users = Some(users),
            Record::Retention(retention) => self.retention = Some(retention),
        }
        Ok(())
    }
}

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary {
    use proptest::prelude::*;

    use super::*;

    /// Two nodes that start and end a few times.
    #[inline]
    pub fn command() -> BoxedStrategy<Command> {
        let node = || (0..2u128).prop_map(Uuid::from_u128);
        let retention = || {
            (0..2u32).prop_map(|days| Retention {
                limits: ArchiveLimits { days, messages: 9 },
                cluster: Uuid::from_u128(1),
            })
        };
        prop_oneof![
            node().prop_map(|node| Command::Up {
                node,
                host: "host".into(),
                address: None
            }),
            (node(), 1..12u64).prop_map(|(node, incarnation)| Command::Down { node, incarnation }),
            (node(), any::<bool>()).prop_map(|(node, exclusive)| {
                Command::BeginMaintenance(maintenance::Begin {
                    node,
                    cluster: Uuid::from_u128(1),
                    seconds: 60,
                    exclusive,
                })
            }),
            (node(), 1..12u64).prop_map(|(node, index)| {
                Command::EndMaintenance(maintenance::End { node, index })
            }),
            (proptest::option::of("[ab]"), proptest::option::of(node())).prop_map(
                |(check, node)| Command::AddSilence(NewSilence {
                    matcher: crate::silences::Matcher { check, node },
                    comment: Some("new disks".into()),
                    seconds: 60,
                })
            ),
            (1..12u64).prop_map(Command::EndSilence),
            Just(Command::PinState),
            (node(), proptest::option::of("[ab]"))
                .prop_map(|(node, zone)| Command::SetZone(NodeZone { node, zone })),
            proptest::option::of(1..12u64).prop_map(Command::PinLeader),
            Just(Command::RecordBackup),
            (prop::sample::select(Table::ALL.to_vec()), 1..9u64).prop_map(|(table, key)| {
                Command::AcceptLoss(Loss {
                    table,
                    keys: key..key + 2,
                })
            }),
            (proptest::option::of(retention()), retention())
                .prop_map(|(old, new)| Command::SetRetention(RetentionChange { old, new })),
            (1..3u8).prop_map(Command::RaiseFormat),
        ]
        .boxed()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_base::jid::Domain;

    use super::*;

    fn at(index: u64) -> Context {
        let at = Timestamp(i64::try_from(index).unwrap() * 1000);
        Context {
            index,
            at,
            domain: Domain::parse("example.org").unwrap(),
            format: formats::NEWEST,
        }
    }

    fn up(nodes: &mut Nodes, index: u64, node: u128) -> Output {
        nodes
            .execute(
                &at(index),
                Command::Up {
                    node: Uuid::from_u128(node),
                    host: format!("h{node}"),
                    address: None,
                },
                &ReadSet::default(),
            )
            .unwrap()
    }

    fn order(nodes: &Nodes) -> Vec<u128> {
        nodes.iter().map(|member| member.node.as_u128()).collect()
    }

    #[test]
    fn a_restarted_node_is_the_least_senior() {
        let mut nodes = Nodes::default();
        for (index, node) in [(5, 1), (6, 2), (9, 3)] {
            assert_eq!(
                up(&mut nodes, index, node).reply,
                Some(Reply::Number(index))
            );
        }
        assert_eq!(order(&nodes), [1, 2, 3]);
        let back = up(&mut nodes, 12, 1);
        assert_eq!(
            back.effects,
            [Effect::NodeGone {
                node: Uuid::from_u128(1),
                incarnation: 5
            }]
        );
        assert_eq!(order(&nodes), [2, 3, 1]);
        assert_eq!(nodes.senior().unwrap().node.as_u128(), 2);
        assert_eq!(
            nodes.get(Uuid::from_u128(1)).unwrap().joined,
            Timestamp(12_000)
        );
    }

    #[test]
    fn the_end_of_an_earlier_incarnation_leaves_the_node_up() {
        let mut nodes = Nodes::default();
        up(&mut nodes, 5, 1);
        up(&mut nodes, 8, 1);
        let down = |incarnation| Command::Down {
            node: Uuid::from_u128(1),
            incarnation,
        };
        let late = nodes.execute(&at(9), down(5), &ReadSet::default()).unwrap();
        assert_eq!(late.events, []);
        assert!(nodes.is_up(Uuid::from_u128(1), 8));
        let now = nodes
            .execute(&at(10), down(8), &ReadSet::default())
            .unwrap();
        assert_eq!(
            now.effects,
            [Effect::NodeGone {
                node: Uuid::from_u128(1),
                incarnation: 8
            }]
        );
        assert_eq!(nodes.len(), 0);
    }

    #[test]
    fn a_restarted_node_does_not_count_against_the_limit() {
        let mut nodes = Nodes::default();
        for node in 0..MAX_NODES as u64 {
            up(&mut nodes, node + 1, u128::from(node));
        }
        let one_more = Command::Up {
            node: Uuid::from_u128(9999),
            host: String::new(),
            address: None,
        };
        assert_eq!(
            nodes
                .execute(&at(1000), one_more, &ReadSet::default())
                .unwrap_err(),
            Refusal::TooManyNodes
        );
        up(&mut nodes, 1001, 0);
        assert_eq!(nodes.len(), MAX_NODES);
    }

    #[test]
    fn a_retention_that_is_based_on_an_outdated_one_is_refused() {
        let [long, short] = [0, 30].map(|days| Retention {
            limits: ArchiveLimits { days, messages: 0 },
            cluster: Uuid::nil(),
        });
        let mut nodes = Nodes::default();
        for (old, new, kept) in [
            (None, long, long),
            (None, short, long),
            (Some(long), short, short),
        ] {
            let set = Command::SetRetention(RetentionChange { old, new });
            let result = nodes.execute(&at(1), set, &ReadSet::default());
            assert_eq!(
                (result.is_ok(), nodes.retention()),
                (new == kept, Some(kept))
            );
        }
    }

    #[test]
    fn records_round_trip() {
        let mut nodes = Nodes::default();
        up(&mut nodes, 5, 2);
        up(&mut nodes, 6, 1);
        nodes
            .execute(&at(7), Command::RaiseFormat(2), &ReadSet::default())
            .unwrap();
        nodes
            .execute(&at(8), Command::RaiseFormat(1), &ReadSet::default())
            .unwrap();
        let mut back = Nodes::default();
        for record in nodes.records() {
            back.restore(&record).unwrap();
        }
        assert!(back.records().eq(nodes.records()));
        assert!(back.is_up(Uuid::from_u128(1), 6));
        assert_eq!(back.format(), 2);
    }
}
