//! Inline features of SASL2 (XEP-0388): stream resumption, Bind 2 (XEP-0386) and FAST tokens
//! (XEP-0484). They give a client a usable session after one round trip.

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

use super::bind::{SessionOptions, open};
use super::negotiation::{Negotiation, PostAuth, SessionStart, features};
use super::{BindRequest, InlineRequest, SaslFailure};
use crate::connection::channel::StreamEnd;
use crate::csi;
use crate::mam::metadata;
use crate::session::clients::BoundClient;
use crate::session::progress::InFlight;
use crate::sm::resumption::detach_timeout;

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
        let token = self.new_token(&user, &mut request);
        success = success.with_children(token.map(|token| token_element(&token)));
        let device = request.device.take();
        if let Some(resume) = &request.resume {
            match self.find_session(&user, resume).await? {
                Ok((client, received)) => {
                    let (jid, serial) = client.session.get().cloned().unzip();
                    if let Err(error) = self.record_device(&user, device, serial).await {
                        return Ok(Err(sasl_failure(&error)));
                    }
                    let jid = jid.map_or_else(|| self.bare_jid_of(&user), |jid| jid.to_string());
                    self.channel.set_limits(&Limits::AFTER_LOGIN);
                    self.channel
                        .wrap_next_element(with_authorization_identifier(success, jid));
                    return Ok(Ok(PostAuth::SessionReady(SessionStart::Resumed(
                        client, received,
                    ))));
                }
                Err(failed) => success.push(failed),
            }
        }
        if let Some(bind) = request.bind {
            return self.begin_session(user, success, bind, device).await;
        }
        // Kept, so that the session that is bound next is associated with the device.
        self.device = device.clone().map(|login| DeviceLogin {
            presented: None,
            issued: None,
            ..login
        });
        if let Err(error) = self.record_device(&user, device, None).await {
            return Ok(Err(sasl_failure(&error)));
        }
        self.channel.set_limits(&Limits::AFTER_LOGIN);
        self.channel.put(&with_authorization_identifier(
            success,
            self.bare_jid_of(&user),
        ));
        let features = after_login(features(&self.server.service));
        self.channel.send(&features).await?;
        Ok(Ok(PostAuth::AwaitBind(user)))
    }

    async fn begin_session(
        &mut self,
        user: Localpart,
        success: Element,
        bind: BindRequest,
        device: Option<DeviceLogin>,
    ) -> Result<PostAuthResult, StreamEnd> {
        let service = &self.server.service;
        let own = device.as_ref().map(|login| login.id);
        let Some(resource) = self.resource(&user, &bind, own) else {
            return Ok(Err(SaslFailure::TemporaryAuthFailure));
        };
        let bare = BareJid::new(Some(&user), service.domain());
        let jid = Jid::new(bare, Some(resource));
        // A device that binds a new session has abandoned its earlier one.
        let earlier = own.and_then(|id| service.devices.session_of_device(&user, id));
        if let Some(earlier) = earlier.filter(|earlier| earlier.jid != jid) {
            service.sessions.replace_session(&earlier).await;
        }
        let options = SessionOptions {
            carbons: bind.carbons,
            device,
        };
        let bound_element = match open(self, jid, options).await {
            Ok(bound_element) => bound_element,
            Err(error) => return Ok(Err(sasl_failure(&error))),
        };
        let mut progress = InFlight::default();
        let reply = self
            .bound_element(&user, &bound_element, &bind, &mut progress)
            .await;
        let success =
            with_authorization_identifier(success, bound_element.jid.to_string()).with_child(reply);
        self.channel.set_limits(&Limits::AFTER_LOGIN);
        self.channel.put(&success);
        // A client that is offered stream management again enables it twice, which fails.
        let is_managed = progress.management.is_some();
        let features = features(&self.server.service);
        let features = features.filter(|feature| !(is_managed && feature.is("sm", ns::SM)));
        self.channel.put(&after_binding(features));
        Ok(Ok(PostAuth::SessionReady(SessionStart::New(
            user,
            bound_element,
            Box::new(progress),
        ))))
    }

    /// The `<bound/>` element: the results of the inline session features, and the archive's
    /// metadata. Later messages are delivered live.
    async fn bound_element(
        &self,
        user: &Localpart,
        bound_element: &BoundClient,
        bind: &BindRequest,
        progress: &mut InFlight,
    ) -> Element {
        let service = &self.server.service;
        let state = service.local();
        let enable = bind.enable.as_ref();
        let enabled = enable
            .map(|enable| progress.enable(enable, bound_element.serial, detach_timeout(&state)));
        if bind.is_inactive {
            bound_element.client.outbox.set_state(csi::inactive(&state));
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
        let own = match device {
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
        let text = tag.map_or_else(|| own.clone(), |tag| format!("{tag}/{own}"));
        Resource::parse(&text).ok()
    }

    /// Issues a new FAST token and adds it to the device login that will be replicated. A login token
    /// cannot be traded for one.
    fn new_token(&self, user: &Localpart, request: &mut InlineRequest) -> Option<KnownToken> {
        let login = request.device.as_mut();
        let login = login.filter(|_| self.login_token.is_none())?;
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
        match device {
            Some(login) => {
                let service = &self.server.service;
                service
                    .devices
                    .record_device_login(user, login, session)
                    .await
            }
            None => Ok(()),
        }
    }

    fn bare_jid_of(&self, user: &Localpart) -> String {
        self.server.service.jid(user).to_string()
    }
}

fn with_authorization_identifier(success: Element, jid: String) -> Element {
    success.with_child(Element::new("authorization-identifier", ns::SASL2).with_text(jid))
}

fn token_element((token, text): &KnownToken) -> Element {
    Element::new("token", ns::FAST)
        .with_attr("expiry", token.expires_at.to_stamp())
        .with_attr("token", text.expose())
}

/// An account may have been locked or deleted, or a token revoked, since it was looked up.
fn sasl_failure(error: &ServiceError) -> SaslFailure {
    match error {
        ServiceError::Refused(Refusal::UserLocked(_)) => SaslFailure::AccountDisabled,
        ServiceError::Refused(Refusal::UserNotFound(_)) => SaslFailure::NotAuthorized,
        ServiceError::Refused(Refusal::TokenEnded) => SaslFailure::CredentialsExpired,
        ServiceError::Refused(Refusal::TooManySessions(_)) => SaslFailure::TooManySessions,
        _ => SaslFailure::TemporaryAuthFailure,
    }
}
