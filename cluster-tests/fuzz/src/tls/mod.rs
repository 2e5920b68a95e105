//! Fuzzes the TLS stream of XMPP clients.
//!
//! Random bytes never pass a handshake, so the input is a script for a session with a rustls
//! client. Three bytes configure the client. Each step is then a capital letter and one byte for
//! its size; other bytes are skipped.
//!
//! ```text
//! client    W write     K update keys   C send close_notify
//! server    S write     R read, or continue the handshake   F flush   D shut down
//! network   A let bytes arrive   G grant room to write      X exchange all that is waiting
//! damage    B flip a bit   I inject the next bytes   M repeat them   E end the input
//! ```

mod peers;
mod session;
mod socket;

use std::cell::RefCell;

use session::Session;
use socket::Socket;

const MAX_STEPS: usize = 64;
/// More than the server may buffer.
const MAX_REPEATED_BYTES: usize = 256 << 10;

pub(crate) fn any(bytes: &[u8]) {
    run(bytes);
}

/// Returns how many bytes of plaintext the server and the client have read.
fn run(bytes: &[u8]) -> Option<[usize; 2]> {
    let (options, script) = bytes.split_first_chunk()?;
    let wire = RefCell::default();
    let mut session = Session::new(peers::client(*options), peers::server(), Socket(&wire));
    let mut script = script.iter().copied();
    let mut injected = Vec::new();
    for _ in 0..MAX_STEPS {
        let (Some(step), Some(byte)) = (script.find(u8::is_ascii_uppercase), script.next()) else {
            break;
        };
        // From single bytes up to 81 KiB, which is more than one write accepts.
        let size = usize::from(byte) + usize::from(byte).pow(3) / 200;
        session.run_client();
        match step {
            b'W' => session.client_write(size),
            b'K' => session.client_update_keys(),
            b'C' => session.client_close(),
            b'S' => session.server_write(size),
            b'R' => session.server_read(size.max(1)),
            b'F' => session.server_flush(),
            b'D' => session.server_close(),
            b'A' => session.deliver(size),
            b'G' => wire.borrow_mut().window += size,
            b'X' => session.exchange(),
            b'B' => session.flip_bit(size, byte % 8),
            b'I' => {
                injected = script.by_ref().take(byte.into()).collect();
                session.inject(&injected);
            }
            b'M' => {
                let times = size.min(MAX_REPEATED_BYTES / injected.len().max(1));
                session.inject(&injected.repeat(times));
            }
            b'E' => session.cut(),
            _ => {}
        }
        session.check_buffers();
    }
    Some(session.finish())
}

#[test]
fn the_seeds_transfer_the_data_of_their_scripts() {
    let expected = [
        ("endless-hello", [0, 0]),
        ("forged-close", [600, 600]),
        ("full-socket", [83_761, 65_536]),
        ("key-updates", [11_327, 11_327]),
        ("retry-in-fragments", [600, 600]),
        ("tls12-flipped-bit", [5, 600]),
        ("tls12-half-closed", [600, 10_727]),
        ("truncated", [5, 600]),
    ];
    let seeds = crate::seed_files("tls");
    let found = seeds
        .iter()
        .map(|(name, script)| (name.as_str(), run(script).unwrap()));
    assert_eq!(found.collect::<Vec<_>>(), expected);
}
