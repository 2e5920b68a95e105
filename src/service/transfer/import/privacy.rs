//! Imports privacy lists and blocklists. An import never unblocks an address.

use std::sync::Arc;

use hearth_base::jid::Jid;
use hearth_state::Command;
use hearth_state::blocks::{self, Lists};
use hearth_xml::Element;

use super::line::Blocks;
use super::{ImportRun, Outcomes, Plan, ServiceError, check};
use crate::Invalid;
use crate::chat::privacy::xml;

impl ImportRun<'_> {
    pub(super) async fn blocks(
        &mut self,
        lines: impl Iterator<Item = Blocks>,
    ) -> Result<Outcomes, ServiceError> {
        let plan = |line: Blocks| {
            let plan = self.plan_lists(&line);
            plan.unwrap_or_else(|reason| Plan::refused(line.username, reason))
        };
        self.execute(lines.map(plan).collect()).await
    }

    fn plan_lists(&self, line: &Blocks) -> Result<Plan, Invalid> {
        let username = check::username(&line.username)?;
        let new = parse(line)?;
        let old: Arc<Lists> = self
            .state
            .blocks
            .lists(&username)
            .cloned()
            .unwrap_or_default();

        let imports_all_lists = line.lists.is_some();
        let is_same = match imports_all_lists && !new.is_only_blocklist() {
            true => old.merged(&new) == *old,
            false => new.blocked().is_subset(&old.blocked()),
        };
        let outcome = self.planned_outcome((is_same || !old.is_empty()).then_some(is_same));
        let is_written = outcome.needs_write();

        let name = username.to_string();
        let command = match imports_all_lists {
            true => blocks::Command::Import((username, new)),
            false => {
                let jids = new.blocked().into_iter().cloned().collect();
                blocks::Command::Block { username, jids }
            }
        };
        let commands = is_written.then_some(Command::Blocks(command));
        Ok(Plan::new(name, outcome, Vec::from_iter(commands)))
    }
}

pub(super) fn parse(line: &Blocks) -> Result<Lists, Invalid> {
    let Some(text) = &line.lists else {
        let jid = |text: &String| Jid::parse(text).map_err(|_| Invalid::Jid(text.clone()));
        let jids: Vec<Jid> = line.jids.iter().map(jid).collect::<Result<_, _>>()?;
        return Ok(Lists::blocking(&jids));
    };
    let query = Element::stored(text)
        .map_err(|_| Invalid::Import("the privacy lists are not well-formed XML".into()))?;
    xml::parse_all_lists(&query).map_err(|error| Invalid::Import(error.to_string()))
}
