//! An undeletion from a single backup, which is read once from its start to its end.

use std::io::Read;
use std::slice;

use hearth_raft::backup::{BackupError, Record};

use super::{ClientError, Plan, Report, Selection, Transport};
use crate::operations::backup::Inspection;

pub struct BackupPlan<'t> {
    plan: Plan<'t>,
    /// The records after the state.
    unread: Box<dyn Iterator<Item = Result<Record, BackupError>> + 't>,
}

impl<'t> BackupPlan<'t> {
    /// Reads the state of the backup, and asks the cluster what can return. It changes nothing.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub fn new(
        mut backup: Inspection<impl Read + 't>,
        selection: &Selection,
        transport: Transport<'t>,
    ) -> Result<Self, ClientError> {
        Plan::probe(transport)?;
        let (state, domain) = backup.read_state()?;

        Ok(Self {
            plan: Plan::new(state, domain, selection, transport)?,
            unread: Box::new(backup),
        })
    }

    pub fn report(&self) -> Report {
        Plan::report(slice::from_ref(&self.plan))
    }

    /// See [`Plan::execute`].
    ///
    /// # Errors
    /// See [`ClientError`].
    pub fn execute(mut self, on_progress: &mut dyn FnMut(usize)) -> Result<Report, ClientError> {
        self.plan.execute(&mut self.unread, on_progress)?;
        Ok(self.report())
    }
}
