//! Tests that the leader changes the membership only when its view is authoritative, and one change
//! at a time.

use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use hearth_base::formats::{NEWEST, OLDEST};
use hearth_base::sync::Mutex;
use hearth_raft::PeerAddresses;
use hearth_transport::cluster::HeartbeatRequest;
use hearth_transport::cluster::HeartbeatResponse;
use tokio::sync::Semaphore;

use super::*;
use crate::membership::heartbeats::Heartbeat;
use crate::raft_group::{HeartbeatError, RaftCallError, RaftClient, RaftStatus};

const ME: NodeId = 1;
/// The index of every no-op entry.
const NOOP_INDEX: u64 = 9;
/// The fixed current time. The node has been the leader since zero.
const NOW: Duration = Duration::from_secs(100);

/// A mock Raft group in which this node is the leader and every operation succeeds. It records the
/// operations, and shortens timeouts.
#[derive(Clone)]
struct MockGroup(Arc<Inner>);

struct Inner {
    leadership_confirmed: AtomicBool,
    step: Mutex<MembershipChange>,
    listed: Mutex<Vec<GroupMember>>,
    peer_addresses: PeerAddresses,
    operations: Mutex<Vec<String>>,
    /// One permit for each no-op entry that may be written.
    noop_permits: Semaphore,
    /// A hook that runs during the leader's first backoff.
    on_backoff: Mutex<Option<Box<dyn FnOnce() + Send>>>,
}

impl MockGroup {
    fn new() -> Self {
        let me = GroupMember {
            id: ME,
            address: Some(address(1)),
            voter: true,
        };
        Self(Arc::new(Inner {
            leadership_confirmed: AtomicBool::new(true),
            step: Mutex::new(MembershipChange::None),
            listed: Mutex::new(vec![me]),
            peer_addresses: PeerAddresses::default(),
            operations: Mutex::default(),
            noop_permits: Semaphore::new(0),
            on_backoff: Mutex::default(),
        }))
    }

    fn record(&self, what: impl Into<String>) {
        self.0.operations.lock().push(what.into());
    }

    fn operations(&self) -> Vec<String> {
        self.0.operations.lock().clone()
    }
}

impl crate::scheduling::Scheduler for MockGroup {
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        drop(tokio::spawn(task));
    }
}

impl RaftClient for MockGroup {
    fn me(&self) -> NodeId {
        ME
    }

    fn leader(&self) -> Option<NodeId> {
        Some(ME)
    }

    async fn backoff(&self) {
        let on_backoff = self.0.on_backoff.lock().take();
        if let Some(on_backoff) = on_backoff {
            on_backoff();
        }
        tokio::time::sleep(Duration::from_millis(1)).await;
    }

    async fn write(&self, _: Bytes) -> Result<u64, RaftCallError> {
        self.record("write");
        Ok(NOOP_INDEX)
    }

    async fn write_at(&self, _: NodeId, _: Bytes) -> Result<u64, RaftCallError> {
        Err(RaftCallError::Retry)
    }

    async fn cover_announced(&self, index: u64) -> Result<u64, RaftCallError> {
        Ok(index)
    }

    async fn confirm_leadership(&self) -> Result<u64, RaftCallError> {
        if self.0.leadership_confirmed.load(Ordering::Relaxed) {
            Ok(0)
        } else {
            Err(RaftCallError::Retry)
        }
    }

    async fn read_index_at(&self, _: NodeId) -> Result<u64, RaftCallError> {
        Err(RaftCallError::Retry)
    }

    fn applied(&self) -> u64 {
        0
    }

    async fn wait_applied(&self, _: u64) {}

    async fn lease_lost(&self) {
        std::future::pending().await
    }

    async fn within<T: Send>(
        &self,
        limit: Duration,
        work: impl Future<Output = T> + Send,
    ) -> Option<T> {
        tokio::time::timeout(limit / 20, work).await.ok()
    }
}

impl RaftMember for MockGroup {
    fn cluster(&self) -> Uuid {
        Uuid::from_u128(0xC)
    }

    fn now(&self) -> Duration {
        NOW
    }

    fn set_lease(&self, _: Option<Duration>) {}

    fn has_lease(&self) -> bool {
        true
    }

    fn raft_status(&self) -> RaftStatus {
        RaftStatus {
            leader: Some(ME),
            term: 1,
            last_log: 0,
            change: *self.0.step.lock(),
        }
    }

    fn members(&self) -> Vec<GroupMember> {
        self.0.listed.lock().clone()
    }

    fn peer_addresses(&self) -> &PeerAddresses {
        &self.0.peer_addresses
    }

    fn most_up_to_date(&self) -> Option<NodeId> {
        None
    }

    async fn write_noop(&self) -> Result<u64, String> {
        self.0.noop_permits.acquire().await.unwrap().forget();
        self.record("blank");
        Ok(NOOP_INDEX)
    }

    async fn add_learner(&self, id: NodeId, address: &MemberAddress) -> Result<(), String> {
        self.record(format!("learner {id}"));
        self.0.listed.lock().push(GroupMember {
            id,
            address: Some(address.clone()),
            voter: false,
        });
        Ok(())
    }

    async fn change(&self, _: ChangeMembers<NodeId, BasicNode>, _: bool) -> Result<(), String> {
        self.record("change");
        *self.0.step.lock() = MembershipChange::None;
        Ok(())
    }

    async fn transfer(&self, _: NodeId) -> Result<(), String> {
        self.record("transfer");
        Ok(())
    }

    async fn heartbeat(
        &self,
        _: NodeId,
        _: HeartbeatRequest,
    ) -> Result<HeartbeatResponse, HeartbeatError> {
        Err(HeartbeatError::Temporary("it leads itself".into()))
    }

    async fn ping(&self, _: NodeId) -> Result<(), std::io::ErrorKind> {
        Ok(())
    }

    async fn join(&self, _: NodeId, _: JoinRequest) -> Result<JoinResponse, String> {
        Err("it leads itself".into())
    }

    async fn join_via(&self, _: &str, _: JoinRequest) -> Result<JoinResponse, String> {
        Err("it leads itself".into())
    }
}

fn address(n: u128) -> MemberAddress {
    MemberAddress {
        uuid: Uuid::from_u128(n),
        host_port: format!("n{n}:1"),
    }
}

fn newcomer() -> Applicant {
    Applicant {
        address: address(2),
        existing_identity: None,
        format: OLDEST_SERVED,
        process: None,
    }
}

/// A recent heartbeat of a node that reads formats up to `newest`.
fn heartbeat(newest: u8) -> Heartbeat {
    Heartbeat {
        at: NOW,
        applied: 0,
        formats: (OLDEST, newest),
        version: String::new(),
        draining: false,
        zone: None,
    }
}

/// A mock group and its leader, which reads all formats.
fn leader() -> (MockGroup, MembershipAdmin<MockGroup>) {
    let (group, heartbeats) = (MockGroup::new(), HeartbeatTable::default());
    heartbeats.leader_since(group.raft_status().term, Duration::ZERO);
    heartbeats.record(ME, heartbeat(NEWEST));
    (
        group.clone(),
        MembershipAdmin::new(group, Views::default(), heartbeats),
    )
}

#[tokio::test]
async fn a_new_node_is_added_once() {
    let (group, leader) = leader();
    group.0.noop_permits.add_permits(1);
    assert_eq!(leader.add_node(&newcomer()).await, Ok(NOOP_INDEX));
    assert_eq!(leader.add_node(&newcomer()).await, Ok(NOOP_INDEX));
    assert_eq!(group.operations(), ["blank", "learner 9"]);
}

#[tokio::test]
async fn joins_fail_while_leadership_is_unconfirmed_or_a_change_is_in_progress() {
    let (group, leader) = leader();
    group.0.noop_permits.add_permits(2);
    let outsider = Applicant {
        existing_identity: Some((Uuid::from_u128(0xD), 5)),
        ..newcomer()
    };
    for (leadership_confirmed, step) in [
        (false, MembershipChange::None),
        (true, MembershipChange::InProgress),
        (true, MembershipChange::Joint),
    ] {
        group
            .0
            .leadership_confirmed
            .store(leadership_confirmed, Ordering::Relaxed);
        *group.0.step.lock() = step;
        for applicant in [newcomer(), outsider.clone()] {
            let result = leader.add_node(&applicant).await;
            assert!(
                matches!(result, Err(AdminError::Temporary(_))),
                "{result:?}"
            );
        }
    }
    assert_eq!(group.operations(), [""; 0]);
}

#[tokio::test]
async fn an_unknown_node_is_reported_only_when_the_membership_is_certain() {
    let (group, leader) = leader();
    for (leadership_confirmed, step) in [
        (false, MembershipChange::None),
        (true, MembershipChange::InProgress),
        (true, MembershipChange::Joint),
    ] {
        group
            .0
            .leadership_confirmed
            .store(leadership_confirmed, Ordering::Relaxed);
        *group.0.step.lock() = step;
        let result = leader.remove_node(7).await;
        assert!(
            matches!(result, Err(AdminError::Temporary(_))),
            "{result:?}"
        );
    }
    *group.0.step.lock() = MembershipChange::None;
    assert!(matches!(
        leader.remove_node(7).await,
        Err(AdminError::Refused(_))
    ));
}

fn voters(group: &MockGroup, numbers: &[u64]) {
    let voter = |id: &u64| GroupMember {
        id: *id,
        address: Some(address(u128::from(*id))),
        voter: true,
    };
    *group.0.listed.lock() = numbers.iter().map(voter).collect();
}

/// The change would need the unreachable voters, and nothing could be committed until they are
/// back.
#[tokio::test]
async fn a_voter_is_not_removed_if_too_few_others_answer() {
    let (group, leader) = leader();
    voters(&group, &[ME, 2, 3]);
    let result = leader.remove_node(3).await;
    assert!(
        matches!(&result, Err(AdminError::Temporary(reason)) if reason.ends_with("silent: node 2")),
        "{result:?}"
    );
    assert_eq!(group.operations(), [""; 0]);
    let (heartbeat, heartbeats) = (leader.heartbeats.of(ME).unwrap(), leader.heartbeats.clone());
    *group.0.on_backoff.lock() = Some(Box::new(move || heartbeats.record(2, heartbeat)));
    assert_eq!(
        (leader.remove_node(3).await, group.operations()),
        (Ok(()), vec!["change".to_owned()])
    );
}

#[tokio::test]
async fn a_member_of_a_full_cluster_can_change_its_address() {
    let (group, leader) = leader();
    voters(&group, &(1..=nodes::MAX_NODES as u64).collect::<Vec<_>>());
    let had = Some((group.cluster(), 2));
    let moved = Applicant {
        address: MemberAddress {
            host_port: "elsewhere:1".into(),
            ..address(2)
        },
        existing_identity: had,
        ..newcomer()
    };
    assert_eq!(leader.add_node(&moved).await, Ok(2));
    let outsider = Applicant {
        address: address(1 << 80),
        ..newcomer()
    };
    assert!(matches!(
        leader.add_node(&outsider).await,
        Err(AdminError::Refused(_))
    ));
    assert_eq!(group.operations(), ["change"]);
}

/// Otherwise a process on a copy of the member's data would receive its traffic.
#[tokio::test]
async fn another_process_cannot_take_the_address_of_a_live_member() {
    let (group, leader) = leader();
    voters(&group, &[ME, 2]);
    let moved = |node: NodeId, process| {
        let address = MemberAddress {
            host_port: "elsewhere:1".into(),
            ..address(u128::from(node))
        };
        Applicant {
            address,
            existing_identity: Some((group.cluster(), node)),
            format: 1,
            process: Some(process),
        }
    };
    let (first, second) = (Uuid::from_u128(8), Uuid::from_u128(9));
    leader.heartbeats.observe(2, first, group.now());
    assert!(matches!(
        leader.add_node(&moved(2, second)).await,
        Err(AdminError::Temporary(_))
    ));
    assert!(matches!(
        leader.add_node(&moved(ME, second)).await,
        Err(AdminError::Refused(_))
    ));
    let heartbeats = HeartbeatTable::default();
    let new_leader = MembershipAdmin::new(group.clone(), Views::default(), heartbeats);
    assert!(matches!(
        new_leader.add_node(&moved(2, second)).await,
        Err(AdminError::Temporary(_))
    ));
    assert_eq!(group.operations(), [""; 0]);
    assert_eq!(leader.add_node(&moved(2, first)).await, Ok(2));
    assert_eq!(leader.add_node(&moved(ME, process())).await, Ok(ME));
    assert_eq!(group.operations(), ["change", "change"]);
}

#[tokio::test]
async fn the_format_is_not_raised_while_a_node_joins_that_cannot_read_it() {
    let (group, leader) = leader();
    let newcomer = newcomer();
    let (joined, raised, ()) = tokio::join!(biased; leader.add_node(&newcomer), leader.raise_format(NEWEST, None), async { group.0.noop_permits.add_permits(1) });
    assert_eq!(joined, Ok(NOOP_INDEX));
    assert!(
        matches!(raised, Err(AdminError::Temporary(_))),
        "{raised:?}"
    );
    assert_eq!(group.operations(), ["blank", "learner 9"]);
}

#[tokio::test]
async fn a_format_that_all_members_read_is_raised() {
    let (group, leader) = leader();
    assert_eq!(leader.raise_format(NEWEST, None).await, Ok(()));
    assert_eq!(group.operations(), ["write"]);
}

#[tokio::test]
async fn the_oldest_served_format_needs_a_quorum_that_reads_it() {
    let (group, leader) = leader();
    let voter = |id: NodeId| GroupMember {
        id,
        address: Some(address(id.into())),
        voter: true,
    };
    group.0.listed.lock().extend([2, 3].map(voter));

    leader.heartbeats.record(2, heartbeat(OLDEST_SERVED - 1));
    assert!(leader.raise_format(OLDEST_SERVED, None).await.is_err());

    leader.heartbeats.record(2, heartbeat(NEWEST));
    assert!(leader.raise_format(NEWEST, None).await.is_err());
    assert_eq!(leader.raise_format(OLDEST_SERVED, None).await, Ok(()));
    assert_eq!(group.operations(), ["write"]);
}

#[tokio::test]
async fn only_an_unfinished_change_is_completed() {
    let (group, leader) = leader();
    for step in [MembershipChange::None, MembershipChange::InProgress] {
        *group.0.step.lock() = step;
        assert_eq!(leader.finish_joint_change().await, Ok(()));
        assert_eq!(group.operations(), [""; 0], "{step:?}");
    }
    *group.0.step.lock() = MembershipChange::Joint;
    assert_eq!(leader.finish_joint_change().await, Ok(()));
    assert_eq!(leader.finish_joint_change().await, Ok(()));
    assert_eq!(group.operations(), ["change"]);
}
