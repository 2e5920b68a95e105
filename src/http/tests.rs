#![allow(clippy::unwrap_used)]

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use futures_util::future::LocalBoxFuture;

use super::*;

/// Upgrades connections and echoes everything.
struct Echo;

impl HttpService for Echo {
    fn serves(&self, path: &str) -> bool {
        path.starts_with("/ws/")
    }

    fn handle(&self, _: HttpRequest, payload: Payload) -> LocalBoxFuture<'_, HttpResponse> {
        let mut response = HttpResponse::SwitchingProtocols();
        let response = response.upgrade("websocket").streaming(payload);
        Box::pin(std::future::ready(response))
    }
}

/// Responds to every path with its name.
struct Named(&'static str);

impl HttpService for Named {
    fn serves(&self, path: &str) -> bool {
        path != "/nothing"
    }

    fn is_probe(&self, path: &str) -> bool {
        path == "/probe"
    }

    fn handle(&self, _: HttpRequest, _: Payload) -> LocalBoxFuture<'_, HttpResponse> {
        Box::pin(std::future::ready(HttpResponse::Ok().body(self.0)))
    }
}

fn start() -> (Server, SocketAddr) {
    start_with(Connections::new(10))
}

fn start_with(connections: Connections) -> (Server, SocketAddr) {
    let services: Vec<Arc<dyn HttpService>> = vec![
        Arc::new(Echo),
        Arc::new(Named("first")),
        Arc::new(Named("second")),
    ];
    let settings = Settings {
        workers: 1,
        connections,
        idle: Duration::from_secs(60),
        request_timeout: Duration::from_secs(1),
    };
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let server = Server::start("test", listener, services, settings).unwrap();
    (server, address)
}

fn connect(address: SocketAddr, head: &str) -> TcpStream {
    let mut stream = TcpStream::connect(address).unwrap();
    stream
        .set_read_timeout(Some(Duration::from_secs(60)))
        .unwrap();
    write!(stream, "{head}\r\nHost: test\r\n\r\n").unwrap();
    stream
}

/// Reads until the data ends with `end`.
fn read_until(stream: &mut TcpStream, end: &str) -> String {
    let mut bytes = Vec::new();
    while !bytes.ends_with(end.as_bytes()) {
        let mut byte = [0];
        stream.read_exact(&mut byte).unwrap();
        bytes.extend(byte);
    }
    String::from_utf8(bytes).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_matching_service_handles_the_request() {
    let (server, address) = start();
    for (path, status, body) in [("/a", "200 OK", "first"), ("/nothing", "404 Not Found", "")] {
        let mut stream = connect(address, &format!("GET {path} HTTP/1.0"));
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();
        assert!(
            response.starts_with(&format!("HTTP/1.0 {status}")),
            "{response}"
        );
        assert!(response.ends_with(&format!("\r\n\r\n{body}")), "{response}");
    }
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_http_is_rejected_with_an_explanation() {
    let (server, address) = start();
    for (head, status, cause) in [
        (
            "GET /a b HTTP/1.1",
            "400 Bad Request",
            "not a valid HTTP request",
        ),
        (
            "\u{16}\u{3}\u{1}",
            "400 Bad Request",
            "not a valid HTTP request",
        ),
        (
            &format!("GET / HTTP/1.1{}", "\r\nX: y".repeat(1000)),
            "431 Request Header Fields Too Large",
            "too many headers",
        ),
    ] {
        let mut stream = connect(address, head);
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();
        assert!(
            response.starts_with(&format!("HTTP/1.1 {status}\r\n")),
            "{response}"
        );
        let (head, body) = response.split_once("\r\n\r\n").unwrap();
        assert!(body.contains(cause), "{response}");
        assert!(
            head.contains(&format!("content-length: {}", body.len())),
            "{response}"
        );
    }
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_can_upgrade_a_connection() {
    let (server, address) = start();
    let head = "GET /ws/ HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: websocket";
    let mut stream = connect(address, head);
    let response = read_until(&mut stream, "\r\n\r\n");
    assert!(response.starts_with("HTTP/1.1 101 "), "{response}");
    for sent in ["ping", "and more"] {
        stream.write_all(sent.as_bytes()).unwrap();
        assert_eq!(read_until(&mut stream, sent), sent);
    }
    drop(stream);
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_port_answers_probes_and_refuses_other_requests() {
    let connections = Connections::with_reserve(1);
    let (server, address) = start_with(connections.clone());
    let mut holder = connect(address, "GET /a HTTP/1.1");
    read_until(&mut holder, "first");
    assert!(connections.is_full());

    // Each response closes its connection, or the reserve would run out.
    for (path, status) in [("/probe", "200"), ("/a", "503")].repeat(70) {
        let mut response = String::new();
        let mut stream = connect(address, &format!("GET {path} HTTP/1.1"));
        stream.read_to_string(&mut response).unwrap();
        assert!(
            response.starts_with(&format!("HTTP/1.1 {status}")),
            "{response}"
        );
    }

    // Silent connections are closed, so that they do not keep a probe in the backlog.
    let silent = [(); 100].map(|()| TcpStream::connect(address).unwrap());
    read_until(&mut connect(address, "GET /probe HTTP/1.1"), "first");
    for mut stream in silent {
        assert_eq!(stream.read(&mut [0]).unwrap(), 0);
    }

    let own_probe = hearth_base::port_probe::Probe::connect(address).await;
    own_probe.unwrap().answered().await.unwrap();
    assert_eq!(connections.open(), 1);

    write!(holder, "GET /a HTTP/1.0\r\n\r\n").unwrap();
    read_until(&mut holder, "first");
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_beyond_the_limit_takes_a_slot_that_becomes_free() {
    let (server, address) = start_with(Connections::with_reserve(1));
    let mut holder = connect(address, "GET /a HTTP/1.1");
    read_until(&mut holder, "first");

    let mut waiting = connect(address, "GET /a HTTP/1.1");
    drop(holder);
    assert!(read_until(&mut waiting, "\r\n").starts_with("HTTP/1.1 200"));

    drop(waiting);
    server.stop().await;
}
