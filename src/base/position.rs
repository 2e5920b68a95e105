//! Log positions as API clients see them: `k3f9x2-1048612`.
//!
//! The first part is the cluster's epoch. Restoring a backup or recovering from a single node
//! starts a new epoch, so an older position is never mistaken for a current one. Within an epoch, a
//! greater index is later.

use std::fmt;
use std::str::FromStr;

use data_encoding::BASE32_DNSSEC;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use uuid::Uuid;

const EPOCH_LEN: usize = 6;

/// A cluster epoch: a short digest of the cluster id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Epoch([u8; EPOCH_LEN]);

impl Epoch {
    /// `cluster` is the id of the cluster.
    pub fn of(cluster: Uuid) -> Self {
        let text = BASE32_DNSSEC.encode(&Sha256::digest(cluster.as_bytes()));
        let mut chars = text.bytes();
        Self(std::array::from_fn(|_| chars.next().unwrap_or(b'0')))
    }
}

impl fmt::Display for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(std::str::from_utf8(&self.0).unwrap_or_default())
    }
}

/// A position in the Raft log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    pub epoch: Epoch,
    /// After the log entry with this index.
    pub index: u64,
    /// After this event of the log entry, which may have more.
    pub event: Option<u32>,
}

impl Position {
    /// A sort key: later positions compare greater.
    pub fn order(&self) -> (u64, u32) {
        (self.index, self.event.unwrap_or(u32::MAX))
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.epoch, self.index)?;
        match self.event {
            Some(event) => write!(f, "-{event}"),
            None => Ok(()),
        }
    }
}

/// The string is not a valid position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BadPosition;

impl FromStr for Position {
    type Err = BadPosition;

    fn from_str(text: &str) -> Result<Self, BadPosition> {
        let mut parts = text.split('-');
        let epoch = parts.next().map(str::as_bytes);
        let epoch = epoch.and_then(|epoch| epoch.try_into().ok());
        let epoch: [u8; EPOCH_LEN] = epoch.ok_or(BadPosition)?;
        if !epoch.iter().all(u8::is_ascii_alphanumeric) {
            return Err(BadPosition);
        }
        let index = number(parts.next().ok_or(BadPosition)?)?;
        let event = parts.next().map(number).transpose()?;
        match parts.next() {
            Some(_) => Err(BadPosition),
            None => Ok(Self {
                epoch: Epoch(epoch),
                index,
                event,
            }),
        }
    }
}

/// Parses a decimal number, rejecting a sign.
fn number<T: FromStr>(text: &str) -> Result<T, BadPosition> {
    let digits = text.bytes().all(|byte| byte.is_ascii_digit());
    let number = text.parse().ok().filter(|_| digits);
    number.ok_or(BadPosition)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_position_round_trips() {
        let epoch = Epoch::of(Uuid::from_u128(7));
        for event in [None, Some(0), Some(12)] {
            let position = Position {
                epoch,
                index: 1_048_612,
                event,
            };
            assert_eq!(position.to_string().parse(), Ok(position));
        }
        assert_ne!(epoch, Epoch::of(Uuid::from_u128(8)));
    }

    #[test]
    fn malformed_positions_are_rejected() {
        for text in [
            "",
            "5",
            "k3f9x2",
            "k3f9x2-",
            "k3f9x2-x",
            "k3f9x2-+5",
            "k3f9x-5",
            "k3f9x2-5-",
            "k3f9x2-5-1-2",
            "k3f9é-5",
            "k3f9x2-99999999999999999999",
        ] {
            assert_eq!(text.parse::<Position>(), Err(BadPosition), "{text}");
        }
    }

    #[test]
    fn the_end_of_an_entry_comes_after_its_events() {
        let order = |text: &str| text.parse::<Position>().map_or((0, 0), |one| one.order());
        assert!(order("k3f9x2-5-9") < order("k3f9x2-5"));
        assert!(order("k3f9x2-5") < order("k3f9x2-6-0"));
    }
}
