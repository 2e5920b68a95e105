//! The file that marks a target as an archive. It has the version of the layout, and the id under which the cluster knows it.

use std::io::{self, Read};

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::{ArchiveError, Target};

pub(crate) const KEY: &str = "hearth-archive.json";

/// An archive of version 1 has no linked files. Release 0.6 would not see them, and restore an older state, so a follower
/// raises the version before it adds any.
const VERSION: u32 = 2;
const BYTES_MAX: u64 = 64 << 10;
const ID_CHARS: usize = 12;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Marker {
    version: u32,
    pub id: String,
    /// Digests of the ways to identify its target. In a copy of the archive, none of them matches.
    #[serde(default)]
    places: Vec<String>,
}

impl Marker {
    /// `None` if there is none. Nothing that a restore needs is in it, so a damaged one counts as missing.
    pub(crate) fn read(target: &Target) -> Result<Option<Self>, ArchiveError> {
        let mut bytes = Vec::new();
        let file = target.storage.open(KEY);
        match file.and_then(|file| file.take(BYTES_MAX).read_to_end(&mut bytes)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => read.map_err(|error| target.failure(KEY, &error))?,
        };

        match serde_json::from_slice::<Self>(&bytes) {
            Ok(marker) if marker.version > VERSION => {
                Err(target.error(KEY, "a newer release has written this archive"))
            }
            marker => Ok(marker.ok()),
        }
    }

    /// What the marker of a target that `cluster` is followed to should be, given the one that it has.
    pub(crate) fn expected(
        stored: Option<&Self>,
        target: &Target,
        label: &str,
        cluster: Uuid,
    ) -> Result<Self, ArchiveError> {
        let fingerprint = target.storage.fingerprint();
        let fingerprint = fingerprint.map_err(|error| ArchiveError::file(target, error))?;

        // A container may get a new host name at each start, and a network file system new inodes, but hardly both.
        let mut places = vec![short_id(Uuid::nil(), &fingerprint)];
        places.extend(target.is_local().then(|| short_id(Uuid::nil(), label)));

        // The ids are not random, so that two followers that start together agree.
        let (id, places) = match stored {
            None if target.is_local() => (short_id(cluster, label), places),
            Some(own) if own.places.iter().any(|place| places.contains(place)) => {
                (own.id.clone(), own.places.clone())
            }
            Some(of_0_6) if of_0_6.places.is_empty() => (of_0_6.id.clone(), places),
            // The label of a bucket lacks its endpoint, and a copy can have the label of its original.
            _ => (short_id(cluster, &fingerprint), places),
        };

        Ok(Self {
            version: VERSION,
            id,
            places,
        })
    }
}

fn short_id(namespace: Uuid, name: &str) -> String {
    let mut id = Uuid::new_v5(&namespace, name.as_bytes())
        .simple()
        .to_string();
    id.truncate(ID_CHARS);
    id
}
