//! Compares uploads and downloads of large files with nginx, using the same certificate.
//!
//! The client is curl. A node syncs uploads to disk; nginx does not.

use std::fs;
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread::sleep;
use std::time::Duration;

use cluster_tests::node::{DOMAIN, Node};
use cluster_tests::xmpp::Client;
use measurement::table::{Table, Target};

use crate::plan::Plan;
use crate::support::contenders::Contender;
use crate::support::scratch_dir;
use crate::support::xmpp::{MeasuredServer, create_users, runtime};

/// The default maximum file size.
const SIZE: usize = 50 << 20;
const LISTENER: &str = "[files]\nlisten = \"127.0.0.1:0\"\n";

/// A server with HTTPS on this machine.
struct Server<'s> {
    port: u16,
    certificate: &'s Path,
}

impl Server<'_> {
    /// How long curl takes for a request, in seconds. `None` if there is no curl.
    fn time(&self, path: &str, options: &[&str]) -> Option<f64> {
        let port = self.port;
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--fail", "--output", "/dev/null", "--cacert"])
            .arg(self.certificate)
            .args(["--resolve", &format!("{DOMAIN}:{port}:127.0.0.1")])
            .args(["--write-out", "%{time_total}"])
            .args(options)
            .arg(format!("https://{DOMAIN}:{port}{path}"));
        let output = curl.output().ok()?;
        assert!(output.status.success(), "{curl:?} failed");
        String::from_utf8_lossy(&output.stdout).parse().ok()
    }
}

pub(crate) fn measure(plan: &Plan, table: &mut Table) {
    let scratch = scratch_dir();
    let (node, file) = (Node::configured(LISTENER), scratch.path().join("file"));
    let certificate = node.data().join("xmpp-cert.pem");
    fs::write(&file, vec![7; SIZE]).expect("a file");
    let file = file.display().to_string();
    create_users(&node.client(), 1);
    let log = node.log();
    let port = log.split("serving files on 127.0.0.1:").nth(1);
    let port = port.and_then(|rest| rest.split('"').next()?.parse().ok());
    let hearth = Server {
        port: port.expect("a port for files"),
        certificate: &certificate,
    };
    let beside = nginx(scratch.path(), node.data());
    let nginx = beside.as_ref().map(|(_, port)| Server {
        port: *port,
        certificate: &certificate,
    });
    let (mut own, mut other) = ([Vec::new(), Vec::new()], [Vec::new(), Vec::new()]);
    for _ in 0..plan.rounds.min(9) {
        let (path, token) = slot(&node);
        let put = ["--header", &token, "--upload-file", &file];
        for (server, path, put, times) in [
            (Some(&hearth), &*path, &put[..], &mut own),
            (nginx.as_ref(), "/file", &put[2..], &mut other),
        ] {
            let Some(server) = server else { continue };
            times[0].extend(server.time(path, put));
            times[1].extend(server.time(path, &[]));
        }
    }
    for (what, own, other) in [
        ("upload", &own[0], &other[0]),
        ("download", &own[1], &other[1]),
    ] {
        let Some(own) = rate(own) else {
            return table.note("files of 50 MiB", "curl is not installed");
        };
        let other = rate(other).map(|rate| ("nginx", rate));
        let what = format!("{what} of files of 50 MiB");
        table.pair(&what, "MiB/s", own, other, Target::None);
    }
}

/// The throughput in MiB/s, from the median time.
fn rate(times: &[f64]) -> Option<f64> {
    let mut times = times.to_vec();
    times.sort_by(f64::total_cmp);
    let median = times.get(times.len() / 2)?;
    Some((SIZE >> 20) as f64 / median)
}

/// Requests an upload slot. Returns its path and the header that authorizes the upload.
fn slot(node: &Node) -> (String, String) {
    let server = MeasuredServer::node(node).server;
    let response = runtime().block_on(async {
        let mut client = Client::log_in(&server, 0).await?;
        let request = format!(
            "<iq type='get' id='s' to='upload.{DOMAIN}'><request xmlns='urn:xmpp:http:upload:0' filename='film.mp4' size='{SIZE}'/></iq>"
        );
        client.send(&request).await?;
        client.incoming.until("</slot>").await
    });
    let response = response.expect("a slot");
    let between = |from: &str, to: &str| {
        let rest = response.split_once(from).expect("a slot").1;
        rest.split_once(to).expect("a slot").0.to_owned()
    };
    let url = between("put url='", "'");
    let path = url.splitn(4, '/').nth(3).expect("a path");
    let token = between("Bearer ", "<");
    (format!("/{path}"), format!("Authorization: Bearer {token}"))
}

/// Starts nginx with a node's certificate; `None` if it is not installed.
fn nginx(room: &Path, node: &Path) -> Option<(Contender, u16)> {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let port = listener.local_addr().expect("its address").port();
    drop(listener);
    let (room, node) = (room.display(), node.display());
    let config = format!(
        "daemon off; user root; pid {room}/nginx.pid; error_log {room}/nginx.log;
events {{ }}
http {{
  access_log off; client_body_temp_path {room}/body; client_max_body_size 100m; sendfile on;
  server {{
    listen 127.0.0.1:{port} ssl; root {room}/www; dav_methods PUT; create_full_put_path on;
    ssl_certificate {node}/xmpp-cert.pem; ssl_certificate_key {node}/xmpp-key.pem;
  }}
}}
"
    );
    let file = format!("{room}/nginx.conf");
    fs::write(&file, config).expect("a configuration");
    let mut command = Command::new("nginx");
    let command = command.args(["-c", &file]).stdin(Stdio::null());
    let process = command.stdout(Stdio::null()).spawn().ok()?;
    let contender = Contender::of(process, format!("127.0.0.1:{port}"));
    while TcpStream::connect(&contender.address).is_err() {
        sleep(Duration::from_millis(50));
    }
    Some((contender, port))
}
