//! Measures the time and memory of migrating from Openfire database dumps.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::Path;

use cluster_tests::node::{DOMAIN, Node};
use measurement::table::{Table, Target};

use super::backup::{hearth, measure_process};
use super::million_users::mebibytes;
use crate::plan::Plan;
use crate::support::scratch_dir;

/// The maximum number of accounts.
const ACCOUNTS: usize = 100_000;
/// Each roster has this many preceding and this many following accounts.
const CONTACTS: usize = 5;
const ROOMS: usize = 1_000;
/// 2026-01-01 in milliseconds.
const TIME: u64 = 1_767_225_600_000;

pub(crate) fn measure(plan: &Plan, table: &mut Table) {
    let accounts = plan.users.min(ACCOUNTS);
    let scratch = scratch_dir();
    let (data, dump) = (scratch.path().join("data"), scratch.path().join("dump.sql"));
    let node = Node::start_on(&data);
    let mut import = |what: &str, target, fill: &dyn Fn(&mut Dump) -> io::Result<()>| {
        let before = mebibytes(node.pid(), "VmRSS");
        write(&dump, fill).expect("a dump");
        let (time, memory) =
            measure_process(hearth(&["import", "--yes", "--data-dir"], &data, &dump));
        let more = mebibytes(node.pid(), "VmRSS") - before;
        table.figure(&format!("import of {what}"), time, " s", target);
        table.figure(
            &format!("import of {what}: memory of the command"),
            memory,
            " MiB",
            Target::None,
        );
        table.figure(
            &format!("import of {what}: extra memory of the node"),
            more,
            " MiB",
            Target::None,
        );
    };
    import(
        &format!("{accounts} accounts with contacts, {ROOMS} rooms"),
        Target::AtMost(120.0),
        &|dump| {
            write_users(dump, accounts)?;
            write_rooms(dump, ROOMS)
        },
    );
    let messages = plan.messages;
    import(
        &format!("{messages} messages"),
        Target::AtMost(1800.0),
        &|dump| {
            write_users(dump, 2)?;
            archive(dump, messages)
        },
    );
}

/// Imports accounts without contacts, and rooms. No password is hashed. `path` is for the dump.
pub(crate) fn populate(node: &Node, path: &Path, accounts: usize, rooms: usize) {
    write(path, &|dump| {
        write_accounts(dump, accounts)?;
        write_rooms(dump, rooms)
    })
    .expect("a dump");
    measure_process(hearth(
        &["import", "--yes", "--data-dir"],
        node.data(),
        path,
    ));
}

type Dump = BufWriter<File>;

/// Writes a dump as `pg_dump` does.
fn write(path: &Path, fill: &dyn Fn(&mut Dump) -> io::Result<()>) -> io::Result<()> {
    let mut dump = BufWriter::new(File::create(path)?);
    writeln!(dump, "--\n-- PostgreSQL database dump\n--\n")?;
    copy(&mut dump, "ofversion (name, version)", |dump| {
        writeln!(dump, "openfire\t38")
    })?;
    copy(&mut dump, "ofproperty (name, propvalue)", |dump| {
        writeln!(dump, "xmpp.domain\t{DOMAIN}")
    })?;
    fill(&mut dump)?;
    writeln!(dump, "--\n-- PostgreSQL database dump complete\n--\n")?;
    dump.flush()
}

fn copy(
    dump: &mut Dump,
    table: &str,
    rows: impl FnOnce(&mut Dump) -> io::Result<()>,
) -> io::Result<()> {
    writeln!(dump, "COPY public.{table} FROM stdin;")?;
    rows(dump)?;
    writeln!(dump, "\\.\n")
}

/// The username of an imported account.
pub(crate) fn name(number: usize) -> String {
    format!("p{number:06}")
}

fn write_accounts(dump: &mut Dump, accounts: usize) -> io::Result<()> {
    let table = "ofuser (username, storedkey, serverkey, salt, iterations, plainpassword, encryptedpassword, name, email, creationdate, modificationdate)";
    copy(dump, table, |dump| {
        for number in 0..accounts {
            let name = name(number);
            writeln!(
                dump,
                "{name}\tB6ArbpNO+kDwgyZ8onWFOOo2CQ4=\t60t4LvXDVfFvBVCauRdt95R+Khg=\tQJzyrLtvAyNRq8pI/IMN9OO/jgIc/HVX\t4096\t\\N\t\\N\tPerson {number}\t{name}@{DOMAIN}\t00{TIME}\t00{TIME}"
            )?;
        }
        Ok(())
    })
}

/// Accounts with their contacts.
fn write_users(dump: &mut Dump, accounts: usize) -> io::Result<()> {
    write_accounts(dump, accounts)?;
    let table = "ofroster (rosterid, username, jid, sub, ask, recv, nick, stanza)";
    copy(dump, table, |dump| {
        let mut id = 0;
        for number in 0..accounts {
            for far in 1..=CONTACTS {
                for other in [number + far, number + accounts * CONTACTS - far] {
                    id += 1;
                    let (name, other) = (name(number), name(other % accounts));
                    if name != other && accounts > 2 * CONTACTS {
                        writeln!(
                            dump,
                            "{id}\t{name}\t{other}@{DOMAIN}\t3\t-1\t-1\t{other}\t\\N"
                        )?;
                    }
                }
            }
        }
        Ok(())
    })
}

fn write_rooms(dump: &mut Dump, rooms: usize) -> io::Result<()> {
    copy(
        dump,
        "ofmucservice (serviceid, subdomain, description, ishidden)",
        |dump| writeln!(dump, "1\tconference\t\\N\t0"),
    )?;
    let table = "ofmucroom (serviceid, roomid, creationdate, modificationdate, name, naturalname, description, lockeddate, emptydate, canchangesubject, maxusers, publicroom, moderated, membersonly, caninvite, roompassword, candiscoverjid, logenabled)";
    copy(dump, table, |dump| {
        for room in 1..=rooms {
            writeln!(
                dump,
                "1\t{room}\t00{TIME}\t00{TIME}\troom{room}\tRoom {room}\tA room\t000000000000000\t\\N\t0\t30\t1\t0\t0\t0\t\\N\t0\t1"
            )?;
        }
        Ok(())
    })?;
    copy(
        dump,
        "ofmucaffiliation (roomid, jid, affiliation)",
        |dump| {
            for room in 1..=rooms {
                writeln!(dump, "{room}\t{}@{DOMAIN}\t10", name(room))?;
            }
            Ok(())
        },
    )
}

fn archive(dump: &mut Dump, messages: usize) -> io::Result<()> {
    let table = "ofmessagearchive (messageid, conversationid, fromjid, fromjidresource, tojid, tojidresource, sentdate, stanza, body, ispmforjid)";
    copy(dump, table, |dump| {
        for message in 1..=messages {
            let (from, to) = (name(message % 2), name((message + 1) % 2));
            let sent = TIME + message as u64 * 100;
            let body = format!("The tea is ready, and so are {message} biscuits.");
            writeln!(
                dump,
                "{message}\t1\t{from}@{DOMAIN}\tr\t{to}@{DOMAIN}\tr\t{sent}\t<message to=\"{to}@{DOMAIN}\" type=\"chat\" id=\"m{message}\" from=\"{from}@{DOMAIN}/r\"><body>{body}</body></message>\t{body}\t\\N"
            )?;
        }
        Ok(())
    })
}
