//! Cluster bootstrap: a node without data joins the cluster of its seeds, or creates it.
//!
//! Only the first of the sorted seeds may create a cluster. It waits until the expected number of
//! seeds report that they have no cluster, and none reports one. The expected number is more than
//! half of the seeds, so an existing cluster is always found.

use std::time::Duration;

use futures_util::future::join_all;
use hearth_base::ids::process;
use hearth_transport::Dialer;
use hearth_transport::cluster::{JoinRequest, ProbeRequest, ProbeResponse, join_response};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use crate::rpc::client::{seed, within};

/// The timeout for probing a seed.
const ASKING: Duration = Duration::from_secs(2);
/// The timeout for a join request.
const JOINING: Duration = Duration::from_secs(20);
/// The delay before the seeds are probed again.
const PAUSE: Duration = Duration::from_millis(250);
/// How often to log what this node is waiting for.
const TELLING: Duration = Duration::from_secs(10);

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SeedAnswer {
    /// Carries the connection error.
    Unreachable(String),
    /// The seed has no cluster. Carries its seed list and the newest store format that it may
    /// write.
    NoCluster(String, u8),
    Member(Uuid),
    /// The seed is another process running as this node.
    SameNode,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    Found,
    /// Join through these seeds, given as indexes into the seed list.
    Join(Vec<usize>),
    /// Probe again. The string says what is being waited for.
    Wait(String),
    /// Give up, because waiting does not help.
    Refuse(String),
}

#[derive(Clone, Debug)]
pub struct JoiningNode {
    pub uuid: Uuid,
    pub advertise: String,
    /// Sorted.
    pub seeds: Vec<String>,
    /// How many seeds must answer before a cluster is created.
    pub expect: usize,
    /// The newest store format that it knows.
    pub format: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Formed {
    /// This node creates the cluster. If some seeds may not support its store format, it waits for
    /// `awaited` members before writing that format; 0 if all support it.
    Founder {
        awaited: usize,
    },
    Joined {
        cluster: Uuid,
        node: u64,
    },
}

impl JoiningNode {
    /// Chooses the next step from the other seeds' probe results.
    pub fn next(&self, answers: &[(usize, SeedAnswer)]) -> Next {
        if let Some((seed, _)) = answers
            .iter()
            .find(|(_, answers)| *answers == SeedAnswer::SameNode)
        {
            return Next::Refuse(self.duplicate(*seed));
        }
        let clusters = answers.iter().filter_map(|(seed, answers)| {
            if let SeedAnswer::Member(cluster) = answers {
                Some((*seed, *cluster))
            } else {
                None
            }
        });
        let (seeds, clusters): (Vec<usize>, Vec<Uuid>) = clusters.unzip();
        if let Some(cluster) = clusters.first() {
            return match clusters.iter().find(|other| *other != cluster) {
                Some(other) => Next::Refuse(format!(
                    "the seeds belong to two clusters, {cluster} and {other}"
                )),
                None => Next::Join(seeds),
            };
        }
        let own = self.seeds.join(",");
        let blank = answers
            .iter()
            .filter(
                |(_, answers)| matches!(answers, SeedAnswer::NoCluster(seeds, _) if *seeds == own),
            )
            .count();
        let different = answers.iter().find_map(|(seed, answers)| {
            if let SeedAnswer::NoCluster(seeds, _) = answers {
                (*seeds != own).then_some((*seed, seeds))
            } else {
                None
            }
        });
        if let Some((seed, seeds)) = different {
            return Next::Wait(format!(
                "{} has another list of seeds: {seeds}",
                self.seeds[seed]
            ));
        }
        let founder = self.seeds.first();
        if founder != Some(&self.advertise) {
            let stranger = if self.seeds.contains(&self.advertise) {
                ""
            } else {
                ", which is not in the list of seeds"
            };
            let founder = founder.map_or("nobody", String::as_str);
            return Next::Wait(format!(
                "{founder} to create the cluster, or for a seed that has one; this node is {}{stranger}",
                self.advertise
            ));
        }
        let there = blank + 1;
        if there >= self.expect {
            Next::Found
        } else {
            Next::Wait(format!("{} seeds; {there} are there", self.expect))
        }
    }

    /// Probes the seeds until this node has joined a cluster or may create one.
    ///
    /// # Errors
    /// A permanent failure, with its reason.
    pub async fn form(&self, dialer: &Dialer) -> Result<Formed, String> {
        let mut told: Option<Instant> = None;
        loop {
            let answers = self.ask_seeds(dialer).await;
            let waiting = match self.next(&answers) {
                Next::Found => {
                    let awaited = self.awaited(&answers);
                    return Ok(Formed::Founder { awaited });
                }
                Next::Refuse(why) => return Err(why),
                Next::Wait(what) => what,
                Next::Join(seeds) => match self.join(dialer, &seeds).await? {
                    Ok(formed) => return Ok(formed),
                    Err(why) => format!("the cluster to add this node ({why})"),
                },
            };
            if told.is_none_or(|told| told.elapsed() > TELLING) {
                told = Some(Instant::now());
                let silent: Vec<String> = answers
                    .iter()
                    .filter_map(|(seed, answers)| silence(&self.seeds[*seed], answers))
                    .collect();
                tracing::info!(silent = silent.join("; "), "waiting for {waiting}");
            }
            sleep(PAUSE).await;
        }
    }

    /// How many members a new cluster must have before it writes the format of this node.
    fn awaited(&self, answers: &[(usize, SeedAnswer)]) -> usize {
        let formats = answers.iter().filter_map(|(_, answer)| match answer {
            SeedAnswer::NoCluster(_, format) => Some(*format),
            _ => None,
        });
        let formats: Vec<u8> = formats.collect();
        match formats.iter().all(|format| *format >= self.format) {
            true => 0,
            false => formats.len() + 1,
        }
    }

    fn duplicate(&self, seed: usize) -> String {
        format!(
            "another process runs as the same node at {}; a copy of a data directory cannot be used",
            self.seeds[seed]
        )
    }

    /// Checks that no seed belongs to a different cluster than this node's data, or is another
    /// process running as this node.
    pub async fn agree(&self, dialer: &Dialer, own: Uuid) -> Result<(), String> {
        let answers = self.ask_seeds(dialer).await;
        if let Some((seed, _)) = answers
            .iter()
            .find(|(_, answers)| *answers == SeedAnswer::SameNode)
        {
            return Err(self.duplicate(*seed));
        }
        let other = answers.iter().find_map(|(seed, answers)| {
            if let SeedAnswer::Member(other) = answers {
                (*other != own).then_some((seed, other))
            } else {
                None
            }
        });
        other.map_or(Ok(()), |(seed, other)| {
            let seed = &self.seeds[*seed];
            Err(format!("its data is of the cluster {own}, but {seed} is in another cluster, {other}; if the others have skipped a log entry, run the same `hearth recover --skip-entry` on it; otherwise give it an empty data directory"))
        })
    }

    async fn ask_seeds(&self, dialer: &Dialer) -> Vec<(usize, SeedAnswer)> {
        let others = self
            .seeds
            .iter()
            .enumerate()
            .filter(|(_, at)| **at != self.advertise);
        let own = self.seeds.join(",");
        join_all(others.map(|(seed, at)| {
            let own = own.clone();
            async move { (seed, self.probe(dialer, at, own).await) }
        }))
        .await
    }

    /// Whether the seed is another process with this node's UUID. It may also be this very process
    /// under another address.
    fn is_same_node(&self, told: &ProbeResponse) -> bool {
        let process = process();
        told.uuid == self.uuid.as_bytes()[..]
            && !told.process.is_empty()
            && told.process != process.as_bytes()[..]
    }

    async fn probe(&self, dialer: &Dialer, at: &str, seeds: String) -> SeedAnswer {
        match within(ASKING, seed(dialer, at).probe(ProbeRequest { seeds })).await {
            Ok(told) if self.is_same_node(&told) => SeedAnswer::SameNode,
            Ok(ProbeResponse {
                cluster: Some(cluster),
                ..
            }) => Uuid::from_slice(&cluster).map_or_else(
                |error| SeedAnswer::Unreachable(error.to_string()),
                SeedAnswer::Member,
            ),
            Ok(ProbeResponse { seeds, format, .. }) => {
                SeedAnswer::NoCluster(seeds, u8::try_from(format).unwrap_or(u8::MAX))
            }
            Err(status) => SeedAnswer::Unreachable(cause(&status)),
        }
    }

    /// Tries the seeds until one knows the leader, which adds this node. The inner error is
    /// temporary.
    async fn join(
        &self,
        dialer: &Dialer,
        seeds: &[usize],
    ) -> Result<Result<Formed, String>, String> {
        let mut undone = Vec::new();
        for via in seeds.iter().map(|seed| &self.seeds[*seed]) {
            match self.join_at(dialer, via).await? {
                Ok(formed) => return Ok(Ok(formed)),
                Err(why) => undone.push(format!("{via}: {why}")),
            }
        }
        Ok(Err(undone.join("; ")))
    }

    async fn join_at(&self, dialer: &Dialer, via: &str) -> Result<Result<Formed, String>, String> {
        let uuid = self.uuid.into_bytes().to_vec().into();
        let request = JoinRequest {
            uuid,
            address: self.advertise.clone(),
            format: self.format.into(),
            ..JoinRequest::default()
        };
        let answer = match within(JOINING, seed(dialer, via).join(request)).await {
            Ok(answer) => answer.result,
            Err(status) => return Ok(Err(status.message().to_owned())),
        };
        match answer {
            Some(join_response::Result::Joined(joined)) => {
                let cluster =
                    Uuid::from_slice(&joined.cluster).map_err(|error| error.to_string())?;
                Ok(Ok(Formed::Joined {
                    cluster,
                    node: joined.node,
                }))
            }
            Some(join_response::Result::Refused(why)) => Err(why),
            None => Ok(Err("the response is empty".to_owned())),
        }
    }
}

/// The innermost error. The outer ones only say that a connection failed.
fn cause(status: &tonic::Status) -> String {
    let mut error: &dyn std::error::Error = status;
    while let Some(inner) = error.source() {
        error = inner;
    }
    let why = error.to_string();
    if why.contains("certificate") {
        format!("{why}; does it have the same secret?")
    } else {
        why
    }
}

fn silence(at: &str, answers: &SeedAnswer) -> Option<String> {
    if let SeedAnswer::Unreachable(why) = answers {
        Some(format!("{at}: {why}"))
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn blank(advertise: &str) -> JoiningNode {
        let seeds = ["a:1", "b:1", "c:1"].map(str::to_owned).to_vec();
        JoiningNode {
            uuid: Uuid::nil(),
            advertise: advertise.to_owned(),
            seeds,
            expect: 3,
            format: 2,
        }
    }

    fn same() -> SeedAnswer {
        SeedAnswer::NoCluster("a:1,b:1,c:1".to_owned(), 2)
    }

    fn nothing() -> SeedAnswer {
        SeedAnswer::Unreachable("refused".to_owned())
    }

    #[test]
    fn only_the_first_seed_creates_a_cluster_and_only_with_enough_others() {
        assert_eq!(blank("a:1").next(&[(1, same()), (2, same())]), Next::Found);
        assert!(matches!(
            blank("a:1").next(&[(1, same()), (2, nothing())]),
            Next::Wait(_)
        ));
        let two = JoiningNode {
            expect: 2,
            ..blank("a:1")
        };
        assert_eq!(two.next(&[(1, same()), (2, nothing())]), Next::Found);
        assert!(matches!(
            blank("b:1").next(&[(0, same()), (2, same())]),
            Next::Wait(_)
        ));
        assert!(matches!(
            blank("d:1").next(&[(0, same()), (1, same()), (2, same())]),
            Next::Wait(_)
        ));
    }

    #[test]
    fn a_founder_waits_for_seeds_that_do_not_know_its_format() {
        let old = SeedAnswer::NoCluster("a:1,b:1,c:1".to_owned(), 0);
        let node = blank("a:1");
        assert_eq!(node.awaited(&[(1, same()), (2, same())]), 0);
        assert_eq!(node.awaited(&[(1, same()), (2, old.clone())]), 3);
        assert_eq!(node.awaited(&[(1, nothing()), (2, old)]), 2);
    }

    #[test]
    fn a_known_cluster_is_joined_and_never_created_again() {
        let cluster = SeedAnswer::Member(Uuid::from_u128(1));
        assert_eq!(
            blank("a:1").next(&[(1, same()), (2, cluster.clone())]),
            Next::Join(vec![2])
        );
        assert_eq!(
            blank("d:1").next(&[(0, nothing()), (1, cluster.clone()), (2, cluster.clone())]),
            Next::Join(vec![1, 2])
        );
        assert!(matches!(
            blank("a:1").next(&[(1, SeedAnswer::Member(Uuid::from_u128(2))), (2, cluster)]),
            Next::Refuse(_)
        ));
    }

    #[test]
    fn another_process_of_this_node_is_a_reason_to_stop() {
        let answers = [
            (1, SeedAnswer::SameNode),
            (2, SeedAnswer::Member(Uuid::from_u128(1))),
        ];
        assert!(matches!(blank("a:1").next(&answers), Next::Refuse(why) if why.contains("at b:1")));
    }

    #[test]
    fn seeds_with_different_lists_create_nothing() {
        let other = SeedAnswer::NoCluster("a:1,b:1".to_owned(), 2);
        assert!(
            matches!(blank("a:1").next(&[(1, other), (2, same())]), Next::Wait(why) if why.contains("another list"))
        );
    }
}
