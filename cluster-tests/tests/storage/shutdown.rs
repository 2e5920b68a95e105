//! A node that stops finishes its requests first.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use cluster_tests::node::SECRET;
use cluster_tests::{Node, wait_for};

#[test]
fn running_requests_are_finished_and_new_connections_refused() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start_on(dir.path());
    let body = r#"{"username":"late","password":"p"}"#;
    let (begun, rest) = body.split_at(10);
    let mut in_flight = TcpStream::connect(&node.address).unwrap();
    let head = "POST /plugins/restapi/v1/users HTTP/1.1\r\nHost: h\r\nContent-Type: application/json\r\nConnection: close\r\nExpect: 100-continue\r\n";
    write!(
        in_flight,
        "{head}Authorization: {SECRET}\r\nContent-Length: {}\r\n\r\n",
        body.len()
    )
    .unwrap();
    // The node reads the body.
    let mut interim_response = [0; 25];
    in_flight.read_exact(&mut interim_response).unwrap();
    assert_eq!(&interim_response, b"HTTP/1.1 100 Continue\r\n\r\n");
    in_flight.write_all(begun.as_bytes()).unwrap();
    node.signal("TERM");
    wait_for(
        "new connections to be refused",
        Duration::from_secs(60),
        || match TcpStream::connect(&node.address) {
            Ok(_) => Err("it still takes them".to_owned()),
            Err(_) => Ok(()),
        },
    );
    in_flight.write_all(rest.as_bytes()).unwrap();
    let response = std::io::read_to_string(in_flight).unwrap();
    assert!(response.starts_with("HTTP/1.1 201"), "{response}");
    assert!(node.stop().success());
    assert_eq!(
        Node::start_on(dir.path())
            .client()
            .get("/users/late")
            .status,
        200
    );
}

mod timing {
    use super::*;

    #[test]
    fn an_idle_connection_does_not_delay_the_stop() {
        let node = Node::start();
        let mut idle = TcpStream::connect(&node.address).unwrap();
        let request = format!(
            "GET /plugins/restapi/v1/users/admin HTTP/1.1\r\nHost: h\r\nAuthorization: {}\r\n\r\n",
            cluster_tests::node::SECRET
        );
        idle.write_all(request.as_bytes()).unwrap();
        let mut start = [0; 12];
        idle.read_exact(&mut start).unwrap();
        assert_eq!(&start, b"HTTP/1.1 200");
        let silent = TcpStream::connect(&node.address).unwrap();
        let since = Instant::now();
        assert!(node.stop().success());
        assert!(
            since.elapsed() < Duration::from_secs(8),
            "it took {:?}",
            since.elapsed()
        );
        drop(silent);
    }
}
