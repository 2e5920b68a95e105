//! Imports external components.

use hearth_state::components::Command as Components;
use hearth_state::{Command, Refusal};

use super::line::ExternalComponent;
use super::{ImportOutcome, ImportRun, Outcomes, ServiceError, check};
use crate::common::domains::{self, DomainOwner};

impl ImportRun<'_> {
    /// An existing component differs if it has another secret.
    pub(super) async fn components(
        &self,
        all: impl Iterator<Item = ExternalComponent>,
    ) -> Result<Outcomes, ServiceError> {
        let own = self.importer.backend.domain();
        let plan = |component| {
            let new = check::component(component, own)?;
            let name = new.domain.to_string();
            let old = self.state.components.get(&name);
            let outcome = match domains::owner(&self.state, own, &name) {
                DomainOwner::Remote | DomainOwner::Component => {
                    self.planned_outcome(old.map(|old| old.secret == new.secret))
                }
                _ => ImportOutcome::refused(Refusal::DomainInUse(name.clone())),
            };
            let command = match old {
                Some(_) => Components::SetSecret(new),
                None => Components::Create(new),
            };
            Ok((name, outcome, Command::Components(command)))
        };
        self.plan_and_execute(all, |component| component.name.clone(), plan)
            .await
    }
}
