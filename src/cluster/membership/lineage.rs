//! Tells from their recoveries and restores how two clusters are related.

use bytes::Bytes;
use hearth_raft::Identity;
use hearth_transport::cluster::ProbeResponse;
use uuid::Uuid;

/// A cluster and its [predecessors](Identity::predecessors).
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Lineage {
    pub cluster: Uuid,
    pub predecessors: Vec<Uuid>,
}

impl Lineage {
    pub(crate) fn of(identity: &Identity) -> Self {
        Self {
            cluster: identity.cluster_id,
            predecessors: identity.predecessors.clone(),
        }
    }

    /// `None` if the node has no cluster.
    pub(crate) fn of_probed(response: &ProbeResponse) -> Option<Self> {
        let cluster = Uuid::from_slice(response.cluster.as_ref()?).ok()?;
        Some(Self::decode(cluster, &response.predecessors))
    }

    pub(crate) fn decode(cluster: Uuid, predecessors: &[Bytes]) -> Self {
        let ids = predecessors.iter().take(Identity::MAX_PREDECESSORS);
        Self {
            cluster,
            predecessors: ids.filter_map(|id| Uuid::from_slice(id).ok()).collect(),
        }
    }

    pub(crate) fn encode_predecessors(&self) -> Vec<Bytes> {
        let ids = self.predecessors.iter();
        ids.map(|id| Bytes::copy_from_slice(id.as_bytes()))
            .collect()
    }

    /// Says which of two different clusters is the successor, from the point of view of this one.
    pub(crate) fn relation_to(&self, other: &Self) -> &'static str {
        if self.predecessors.contains(&other.cluster) {
            return "this cluster is the successor, recovered or restored from that one";
        }
        if other.predecessors.contains(&self.cluster) {
            return "that cluster is the successor, recovered or restored from this one";
        }
        if self
            .predecessors
            .iter()
            .any(|id| other.predecessors.contains(id))
        {
            return "neither is the successor, both were recovered or restored from the same cluster";
        }
        // Releases before 0.5 record no predecessor, and a backup names only its own cluster.
        match [self.cluster, other.cluster].map(Identity::has_inherited_data) {
            [false, false] => "neither is the successor, they were founded separately",
            [true, false] => {
                "no successor is recorded, but only this cluster comes from a recovery or a restore"
            }
            [false, true] => {
                "no successor is recorded, but only that cluster comes from a recovery or a restore"
            }
            [true, true] => "no successor is recorded, and both come from a recovery or a restore",
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(crate) fn lineage(cluster: u128, predecessors: &[u128]) -> Lineage {
        Lineage {
            cluster: Uuid::from_u128(cluster),
            predecessors: predecessors.iter().copied().map(Uuid::from_u128).collect(),
        }
    }

    #[test]
    fn both_sides_agree_on_the_successor() {
        let unrecorded = uuid::Builder::from_custom_bytes([7; 16])
            .into_uuid()
            .as_u128();
        let succeeds = [
            "this cluster is the successor",
            "that cluster is the successor",
        ];
        for (one, other, expected) in [
            (lineage(2, &[1]), lineage(1, &[]), succeeds),
            (lineage(3, &[2, 1]), lineage(1, &[]), succeeds),
            (lineage(3, &[2, 1]), lineage(2, &[1]), succeeds),
            (
                lineage(3, &[2, 1]),
                lineage(4, &[1]),
                ["the same cluster"; 2],
            ),
            (lineage(1, &[]), lineage(5, &[]), ["founded separately"; 2]),
            (
                lineage(unrecorded, &[]),
                lineage(1, &[]),
                ["only this", "only that"],
            ),
        ] {
            let found = [one.relation_to(&other), other.relation_to(&one)];
            assert!(
                found[0].contains(expected[0]) && found[1].contains(expected[1]),
                "{found:?}"
            );
        }
    }
}
