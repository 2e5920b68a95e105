//! Imports the federation rules.

use hearth_state::federation::Command as Federation;
use hearth_state::{Command, Refusal};

use super::line::RemoteDomain;
use super::{ImportOutcome, ImportRun, Outcomes, ServiceError, check};
use crate::common::domains::{self, DomainOwner};

impl ImportRun<'_> {
    pub(super) async fn remote_domains(
        &self,
        all: impl Iterator<Item = RemoteDomain>,
    ) -> Result<Outcomes, ServiceError> {
        let own = self.importer.backend.domain();
        let plan = |remote: RemoteDomain| {
            let (domain, rule) = check::remote_domain(&remote)?;
            let name = domain.to_string();
            let outcome = match domains::owner(&self.state, own, &name) {
                DomainOwner::Remote | DomainOwner::Accounts => {
                    self.planned_outcome(self.state.federation.rule(&name).map(|old| *old == rule))
                }
                _ => ImportOutcome::refused(Refusal::DomainInUse(name.clone())),
            };
            let set = Command::Federation(Federation::SetRule((domain, rule)));
            Ok((name, outcome, set))
        };
        self.plan_and_execute(all, |remote| remote.domain.clone(), plan)
            .await
    }
}
