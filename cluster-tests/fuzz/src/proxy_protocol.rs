//! Fuzzes the PROXY protocol header, versions 1 and 2.

use std::io;
use std::net::IpAddr;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use hearth_xmpp::connection::proxy_protocol::read_header as read_proxy_header;

/// The result must not depend on how many bytes were available at the first peek, or on the
/// client's bytes after the header, which must stay unread.
pub(crate) fn any(bytes: &[u8]) {
    let Ok((address, length)) = read(bytes, 12) else {
        return;
    };
    assert!(length <= 16 + 1024);
    assert_eq!(address, address.map(|address| address.to_canonical()));
    if length == 0 {
        return assert_eq!(address, None);
    }
    let followed = [&bytes[..length], b"<stream:stream>"].concat();
    assert_eq!(read(&followed, 1).ok(), Some((address, length)));
    assert!(read(&bytes[..length - 1], 12).is_err());
}

/// The client's address and the length of the header, if `peeked` bytes were there at first.
fn read(bytes: &[u8], peeked: usize) -> io::Result<(Option<IpAddr>, usize)> {
    let mut rest = bytes;
    let start = &bytes[..peeked.min(bytes.len())];
    let polled =
        pin!(read_proxy_header(start, &mut rest)).poll(&mut Context::from_waker(Waker::noop()));
    let Poll::Ready(address) = polled else {
        unreachable!("a slice never blocks");
    };
    Ok((address?, bytes.len() - rest.len()))
}
