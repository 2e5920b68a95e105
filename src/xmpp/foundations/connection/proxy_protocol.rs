//! Reads the PROXY protocol, versions 1 and 2.
//!
//! A proxy that forwards TCP sends the client's address in a header before the first byte of the
//! client. Without it all clients would seem to come from the proxy, and share its limits.

use std::io;
use std::net::IpAddr;

use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::net::TcpStream;

/// The start of a header of version 2. No client begins like this.
const SIGNATURE: &[u8; 12] = b"\r\n\r\n\0\r\nQUIT\n";
/// The maximum length of a version 1 header.
const MAX_V1_LENGTH: usize = 107;
/// The maximum accepted length of the addresses and extensions in version 2.
const MAX_V2_BODY_LENGTH: u16 = 1024;

/// The command of a connection that the proxy makes itself, such as a health check.
const V2_LOCAL: u8 = 0x20;
/// The command of a connection that the proxy relays for a client.
const V2_PROXY: u8 = 0x21;
const TCP_OVER_IPV4: u8 = 0x11;
const TCP_OVER_IPV6: u8 = 0x21;

/// The address in the header. `None` if there is no header, or none with an address.
///
/// # Errors
/// The connection is broken, or the header is not valid.
pub async fn read(socket: &mut TcpStream) -> io::Result<Option<IpAddr>> {
    let mut start = [0; SIGNATURE.len()];
    let length = socket.peek(&mut start).await?;
    read_header(&start[..length], socket).await
}

/// As [`read`], given the first bytes of the stream, which were only peeked at.
///
/// # Errors
/// The stream ends early, or the header is not valid.
pub async fn read_header(
    start: &[u8],
    stream: &mut (impl AsyncRead + Unpin),
) -> io::Result<Option<IpAddr>> {
    let address = match start {
        [b'P', ..] => read_line(stream).await?,
        [_, ..] if SIGNATURE.starts_with(start) => read_binary(stream).await?,
        _ => None,
    };
    Ok(address.map(|address| address.to_canonical()))
}

fn invalid() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "invalid PROXY header")
}

/// `PROXY TCP4 192.0.2.1 192.0.2.9 4711 5222\r\n`
async fn read_line(socket: &mut (impl AsyncRead + Unpin)) -> io::Result<Option<IpAddr>> {
    let mut line = Vec::new();
    while !line.ends_with(b"\r\n") {
        if line.len() == MAX_V1_LENGTH {
            return Err(invalid());
        }
        line.push(socket.read_u8().await?);
    }

    let line = std::str::from_utf8(&line).map_err(|_| invalid())?;
    let mut words = line.split_ascii_whitespace();
    match (words.next(), words.next(), words.next()) {
        (Some("PROXY"), Some("UNKNOWN"), _) => Ok(None),
        (Some("PROXY"), Some("TCP4" | "TCP6"), Some(source)) => {
            source.parse().map(Some).map_err(|_| invalid())
        }
        _ => Err(invalid()),
    }
}

async fn read_binary(socket: &mut (impl AsyncRead + Unpin)) -> io::Result<Option<IpAddr>> {
    let mut signature = [0; SIGNATURE.len()];
    socket.read_exact(&mut signature).await?;
    let command = socket.read_u8().await?;
    let family = socket.read_u8().await?;
    let length = socket.read_u16().await?;
    if signature != *SIGNATURE
        || !matches!(command, V2_LOCAL | V2_PROXY)
        || length > MAX_V2_BODY_LENGTH
    {
        return Err(invalid());
    }

    let mut body = vec![0; length.into()];
    socket.read_exact(&mut body).await?;

    if command == V2_LOCAL {
        return Ok(None);
    }
    Ok(match family {
        TCP_OVER_IPV4 => Some(first::<4>(&body)?.into()),
        TCP_OVER_IPV6 => Some(first::<16>(&body)?.into()),
        _ => None,
    })
}

fn first<const N: usize>(body: &[u8]) -> io::Result<[u8; N]> {
    body.first_chunk().copied().ok_or_else(invalid)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use tokio::io::AsyncWriteExt;
    use tokio::net::TcpListener;

    use super::*;

    /// The address in the header, and the bytes that follow it.
    async fn parse_header(bytes: &[u8]) -> io::Result<(Option<IpAddr>, Vec<u8>)> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let mut client = TcpStream::connect(listener.local_addr()?).await?;
        client.write_all(bytes).await?;
        client.shutdown().await?;
        let mut socket = listener.accept().await?.0;
        let address = read(&mut socket).await?;
        let mut rest = Vec::new();
        socket.read_to_end(&mut rest).await?;
        Ok((address, rest))
    }

    fn binary(command: u8, family: u8, body: &[u8]) -> Vec<u8> {
        let length = u16::try_from(body.len()).unwrap().to_be_bytes();
        [&SIGNATURE[..], &[command, family], &length, body, b"<"].concat()
    }

    #[tokio::test]
    async fn both_versions_name_the_client_and_end_before_its_bytes() {
        let client = Some("192.0.2.1".parse().unwrap());
        let line = b"PROXY TCP4 192.0.2.1 192.0.2.9 4711 5222\r\n<";
        assert_eq!(parse_header(line).await.unwrap(), (client, b"<".to_vec()));
        let body = [192, 0, 2, 1, 192, 0, 2, 9, 0, 1, 0, 2, 9, 9, 9];
        let header = binary(0x21, 0x11, &body);
        assert_eq!(
            parse_header(&header).await.unwrap(),
            (client, b"<".to_vec())
        );
        let mut body = [0; 36];
        body[15] = 1;
        let header = binary(0x21, 0x21, &body);
        let client = Some("::1".parse().unwrap());
        assert_eq!(
            parse_header(&header).await.unwrap(),
            (client, b"<".to_vec())
        );
    }

    #[tokio::test]
    async fn a_client_without_a_header_loses_no_byte() {
        for bytes in [
            &b"<?xml version='1.0'?>"[..],
            b"\x16\x03\x01",
            b"\r\n <",
            b"",
        ] {
            assert_eq!(parse_header(bytes).await.unwrap(), (None, bytes.to_vec()));
        }
        let health_check = binary(0x20, 0, &[]);
        assert_eq!(
            parse_header(&health_check).await.unwrap(),
            (None, b"<".to_vec())
        );
    }

    #[tokio::test]
    async fn an_invalid_header_is_refused() {
        let long = [&b"PROXY "[..], &[b'x'; 200]].concat();
        let huge = [&SIGNATURE[..], &[0x21, 0x11, 0xff, 0xff]].concat();
        let short = binary(0x21, 0x11, &[1, 2]);
        let unknown = binary(0x22, 0x11, &[0; 12]);
        for bytes in [&b"POST / HTTP/1.1\r\n"[..], &long, &huge, &short, &unknown] {
            parse_header(bytes).await.unwrap_err();
        }
    }
}
