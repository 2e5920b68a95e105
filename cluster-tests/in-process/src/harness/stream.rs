//! An XMPP connection that sends exactly the given text, and reads one element at a time.

use std::cell::RefCell;
use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::ops::Range;

use cluster_tests::xmpp::trusting;
use quick_xml::Reader;
use quick_xml::events::Event;
use rustls::{ClientConnection, StreamOwned};

use super::{DOMAIN, Element, Pattern, TIMEOUT, TestNode, iq, message};

pub(crate) trait Socket: Read + Write + Send {}

impl<T: Read + Write + Send> Socket for T {}

impl TestNode {
    /// Connects to the listener with this configuration key.
    pub(crate) fn connect(&self, key: &str) -> Box<dyn Socket> {
        let socket = TcpStream::connect(self.address(key)).unwrap();
        socket.set_nodelay(true).unwrap();
        socket.set_read_timeout(Some(TIMEOUT)).unwrap();
        socket.set_write_timeout(Some(TIMEOUT)).unwrap();
        Box::new(socket)
    }

    pub(crate) fn connect_tls(&self, key: &str) -> Box<dyn Socket> {
        let tls = ClientConnection::new(trusting(&self.certificate()), DOMAIN.try_into().unwrap());
        Box::new(StreamOwned::new(tls.unwrap(), self.connect(key)))
    }
}

/// Like a `TcpStream`, it is used through shared references. Dropping it breaks the connection.
pub(crate) struct Stream {
    socket: RefCell<Box<dyn Socket>>,
    unread: RefCell<Vec<u8>>,
}

impl Stream {
    pub(crate) fn new(socket: Box<dyn Socket>) -> Self {
        Self {
            socket: RefCell::new(socket),
            unread: RefCell::default(),
        }
    }

    #[track_caller]
    pub(crate) fn send(&self, text: &str) -> &Self {
        self.try_send(text).unwrap();
        self
    }

    pub(crate) fn try_send(&self, text: &str) -> std::io::Result<()> {
        let mut socket = self.socket.borrow_mut();
        socket.write_all(text.as_bytes())?;
        socket.flush()
    }

    /// The first element that matches. Those before it are dropped.
    #[track_caller]
    pub(crate) fn expect(&self, pattern: Pattern) -> Element {
        self.collect(pattern).pop().unwrap()
    }

    /// The next element, or `None` if the server has closed the connection.
    pub(crate) fn receive(&self) -> Option<Element> {
        self.next().ok()
    }

    /// Waits for a message of type `error`, and returns its condition.
    #[track_caller]
    pub(crate) fn rejection(&self) -> String {
        let bounce = self.expect(message().of_type("error"));
        bounce.error().unwrap().to_owned()
    }

    /// All elements up to and including the first that matches. The server's pings are answered
    /// and left out. A stream header counts as an empty element.
    #[track_caller]
    pub(crate) fn collect(&self, pattern: Pattern) -> Vec<Element> {
        let mut received: Vec<Element> = Vec::new();
        while !received.last().is_some_and(|last| last.matches(&pattern)) {
            match self.next() {
                Ok(one) if one.matches(&iq().of_type("get").from(DOMAIN).having("ping")) => {
                    let (id, me) = (one.attr("id"), one.attr("to"));
                    self.send(&format!(
                        "<iq type='result' id='{id}' from='{me}' to='{DOMAIN}'/>"
                    ));
                }
                Ok(one) => received.push(one),
                Err(error) => panic!("waiting for {pattern:?}: {error}; received {received:#?}"),
            }
        }
        received
    }

    /// Ends the stream, and waits until the server has done so too.
    #[track_caller]
    pub(crate) fn close(&self) {
        self.send("</stream:stream>");
        if let Err(error) = self.socket.borrow_mut().read_to_end(&mut Vec::new()) {
            assert_ne!(error.kind(), ErrorKind::WouldBlock, "the stream stays open");
        }
    }

    fn next(&self) -> std::io::Result<Element> {
        let mut unread = self.unread.borrow_mut();
        loop {
            if let Some(span) = first_element(&unread) {
                let mut text = String::from_utf8(unread[span.clone()].to_vec()).unwrap();
                if text.starts_with(HEADER) {
                    text.push_str("</stream:stream>");
                }
                unread.drain(..span.end);
                return Ok(Element::parse(&text));
            }
            let mut chunk = [0; 1 << 16];
            match self.socket.borrow_mut().read(&mut chunk)? {
                0 => return Err(ErrorKind::UnexpectedEof.into()),
                length => unread.extend(&chunk[..length]),
            }
        }
    }
}

const HEADER: &str = "<stream:stream";

/// Locates the first element or stream header, if it is complete.
fn first_element(bytes: &[u8]) -> Option<Range<usize>> {
    let mut reader = Reader::from_str(bytes.utf8_chunks().next()?.valid());
    loop {
        let start = reader.buffer_position() as usize;
        match reader.read_event().ok()? {
            Event::Start(_) if bytes[start..].starts_with(HEADER.as_bytes()) => {}
            Event::Start(tag) => _ = reader.read_to_end(tag.name()).ok()?,
            Event::Empty(_) => {}
            Event::Eof => return None,
            _ => continue,
        }
        return Some(start..reader.buffer_position() as usize);
    }
}
