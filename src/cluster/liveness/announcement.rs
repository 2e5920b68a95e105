//! Announces this process: its address to the leader, and its start in the log.
//!
//! Without the address, the leader cannot replicate to a node whose address has changed. The log
//! index of the start entry is the incarnation of the process, and determines its seniority.

use std::time::Duration;

use futures_util::future;
use hearth_actors::Views;
use hearth_base::ids::process;
use hearth_raft::MemberAddress;
use hearth_state::{Outcome, Reply, RequestId};
use hearth_transport::cluster::{JoinRequest, JoinResponse, join_response};
use tokio::sync::watch;
use uuid::Uuid;

use crate::RaftCallError;
use crate::local_node::{self, LocalNode};
use crate::membership::admin::{Applicant, MembershipAdmin};
use crate::openraft_group::OpenraftGroup;
use crate::raft_group::RaftMember;

/// How often to check whether anything has to be announced.
const INTERVAL: Duration = Duration::from_millis(500);
/// How long reporting the address may delay announcing the start.
const REPORT_TIMEOUT: Duration = Duration::from_secs(2);
/// The timeout for writing the start entry to the log.
const LOG_TIMEOUT: Duration = Duration::from_secs(3);
/// How long another member may take to respond.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);

/// The task that announces this process to the cluster.
#[derive(Clone)]
pub(crate) struct Announcer<G = OpenraftGroup> {
    pub group: G,
    pub views: Views,
    /// Used while this node is the leader.
    pub admin: MembershipAdmin<G>,
    pub own: LocalNode,
    /// The address at which other nodes reach this one.
    pub advertise: String,
    /// Seed addresses, which may reach nodes that the local membership does not list.
    pub seeds: Vec<String>,
    /// The incarnation of this process, once it is in the log.
    pub incarnation: watch::Sender<Option<u64>>,
}

impl<G: RaftMember> Announcer<G> {
    /// Runs until the node stops. Announces only while this node holds a majority lease.
    pub(crate) async fn run(self) {
        let mut is_reported = false;
        let mut request_id = Uuid::new_v4();

        loop {
            let next = self.group.now() + INTERVAL;
            if self.group.has_lease() {
                // The first report does not depend on the local membership, which may be stale.
                if !is_reported || !self.is_address_listed() {
                    is_reported |= self.report_address().await;
                }
                request_id = self.announce(request_id).await;
            }
            self.group.sleep_until(next).await;
        }
    }

    /// Whether the local membership lists this node at its current address.
    fn is_address_listed(&self) -> bool {
        self.group.address_of(self.group.me()) == Some(self.address())
    }

    /// Reports this node's address to the leader, and returns whether the leader has confirmed it.
    async fn report_address(&self) -> bool {
        let report = self
            .group
            .within(REPORT_TIMEOUT, self.report(self.address()))
            .await;
        match report {
            Some(Ok(())) => return true,
            Some(Err(error)) => {
                tracing::info!(error, "the leader does not have this node's address yet")
            }
            None => tracing::info!("the leader did not confirm this node's address in time"),
        }
        false
    }

    async fn report(&self, address: MemberAddress) -> Result<(), String> {
        let me = self.group.me();
        let leader = self.group.leader().ok_or("no leader is known")?;

        if leader == me {
            let applicant = Applicant {
                address,
                existing_identity: Some((self.group.cluster(), me)),
                format: self.own.newest_format(),
                process: Some(process()),
            };
            let added = self.admin.add_node(&applicant).await;
            return added.map(drop).map_err(|error| error.to_string());
        }

        // Marked as forwarded, so that a node that has stopped leading does not pass it on.
        let request = JoinRequest {
            forwarded: true,
            ..self.join_request()
        };
        match self.group.join(leader, request).await?.result {
            Some(join_response::Result::Joined(_)) => Ok(()),
            Some(join_response::Result::Refused(reason)) => Err(reason),
            None => Err("the response is empty".to_owned()),
        }
    }

    fn address(&self) -> MemberAddress {
        MemberAddress {
            uuid: self.own.uuid,
            host_port: self.advertise.clone(),
        }
    }

    fn join_request(&self) -> JoinRequest {
        JoinRequest {
            uuid: self.own.uuid.into_bytes().to_vec().into(),
            address: self.advertise.clone(),
            cluster: Some(self.group.cluster().into_bytes().to_vec().into()),
            node: self.group.me(),
            format: self.own.newest_format().into(),
            forwarded: false,
            process: process().into_bytes().to_vec().into(),
        }
    }

    /// Writes the start of this process to the log, unless the state already has it. A node that
    /// was declared down while its process kept running rejoins as the youngest member. Returns the
    /// request id for the next attempt, which stays the same until the outcome is known.
    async fn announce(&self, id: Uuid) -> Uuid {
        let announced = *self.incarnation.borrow();
        let is_up = |incarnation| self.views.load().nodes.is_up(self.own.uuid, incarnation);
        if announced.is_some_and(is_up) {
            return id;
        }

        let id = if announced.is_some() {
            tracing::warn!("this node was declared down: rejoining with the lowest seniority");
            self.incarnation.send_replace(None);
            Uuid::new_v4()
        } else {
            id
        };

        match self.group.within(LOG_TIMEOUT, self.write_start(id)).await {
            Some(Ok(Ok(Reply::Number(incarnation)))) => {
                tracing::info!(incarnation, "this node is a member of the cluster");
                self.incarnation.send_replace(Some(incarnation));
            }
            Some(Ok(outcome)) => {
                tracing::warn!(?outcome, "the cluster rejected this node's startup");
                return Uuid::new_v4();
            }
            Some(Err(error)) => {
                tracing::debug!(error, "cannot write this node's startup to the log")
            }
            None => tracing::debug!("timed out writing this node's startup to the log"),
        }
        id
    }

    /// Writes the start entry, and returns its outcome. That is looked up by the request id, because
    /// the incarnation may have ended already, and the state keeps no record of a node that is down.
    async fn write_start(&self, id: Uuid) -> Result<Outcome, String> {
        let describe = |error: RaftCallError| format!("{error:?}");
        let payload =
            local_node::encode(&self.group, &self.views, id, self.own.up()).map_err(describe)?;
        let index = self
            .group
            .write_via_leader(payload)
            .await
            .map_err(describe)?;

        self.group.wait_applied(index).await;
        let outcome = self.views.load().requests.recall(RequestId(id), None);
        outcome.ok_or_else(|| "the outcome of the request is unknown".to_owned())
    }

    /// Reports the address to every member and seed, and checks that this node is still a member.
    /// Returns the reason if it was removed. Peers do not contact a node that was removed or has
    /// changed its address, and the leader known to it may be long outdated.
    pub(crate) async fn check_membership(&self) -> Option<String> {
        let me = self.group.me();
        let request = self.join_request();

        let members = self.group.members().into_iter();
        let members = members.filter(|member| member.id != me).map(|member| {
            let response = self.group.join(member.id, request.clone());
            self.group.within(RESPONSE_TIMEOUT, response)
        });
        let seeds = self.seeds.iter().filter(|seed| **seed != self.advertise);
        let seeds = seeds.map(|seed| {
            let response = self.group.join_via(seed, request.clone());
            self.group.within(RESPONSE_TIMEOUT, response)
        });
        let (members, seeds) =
            future::join(future::join_all(members), future::join_all(seeds)).await;

        let refusal = |response| match response {
            Some(Ok(JoinResponse {
                result: Some(join_response::Result::Refused(reason)),
            })) => Some(reason),
            _ => None,
        };
        members.into_iter().chain(seeds).find_map(refusal)
    }
}
