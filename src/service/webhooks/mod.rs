//! Webhook management: validation, secrets, and the identity under which a webhook reads its feed.

mod body;
mod delivery;
mod health;
mod post;

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
pub use body::WebhookDelivery;
pub(crate) use delivery::start_delivery;
use hearth_base::clock::Timestamp;
use hearth_base::position::Position;
use hearth_base::scopes::Area;
use hearth_base::secrets::Secret;
use hearth_state::webhooks::{Command as Change, Owner, Settings, SigningKey, Webhook, WebhookRef};
use hearth_state::{Authority, Command, Refusal, Reply, State};
use ureq::http::Uri;

use super::{AuditText, Caller, Invalid, ServiceError};
use crate::Backend;
use crate::feed::{Feed, Topic, describe};

/// The prefix of every secret, as specified by Standard Webhooks.
const PREFIX: &str = "whsec_";
const URL_MAX: usize = 2048;
const AUTHORIZATION_MAX: usize = 4096;
/// The maximum time for which the old secret stays valid after a rotation.
const OVERLAP_MAX: Duration = Duration::from_secs(30 * 86_400);

/// Whether changes are delivered to a webhook, and if not, why.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WebhookStatus {
    Active,
    /// The receiver has responded that it is gone, or the only user in its filter was deleted.
    Disabled,
    /// Its cursor is from an earlier epoch, before a restore or recovery. An administrator has to
    /// choose where it resumes.
    StaleEpoch,
    /// The API key or delegated administrator that created it is no longer valid.
    Suspended,
}

/// Manages webhooks and delivers events to them.
pub struct WebhookManager {
    backend: Arc<Backend>,
    feed: Arc<Feed>,
}

impl WebhookManager {
    pub(crate) fn new(backend: &Arc<Backend>, feed: &Arc<Feed>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            feed: Arc::clone(feed),
        })
    }

    /// Creates a webhook. Returns its id and its secret, which is shown only once.
    ///
    /// # Errors
    /// [`Invalid::Webhook`], there are too many webhooks, or the caller may not read the subscribed
    /// changes.
    pub async fn create_webhook(
        &self,
        caller: &Caller,
        mut settings: Settings,
        after: Option<Position>,
    ) -> Result<(u64, Secret), ServiceError> {
        check(caller, &settings)?;
        let state = self.backend.read().await?;
        if !state.rules().has_change_feed() {
            let reason = "There are no webhooks until all nodes run the new release";
            return Err(ServiceError::Temporary(reason.to_owned()));
        }
        resolve_authorization(&mut settings, None)?;
        let seed = self.backend.secret_bytes(caller, b"webhook")?;
        let secret = Secret::new(format!("{PREFIX}{}", STANDARD.encode(&seed)));
        let text = audit_text(format!("created a webhook to {}", settings.url), &settings);
        let head = self.feed.head(&Topic::from(&settings), &state);
        let create = Change::Create {
            settings,
            owner: Owner {
                name: caller.name.clone(),
                authority: caller.authority.clone(),
                since: caller.api_key.as_ref().map(|(_, key)| key.created),
            },
            key: SigningKey(seed.into()),
            position: after.unwrap_or(head),
        };
        let created =
            self.backend
                .execute_audited_with_reply(caller, text, Command::Webhooks(create));
        match created.await? {
            Reply::Number(id) => Ok((id, secret)),
            _ => Err(ServiceError::internal("the new webhook has no id")),
        }
    }

    /// Replaces the settings of a webhook and re-enables it.
    ///
    /// # Errors
    /// As [`Self::create_webhook`], or there is no such webhook.
    pub async fn update_webhook(
        &self,
        caller: &Caller,
        id: u64,
        mut settings: Settings,
        after: Option<Position>,
    ) -> Result<(), ServiceError> {
        check(caller, &settings)?;
        let state = self.backend.read().await?;
        let current = state.webhooks.get(id);
        let current = current.filter(|webhook| webhook.is_managed_by(&caller.authority));
        resolve_authorization(&mut settings, current.map(|webhook| &webhook.settings))?;
        let head = self.feed.head(&Topic::from(&settings), &state);
        let is_old = current.is_some_and(|webhook| webhook.status.position.epoch != head.epoch);
        let position = after.or(is_old.then_some(head));
        let text = audit_text(
            format!("changed webhook {id} to {}", settings.url),
            &settings,
        );
        let named = named(caller, id);
        let update = Change::Update {
            target: named,
            settings,
            position,
        };
        self.backend
            .execute_audited(caller, text, Command::Webhooks(update))
            .await
    }

    /// Gives a webhook a new secret and returns it. Deliveries are also signed with the old one for
    /// `overlap`.
    ///
    /// # Errors
    /// There is no such webhook, or the overlap is too long.
    pub async fn rotate_webhook(
        &self,
        caller: &Caller,
        id: u64,
        overlap: Duration,
    ) -> Result<Secret, ServiceError> {
        if overlap > OVERLAP_MAX {
            return Err(Invalid::Webhook("overlap is at most 30 days").into());
        }
        let seed = self.backend.secret_bytes(caller, b"webhook")?;
        let secret = Secret::new(format!("{PREFIX}{}", STANDARD.encode(&seed)));
        let rotate = Change::Rotate {
            target: named(caller, id),
            key: SigningKey(seed.into()),
            until: Timestamp::now().later(overlap),
        };
        let text = AuditText::new(format!("rotated the secret of webhook {id}"));
        self.backend
            .execute_audited(caller, text, Command::Webhooks(rotate))
            .await?;
        Ok(secret)
    }

    /// # Errors
    /// There is no such webhook.
    pub async fn delete_webhook(&self, caller: &Caller, id: u64) -> Result<(), ServiceError> {
        let text = AuditText::new(format!("deleted webhook {id}"));
        let delete = Change::Delete(named(caller, id));
        self.backend
            .execute_audited(caller, text, Command::Webhooks(delete))
            .await
    }

    /// The caller on whose behalf a webhook reads: its owner, with the owner's current permissions.
    /// `None` if the owner has lost access.
    fn webhook_caller(&self, webhook: &Webhook, state: &State) -> Option<Caller> {
        let Owner {
            name,
            authority,
            since,
        } = &webhook.owner;
        let (no_address, via) = (IpAddr::V4(Ipv4Addr::UNSPECIFIED), "webhook");
        let caller = match authority {
            Authority::Full => Caller::new(name, no_address, via),
            Authority::Anonymous => return None,
            Authority::Key(name) => {
                let key = state.keys.get(name)?;
                let is_same = Some(key.created) == *since;
                let is_same = is_same && !key.is_paused;
                let key = is_same.then(|| (name.clone(), Arc::clone(key)))?;
                Caller::with_api_key(key, no_address, via)
            }
            Authority::DelegatedAdmin(name) => Caller {
                delegated_permissions: Some(state.users.get(name)?.permissions.clone()?),
                authority: authority.clone(),
                ..Caller::new(name, no_address, via)
            },
        };
        let is_locked =
            matches!(authority, Authority::DelegatedAdmin(name) if state.lockouts.contains(name));
        let may_read =
            webhook.settings.messages.is_none() || caller.has_scope(Area::Archive.read());
        (!is_locked && may_read && self.feed.has_unexpired_permissions(&caller)).then_some(caller)
    }

    pub fn status(&self, webhook: &Webhook, state: &State) -> WebhookStatus {
        if webhook.status.is_disabled {
            return WebhookStatus::Disabled;
        }
        let head = self.feed.head(&Topic::from(&webhook.settings), state);
        if webhook.status.position.epoch != head.epoch {
            return WebhookStatus::StaleEpoch;
        }
        match self.webhook_caller(webhook, state) {
            Some(_) => WebhookStatus::Active,
            None => WebhookStatus::Suspended,
        }
    }
}

/// An empty authorization removes the header. A missing one keeps the `current` header, but never for
/// another URL: that would reveal the credential to whoever can edit the webhook.
fn resolve_authorization(
    settings: &mut Settings,
    current: Option<&Settings>,
) -> Result<(), Invalid> {
    if let Some(value) = &settings.authorization {
        let is_printable = value.0.bytes().all(|byte| (b' '..=b'~').contains(&byte));
        if !is_printable || value.0.len() > AUTHORIZATION_MAX {
            return Err(Invalid::Webhook(
                "authorization must be at most 4096 printable ASCII characters",
            ));
        }
        settings.authorization.take_if(|value| value.0.is_empty());
    } else if let Some(current) = current.filter(|current| current.authorization.is_some()) {
        if current.url != settings.url {
            return Err(Invalid::Webhook(
                "to change url, set authorization again or remove it",
            ));
        }
        settings.authorization.clone_from(&current.authorization);
    }
    Ok(())
}

fn audit_text(summary: String, settings: &Settings) -> AuditText {
    match &settings.messages {
        Some(filter) => AuditText::with_details(summary, describe(filter)),
        None => AuditText::new(summary),
    }
}

fn named(caller: &Caller, id: u64) -> WebhookRef {
    let by = caller.authority.clone();
    WebhookRef { id, by }
}

/// # Errors
/// The URL is invalid, or the caller may not read the subscribed changes.
fn check(caller: &Caller, settings: &Settings) -> Result<(), ServiceError> {
    let url = &settings.url;
    let parsed: Option<Uri> = url.parse().ok().filter(|_| url.len() <= URL_MAX);
    let parsed = parsed.filter(|uri| uri.scheme_str() == Some("https"));
    let host = parsed.as_ref().and_then(Uri::authority);
    // Anyone who can view the webhook would see a password in its URL.
    let is_plain = host.is_some_and(|host| !host.as_str().contains('@') && !host.host().is_empty());
    if !is_plain {
        let rule =
            "url must begin with https://, name a host, and have neither a user nor a password";
        return Err(Invalid::Webhook(rule).into());
    }
    if settings.messages.is_some() && !settings.kinds.is_empty() {
        return Err(Invalid::Webhook("a webhook has either types or messages, not both").into());
    }
    let of_messages = settings.messages.iter().map(|_| Area::Archive.read());
    let mut scopes = settings
        .kinds
        .iter()
        .map(|kind| kind.scope())
        .chain(of_messages);
    match scopes.find(|scope| !caller.has_scope(*scope)) {
        Some(scope) => Err(Refusal::LacksScope(scope).into()),
        None => Ok(()),
    }
}
