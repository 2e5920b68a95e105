//! Rehearses the second pass for the report. A row of a large table counts as imported only if the
//! conversion that the import itself uses returns something for it.

use std::collections::BTreeMap;

use super::messages::Placement;
use super::{Openfire, documents, nodes};
use crate::Part;
use crate::merge::{self, MessageOrder, MessageSpool};
use crate::problem::Result;
use crate::row::Row;
use crate::sql::Sink;

const OFFLINE: &str = "ofoffline";
const PLUGIN: &str = "ofmessagearchive";

pub(super) struct Rehearsal<'o> {
    openfire: &'o mut Openfire,
    plugin_rows: usize,
    /// The chats, without their stanzas. One can be both archived and stored for an offline user.
    chats: MessageSpool,
    /// The numbers of lost messages, by reason and table.
    losses: BTreeMap<&'static str, BTreeMap<String, usize>>,
}

impl Sink for Rehearsal<'_> {
    fn wants(&self, table: &str) -> bool {
        matches!(
            table,
            "ofvcard" | "ofprivate" | "ofpubsubitem" | "ofmucconversationlog" | OFFLINE | PLUGIN
        )
    }

    fn row(&mut self, table: &str, row: Row) -> Result<()> {
        // The first pass has counted the losses among documents and items.
        let (part, is_converted) = match table {
            "ofvcard" | "ofprivate" => (
                documents::part_of(row.name("username")),
                self.openfire.document(table, row).is_some(),
            ),
            "ofpubsubitem" => (
                nodes::part_of(row.name("serviceid")),
                self.openfire.published(row).is_some(),
            ),
            _ => return self.message(table, row),
        };
        self.openfire.begin_part(part);
        self.openfire.report.imported(table, is_converted.into());
        Ok(())
    }
}

impl<'o> Rehearsal<'o> {
    pub(super) fn new(openfire: &'o mut Openfire) -> Self {
        Self {
            openfire,
            plugin_rows: 0,
            chats: MessageSpool::new(),
            losses: BTreeMap::new(),
        }
    }

    fn message(&mut self, table: &str, row: Row) -> Result<()> {
        let openfire = &mut *self.openfire;
        let (part, kind) = match table {
            OFFLINE => (Part::Messages, "messages that wait"),
            _ => (Part::History, "messages of the past"),
        };
        if !openfire.begin_part(part) {
            openfire.report.excluded(table);
            return Ok(());
        }

        if table == PLUGIN {
            self.plugin_rows += 1;
            let placement =
                openfire
                    .messages
                    .placement(self.plugin_rows, &row, MessageOrder::Chronological);
            if matches!(placement, Placement::Duplicate) {
                openfire.report.duplicate(table);
                return Ok(());
            }
        }
        if table == OFFLINE
            && openfire
                .owner(table, 1, row.name("username"), "offline messages")
                .is_none()
        {
            return Ok(());
        }

        let reason = openfire.messages.loss_reason(table, &row);
        let mut messages = openfire.convert_message_row(table, row);
        openfire.report.count(kind, messages.len() as u64);

        // A chat may turn out to be a copy of another, so `finish` decides its outcome.
        match messages.as_mut_slice() {
            [] => {
                let tables = self.losses.entry(reason).or_default();
                *tables.entry(table.to_owned()).or_default() += 1;
            }
            [(key, chat)] if chat.message.said_by.is_none() => {
                chat.message.stanza.clear();
                self.chats.push(*key, chat)?;
            }
            _ => openfire.report.imported(table, 1),
        }
        Ok(())
    }

    pub(super) fn finish(self) -> Result<()> {
        let report = &mut self.openfire.report;
        report.set_recording(true);

        // The JSON report has these keys even without messages.
        report.count("messages that wait", 0);
        report.count("messages of the past", 0);

        for (reason, tables) in self.losses {
            let subject = format!("{} messages", tables.values().sum::<usize>());
            for (table, rows) in tables {
                report.lose(&table, rows, &subject, reason);
            }
        }

        merge::deduplicate(self.chats, &mut |_| Ok(()), &mut |message, is_copy| {
            let table = if message.waits { OFFLINE } else { PLUGIN };
            match is_copy {
                true => report.duplicate(table),
                false => report.imported(table, 1),
            }
        })
    }
}
