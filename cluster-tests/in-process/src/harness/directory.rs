//! An LDAP server with users and groups that a test edits.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;

use super::TestNode;

const INTEGER: u8 = 0x02;
const OCTETS: u8 = 0x04;
const ENUMERATED: u8 = 0x0a;
const SEQUENCE: u8 = 0x30;
const SET: u8 = 0x31;
const BIND: u8 = 0x60;
const BIND_RESPONSE: u8 = 0x61;
const SEARCH: u8 = 0x63;
const SEARCH_ENTRY: u8 = 0x64;
const SEARCH_DONE: u8 = 0x65;
const SUCCESS: u8 = 0;
const INVALID_CREDENTIALS: u8 = 49;
const UNAVAILABLE: u8 = 52;
const GROUP_CLASS: &str = "groupOfNames";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Condition {
    #[default]
    Up,
    /// It closes every connection.
    Down,
    /// It refuses the binds of everybody but its users.
    RefusesBindAccount,
}

/// The entries, by their permanent id.
#[derive(Clone, Default)]
pub(crate) struct Entries {
    pub(crate) users: BTreeMap<usize, String>,
    /// The name, and the ids of the members.
    pub(crate) groups: BTreeMap<usize, (String, BTreeSet<usize>)>,
    /// A user who has none here can use any.
    pub(crate) passwords: BTreeMap<usize, String>,
    pub(crate) fails_group_searches: bool,
    pub(crate) condition: Condition,
}

pub(crate) struct Directory {
    address: SocketAddr,
    entries: Arc<Mutex<Entries>>,
}

impl Directory {
    /// Starts a server, and configures the node to use it.
    pub(crate) fn start(node: &TestNode, entries: Entries) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let (address, entries) = (
            listener.local_addr().unwrap(),
            Arc::new(Mutex::new(entries)),
        );
        let shared = Arc::downgrade(&entries);
        thread::spawn(move || {
            while let (Ok((socket, _)), Some(entries)) = (listener.accept(), shared.upgrade()) {
                let entries = entries.lock().unwrap().clone();
                thread::spawn(move || serve(socket, &entries));
            }
        });
        node.set_property("ldap.baseDN", "dc=corp");
        node.set_property("ldap.sslEnabled", "false");
        node.set_property(
            "ldap.groupSearchFilter",
            &format!("(objectClass={GROUP_CLASS})"),
        );
        node.set_property("ldap.host", &address.to_string());
        Self { address, entries }
    }

    /// Runs `grant` while a directory has these entries, which no sync gets to see. That leaves a role with a name that
    /// nobody has.
    pub(crate) fn briefly(node: &TestNode, entries: Entries, grant: impl FnOnce()) {
        let directory = Self::start(node, Entries::default());
        node.run_worker(hearth_service::ldap::SYNC_WORKER);

        *directory.entries() = entries;
        grant();
        node.openfire()
            .delete("/system/properties/ldap.host")
            .assert_status(200);
    }

    /// Changes apply to later connections.
    pub(crate) fn entries(&self) -> MutexGuard<'_, Entries> {
        self.entries.lock().unwrap()
    }
}

impl Drop for Directory {
    /// Wakes the thread, which ends when it finds the entries gone.
    fn drop(&mut self) {
        self.entries = Arc::default();
        _ = TcpStream::connect(self.address);
    }
}

fn read_element(from: &mut impl Read) -> io::Result<(u8, Vec<u8>)> {
    let (mut head, mut length) = ([0; 2], [0; 4]);
    from.read_exact(&mut head)?;
    match head[1].checked_sub(0x80) {
        Some(bytes) => from.read_exact(&mut length[4 - usize::from(bytes)..])?,
        None => length[3] = head[1],
    }
    let mut contents = vec![0; u32::from_be_bytes(length) as usize];
    from.read_exact(&mut contents)?;
    Ok((head[0], contents))
}

fn element(tag: u8, contents: impl AsRef<[u8]>) -> Vec<u8> {
    let length = u32::try_from(contents.as_ref().len()).unwrap();
    [&[tag, 0x84][..], &length.to_be_bytes(), contents.as_ref()].concat()
}

fn result(tag: u8, code: u8) -> Vec<u8> {
    let empty = element(OCTETS, "");
    element(tag, [element(ENUMERATED, [code]), empty.repeat(2)].concat())
}

fn entry(id: usize, field: &str, name: &str, members: &[String]) -> Vec<u8> {
    let attribute = |name: &str, values: &[String]| {
        let values = Vec::from_iter(values.iter().flat_map(|value| element(OCTETS, value)));
        element(
            SEQUENCE,
            [element(OCTETS, name), element(SET, values)].concat(),
        )
    };
    let attributes = [
        attribute(field, &[name.to_owned()]),
        attribute("entryUUID", &[format!("{field}{id}")]),
        attribute("member", members),
    ];
    let dn = element(OCTETS, format!("{field}={name},dc=corp"));
    element(
        SEARCH_ENTRY,
        [dn, element(SEQUENCE, attributes.concat())].concat(),
    )
}

/// Returns all groups or all users, whatever else the filter says.
fn search(entries: &Entries, request: &[u8]) -> Vec<Vec<u8>> {
    let mut found = Vec::new();
    if !String::from_utf8_lossy(request).contains(GROUP_CLASS) {
        found.extend(
            entries
                .users
                .iter()
                .map(|(id, name)| entry(*id, "uid", name, &[])),
        );
    } else if entries.fails_group_searches {
        return vec![result(SEARCH_DONE, UNAVAILABLE)];
    } else {
        for (id, (name, members)) in &entries.groups {
            let names = members.iter().filter_map(|id| entries.users.get(id));
            let members = Vec::from_iter(names.map(|name| format!("uid={name},dc=corp")));
            found.push(entry(*id, "cn", name, &members));
        }
    }
    found.push(result(SEARCH_DONE, SUCCESS));
    found
}

/// The result code of a simple bind.
fn bind(entries: &Entries, mut request: &[u8]) -> io::Result<u8> {
    let (_, _version) = read_element(&mut request)?;
    let (_, dn) = read_element(&mut request)?;
    let (_, password) = read_element(&mut request)?;

    let mut users = entries.users.iter();
    let user = users.find(|(_, name)| format!("uid={name},dc=corp").as_bytes() == dn);
    let is_accepted = match user {
        Some((id, _)) => (entries.passwords.get(id)).is_none_or(|own| own.as_bytes() == password),
        None => entries.condition != Condition::RefusesBindAccount,
    };
    Ok(if is_accepted {
        SUCCESS
    } else {
        INVALID_CREDENTIALS
    })
}

fn serve(mut socket: TcpStream, entries: &Entries) -> io::Result<()> {
    if entries.condition == Condition::Down {
        return Ok(());
    }

    socket.set_nodelay(true)?;
    loop {
        let (_, message) = read_element(&mut socket)?;
        let mut rest = message.as_slice();
        let (_, id) = read_element(&mut rest)?;
        let responses = match read_element(&mut rest)? {
            (BIND, request) => vec![result(BIND_RESPONSE, bind(entries, &request)?)],
            (SEARCH, request) => search(entries, &request),
            _ => return Ok(()),
        };
        for response in responses {
            socket.write_all(&element(
                SEQUENCE,
                [element(INTEGER, &id), response].concat(),
            ))?;
        }
    }
}
