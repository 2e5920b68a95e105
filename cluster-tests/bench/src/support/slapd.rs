//! An OpenLDAP server with the benchmark users.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use cluster_tests::ports::free_address;
use cluster_tests::wait_for;
use cluster_tests::xmpp::{PASSWORD, user};

use super::contenders::Contender;

pub(crate) const PROGRAM: &str = "/usr/sbin/slapd";
pub(crate) const BASE: &str = "dc=example,dc=org";
pub(crate) const READER: &str = "cn=reader,dc=example,dc=org";
pub(crate) const HOST: &str = "127.0.0.1";
const MODULES: &str = "/usr/lib/ldap";
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// A server that speaks StartTLS.
pub(crate) struct Slapd {
    pub process: Contender,
    pub port: u16,
    pub certificate: PathBuf,
}

/// The DN of the user with this number.
pub(crate) fn dn(number: usize) -> String {
    format!("uid={},{BASE}", user(number))
}

impl Slapd {
    /// Starts it with users whose passwords are hashed with this scheme.
    pub(crate) fn start(dir: &Path, users: usize, scheme: &str) -> io::Result<Self> {
        let run = |command: &str| {
            let mut words = command.split(' ');
            let mut program = Command::new(words.next().unwrap_or_default());
            let done = program.args(words).current_dir(dir).output()?;
            assert!(done.status.success(), "{command}: {done:?}");
            String::from_utf8(done.stdout).map_err(io::Error::other)
        };
        std::fs::create_dir(dir.join("ldap"))?;
        std::fs::write(dir.join("slapd.conf"), configuration())?;
        run(&format!(
            "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout key.pem -out cert.pem -subj /CN=directory -addext subjectAltName=IP:{HOST} -addext basicConstraints=CA:FALSE"
        ))?;
        let hash = run(&format!(
            "/usr/sbin/slappasswd -n -o module-path={MODULES} -o module-load=argon2 -h {{{scheme}}} -s {PASSWORD}"
        ))?;
        write_users(&dir.join("people.ldif"), users, &hash)?;
        run("/usr/sbin/slapadd -q -f slapd.conf -l people.ldif")?;

        let address = free_address();
        let mut slapd = Command::new(PROGRAM);
        slapd.args(["-d", "0", "-f", "slapd.conf", "-h"]);
        slapd.arg(format!("ldap://{address}")).current_dir(dir);
        let process = Contender::of(slapd.stderr(Stdio::null()).spawn()?, address);
        let connected = wait_for("slapd", START_TIMEOUT, || {
            TcpStream::connect(&process.address).map_err(|error| error.to_string())
        });
        Ok(Self {
            process,
            port: connected.peer_addr()?.port(),
            certificate: dir.join("cert.pem"),
        })
    }
}

fn configuration() -> String {
    format!(
        r#"include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
modulepath {MODULES}
moduleload back_mdb
moduleload argon2
loglevel 0
TLSCertificateFile cert.pem
TLSCertificateKeyFile key.pem
database mdb
suffix "{BASE}"
rootdn "{READER}"
rootpw {PASSWORD}
directory ldap
maxsize 4294967296
index objectClass eq
index uid eq,pres
"#
    )
}

fn write_users(file: &Path, users: usize, hash: &str) -> io::Result<()> {
    let mut file = BufWriter::new(File::create(file)?);
    writeln!(
        file,
        "dn: {BASE}\nobjectClass: organization\nobjectClass: dcObject\no: x\ndc: example\n"
    )?;
    for number in 0..users {
        let (dn, name) = (dn(number), user(number));
        writeln!(
            file,
            "dn: {dn}\nobjectClass: inetOrgPerson\nuid: {name}\ncn: User {number}\nsn: {number}\nmail: {name}@example.org\nuserPassword: {hash}\n"
        )?;
    }
    file.flush()
}
