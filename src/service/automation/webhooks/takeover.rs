//! An administrator takes over a webhook. Its receiver gets no more than before, unless they say so.

use hearth_base::jid::Domain;
use hearth_base::scopes::{Area, Scope};
use hearth_base::userref::path_user;
use hearth_state::reach::Reach;
use hearth_state::webhooks::{Command as Change, Webhook};
use hearth_state::{Command, Refusal, State};

use super::{WebhookManager, missing_scope};
use crate::common::backend::Request;
use crate::{AuditText, Caller, Invalid, ServiceError};

/// The reach that an administrator states in a takeover. At most one field may be set.
#[derive(Debug)]
pub struct StatedReach {
    /// The messages of this account.
    pub account: Option<String>,
    /// The changes that these scopes can read.
    pub scopes: Option<Vec<String>>,
    pub unlimited: bool,
}

impl StatedReach {
    /// `None` if nothing is stated.
    fn parse(self, domain: &Domain) -> Result<Option<Reach>, ServiceError> {
        Ok(Some(match (self.account, self.scopes, self.unlimited) {
            (None, None, false) => return Ok(None),
            (None, None, true) => Reach::Unlimited,
            (Some(name), None, false) => {
                let account = path_user(&name, domain).local().cloned();
                Reach::Limited {
                    scopes: [Area::Archive.read()].into(),
                    account: Some(account.ok_or(Refusal::UserNotFound(name))?),
                }
            }
            (None, Some(scopes), false) => Reach::Limited {
                scopes: scopes
                    .iter()
                    .map(|text| change_scope(text))
                    .collect::<Result<_, _>>()?,
                account: None,
            },
            _ => {
                return Err(
                    Invalid::Webhook("state only one of account, scopes and unlimited").into(),
                );
            }
        }))
    }
}

/// Refuses `archive:read`, so that copying the scopes of a key without its account widens nothing.
fn change_scope(text: &str) -> Result<Scope, Invalid> {
    match text.parse::<Scope>() {
        Ok(scope) if scope.area == Area::Archive => Err(Invalid::Webhook(
            "archive:read covers everybody's messages; state an account, or unlimited",
        )),
        Ok(scope) => Ok(scope),
        Err(()) => Err(Invalid::Request(format!(
            "{text} is not a scope, such as groups:read"
        ))),
    }
}

impl WebhookManager {
    /// The reach that a webhook keeps in a takeover. `None` if the administrator has to state one.
    pub fn kept_reach(&self, webhook: &Webhook, state: &State) -> Option<Reach> {
        let reach = webhook.reach(state, self.backend.domain());
        reach.filter(|reach| missing_scope(reach, &webhook.settings).is_none())
    }

    /// Makes an administrator the owner of a webhook. A suspended one resumes where it stopped.
    ///
    /// # Errors
    /// The caller is not an administrator, there is no such webhook, or the reach is unknown or does
    /// not cover its events.
    pub async fn take_over_webhook(
        &self,
        caller: &Caller,
        id: u64,
        stated: StatedReach,
    ) -> Result<(), ServiceError> {
        caller.check_unlimited()?;

        let state = self.backend.read().await?;
        let webhook = state.webhooks.get(id).ok_or(Refusal::WebhookNotFound(id))?;
        let reach = stated.parse(self.backend.domain())?;
        let reach = reach.or_else(|| self.kept_reach(webhook, &state)).ok_or(Invalid::Webhook(
            "the webhook's former reach is not recorded or no longer covers its events; state what it may receive with account, scopes or unlimited",
        ))?;
        if let Some(scope) = missing_scope(&reach, &webhook.settings) {
            let reason = format!(
                "the stated reach does not cover the events of webhook {id}: it lacks {scope}"
            );
            return Err(Invalid::Request(reason).into());
        }
        let text = AuditText::with_details(
            format!("took over webhook {id}"),
            [format!("reach = {reach}")],
        );
        let issuer = self.backend.issuer(caller);
        let change = Change::TakeOverWithin((id, issuer, reach));
        self.backend
            .execute(Request::audited(caller, text, Command::Webhooks(change)))
            .await
    }
}
