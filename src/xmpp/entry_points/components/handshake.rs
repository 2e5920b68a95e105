//! Authenticates the connection of a component (XEP-0114 §3).

use std::net::IpAddr;
use std::sync::Arc;

use data_encoding::HEXLOWER_PERMISSIVE;
use hearth_base::addresses::ClientAddress;
use hearth_base::ids;
use hearth_base::jid::Domain;
use hearth_base::panics::{Protocol, contain};
use hearth_service::login_gate::{Claim, LoginRequest, Principal};
use hearth_state::State;
use hearth_state::components::Credentials;
use hearth_xml::{Element, Limits, Received, ServerHeader, StreamCondition, StreamError, ns};
use sha1::{Digest, Sha1};
use subtle::ConstantTimeEq;
use tokio::net::TcpStream;
use tokio::time::Instant;

use super::stream::ComponentStream;
use crate::entry_points::auth::negotiation::{LOGIN_TIMEOUT, no_quorum_error, with_deadline};
use crate::foundations::connection::admission::PreAuthPermit;
use crate::foundations::connection::channel::{Channel, StreamEnd};
use crate::foundations::connection::intake::Intake;
use crate::foundations::connection::transport::ClientSocket;
use crate::foundations::server::Server;

/// The protocol, for the audit log.
const VIA: &str = "XMPP component port";

/// Serves a connection to the component port until it ends.
pub(crate) async fn serve_component(
    server: Arc<Server>,
    socket: TcpStream,
    address: IpAddr,
    pre_auth: PreAuthPermit,
) {
    let mut channel = Channel::for_component(ClientSocket::Tcp(socket));
    let handshake = handshake(&server, &mut channel, address);
    let credentials = tokio::select! {
        () = server.node.stopped() => Err(StreamCondition::SystemShutdown.into()),
        done = with_deadline(Instant::now() + LOGIN_TIMEOUT, handshake) => done,
    };
    drop(pre_auth);

    match credentials {
        Ok(credentials) => connect(&server, channel, credentials, address).await,
        Err(end) => {
            if !channel.is_header_sent {
                put_header(&mut channel, server.service.domain(), "");
            }
            channel.close(&end).await;
        }
    }
}

/// Exchanges stream headers, and checks that the component knows the secret of the domain that it names.
async fn handshake(
    server: &Server,
    channel: &mut Channel,
    address: IpAddr,
) -> Result<Credentials, StreamEnd> {
    let service = &server.service;

    let Received::Header(header) = channel.receive_part().await? else {
        return Err(StreamCondition::InvalidXml.into());
    };
    let domain = header
        .to
        .and_then(|name| service.components.domain_of(&name));
    let id = ids::random_uuid()
        .map_err(|_| StreamCondition::InternalServerError)?
        .to_string();
    put_header(channel, domain.as_ref().unwrap_or(service.domain()), &id);

    let state = service.read().await.map_err(|_| no_quorum_error())?;
    registered_credentials(&state, domain.as_ref())?;
    drop(state);

    channel.flush().await?;
    let proof = match channel.receive_part().await? {
        Received::Stanza(element) if element.is("handshake", ns::CLIENT) => element,
        _ => return Err(not_authorized("the handshake must come first")),
    };

    // The secret may have changed while the component took its time.
    let state = service.local();
    let credentials = registered_credentials(&state, domain.as_ref())?;

    let claim = Claim::Principal(Principal::Component(credentials.domain.clone()));
    let request = LoginRequest::new(claim, ClientAddress::Known(address), VIA);
    let Ok(mut attempt) = service.login_gate.enter(&state, request).await else {
        let error = StreamError::new(StreamCondition::PolicyViolation);
        return Err(error
            .with_text("too many failed handshakes; try again in a minute")
            .into());
    };

    if !attempt.compare(&state, || is_valid_proof(&proof, &id, &credentials)) {
        attempt.fail().await;
        return Err(not_authorized("wrong secret"));
    }
    Ok(credentials)
}

fn registered_credentials(
    state: &State,
    domain: Option<&Domain>,
) -> Result<Credentials, StreamEnd> {
    if let Some(domain) = domain
        && let Some(component) = state.components.get(domain)
    {
        return Ok(Credentials {
            domain: domain.clone(),
            secret: component.secret.clone(),
        });
    }

    let error = StreamError::new(StreamCondition::HostUnknown);
    Err(error
        .with_text("no component with this name is registered")
        .into())
}

/// The proof is the SHA-1 hash of the stream id and the secret, in hexadecimal.
fn is_valid_proof(proof: &Element, stream_id: &str, credentials: &Credentials) -> bool {
    let expected = Sha1::new()
        .chain_update(stream_id)
        .chain_update(&*credentials.secret.0)
        .finalize();
    let presented = HEXLOWER_PERMISSIVE
        .decode(proof.text().trim().as_bytes())
        .unwrap_or_default();
    presented.ct_eq(&expected).into()
}

/// Records an authenticated connection in the log, serves it until it ends, and removes it again.
async fn connect(
    server: &Arc<Server>,
    mut channel: Channel,
    credentials: Credentials,
    address: IpAddr,
) {
    let domain = credentials.domain.clone();

    // The link is registered before the connection enters the log, so that it misses no event.
    let link = server.router.components.add(
        &server.service,
        domain.clone(),
        server.router.clients.new_stream_id(),
    );
    let serial = match server
        .service
        .components
        .connect(credentials, link.stream)
        .await
    {
        Ok(serial) => serial,
        Err(error) => {
            server.router.components.remove(link.stream);
            let end = StreamError::new(StreamCondition::ResourceConstraint);
            channel
                .close(&end.with_text(error.to_string()).into())
                .await;
            return;
        }
    };
    tracing::info!(component = %domain, %address, "a component has connected");

    // Sessions may have ended while it had no connection.
    if let Some(component) = server.service.local().components.get(&domain) {
        link.add_departed(component.directed.sessions());
    }

    channel.set_limits(&Limits::AFTER_LOGIN);
    channel.charge_to(Intake::of(&domain));
    channel.put(&Element::new("handshake", ns::CLIENT));

    // Also after a panic, the connection must be deregistered below.
    let stream = ComponentStream::new(server, &link, serial, &mut channel);
    let served = contain(Protocol::Component, stream.run()).await;
    let end = served.unwrap_or_else(StreamEnd::after_panic);

    tracing::info!(component = %domain, reason = ?end, "a component has disconnected");
    let is_ended = channel.end(&end).await;

    server.router.components.remove(link.stream);
    link.take_before(u64::MAX)
        .iter()
        .for_each(|stanza| server.router.bounce(stanza));
    server.service.components.disconnect(domain, serial).await;

    if is_ended {
        channel.drain().await;
    }
}

fn put_header(channel: &mut Channel, from: &Domain, id: &str) {
    let header = ServerHeader { from, to: None, id };
    channel.put_with(|_, text| header.write_for_component(text));
    channel.is_header_sent = true;
}

fn not_authorized(text: &'static str) -> StreamEnd {
    StreamError::new(StreamCondition::NotAuthorized)
        .with_text(text)
        .into()
}
