//! The processes that are measured.

use std::fs;
use std::io::{BufRead, BufReader};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use actix_web::http::header;
use actix_web::web::Bytes;
use actix_web::{App, HttpRequest, HttpResponse, HttpServer, web};
use cluster_tests::xmpp::{PASSWORD, Server, user};

use super::xmpp::{log_in, runtime};

/// How long a process may take to start listening.
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// A process that is killed when dropped.
pub(crate) struct Contender {
    process: Child,
    /// `host:port`.
    pub address: String,
}

impl Contender {
    /// Wraps a process that serves at `address`.
    pub(crate) fn of(process: Child, address: String) -> Self {
        Self { process, address }
    }

    /// Its address and process id.
    pub(crate) fn server(&self) -> (&str, u32) {
        (&self.address, self.process.id())
    }
}

impl Drop for Contender {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn free_address() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    listener.local_addr().expect("its address").to_string()
}

/// Starts Prosody with the benchmark accounts, or returns `None` if it is not installed. It uses the
/// certificate in `node`, a Hearth data directory.
pub(crate) fn prosody(room: &Path, node: &Path, accounts: usize) -> Option<(Contender, Server)> {
    write_prosody_accounts(room, accounts);
    // Prosody hashes a password at its first login, which must not count as the cost of a login.
    let (first, server) = start_prosody(room, node)?;
    drop(runtime().block_on(log_in(&server, 0..accounts)));
    drop(first);
    start_prosody(room, node)
}

fn write_prosody_accounts(room: &Path, accounts: usize) {
    let data = room.join("example%2eorg/accounts");
    fs::create_dir_all(&data).expect("a directory");
    for number in 0..accounts {
        let file = data.join(format!("{}.dat", user(number)));
        let account = format!("return {{ [\"password\"] = \"{PASSWORD}\"; }};\n");
        fs::write(file, account).expect("an account");
    }
}

fn start_prosody(room: &Path, node: &Path) -> Option<(Contender, Server)> {
    let certificate = node.join("xmpp-cert.pem");
    let address: SocketAddr = free_address().parse().expect("an address");
    let (room, node, port) = (room.display(), node.display(), address.port());
    let config = format!(
        r#"run_as_root = true
data_path = "{room}"
interfaces = {{ "127.0.0.1" }}
c2s_ports = {{}}
s2s_ports = {{}}
c2s_direct_tls_ports = {{ {port} }}
modules_enabled = {{ "roster", "saslauth", "tls", "disco", "offline", "mam" }}
modules_disabled = {{ "s2s" }}
authentication = "internal_hashed"
storage = "internal"
log = {{ error = "*console" }}
c2s_direct_tls_ssl = {{ certificate = "{node}/xmpp-cert.pem", key = "{node}/xmpp-key.pem" }}
VirtualHost "example.org"
Component "conference.example.org" "muc"
modules_enabled = {{ "muc_mam" }}
"#
    );
    let contender = spawn_prosody(&room.to_string(), &config, address)?;
    Some((contender, Server::new(address, &certificate)))
}

/// Returns once it listens at `address`.
fn spawn_prosody(room: &str, config: &str, address: SocketAddr) -> Option<Contender> {
    let file = format!("{room}/prosody.cfg.lua");
    fs::write(&file, config).expect("a configuration");
    let mut command = Command::new("prosody");
    command.args(["-F", "--config", &file]).stdin(Stdio::null());
    let process = command.spawn().ok()?;
    let contender = Contender {
        process,
        address: address.to_string(),
    };
    let begin = Instant::now();
    while TcpStream::connect(address).is_err() {
        assert!(begin.elapsed() < START_TIMEOUT, "Prosody does not listen");
        std::thread::sleep(Duration::from_millis(50));
    }
    Some(contender)
}

/// The flag that makes this program the bare server.
pub(crate) const BARE: &str = "--bare";

/// A process that answers every request with `body` as JSON, and does nothing else.
pub(crate) fn bare(body: &str) -> Contender {
    let me = std::env::current_exe().expect("a program has a path");
    let mut process = Command::new(me)
        .args([BARE, body])
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .spawn()
        .expect("it starts");
    let mut address = String::new();
    BufReader::new(process.stdout.take().expect("it is piped"))
        .read_line(&mut address)
        .expect("its address");
    Contender {
        process,
        address: address.trim().to_owned(),
    }
}

/// Runs the baseline server: actix-web with one worker per core and a handler that returns a fixed
/// body with the same headers as Hearth.
pub(crate) fn serve_bare(body: &str) {
    let body = Bytes::copy_from_slice(body.as_bytes());
    let workers = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    println!("{}", listener.local_addr().expect("its address"));
    let server = HttpServer::new(move || {
        App::new()
            .app_data(web::Data::new(body.clone()))
            .default_service(web::to(respond))
    });
    let run = async {
        server
            .workers(workers)
            .listen(listener)
            .expect("a listener")
            .run()
            .await
    };
    actix_web::rt::System::new()
        .block_on(run)
        .expect("it serves");
}

async fn respond(request: HttpRequest) -> HttpResponse {
    let body = request
        .app_data::<web::Data<Bytes>>()
        .expect("it was given")
        .get_ref()
        .clone();
    HttpResponse::Ok()
        .insert_header((header::ACCESS_CONTROL_ALLOW_ORIGIN, "*"))
        .insert_header((
            header::ACCESS_CONTROL_ALLOW_HEADERS,
            "origin, content-type, accept, authorization",
        ))
        .insert_header((
            header::ACCESS_CONTROL_ALLOW_METHODS,
            "GET, POST, PUT, DELETE, OPTIONS, HEAD",
        ))
        .insert_header((header::ACCESS_CONTROL_MAX_AGE, "3600"))
        .insert_header((header::CACHE_CONTROL, "no-store"))
        .insert_header((header::CONTENT_TYPE, "application/json"))
        .body(body)
}
