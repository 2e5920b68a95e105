//! Finds the records that no member has.

use std::io;

use futures_util::future::try_join_all;
use hearth_raft::{Damage, table_space};
use hearth_state::tables::KeyRanges;
use hearth_store::Keyspace;
use hearth_transport::cluster::{FindDamageRequest, FindDamageResponse, TableRange};

use super::member_error;
use crate::raft_group::{GroupMember, RaftClient, RaftMember};
use crate::{AdminError, Cluster};

impl Cluster {
    /// The records that every member has just failed to read.
    ///
    /// # Errors
    /// A member has not answered, and may have them.
    pub async fn find_losses(&self) -> Result<Vec<Damage>, AdminError> {
        // A member knows only the damage that it has come across. The first round collects that, and
        // the second has every member read all of those records.
        let suspected = self.damage_of_members(&[]).await?.concat();
        let damage = self.damage_of_members(&suspected).await?;

        let mut losses = Vec::new();
        for space in Keyspace::TABLES {
            let keys_of = |ranges: &[TableRange]| {
                KeyRanges::from_iter(
                    ranges
                        .iter()
                        .filter(|one| one.space == space as u32)
                        .map(|one| one.start..one.end),
                )
            };

            let mut lost = keys_of(&suspected);
            for intact in damage
                .iter()
                .flat_map(|member| keys_of(member).gaps(0..u64::MAX))
            {
                lost.remove(&intact);
            }

            let required = self.group.node().checked_tables().required(space);
            losses.extend(
                lost.iter()
                    .filter_map(|keys| required.within(&keys))
                    .map(|keys| Damage { space, keys }),
            );
        }
        Ok(losses)
    }

    /// The messages that no member had at the last attempt to repair them.
    pub fn lost_messages(&self) -> KeyRanges {
        let lost = self.storage.lost.borrow();
        lost.iter()
            .filter(|one| one.space == Keyspace::Archive)
            .map(|one| one.keys.clone())
            .collect()
    }

    /// The oldest entries of the change feed, if no member has them. Backups omit the feed, so that is no damage.
    pub fn feed_before_restore(&self) -> Option<Damage> {
        self.storage.restored_feed.borrow().clone()
    }

    async fn damage_of_members(
        &self,
        suspected: &[TableRange],
    ) -> Result<Vec<Vec<TableRange>>, AdminError> {
        let ask = |member: GroupMember| async move {
            let request = FindDamageRequest {
                index: self.group.applied(),
                suspected: suspected.to_vec(),
            };
            let response = self.damage_of(&member, request).await.map_err(|reason| {
                let name = self.name_of(member.id);
                AdminError::Temporary(format!("{name} may have a good copy, but {reason}; try again when all nodes are up, or remove it"))
            });
            response.map(|response| response.damage)
        };
        try_join_all(self.group.members().into_iter().map(ask)).await
    }

    async fn damage_of(
        &self,
        member: &GroupMember,
        request: FindDamageRequest,
    ) -> Result<FindDamageResponse, String> {
        if member.id == self.group.me() {
            return self
                .find_damage(request)
                .await
                .map_err(|error| error.to_string());
        }
        let (calls, address) = self.route_to(member)?;
        calls
            .find_damage(member.id, address, request)
            .await
            .map_err(|status| member_error(&status))
    }

    /// What this node lacks of the records that it or the caller suspects.
    pub(crate) async fn find_damage(
        &self,
        request: FindDamageRequest,
    ) -> io::Result<FindDamageResponse> {
        self.group.wait_applied(request.index).await;
        let node = self.group.node();
        for TableRange { space, start, end } in request.suspected {
            node.checked_tables()
                .suspect(table_space(space)?, start..end);
        }

        let range = |Damage { space, keys }| TableRange {
            space: space as u32,
            start: keys.start,
            end: keys.end,
        };
        Ok(FindDamageResponse {
            damage: node.find_damage().await?.into_iter().map(range).collect(),
        })
    }
}
