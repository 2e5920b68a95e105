//! Inline features of SASL2 (XEP-0388): stream resumption, Bind 2 (XEP-0386) and FAST tokens
//! (XEP-0484). They give a client a usable session after one round trip.

use std::sync::Arc;

use data_encoding::BASE32_NOPAD;
use hearth_base::ids;
use hearth_base::jid::{BareJid, Jid, Localpart, Resource};
use hearth_base::secrets::ScramHash;
use hearth_service::archive::Owner;
use hearth_service::{KnownToken, ServiceError};
use hearth_state::Refusal;
use hearth_state::devices::DeviceLogin;
use hearth_xml::ns;
use hearth_xml::{Element, Limits, after_binding, after_login};

use super::bind::{SessionOptions, open_session};
use super::negotiation::{Negotiation, PostAuth, SessionStart, features};
use super::{BindRequest, InlineRequest, SaslFailure};
use crate::foundations::connection::channel::StreamEnd;
use crate::foundations::csi;
use crate::foundations::session::clients::{BoundClient, Client};
use crate::foundations::session::progress::InFlight;
use crate::foundations::sm::resumption::detach_timeout;
use crate::protocols::mam::metadata;

/// Authentication can still fail while the inline requests are processed.
pub(crate) type PostAuthResult = Result<PostAuth, SaslFailure>;

impl Negotiation<'_> {
    /// Executes the inline requests and sends the SASL2 success. `success` contains the mechanism's
    /// final data.
    pub(crate) async fn run_inline_requests(
        &mut self,
        user: Localpart,
        mut success: Element,
        mut request: InlineRequest,
    ) -> Result<PostAuthResult, StreamEnd> {
        // The token becomes valid only when one of the steps below replicates the device's login.
        let token = self.new_token(&user, &mut request);
        success = success.with_children(token.map(|token| token_element(&token)));
        let device = request.device.take();

        if let Some(resume) = &request.resume {
            match self.find_session(&user, resume).await? {
                Ok((client, received)) => {
                    let resumed = self.resume_inline(&user, success, device, client, received);
                    return Ok(resumed.await);
                }
                // The login still succeeds. The success reports that the resumption has failed.
                Err(failed) => success.push(failed),
            }
        }

        match request.bind {
            Some(bind) => Ok(self.bind_inline(user, success, bind, device).await),
            None => self.succeed_without_session(user, success, device).await,
        }
    }

    /// Prepares the success for a resumed session, which sends it around its `<resumed/>`.
    async fn resume_inline(
        &mut self,
        user: &Localpart,
        success: Element,
        device: Option<DeviceLogin>,
        client: Arc<Client>,
        received: u32,
    ) -> PostAuthResult {
        let (jid, serial) = client.session.get().cloned().unzip();
        if let Err(error) = self.record_device(user, device, serial).await {
            return Err(sasl_failure(&error));
        }

        let jid = jid.map_or_else(|| self.bare_jid_of(user), |jid| jid.to_string());
        let success = with_authorization_identifier(success, jid);
        self.channel.set_limits(&Limits::AFTER_LOGIN);
        self.channel.wrap_next_element(success);

        let start = SessionStart::Resumed(client, received);
        Ok(PostAuth::SessionReady(start))
    }

    /// Sends the success and the stream features to a client that binds its resource separately.
    async fn succeed_without_session(
        &mut self,
        user: Localpart,
        success: Element,
        device: Option<DeviceLogin>,
    ) -> Result<PostAuthResult, StreamEnd> {
        if let Err(error) = self.record_device(&user, device.clone(), None).await {
            return Ok(Err(sasl_failure(&error)));
        }

        // Kept, so that the session that is bound next is associated with the device.
        self.device = device.map(|login| DeviceLogin {
            presented: None,
            issued: None,
            ..login
        });

        let success = with_authorization_identifier(success, self.bare_jid_of(&user));
        self.channel.set_limits(&Limits::AFTER_LOGIN);
        self.channel.put(&success);

        let features = after_login(features(&self.server.service));
        self.channel.send(&features).await?;
        Ok(Ok(PostAuth::AwaitBind(user)))
    }

    /// Opens a session for a Bind 2 request, and queues the success and the stream features.
    async fn bind_inline(
        &mut self,
        user: Localpart,
        success: Element,
        bind: BindRequest,
        device: Option<DeviceLogin>,
    ) -> PostAuthResult {
        let service = &self.server.service;
        let device_id = device.as_ref().map(|login| login.id);
        let Some(resource) = self.resource(&user, &bind, device_id) else {
            return Err(SaslFailure::TemporaryAuthFailure);
        };
        let bare = BareJid::new(Some(&user), service.domain());
        let jid = Jid::new(bare, Some(resource));

        // A device that binds a new session has abandoned its earlier one.
        let earlier = device_id.and_then(|id| service.devices.session_of_device(&user, id));
        if let Some(earlier) = earlier.filter(|earlier| earlier.jid != jid)
            && self.proof.check(&service.local(), &user).is_ok()
        {
            service.sessions.replace_session(&earlier).await;
        }

        let options = SessionOptions {
            carbons: bind.carbons,
            device,
        };
        let opened = open_session(self, jid, options).await;
        let bound = opened.map_err(|error| sasl_failure(&error))?;

        let mut progress = InFlight::default();
        let reply = self
            .bound_element(&user, &bound, &bind, &mut progress)
            .await;
        let success =
            with_authorization_identifier(success, bound.jid.to_string()).with_child(reply);
        self.channel.set_limits(&Limits::AFTER_LOGIN);
        self.channel.put(&success);

        // A client that is offered stream management again enables it twice, which fails.
        let is_managed = progress.management.is_some();
        let features = features(&self.server.service);
        let features = features.filter(|feature| !(is_managed && feature.is("sm", ns::SM)));
        self.channel.put(&after_binding(features));

        let start = SessionStart::New(user, bound, Box::new(progress));
        Ok(PostAuth::SessionReady(start))
    }

    /// The `<bound/>` element: the results of the inline session features, and the archive's
    /// metadata. Later messages are delivered live.
    async fn bound_element(
        &self,
        user: &Localpart,
        bound: &BoundClient,
        bind: &BindRequest,
        progress: &mut InFlight,
    ) -> Element {
        let service = &self.server.service;
        let state = service.local();
        let enable = bind.enable.as_ref();
        let enabled =
            enable.map(|enable| progress.enable(enable, bound.serial, detach_timeout(&state)));
        if bind.is_inactive {
            bound.client.outbox.set_state(csi::inactive(&state));
        }

        let archive = metadata(service, Owner::User(user.clone())).await;
        Element::new("bound", ns::BIND2)
            .with_children(archive.ok())
            .with_children(enabled)
    }

    /// The resource: the client's tag, followed by an id that is stable for the device but does not
    /// reveal the device id.
    fn resource(
        &self,
        user: &Localpart,
        bind: &BindRequest,
        device: Option<uuid::Uuid>,
    ) -> Option<Resource> {
        let id = match device {
            Some(device) => {
                let state = self.server.service.local();
                let key = state.properties.cluster_key().as_bytes();
                let about = format!("resource of {device} {user}");
                let hash = ScramHash::Sha256.hmac(key, about.as_bytes());
                BASE32_NOPAD.encode(hash.get(..10)?).to_lowercase()
            }
            None => ids::random_secret().ok()?,
        };

        let tag = bind.tag.as_ref();
        let text = tag.map_or_else(|| id.clone(), |tag| format!("{tag}/{id}"));
        Resource::parse(&text).ok()
    }

    /// Issues a new FAST token and adds it to the device login that will be replicated. A login token
    /// cannot be traded for one.
    fn new_token(&self, user: &Localpart, request: &mut InlineRequest) -> Option<KnownToken> {
        let login = request.device.as_mut();
        let login = login.filter(|_| self.proof.login_token().is_none())?;
        let service = &self.server.service;
        let token = service.devices.new_token(
            user,
            login.id,
            request.token,
            request.used_token.as_ref(),
        )?;
        login.issued = Some(token.0);
        Some(token)
    }

    async fn record_device(
        &self,
        user: &Localpart,
        device: Option<DeviceLogin>,
        session: Option<u64>,
    ) -> Result<(), ServiceError> {
        let Some(login) = device else {
            return Ok(());
        };
        let service = &self.server.service;
        let devices = &service.devices;
        devices.record_device_login(user, login, session).await?;

        // The command identifies the account only by its name. If it has stored a token for another
        // account, or after a password change, the client must not learn the secret.
        Ok(self.proof.check(&service.local(), user)?)
    }

    fn bare_jid_of(&self, user: &Localpart) -> String {
        self.server.service.jid(user).to_string()
    }
}

fn with_authorization_identifier(success: Element, jid: String) -> Element {
    success.with_child(Element::new("authorization-identifier", ns::SASL2).with_text(jid))
}

fn token_element((token, secret): &KnownToken) -> Element {
    Element::new("token", ns::FAST)
        .with_attr("expiry", token.expires_at.to_stamp())
        .with_attr("token", secret.expose())
}

/// An account may have been locked or deleted, or its credentials revoked, since it was looked up.
pub(super) fn sasl_failure(error: &ServiceError) -> SaslFailure {
    match error {
        ServiceError::Refused(Refusal::UserLocked(_)) => SaslFailure::AccountDisabled,
        ServiceError::Refused(Refusal::UserNotFound(_)) => SaslFailure::NotAuthorized,
        ServiceError::Refused(Refusal::TokenEnded) => SaslFailure::CredentialsExpired,
        ServiceError::Refused(Refusal::TooManySessions(_)) => SaslFailure::TooManySessions,
        _ => SaslFailure::TemporaryAuthFailure,
    }
}
