//! Finds the Monitoring plugin's copies of the messages in Openfire's own room log.
//!
//! The plugin archives a room whether or not it is logged, so a message can be in either table or in
//! both. The tables share no id. Two rows are one message if they have the same room, author and body,
//! at nearly the same time.

use std::collections::VecDeque;
use std::io;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::merge::{COPY_WINDOW_MESSAGES, COPY_WINDOW_MS};
use crate::spool::Spool;

type BodyHash = [u8; 16];

/// The columns by which a row is matched.
#[derive(Serialize, Deserialize)]
pub(super) struct RoomRow {
    /// The room's id in the log, and its JID in the plugin's table.
    pub room: String,
    pub at: i64,
    sender: String,
    nickname: String,
    body: BodyHash,
}

impl RoomRow {
    pub(super) fn new(room: &str, at: i64, sender: &str, nickname: &str, body: &str) -> Self {
        let hash: [u8; 32] = Sha256::digest(body.trim()).into();
        Self {
            room: room.to_owned(),
            at,
            sender: sender.split('/').next().unwrap_or_default().to_owned(),
            nickname: nickname.to_owned(),
            body: hash.first_chunk().copied().unwrap_or_default(),
        }
    }

    fn key(&self) -> (BodyHash, i64) {
        (self.body, self.at)
    }

    /// A row may lack the real JID or the nickname, so one of them is enough.
    fn has_author_of(&self, other: &Self) -> bool {
        self.sender == other.sender || self.nickname == other.nickname
    }
}

/// A set of row numbers, with one bit for each row of the table.
#[derive(Default)]
pub(super) struct RowSet(Vec<u64>);

impl RowSet {
    pub(super) fn insert(&mut self, row: usize) {
        self.0.resize(self.0.len().max(row / 64 + 1), 0);
        self.0[row / 64] |= 1 << (row % 64);
    }

    pub(super) fn contains(&self, row: usize) -> bool {
        let word = self.0.get(row / 64);
        word.is_some_and(|word| word & (1 << (row % 64)) != 0)
    }
}

/// The rows of both tables, sorted by body and time.
pub(super) struct RoomCopies {
    log: Spool<(BodyHash, i64), RoomRow>,
    plugin: Spool<(BodyHash, i64), (usize, RoomRow)>,
}

impl Default for RoomCopies {
    fn default() -> Self {
        Self {
            log: Spool::new(),
            plugin: Spool::new(),
        }
    }
}

impl RoomCopies {
    pub(super) fn add_log_row(&mut self, row: &RoomRow) -> io::Result<()> {
        self.log.push(row.key(), row)
    }

    pub(super) fn add_plugin_row(&mut self, number: usize, row: RoomRow) -> io::Result<()> {
        self.plugin.push(row.key(), &(number, row))
    }

    /// Calls `visit` with each of the plugin's rows, its number, and whether it is a copy. A row of the
    /// log has at most one copy, the nearest in time. `is_same_room` compares a room id with a JID.
    pub(super) fn match_rows(
        self,
        is_same_room: impl Fn(&str, &str) -> bool,
        mut visit: impl FnMut((usize, RoomRow), bool),
    ) -> io::Result<()> {
        let mut plugin = self.plugin.sorted()?;
        let mut next = plugin.next().transpose()?;
        let mut window = VecDeque::<(usize, RoomRow)>::new();
        for logged in self.log.sorted()? {
            let logged = logged?;

            // Move the window to the plugin's rows that have this body and are close enough in time.
            let first = (logged.body, logged.at.saturating_sub(COPY_WINDOW_MS));
            let last = (logged.body, logged.at.saturating_add(COPY_WINDOW_MS));
            loop {
                let passed = window.partition_point(|(_, row)| row.key() < first);
                window.drain(..passed).for_each(|row| visit(row, false));
                let has_space = window.len() < COPY_WINDOW_MESSAGES;
                let Some(row) = next.take_if(|(_, row)| has_space && row.key() <= last) else {
                    break;
                };
                window.push_back(row);
                next = plugin.next().transpose()?;
            }

            let nearest = (window.iter().map(|(_, row)| row).enumerate())
                .filter(|(_, row)| {
                    row.has_author_of(&logged) && is_same_room(&logged.room, &row.room)
                })
                .min_by_key(|(_, row)| row.at.abs_diff(logged.at))
                .map(|(index, _)| index);
            if let Some(copy) = nearest.and_then(|index| window.remove(index)) {
                visit(copy, true);
            }
        }

        for row in window.into_iter().chain(next).map(Ok).chain(plugin) {
            visit(row?, false);
        }
        Ok(())
    }
}
