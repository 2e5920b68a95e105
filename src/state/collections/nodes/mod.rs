//! The nodes that are up, in the order in which they started.
//!
//! Every start of a process writes an entry. Its log index is the node's incarnation, so no clock
//! decides who is senior.

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary;
mod backup_followers;
mod retention;
mod rewind;
#[cfg(test)]
mod tests;
mod time;
mod tolerance;

use std::net::IpAddr;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::formats::{self, Since};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

pub use self::backup_followers::{
    BackupFollower, BackupFollowers, FollowerError, FollowerReport, MAX_BACKUP_FOLLOWERS,
};
pub use self::retention::{
    ArchiveLimits, Retention, RetentionChange, RetentionLimits, RetentionProperties, longest,
};
pub use self::rewind::Rewind;
pub use self::time::{DeletionHold, TimeCheckpoint, TimeReport};
pub use self::tolerance::{ExpectedTolerance, Tolerance};
use crate::changes::{ItemChange, Kind, TrackedMap, item_changes};
use crate::encoding::{self, DecodeError};
use crate::maintenance::{self, Maintenance, MaintenanceByNode};
use crate::silences::{NewSilence, Silence, Silences};
use crate::tables::{KeyRanges, Loss};
use crate::{
    Collection, Context, Effect, Event, FormatRules, Output, Records, Refusal, Reply, State, Table,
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
    #[serde(serialize_with = "Since::<6>::variant")]
    ExpectTolerance(ExpectedTolerance),
    /// A restore or a recovery has created the cluster with this id. Refused with [`Refusal::PreconditionFailed`] if that
    /// is recorded already.
    #[serde(serialize_with = "Since::<6>::variant")]
    RecordRewind(Uuid),
    #[serde(serialize_with = "Since::<6>::variant")]
    RecordFollower(FollowerReport),
    /// Refused with [`Refusal::PreconditionFailed`] if no backup follower has this id.
    #[serde(serialize_with = "Since::<6>::variant")]
    RetireFollower(String),
    /// Refused with [`Refusal::PreconditionFailed`] if the report does not follow the last checkpoint.
    #[serde(serialize_with = "Since::<7>::variant")]
    RecordTime(TimeReport),
    /// An administrator vouches for the time of this entry, which ends a [`DeletionHold`].
    #[serde(serialize_with = "Since::<7>::unit")]
    ConfirmTime,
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
    expected_tolerance: Option<ExpectedTolerance>,
    last_rewind: Option<Rewind>,
    time: Option<TimeCheckpoint>,
    pub backup_followers: BackupFollowers,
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
    #[serde(serialize_with = "Since::<6>::variant")]
    ExpectedTolerance(ExpectedTolerance),
    #[serde(serialize_with = "Since::<6>::variant")]
    Rewind(Rewind),
    #[serde(serialize_with = "Since::<6>::variant")]
    BackupFollower(BackupFollower),
    #[serde(serialize_with = "Since::<7>::variant")]
    Time(TimeCheckpoint),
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
            expected_tolerance: None,
            last_rewind: None,
            time: None,
            backup_followers: BackupFollowers::default(),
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

    /// See [`ExpectedTolerance`].
    pub fn expected_tolerance(&self, cluster: Uuid) -> Tolerance {
        let own = self.expected_tolerance.filter(|one| one.cluster == cluster);
        own.map(|one| one.tolerance).unwrap_or_default()
    }

    /// Whether the restore or the recovery that created this cluster is recorded.
    pub fn has_recorded_rewind(&self, cluster: Uuid) -> bool {
        self.last_rewind.is_some_and(|last| last.cluster == cluster)
    }

    fn record_rewind(&mut self, cx: &Context, cluster: Uuid) -> Result<Output, Refusal> {
        if self.has_recorded_rewind(cluster) {
            return Err(Refusal::PreconditionFailed);
        }

        let rewind = Rewind::new(cx, cluster);
        self.last_rewind = Some(rewind);
        self.backup_followers.start_over(cx);
        Ok(Output::with_effect(Effect::Rewound(rewind)))
    }

    /// `None` before format 7, and until its first leader has recorded the time.
    pub fn time_checkpoint(&self) -> Option<TimeCheckpoint> {
        self.time
    }

    /// The time at which to measure the age of data before deleting it: `time`, unless a jump holds deletions.
    pub fn deletion_time(&self, time: Timestamp) -> Timestamp {
        self.time
            .map_or(time, |checkpoint| checkpoint.deletion_time(time))
    }

    fn record_time(&mut self, report: TimeReport) -> Result<Output, Refusal> {
        if report.previous != self.time.map(|time| time.at) {
            return Err(Refusal::PreconditionFailed);
        }

        self.time = Some(TimeCheckpoint::after(self.time, report));
        Ok(Output::default())
    }

    /// Whether `xmpp.archive_days` is a choice, and not its default.
    pub fn has_chosen_retention(&self) -> bool {
        self.retention.is_some_and(|stored| {
            let is_changed = stored.limits.days != ArchiveLimits::FORMER_DEFAULT.days;
            stored.is_chosen.unwrap_or(is_changed)
        })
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

    fn on_effect(&mut self, _: &Context, effect: Effect) -> Output {
        let Effect::RetentionPropertiesChanged(properties) = effect else {
            return Output::default();
        };

        let configured = self
            .retention
            .map(|stored| stored.limits)
            .unwrap_or_default();
        let limits = properties.map(|properties| RetentionLimits::new(configured, properties));
        Output::with_effect(Effect::RetentionChanged(limits))
    }

    fn execute(&mut self, cx: &Context, command: Command, _: &State) -> Result<Output, Refusal> {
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
            Command::ExpectTolerance(expected) => {
                self.expected_tolerance = Some(expected);
                Ok(Output::default())
            }
            Command::RecordRewind(cluster) => self.record_rewind(cx, cluster),
            Command::RecordFollower(report) => {
                self.backup_followers.record(cx, report)?;
                Ok(Output::default())
            }
            Command::RetireFollower(id) => {
                self.backup_followers.retire(&id)?;
                Ok(Output::default())
            }
            Command::RecordTime(report) => self.record_time(report),
            Command::ConfirmTime => {
                self.time = Some(TimeCheckpoint::confirmed(cx.at));
                Ok(Output::default())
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
                .chain(self.expected_tolerance.map(Record::ExpectedTolerance))
                .chain(self.last_rewind.map(Record::Rewind))
                .chain(self.time.map(Record::Time))
                .chain(
                    self.backup_followers
                        .iter()
                        .cloned()
                        .map(Record::BackupFollower),
                )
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
            Record::ExpectedTolerance(expected) => self.expected_tolerance = Some(expected),
            Record::Rewind(rewind) => self.last_rewind = Some(rewind),
            Record::BackupFollower(follower) => self.backup_followers.put(follower),
            Record::Time(time) => self.time = Some(time),
            Record::SyncedUsers(users) => self.synced_users = Some(users),
            Record::Retention(retention) => self.retention = Some(retention),
        }
        Ok(())
    }
}
