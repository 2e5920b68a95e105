//! Webhook management: validation, secrets, and the identity under which a webhook reads its feed.

mod body;
mod delivery;
mod health;
mod post;
mod takeover;

use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
pub use body::WebhookDelivery;
pub(crate) use delivery::start_delivery;
use hearth_base::addresses::ClientAddress;
use hearth_base::clock::Timestamp;
use hearth_base::position::Position;
use hearth_base::scopes::{Area, Scope};
use hearth_base::secrets::Secret;
use hearth_state::changes::Kind;
use hearth_state::issuer::Issuer;
use hearth_state::reach::Reach;
use hearth_state::webhooks::{
    Command as Change, MessageFilter, Owner, Settings, SigningKey, Webhook, WebhookRef,
};
use hearth_state::{Authority, Command, Refusal, Reply, State};
pub use takeover::StatedReach;
use ureq::http::Uri;

use crate::automation::feed::{Feed, RequestedMessages, Topic, describe};
use crate::common::backend::Request;
use crate::{AuditText, Backend, Caller, Invalid, Operator, ServiceError};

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
    /// Its owner can no longer read what it delivers. It keeps its position.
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
        resolve_authorization(&mut settings, None)?;
        let seed = self.backend.secret_bytes(caller, b"webhook")?;
        let secret = Secret::new(format!("{PREFIX}{}", STANDARD.encode(&seed)));
        let text = audit_text(
            format!("created a webhook to {}", origin(&settings.url)),
            &settings,
        );
        let head = self.feed.head(&Topic::from(&settings), &state);
        let create = Change::Create {
            settings,
            owner: Owner::new(
                self.backend.issuer(caller),
                caller.api_key.as_ref().map(|(_, key)| key.created),
            ),
            key: SigningKey(seed.into()),
            position: after.unwrap_or(head),
        };
        let created = self.backend.execute_with_reply(Request::audited(
            caller,
            text,
            Command::Webhooks(create),
        ));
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
        if current.is_some_and(|webhook| missing_scope(&webhook.limit, &settings).is_some()) {
            let rule = "these events are beyond the reach that the webhook was taken over with; state a wider reach in another takeover, or create a new webhook";
            return Err(Invalid::Webhook(rule).into());
        }
        resolve_authorization(&mut settings, current.map(|webhook| &webhook.settings))?;
        let head = self.feed.head(&Topic::from(&settings), &state);
        let is_old = current.is_some_and(|webhook| webhook.status.position.epoch != head.epoch);
        let position = after.or(is_old.then_some(head));
        let text = audit_text(
            format!("changed webhook {id} to {}", origin(&settings.url)),
            &settings,
        );
        let update = Change::Update {
            target: self.target(caller, id),
            settings,
            position,
        };
        self.backend
            .execute(Request::audited(caller, text, Command::Webhooks(update)))
            .await
    }

    /// The filter of a webhook that delivers messages.
    ///
    /// # Errors
    /// As [`Feed::message_filter`], or the caller may not read messages.
    pub fn message_filter(
        &self,
        state: &State,
        caller: &Caller,
        requested: &RequestedMessages,
    ) -> Result<MessageFilter, ServiceError> {
        // The errors of a filter reveal which users and rooms exist.
        if !caller.has_scope(Area::Archive.read()) {
            return Err(Refusal::LacksScope(Area::Archive.read()).into());
        }
        self.feed.message_filter(state, caller, requested, false)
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
            return Err(Invalid::Webhook("overlap must be at most 30 days").into());
        }
        let seed = self.backend.secret_bytes(caller, b"webhook")?;
        let secret = Secret::new(format!("{PREFIX}{}", STANDARD.encode(&seed)));
        let rotate = Change::Rotate {
            target: self.target(caller, id),
            key: SigningKey(seed.into()),
            until: Timestamp::now().later(overlap),
        };
        let text = AuditText::new(format!("rotated the secret of webhook {id}"));
        self.backend
            .execute(Request::audited(caller, text, Command::Webhooks(rotate)))
            .await?;
        Ok(secret)
    }

    /// # Errors
    /// There is no such webhook.
    pub async fn delete_webhook(&self, caller: &Caller, id: u64) -> Result<(), ServiceError> {
        let text = AuditText::new(format!("deleted webhook {id}"));
        let delete = Change::Delete(self.target(caller, id));
        self.backend
            .execute(Request::audited(caller, text, Command::Webhooks(delete)))
            .await
    }

    fn target(&self, caller: &Caller, id: u64) -> WebhookRef {
        let by = caller.authority.clone();
        WebhookRef { id, by }
    }

    /// The caller on whose behalf a webhook reads: its owner, with the owner's current permissions
    /// within the webhook's limit. `None` if that caller may not read what the webhook delivers.
    fn webhook_caller(&self, webhook: &Webhook, state: &State) -> Option<Caller> {
        let (no_address, via) = (ClientAddress::Absent, "webhook");
        let Issuer { name, authority } = &webhook.owner.issuer;
        let caller = match authority {
            Authority::Full => Caller::new(name, no_address, via),
            Authority::Anonymous | Authority::Deleted => return None,
            Authority::Key(name) => {
                let key = state.keys.get(name).filter(|key| !key.is_paused);
                let key = key.filter(|key| Some(key.created) == webhook.owner.since)?;
                Caller::with_api_key((name.clone(), Arc::clone(key)), no_address, via)
            }
            Authority::Administrator(name) | Authority::DelegatedAdmin(name) => Caller::operator(
                &Operator::named(name, state, self.backend.domain())?,
                no_address,
                via,
            ),
        };
        let is_expired = caller
            .permissions()
            .is_some_and(|own| own.is_expired(Timestamp::now()));
        let reach = webhook.reach(state, self.backend.domain())?;
        if is_expired || missing_scope(&reach, &webhook.settings).is_some() {
            return None;
        }
        Some(match webhook.limit {
            Reach::Unlimited => caller,
            // Under the owner's name, the receiver would learn which changes the owner has made.
            Reach::Limited { .. } => Caller {
                name: "limited webhook".to_owned(),
                api_key: None,
                delegated_permissions: reach.to_permissions().map(Arc::new),
                ..caller
            },
        })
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

/// The scheme, host and port of a URL that [`check`] has accepted. Its path and query may hold the receiver's token.
fn origin(url: &str) -> String {
    let uri = url.parse::<Uri>().unwrap_or_default();
    let authority = uri.authority().map_or("", |authority| authority.as_str());
    format!("https://{authority}")
}

fn audit_text(summary: String, settings: &Settings) -> AuditText {
    match &settings.messages {
        Some(filter) => AuditText::with_details(summary, describe(filter)),
        None => AuditText::new(summary),
    }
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
    match missing_scope(&Reach::of(caller.permissions()), settings) {
        Some(scope) => Err(Refusal::LacksScope(scope).into()),
        None => Ok(()),
    }
}

/// A scope that `reach` lacks for what a webhook delivers. Without types, any type is enough.
fn missing_scope(reach: &Reach, settings: &Settings) -> Option<Scope> {
    let is_missing = |scope: &Scope| !reach.allows(*scope);
    if settings.messages.is_some() {
        return Some(Area::Archive.read()).filter(is_missing);
    }
    if settings.kinds.is_empty() {
        let mut all = Kind::ALL.iter().map(|(kind, ..)| kind.scope());
        return all
            .clone()
            .next()
            .filter(|_| all.all(|scope| is_missing(&scope)));
    }
    settings
        .kinds
        .iter()
        .map(|kind| kind.scope())
        .find(is_missing)
}
