//! Client sessions.

use hearth_base::jid::Jid;
use hearth_state::sessions::{Presence, Session as Stored, Show};
use uuid::Uuid;

use crate::entities::{Date, Session, Sessions, SessionsCount};
use crate::request::error::{ApiError, Result};
use crate::request::{Call, DONE, Response, listing};

/// `GET /sessions`
pub(crate) async fn list(call: Call) -> Result<Response> {
    let (state, local_node) = (call.state().await?, call.service.own_node());
    Ok(listing::records::<Sessions, _>(
        call.accept,
        move |after, chunk| {
            let sessions = state.sessions.after(after);
            chunk.fill(
                sessions.map(|session| (&session.jid, session)),
                |_, session| Some(entity(session, local_node)),
            )
        },
    ))
}

/// `GET /sessions/{username}`
///
/// COMPAT(openfire): only available sessions; clients count them as devices that are online.
pub(crate) async fn of_user(call: Call) -> Result<Response> {
    let (state, local_node) = (call.state().await?, call.service.own_node());
    let sessions = match call.user.local() {
        Some(name) => state
            .sessions
            .of(name)
            .filter(|session| session.presence.available)
            .map(|session| entity(session, local_node))
            .collect(),
        None => Vec::new(),
    };
    Ok(listing::buffered::<Sessions>(call.accept, sessions))
}

/// `DELETE /sessions/{username}`
pub(crate) async fn kick(call: Call) -> Result<Response> {
    if let Some(name) = call.user.local() {
        let kicked = call.service.sessions.kick_user(&call.caller, name.clone());
        kicked.await?;
    }
    Ok(DONE)
}

/// `DELETE /hearth/v1/sessions/{jid}`
pub(crate) async fn close(call: Call) -> Result<Response> {
    let raw_jid = call.param(0);
    let jid =
        Jid::parse(raw_jid).map_err(|_| ApiError::illegal("This is not a full JID", raw_jid))?;
    call.service
        .sessions
        .kick_session(&call.caller, jid)
        .await?;
    Ok(DONE)
}

/// `GET /system/statistics/sessions`
pub(crate) async fn count(call: Call) -> Result<Response> {
    let state = call.state().await?;
    let number = |count: usize| i32::try_from(count).unwrap_or(i32::MAX);
    let local_sessions = number(state.sessions.len_on(call.service.own_node()));
    Ok(call.entity(&SessionsCount {
        cluster_sessions: number(state.sessions.len()),
        local_sessions,
    }))
}

fn entity(session: &Stored, local_node: Uuid) -> Session {
    let Stored {
        jid,
        node,
        address,
        secure,
        anonymous,
        opened,
        active,
        presence,
        ..
    } = session;
    // COMPAT(openfire): Openfire does a reverse DNS lookup for every address. That can take
    // seconds, so only loopback gets a host name here.
    let name = address.map(|address| match address.is_loopback() {
        true => "localhost".to_owned(),
        false => address.to_string(),
    });
    let address = address.map(|address| address.to_string());
    Session {
        session_id: Some(jid.to_string()),
        username: Some(
            if *anonymous {
                "Anonymous"
            } else {
                session.username()
            }
            .to_owned(),
        ),
        resource: jid.resource.as_ref().map(ToString::to_string),
        node: Some(
            if *node == local_node {
                "Local"
            } else {
                "Remote"
            }
            .to_owned(),
        ),
        session_status: Some("Authenticated".to_owned()),
        presence_status: Some(status(presence).to_owned()),
        presence_message: presence.status.as_deref().map(str::to_owned),
        priority: presence.priority.into(),
        host_name: name,
        host_address: address,
        creation_date: Some(Date(opened.millis())),
        last_action_date: Some(Date(active.millis())),
        secure: *secure,
    }
}

/// COMPAT(openfire): a session that is not available is shown as online.
fn status(presence: &Presence) -> &'static str {
    match presence.show {
        _ if !presence.available => "Online",
        Show::Online => "Online",
        Show::Away => "Away",
        Show::Chat => "Available to Chat",
        Show::Dnd => "Do Not Disturb",
        Show::Xa => "Extended Away",
        Show::Unknown => "Unknown/Not Recognized",
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_base::clock::Timestamp;
    use hearth_state::sessions::Deliveries;

    use super::*;
    use crate::entities::{Format, encode};

    #[test]
    fn a_session_is_serialized_in_openfires_format() {
        let local_node = Uuid::from_u128(1);
        let mut session = Stored {
            login_token: None,
            issuing_keys: Default::default(),
            jid: Jid::parse("ann@corp.example/phone-7").unwrap(),
            serial: 5,
            node: local_node,
            incarnation: 1,
            stream: 1,
            detached: None,
            address: Some([192, 0, 2, 44].into()),
            secure: true,
            anonymous: false,
            opened: Timestamp(1_700_000_000_123),
            active: Timestamp(1_700_000_000_000),
            presence: Presence {
                available: true,
                show: Show::Dnd,
                status: Some("in a meeting".into()),
                priority: -5,
                children: None,
            },
            carbons: false,
            privacy_list: None,
            last_message: 0,
            deliveries: Deliveries::default(),
        };
        let json = |session: &Stored| {
            String::from_utf8(encode(&entity(session, local_node), Format::Json)).unwrap()
        };
        let expected = concat!(
            r#"{"sessionId":"ann@corp.example/phone-7","username":"ann","resource":"phone-7","node":"Local","sessionStatus":"Authenticated","#,
            r#""presenceStatus":"Do Not Disturb","presenceMessage":"in a meeting","priority":-5,"hostAddress":"192.0.2.44","hostName":"192.0.2.44","#,
            r#""creationDate":1700000000123,"lastActionDate":1700000000000,"secure":true}"#
        );
        assert_eq!(json(&session), expected);
        session.presence = Presence::default();
        session.anonymous = true;
        session.node = Uuid::nil();
        session.address = None;
        let bare = json(&session);
        for part in [
            r#""username":"Anonymous""#,
            r#""node":"Remote""#,
            r#""presenceStatus":"Online","priority":0,"creationDate""#,
        ] {
            assert!(bare.contains(part), "{bare}");
        }
    }
}
