use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Instant;

use tokio::net::TcpSocket;

use super::*;

/// Nodes 0 and 1, which echo what they receive.
struct Echoes {
    network: Network,
    proxies: [SocketAddr; 2],
}

const READ_TIMEOUT: Duration = Duration::from_secs(20);
const SILENCE_PERIOD: Duration = Duration::from_millis(200);

impl Echoes {
    fn new() -> Self {
        let mut network = Network::new(SeededRng::seeded(7));
        let proxies = [0, 1].map(|node| {
            let listener = Listener::bind((ip(node), 0)).unwrap();
            let address = listener.local_addr().unwrap();
            std::thread::spawn(move || {
                while let Ok((stream, _)) = listener.accept() {
                    std::thread::spawn(move || echo(stream));
                }
            });
            network.add(address)
        });
        Self { network, proxies }
    }

    /// Node 0 connects to node 1.
    fn dial(&self) -> TcpStream {
        self.dial_from(ip(0))
    }

    fn dial_from(&self, from: IpAddr) -> TcpStream {
        let dialled = self.network.runtime.block_on(async {
            let socket = TcpSocket::new_v4()?;
            socket.bind((from, 0).into())?;
            socket.connect(self.proxies[1]).await?.into_std()
        });
        let stream = dialled.unwrap();
        stream.set_nonblocking(false).unwrap();
        stream.set_read_timeout(Some(READ_TIMEOUT)).unwrap();
        stream
    }
}

fn echo(mut stream: TcpStream) {
    let mut chunk = [0; 1024];
    while let Ok(length @ 1..) = stream.read(&mut chunk) {
        if stream.write_all(&chunk[..length]).is_err() {
            return;
        }
    }
}

fn send(stream: &mut TcpStream, text: &str) {
    stream.write_all(text.as_bytes()).unwrap();
}

#[track_caller]
fn assert_receives(stream: &mut TcpStream, text: &str) {
    let mut received = vec![0; text.len()];
    stream.read_exact(&mut received).unwrap();
    assert_eq!(String::from_utf8(received).unwrap(), text);
}

#[track_caller]
fn assert_receives_nothing(stream: &mut TcpStream) {
    stream.set_read_timeout(Some(SILENCE_PERIOD)).unwrap();
    let received = stream.read(&mut [0; 64]);
    assert!(
        received.as_ref().is_err_and(|error| matches!(
            error.kind(),
            io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut
        )),
        "{received:?}"
    );
    stream.set_read_timeout(Some(READ_TIMEOUT)).unwrap();
}

#[track_caller]
fn assert_closed(stream: &mut TcpStream) {
    let received = stream.read(&mut [0; 64]);
    assert!(
        received.as_ref().is_ok_and(|length| *length == 0)
            || received
                .as_ref()
                .is_err_and(|e| e.kind() == io::ErrorKind::ConnectionReset),
        "{received:?}"
    );
}

#[test]
fn bytes_pass_both_ways() {
    let echoes = Echoes::new();
    let mut stream = echoes.dial();
    send(&mut stream, "one");
    assert_receives(&mut stream, "one");
    let long = "x".repeat(3 * CHUNK_BYTES);
    let mut writer = stream.try_clone().unwrap();
    let whole = long.clone();
    let writing = std::thread::spawn(move || send(&mut writer, &whole));
    assert_receives(&mut stream, &long);
    writing.join().unwrap();
}

#[test]
fn a_silent_cut_delays_old_and_new_connections_until_it_heals() {
    let echoes = Echoes::new();
    let mut old = echoes.dial();
    send(&mut old, "before");
    assert_receives(&mut old, "before");
    echoes.network.isolate(1, LinkState::Silent);
    send(&mut old, "during");
    let mut new = echoes.dial();
    send(&mut new, "new");
    assert_receives_nothing(&mut old);
    assert_receives_nothing(&mut new);
    echoes.network.heal();
    assert_receives(&mut old, "during");
    assert_receives(&mut new, "new");
}

#[test]
fn a_refusing_cut_delays_old_connections_and_closes_new_ones() {
    let echoes = Echoes::new();
    let mut old = echoes.dial();
    send(&mut old, "before");
    assert_receives(&mut old, "before");
    echoes.network.set_both(0, 1, LinkState::Refused);
    send(&mut old, "during");
    assert_closed(&mut echoes.dial());
    assert_receives_nothing(&mut old);
    echoes.network.heal();
    assert_receives(&mut old, "during");
}

#[test]
fn one_direction_can_be_cut_alone() {
    let echoes = Echoes::new();
    let mut stream = echoes.dial();
    send(&mut stream, "before");
    assert_receives(&mut stream, "before");
    echoes.network.set(1, 0, LinkState::Silent);
    send(&mut stream, "answer is held");
    assert_receives_nothing(&mut stream);
    // The request has passed before the cut, so nothing of it is held.
    echoes.network.set(0, 1, LinkState::Silent);
    echoes.network.set(1, 0, LinkState::Open);
    assert_receives(&mut stream, "answer is held");
    send(&mut stream, "question is held");
    assert_receives_nothing(&mut stream);
    echoes.network.set(0, 1, LinkState::Open);
    assert_receives(&mut stream, "question is held");
}

#[test]
fn the_end_of_a_connection_is_delayed_like_bytes() {
    let echoes = Echoes::new();
    let mut stream = echoes.dial();
    send(&mut stream, "before");
    assert_receives(&mut stream, "before");
    echoes.network.set(0, 1, LinkState::Silent);
    stream.shutdown(std::net::Shutdown::Write).unwrap();
    assert_receives_nothing(&mut stream);
    echoes.network.heal();
    assert_closed(&mut stream);
}

#[test]
fn a_cut_does_not_affect_other_nodes() {
    let echoes = Echoes::new();
    echoes.network.set_both(0, 1, LinkState::Silent);
    let mut other = echoes.dial_from(ip(2));
    send(&mut other, "two");
    assert_receives(&mut other, "two");
}

#[test]
fn a_slow_direction_delays_bytes() {
    let echoes = Echoes::new();
    let mut stream = echoes.dial();
    send(&mut stream, "fast");
    assert_receives(&mut stream, "fast");
    echoes
        .network
        .set_both(0, 1, LinkState::Slow(Duration::from_millis(150)));
    let since = Instant::now();
    send(&mut stream, "slow");
    assert_receives(&mut stream, "slow");
    assert!(
        since.elapsed() >= Duration::from_millis(300),
        "{:?}",
        since.elapsed()
    );
}

#[test]
fn a_lossy_direction_stalls_and_breaks_connections() {
    let echoes = Echoes::new();
    echoes.network.set_both(0, 1, LinkState::Lossy);
    let (mut broken, mut stalls) = (0, 0);
    while broken == 0 || stalls < 3 {
        let mut stream = echoes.dial();
        for _ in 0..40 {
            let since = Instant::now();
            let sent = stream.write_all(b"x");
            if sent.and_then(|()| stream.read_exact(&mut [0])).is_err() {
                broken += 1;
                break;
            }
            stalls += usize::from(since.elapsed() > Duration::from_millis(50));
        }
    }
    let mut healed = echoes.dial();
    echoes.network.heal();
    send(&mut healed, "healed");
    assert_receives(&mut healed, "healed");
}

#[test]
fn connections_from_unknown_addresses_are_closed() {
    let echoes = Echoes::new();
    assert_closed(&mut echoes.dial_from(Ipv4Addr::LOCALHOST.into()));
    assert_eq!(echoes.network.unknown_connections(), 1);
}
