//! Rewrites a node's XEP-0227 export for the importer of another server, as a stream.
//!
//! ejabberd fails on anything but `<user>` in `<host>`, reads only the first set of SCRAM credentials,
//! and expects its values Base64-encoded twice. Prosody reads one file per account.
//!
//! Parser events are copied straight to the output. `hearth_xml` offers no way to do that: its tree
//! would serialise stored documents differently, and its span locator needs the text in memory.

use std::io::{self, BufRead, Write};

use clap::ValueEnum;
use data_encoding::BASE64;
use hearth_service::export::SERVER_NS;
use hearth_service::profiles::bookmark_list;
use quick_xml::escape::unescape;
use quick_xml::events::{BytesStart, Event};
use quick_xml::reader::Reader;
use quick_xml::writer::Writer;

use super::private::PrivateStorage;

const FOOTER: &str = "</host></server-data>\n";
/// `prosody-migrator` reports an error for a file that has no archive.
const EMPTY_ARCHIVE: &str = "<archive xmlns='urn:xmpp:pie:0#mam'/>";

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Server {
    /// One file for `ejabberdctl import_piefxis`.
    Ejabberd,
    /// A directory with one file per account for `prosody-migrator`.
    Prosody,
}

/// Accounts that cannot log in on the other server.
#[derive(Debug, Default)]
pub(crate) struct Omitted {
    /// Neither server imports a lockout, so their credentials are withheld.
    pub locked: Vec<String>,
    /// Such as accounts from LDAP.
    pub without_password: Vec<String>,
}

pub(crate) struct Converter<R> {
    reader: Reader<R>,
    buffer: Vec<u8>,
    domain: String,
    pub omitted: Omitted,
}

impl<R: BufRead> Converter<R> {
    /// Reads the export up to its first account.
    pub(crate) fn new(export: R) -> io::Result<Self> {
        let mut converter = Self {
            reader: Reader::from_reader(export),
            buffer: Vec::new(),
            domain: String::new(),
            omitted: Omitted::default(),
        };
        while converter.domain.is_empty() {
            if let Event::Start(tag) = converter.event()? {
                converter.domain = attribute(&tag, "jid")?.unwrap_or_default();
            }
        }
        Ok(converter)
    }

    pub(crate) fn write_ejabberd(&mut self, out: &mut impl Write) -> io::Result<()> {
        self.header(out)?;
        while let Some(name) = self.next_user()? {
            self.user(name, Server::Ejabberd, out)?;
        }
        out.write_all(FOOTER.as_bytes())?;
        out.flush()
    }

    /// `create` opens the file with the given name.
    pub(crate) fn write_prosody<W: Write>(
        &mut self,
        mut create: impl FnMut(&str) -> io::Result<W>,
    ) -> io::Result<()> {
        while let Some(name) = self.next_user()? {
            let mut out = create(&format!("{name}@{}.xml", self.domain))?;
            self.header(&mut out)?;
            self.user(name, Server::Prosody, &mut out)?;
            out.write_all(FOOTER.as_bytes())?;
            out.flush()?;
        }
        Ok(())
    }

    fn header(&self, out: &mut impl Write) -> io::Result<()> {
        write!(
            out,
            "<?xml version='1.0' encoding='UTF-8'?>\n<server-data xmlns='urn:xmpp:pie:0' xmlns:h='{SERVER_NS}'><host jid='{}'>",
            self.domain
        )
    }

    /// Advances to the next `<user>` and returns its name. `None` at the end of the host.
    fn next_user(&mut self) -> io::Result<Option<String>> {
        loop {
            match self.event()? {
                Event::Start(tag) if tag.name().as_ref() == "user" => {
                    let name = attribute(&tag, "name")?;
                    return name
                        .map(Some)
                        .ok_or_else(|| invalid("an account has no name"));
                }
                Event::Start(tag) => self.copy(tag, &mut io::sink())?,
                Event::End(_) => return Ok(None),
                _ => {}
            }
        }
    }

    fn user(&mut self, name: String, server: Server, out: &mut impl Write) -> io::Result<()> {
        write!(out, "<user name='{name}'>")?;
        // The credentials are written last, because the lockout follows them in the export.
        let (mut credentials, mut is_locked, mut has_archive) = (Vec::new(), false, false);
        let mut private = PrivateStorage::default();
        loop {
            let tag = match self.event()? {
                Event::Start(tag) => tag,
                Event::End(_) => break,
                other => {
                    Writer::new(&mut *out).write_event(other)?;
                    continue;
                }
            };
            let element = tag.name().as_ref().to_owned();
            match (element.as_str(), server) {
                ("scram-credentials", Server::Prosody) => self.copy(tag, &mut credentials)?,
                ("scram-credentials", Server::Ejabberd) if credentials.is_empty() => {
                    self.encode_twice(tag, &mut credentials)?;
                }
                ("person", _) => {
                    is_locked = attribute(&tag, "locked")?.is_some();
                    self.copy(tag, &mut io::sink())?;
                }
                ("query", _) if is_private_storage(&tag)? => self.private_storage(&mut private)?,
                ("pubsub", Server::Prosody) => self.pubsub(tag, &mut private, out)?,
                // ejabberd would hold the following in memory and then ignore them.
                ("pubsub", Server::Ejabberd) => self.pubsub(tag, &mut private, &mut io::sink())?,
                ("scram-credentials" | "archive", Server::Ejabberd) => {
                    self.copy(tag, &mut io::sink())?;
                }
                _ => {
                    has_archive |= element == "archive";
                    self.copy(tag, out)?;
                }
            }
        }
        private.write(out)?;
        if server == Server::Prosody && !has_archive {
            out.write_all(EMPTY_ARCHIVE.as_bytes())?;
        }
        if is_locked {
            self.omitted.locked.push(name);
        } else if credentials.is_empty() {
            self.omitted.without_password.push(name);
        } else {
            out.write_all(&credentials)?;
        }
        out.write_all(b"</user>")
    }

    /// Reads the children of a private storage query whose start tag has been read.
    fn private_storage(&mut self, private: &mut PrivateStorage) -> io::Result<()> {
        loop {
            let mut element = Vec::new();
            match self.event()? {
                Event::Start(tag) => self.copy(tag, &mut element)?,
                Event::End(_) => return Ok(()),
                other => Writer::new(&mut element).write_event(other)?,
            }
            private.add_element(String::from_utf8(element).map_err(invalid)?);
        }
    }

    /// Copies `<pubsub>`, and adds the room bookmarks among its items to `private`.
    fn pubsub(
        &mut self,
        start: BytesStart<'static>,
        private: &mut PrivateStorage,
        out: &mut impl Write,
    ) -> io::Result<()> {
        Writer::new(&mut *out).write_event(Event::Start(start))?;
        let (mut depth, mut is_bookmarks, mut id) = (1_usize, false, String::new());
        while depth > 0 {
            let event = self.event()?;
            // The levels are <pubsub>, <items>, <item> and the payload.
            if is_bookmarks && depth == 3 && !matches!(event, Event::End(_)) {
                let mut payload = Vec::new();
                match event {
                    Event::Start(tag) => self.copy(tag, &mut payload)?,
                    other => Writer::new(&mut payload).write_event(other)?,
                }
                out.write_all(&payload)?;
                let room = unescape(&id).map_err(invalid)?;
                private.add_bookmark(&room, &String::from_utf8_lossy(&payload));
                continue;
            }
            match &event {
                Event::Start(tag) => {
                    if depth == 1 {
                        let node = attribute(tag, "node")?.unwrap_or_default();
                        is_bookmarks =
                            tag.name().as_ref() == "items" && bookmark_list::is_node(&node);
                    } else if depth == 2 {
                        id = attribute(tag, "id")?.unwrap_or_default();
                    }
                    depth += 1;
                }
                Event::End(_) => depth -= 1,
                _ => {}
            }
            Writer::new(&mut *out).write_event(event)?;
        }
        Ok(())
    }

    /// Copies an element whose start tag has been read.
    fn copy(&mut self, start: BytesStart<'static>, out: &mut impl Write) -> io::Result<()> {
        let mut writer = Writer::new(out);
        writer.write_event(Event::Start(start))?;
        let mut depth = 1_usize;
        while depth > 0 {
            let event = self.event()?;
            match event {
                Event::Start(_) => depth += 1,
                Event::End(_) => depth -= 1,
                _ => {}
            }
            writer.write_event(event)?;
        }
        Ok(())
    }

    /// Copies `<scram-credentials>`, and applies Base64 once more to the salt and the keys.
    fn encode_twice(&mut self, start: BytesStart<'static>, out: &mut Vec<u8>) -> io::Result<()> {
        Writer::new(&mut *out).write_event(Event::Start(start))?;
        let (mut depth, mut is_binary) = (1_usize, false);
        while depth > 0 {
            let event = self.event()?;
            match &event {
                Event::Start(tag) => {
                    depth += 1;
                    is_binary = tag.name().as_ref() != "iter-count";
                }
                Event::End(_) => depth -= 1,
                Event::Text(text) if is_binary => {
                    out.extend(BASE64.encode(text.as_bytes()).bytes());
                    continue;
                }
                _ => {}
            }
            Writer::new(&mut *out).write_event(event)?;
        }
        Ok(())
    }

    fn event(&mut self) -> io::Result<Event<'static>> {
        self.buffer.clear();
        match self.reader.read_event_into(&mut self.buffer) {
            Ok(Event::Eof) => Err(invalid("it ends too early")),
            Ok(event) => Ok(event.into_owned()),
            Err(error) => Err(invalid(error)),
        }
    }
}

fn is_private_storage(query: &BytesStart) -> io::Result<bool> {
    Ok(attribute(query, "xmlns")?.as_deref() == Some("jabber:iq:private"))
}

/// The value is still escaped. That makes no difference for the parts of a JID, which cannot contain
/// XML's special characters.
fn attribute(tag: &BytesStart, name: &str) -> io::Result<Option<String>> {
    let found = tag.try_get_attribute(name).map_err(invalid)?;
    Ok(found.map(|attribute| attribute.value.into_owned()))
}

fn invalid(reason: impl std::fmt::Display) -> io::Error {
    io::Error::other(format!("cannot read the export from the node: {reason}"))
}
