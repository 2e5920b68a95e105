//! Client sessions.

use hearth_base::jid::Jid;
use hearth_state::sessions::{Presence, Session as Stored, Show};
use uuid::Uuid;

use crate::bodies::devices::SignOutCounts;
use crate::entities::{Date, Session, Sessions, SessionsCount};
use crate::handlers::messaging::rooms::lookup::JidOrName;
use crate::handlers::prelude::*;

/// List client sessions.
///
/// Lists the sessions on all nodes.
#[endpoint(GET "/plugins/restapi/v1/sessions", SESSIONS, key("sessionId"))]
async fn list(call: &Call) -> Result<Listing<Sessions>> {
    all(call, local_or_remote(call.service.own_node())).await
}

/// List the available sessions of a user.
///
/// Lists only sessions with available presence. The list is empty for an unknown user.
#[endpoint(GET "/plugins/restapi/v1/sessions/{username}", SESSIONS, key("sessionId"))]
async fn of_user(call: &Call, Path(name): Path<Username>) -> Result<Listing<Sessions>> {
    available(call, name, local_or_remote(call.service.own_node())).await
}

/// List client sessions with the names of their nodes.
///
/// Like Openfire's `GET /sessions`, but `node` is the name of the session's node, whichever node responds.
#[endpoint(GET "/hearth/v1/sessions", SESSIONS, key("sessionId"))]
async fn list_named(call: &Call) -> Result<Listing<Sessions>> {
    all(call, node_name(call)).await
}

/// List the available sessions of a user with the names of their nodes.
///
/// The list is empty for an unknown user.
#[endpoint(GET "/hearth/v1/users/{username}/sessions", SESSIONS, key("sessionId"))]
async fn of_user_named(call: &Call, Path(name): Path<Username>) -> Result<Listing<Sessions>> {
    available(call, name, node_name(call)).await
}

/// Close all sessions of a user.
///
/// Closes all of the user's sessions, including disconnected ones, so that none can be resumed. Succeeds even if there
/// are none.
#[endpoint(DELETE "/plugins/restapi/v1/sessions/{username}", SESSIONS)]
async fn kick(call: &Call, Path(name): Path<Username>) -> Result<Done> {
    if let Some(name) = name.user.local().cloned() {
        call.service.sessions.kick_user(&call.caller, name).await?;
    }
    Ok(Done)
}

/// Sign a user out everywhere.
///
/// Closes the user's sessions, and revokes their devices, login tokens, app passwords and console logins, on all nodes.
/// Returns how many of each have ended. Clients that know the password can log in again.
///
/// # Errors
/// - `UserNotFound`
#[endpoint(POST "/hearth/v1/users/{username}/sign-out", SESSIONS)]
async fn sign_out(call: &Call, Path(user): Path<LocalUser>) -> Result<Json<SignOutCounts>> {
    let ended = call.service.sessions.sign_out(&call.caller, &user.name);
    let ended = ended.await.reword(user.missing())?;

    Ok(Json(SignOutCounts {
        sessions: ended.sessions,
        devices: ended.devices,
        login_tokens: ended.login_tokens,
        console_logins: ended.console_logins,
    }))
}

/// Close one session by its full JID.
///
/// Encode the slash in the JID as `%2F`. Succeeds even if the session does not exist.
///
/// # Errors
/// - `IllegalArgument`, `This is not a full JID`
#[endpoint(DELETE "/hearth/v1/sessions/{jid}", SESSIONS)]
async fn close(call: &Call, Path(JidOrName(jid)): Path<JidOrName>) -> Result<Done> {
    let jid = Jid::parse(&jid).map_err(|_| IllegalArgument.with("This is not a full JID", &jid))?;
    let sessions = &call.service.sessions;
    sessions.kick_session(&call.caller, jid).await?;
    Ok(Done)
}

/// Count client sessions.
#[endpoint(GET "/plugins/restapi/v1/system/statistics/sessions", STATISTICS)]
async fn count(call: &Call) -> Result<Encoded<SessionsCount>> {
    let state = call.state().await?;
    let number = |count: usize| i32::try_from(count).unwrap_or(i32::MAX);
    let local_sessions = number(state.sessions.len_on(call.service.own_node()));
    Ok(call.encode(&SessionsCount {
        cluster_sessions: number(state.sessions.len()),
        local_sessions,
    }))
}

async fn all(call: &Call, node: impl Fn(Uuid) -> String + 'static) -> Result<Listing<Sessions>> {
    let state = call.state().await?;
    Ok(listing::records(call.accept, move |after, chunk| {
        let sessions = state.sessions.after(after).map(|one| (&one.jid, one));
        chunk.fill(sessions, |_, session| Some(entity(session, &node)))
    }))
}

/// COMPAT(openfire): a user's list has only available sessions; clients count them as devices that are online.
async fn available(
    call: &Call,
    name: Username,
    node: impl Fn(Uuid) -> String,
) -> Result<Listing<Sessions>> {
    let state = call.state().await?;
    let sessions = name.user.local().map(|name| state.sessions.of(name));
    let sessions = sessions
        .into_iter()
        .flatten()
        .filter(|session| session.presence.available)
        .map(|session| entity(session, &node));
    Ok(listing::buffered(call.accept, sessions.collect()))
}

fn local_or_remote(own: Uuid) -> impl Fn(Uuid) -> String {
    move |node| if node == own { "Local" } else { "Remote" }.to_owned()
}

/// A resumable session can outlive its node's membership, and then has the node's UUID.
fn node_name(call: &Call) -> impl Fn(Uuid) -> String + use<> {
    let names = call.service.cluster.node_names();
    move |node| {
        names
            .get(&node)
            .cloned()
            .unwrap_or_else(|| node.to_string())
    }
}

fn entity(session: &Stored, node: impl Fn(Uuid) -> String) -> Session {
    let Stored { jid, presence, .. } = session;
    // COMPAT(openfire): Openfire does a reverse DNS lookup for every address. That can take
    // seconds, so only loopback gets a host name here.
    let host_name = session.address.map(|address| match address.is_loopback() {
        true => "localhost".to_owned(),
        false => address.to_string(),
    });
    let username = match session.anonymous {
        true => "Anonymous",
        false => session.username(),
    };
    Session {
        session_id: Some(jid.to_string()),
        username: Some(username.to_owned()),
        resource: jid.resource.as_ref().map(ToString::to_string),
        node: Some(node(session.node)),
        session_status: Some("Authenticated".to_owned()),
        presence_status: Some(status(presence).to_owned()),
        presence_message: presence.status.as_deref().map(str::to_owned),
        priority: presence.priority.into(),
        host_name,
        host_address: session.address.map(|address| address.to_string()),
        creation_date: Some(Date(session.opened.millis())),
        last_action_date: Some(Date(session.active.millis())),
        secure: session.secure,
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
            String::from_utf8(encode(
                &entity(session, local_or_remote(local_node)),
                Format::Json,
            ))
            .unwrap()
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
