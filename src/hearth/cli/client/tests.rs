#![allow(clippy::unwrap_used)]

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::os::unix::net::UnixListener;
use std::thread::{self, JoinHandle};

use super::*;
use crate::cli::failure::Refusal;

const HI: &str = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\nConnection: close\r\n\r\nhi";
const BUSY: &str = "HTTP/1.1 503 No\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";

/// Reads the head of a request and sends `response`.
fn serve(stream: impl std::io::Read + Write, response: &str) -> Vec<String> {
    let mut stream = BufReader::new(stream);
    let mut head = Vec::new();
    loop {
        let mut line = String::new();
        stream.read_line(&mut line).unwrap();
        match line.trim_end() {
            "" => break,
            line => head.push(line.to_lowercase()),
        }
    }
    stream.get_mut().write_all(response.as_bytes()).unwrap();
    head
}

/// Serves any probes and one request. Returns the server's URL, and a handle that yields the request head.
fn server(response: &'static str) -> (String, JoinHandle<Vec<String>>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    let serving = thread::spawn(move || {
        loop {
            let head = serve(listener.accept().unwrap().0, response);
            if !head[0].contains(node::PROBE_PATH) {
                return head;
            }
        }
    });
    (url, serving)
}

fn client(urls: &[&str]) -> Client {
    let addresses = urls.iter().map(|url| Address::parse(url).unwrap());
    let timeout = Duration::from_secs(5);
    Client::new(
        addresses.collect(),
        timeout,
        None,
        Some(Secret::new("s3cret")),
    )
    .unwrap()
}

fn nowhere() -> String {
    let free = TcpListener::bind("127.0.0.1:0").unwrap();
    format!("http://{}", free.local_addr().unwrap())
}

fn value<'h>(head: &'h [String], name: &str) -> Option<&'h str> {
    head.iter()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
}

#[test]
fn a_refused_connection_says_what_to_do() {
    let error = client(&[&nowhere()]).get("/users").err().unwrap();
    assert!(error.to_string().contains("start the node"), "{error}");
}

#[test]
fn method_path_body_and_secret_are_sent() {
    for method in [Method::GET, Method::POST, Method::PUT, Method::DELETE] {
        let (url, serving) = server(HI);
        let mut request = ApiRequest::new(method.clone(), "/a?b=c");
        if method != Method::GET {
            request = request.json(&serde_json::json!({}));
        }
        assert_eq!(
            client(&[&url]).execute(&request).unwrap().text().unwrap(),
            "hi"
        );
        let head = serving.join().unwrap();
        let first = format!("{method} /a?b=c HTTP/1.1").to_lowercase();
        assert_eq!(head[0], first);
        assert_eq!(value(&head, "authorization"), Some("s3cret"));
        let is_write = method != Method::GET;
        assert_eq!(value(&head, "idempotency-key").is_some(), is_write);
        assert_eq!(value(&head, "content-length").is_some(), is_write);
    }
}

#[test]
fn xml_and_json_are_detected_in_any_encoding() {
    let kind = |bytes: &[u8]| Body::of(bytes.to_vec()).content_type;
    for xml in [
        &b"<user/>"[..],
        b"\xEF\xBB\xBF\r\n<user/>",
        b"\xFF\xFE<\0u\0",
    ] {
        assert_eq!(kind(xml), "application/xml", "{xml:?}");
    }
    for json in [&b"{}"[..], b"\xEF\xBB\xBF{}", b"\xFF\xFE{\0}\0", b""] {
        assert_eq!(kind(json), "application/json", "{json:?}");
    }
}

#[test]
fn failover_reuses_the_idempotency_key() {
    let ((busy, first), (good, second)) = (server(BUSY), server(HI));
    let request = ApiRequest::new(Method::POST, "/x");
    let response = client(&[&nowhere(), &busy, &good]).execute(&request);
    assert_eq!(response.unwrap().text().unwrap(), "hi");
    let keys = [first, second].map(|serving| {
        let head = serving.join().unwrap();
        value(&head, "idempotency-key").unwrap().to_owned()
    });
    assert_eq!(keys[0], keys[1]);
}

#[test]
fn a_frozen_node_gets_one_probe_and_no_write() {
    let frozen = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", frozen.local_addr().unwrap());
    let ((second, served), (third, _)) = (server(HI), server(HI));
    let client = client(&[&url, &second, &third]);
    let write = ApiRequest::new(Method::POST, "/x");
    client.execute(&write).unwrap();
    assert_eq!(served.join().unwrap()[0], "post /x http/1.1");
    client.execute(&write).unwrap();
    let probe = serve(frozen.accept().unwrap().0, "");
    assert!(probe[0].contains(node::PROBE_PATH), "{probe:?}");
    frozen.set_nonblocking(true).unwrap();
    assert!(frozen.accept().is_err());
}

#[test]
fn a_node_that_misses_its_probe_is_still_tried() {
    let busy = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", busy.local_addr().unwrap());
    thread::spawn(move || {
        let _unanswered = busy.accept().unwrap();
        serve(busy.accept().unwrap().0, HI)
    });
    let response = client(&[&url, &server(BUSY).0]).get("/x").unwrap();
    assert_eq!(response.text().unwrap(), "hi");
}

#[test]
fn an_error_response_is_reported_with_the_nodes_message() {
    for (response, status, text) in [
        (
            "HTTP/1.1 503 No\r\nContent-Length: 27\r\nConnection: close\r\n\r\n{\"message\":\"no\\nmajority\"}  ",
            Status::Unavailable,
            "the node returned 503: no majority",
        ),
        (
            "HTTP/1.1 404 No\r\nContent-Length: 41\r\nConnection: close\r\n\r\n{\"message\":\"Could not\",\"resource\":\"mira\"}",
            Status::NotFound,
            "the node returned 404: Could not (mira)",
        ),
        (
            "HTTP/1.1 409 No\r\nContent-Length: 83\r\nConnection: close\r\n\r\n{\"message\":\"Could not\",\"resource\":\"Crew\",\"exception\":\"GroupAlreadyExistsException\"}",
            Status::Conflict,
            "the node returned 409: Could not (Crew): already exists",
        ),
        (
            "HTTP/1.1 302 Away\r\nLocation: /b\r\nContent-Length: 0\r\nConnection: close\r\n\r\n",
            Status::Failed,
            "the node returned 302",
        ),
    ] {
        let (url, _) = server(response);
        let failure = client(&[&url]).get("/").unwrap_err();
        let refusal = failure.downcast_ref::<Refusal>().unwrap();
        assert_eq!((refusal.status, refusal.text.as_str()), (status, text));
    }
}

#[test]
fn unreachable_nodes_are_reported_in_one_line() {
    let nowhere = nowhere();
    let message = client(&[&nowhere]).get("/x").unwrap_err().to_string();
    assert!(
        message.starts_with(&format!("{nowhere}/x: "))
            && message.contains("refused")
            && !message.contains('\n'),
        "{message}"
    );
    for bad in ["x", "ftp://x", "http://", "/x"] {
        let message = Address::parse(bad).unwrap_err().to_string();
        assert!(
            message.contains(bad) && message.contains("http://"),
            "{message}"
        );
    }
}

#[test]
fn requests_work_over_a_unix_socket() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("sock");
    let listener = UnixListener::bind(&path).unwrap();
    let serving = thread::spawn(move || serve(listener.accept().unwrap().0, HI));
    let client = Client::new(
        vec![Address::Socket(path)],
        Duration::from_secs(5),
        None,
        None,
    );
    let response = client.unwrap().get("/x").unwrap();
    assert_eq!(response.text().unwrap(), "hi");
    assert_eq!(serving.join().unwrap()[0], "get /x http/1.1");
}

#[test]
fn a_local_node_without_a_quorum_falls_back_to_a_local_read() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("sock");
    let listener = UnixListener::bind(&path).unwrap();
    let serving = thread::spawn(move || {
        [BUSY, HI].map(|response| serve(listener.accept().unwrap().0, response).remove(0))
    });
    let client = Client::new(
        vec![Address::Socket(path)],
        Duration::from_secs(5),
        None,
        None,
    );
    assert_eq!(client.unwrap().get("/x?a=b").unwrap().text().unwrap(), "hi");
    assert_eq!(
        serving.join().unwrap()[1],
        "get /x?a=b&consistency=local http/1.1"
    );
}

#[test]
fn a_load_balancers_503_says_to_ask_a_node() {
    let (url, _) = server(BUSY);
    let failure = client(&[&url]).get("/").unwrap_err();
    let refusal = failure.downcast_ref::<Refusal>().unwrap();
    assert_eq!(refusal.status, Status::Unavailable);
    assert!(refusal.text.contains("--url"), "{refusal}");
}

#[test]
fn an_unknown_issuer_says_how_to_trust_it() {
    let error = std::io::Error::other("invalid peer certificate: UnknownIssuer");
    assert!(describe_error(&ureq::Error::Io(error)).contains("--ca"));
}
