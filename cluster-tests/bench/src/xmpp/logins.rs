//! Compares SASL2 logins with a FAST token (XEP-0388, XEP-0484) with SCRAM logins.

use std::io;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster_tests::xmpp::{Client, PASSWORD, Server, header, user};
use hearth_base::secrets::ScramHash;
use measurement::table::{Table, Target};
use measurement::usage::Usage;

use crate::support::scratch_dir;
use crate::support::xmpp::{MeasuredServer, create_users, runtime, unlimited};

/// The number of sequential logins.
const DEVICES: usize = 500;

pub(crate) fn measure(table: &mut Table) {
    let scratch = scratch_dir();
    let node = unlimited(&scratch.path().join("hearth"));
    create_users(&node.client().json(), DEVICES);
    let measured = &MeasuredServer::node(&node);
    let (scram, token) = runtime().block_on(async {
        let mut tokens = Vec::new();
        for number in 0..DEVICES {
            let by_password = log_in(&measured.server, number, None).await;
            tokens.push(by_password.expect("a login").1);
        }
        (cost(measured, &[]).await, cost(measured, &tokens).await)
    });
    let mut row = |what: &str, unit: &str, [scram, token]: [f64; 2]| {
        let what = format!("a login with a token: {what}");
        table.pair(&what, unit, token, Some(("SCRAM", scram)), Target::None);
    };
    row("CPU", "ms", [scram.0, token.0]);
    row("round trips after TLS", "", [scram.1, token.1]);
}

/// Returns the CPU milliseconds and the round trips per login. Without tokens, clients use SCRAM.
async fn cost(measured: &MeasuredServer, tokens: &[String]) -> (f64, f64) {
    let used = Usage::of(measured.pid);
    let mut clients = Vec::new();
    for number in 0..DEVICES {
        let client = match tokens.get(number) {
            Some(token) => {
                let by_token = log_in(&measured.server, number, Some(token)).await;
                by_token.map(|(client, _)| client)
            }
            None => Client::log_in(&measured.server, number).await,
        };
        clients.push(client.expect("a login"));
    }
    let used = Usage::of(measured.pid) - used;
    // The last round trip is for the client's own presence.
    let round_trips = clients.first().map_or(0, |client| client.round_trips - 1);
    (
        used.cpu as f64 / 1000.0 / DEVICES as f64,
        round_trips.into(),
    )
}

/// Logs in with the token, or with the password to get one.
async fn log_in(
    server: &Server,
    number: usize,
    token: Option<&str>,
) -> io::Result<(Client, String)> {
    let (mut client, user) = (Client::open(server, number).await?, user(number));
    let wanted = "<request-token xmlns='urn:xmpp:fast:0' mechanism='HT-SHA-256-NONE'/>";
    let (mechanism, message, more) = match token {
        Some(token) => ("HT-SHA-256-NONE", proof(&user, token), ""),
        None => {
            let message = format!("\0{user}\0{PASSWORD}").into_bytes();
            ("PLAIN", message, wanted)
        }
    };
    let request = format!(
        "{}<authenticate xmlns='urn:xmpp:sasl:2' mechanism='{mechanism}'>\
         <initial-response>{}</initial-response>\
         <user-agent id='00000000-0000-4000-8000-{number:012}'/>\
         <bind xmlns='urn:xmpp:bind:0'/>{more}</authenticate>",
        header(),
        STANDARD.encode(message)
    );
    let response = client.request(&request, "</success>").await?;
    client.incoming.until("</stream:features>").await?;
    client.request("<presence/>", "/>").await?;
    let token = response.split_once(" token='");
    let token = token.and_then(|(_, rest)| rest.split('\'').next());
    Ok((client, token.unwrap_or_default().to_owned()))
}

fn proof(user: &str, token: &str) -> Vec<u8> {
    let signature = ScramHash::Sha256.hmac(token.as_bytes(), b"Initiator");
    [user.as_bytes(), b"\0", &signature].concat()
}
