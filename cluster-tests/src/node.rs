//! One node: a process with its data directory.

use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::time::{Duration, Instant};

use tempfile::TempDir;

use crate::ports::{free_address, with_free_ports};
use crate::rest::Client;
use crate::wait::wait_for;

/// The password of `admin` in all tests.
pub const PASSWORD: &str = "test-password";
/// The API secret in all tests.
pub const SECRET: &str = "test-secret-0123";
/// The XMPP domain in all tests.
pub const DOMAIN: &str = "example.org";

/// How long a node may take to start or stop.
const START_STOP_TIMEOUT: Duration = Duration::from_secs(60);

/// A running node. It is killed when dropped.
pub struct Node {
    process: Child,
    data: PathBuf,
    /// `host:port` of its REST API.
    pub address: String,
    log: Arc<Mutex<String>>,
    // Dropped last, after the process.
    _own_data: Option<TempDir>,
}

/// The `hearth` binary: `HEARTH_BIN`, or the one that was built with this test.
pub fn binary() -> PathBuf {
    if let Some(path) = std::env::var_os("HEARTH_BIN") {
        return path.into();
    }
    let me = std::env::current_exe().expect("a test has a path");
    // Test binaries are in `target/<profile>/deps`, other binaries one level up.
    let built = me
        .ancestors()
        .skip(1)
        .take(2)
        .map(|dir| dir.join("hearth"))
        .find(|built| built.exists());
    built.expect("hearth is not built: run the test with `make test-one`")
}

/// Options of `serve` that put each default listener on a free port.
pub fn listen_options() -> [String; 4] {
    ["rest", "xmpp", "xmpps", "files"].map(|name| format!("--{name}-listen={}", free_address()))
}

/// A command that serves `data` on free ports, with the secrets of all tests.
pub fn serve(data: &Path) -> Command {
    serve_at(data, &free_address())
}

/// Like [`serve`], at this address.
pub fn serve_at(data: &Path, address: &str) -> Command {
    let mut command = serve_with_binary(&binary(), data, address);
    command.args(["--files-listen", &free_address()]);
    command
}

/// Like [`serve_at`], with this binary, which may be a release without `--files-listen`.
pub fn serve_with_binary(program: &Path, data: &Path, address: &str) -> Command {
    let mut command = Command::new(program);
    command
        .args([
            "serve",
            "--rest-listen",
            address,
            "--xmpp-listen",
            &free_address(),
            "--xmpps-listen",
            &free_address(),
            "--domain",
            DOMAIN,
            "--data-dir",
        ])
        .arg(data);
    command
        .env("HEARTH_ADMIN_PASSWORD", PASSWORD)
        .env("HEARTH_API_SECRET", SECRET)
        // Otherwise a panic would end only one connection, and could go unnoticed.
        .env("HEARTH_ABORT_ON_PANIC", "1")
        .env_remove("HEARTH_LOG");
    command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::piped());
    command
}

impl Node {
    /// Starts a node on a new data directory.
    pub fn start() -> Self {
        let own = tempfile::tempdir().expect("a temporary directory");
        let mut node = Self::start_on(own.path());
        node._own_data = Some(own);
        node
    }

    /// Starts a node on an existing data directory, which is not deleted afterwards.
    pub fn start_on(data: &Path) -> Self {
        Self::spawn(serve(data), data)
    }

    /// Starts a node with this configuration file.
    pub fn configured(config: &str) -> Self {
        let own = tempfile::tempdir().expect("a temporary directory");
        let file = own.path().join("hearth.toml");
        std::fs::write(&file, with_free_ports(config)).expect("a configuration file");
        let data = own.path().join("data");
        let mut command = serve(&data);
        command.arg("--config").arg(file);
        let mut node = Self::spawn(command, &data);
        node._own_data = Some(own);
        node
    }

    /// Runs `command` and waits until it serves.
    pub fn spawn(command: Command, data: &Path) -> Self {
        Launched::new(command, data).wait_until_serving()
    }

    pub fn data(&self) -> &Path {
        &self.data
    }

    /// Its log so far. A long log is truncated at the end.
    pub fn log(&self) -> String {
        self.log
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    pub fn pid(&self) -> u32 {
        self.process.id()
    }

    pub fn server(&self) -> (&str, u32) {
        (&self.address, self.pid())
    }

    /// Sends a signal by its name, as kill(1) does.
    pub fn signal(&self, name: &str) {
        signal(self.pid(), name);
    }

    /// Pauses the process (SIGSTOP), and waits until all its threads have stopped. A thread that is
    /// writing a file completes that write first, which may be after kill(1) has returned.
    pub fn pause(&self) {
        self.signal("STOP");

        wait_for("the node to pause", START_STOP_TIMEOUT, || {
            running_thread(self.pid()).map_or(Ok(()), Err)
        });
    }

    /// Resumes the process (SIGCONT).
    pub fn resume(&self) {
        self.signal("CONT");
    }

    /// The exit status, if the process has exited.
    pub fn exit_status(&mut self) -> Option<ExitStatus> {
        self.process.try_wait().expect("a child's status")
    }

    /// A client with the API secret.
    pub fn client(&self) -> Client {
        Client::new(&self.address).header("Authorization", SECRET)
    }

    /// A client without credentials.
    pub fn anonymous_client(&self) -> Client {
        Client::new(&self.address)
    }

    /// Kills the process.
    pub fn kill(mut self) {
        self.process
            .kill()
            .expect("a running process can be killed");
        self.process.wait().expect("a killed process ends");
    }

    /// Like [`Node::stop`], but also returns the whole log.
    pub fn stop_with_log(self) -> (ExitStatus, String) {
        let log = Arc::clone(&self.log);
        let status = self.stop();
        let log = log.lock().unwrap_or_else(PoisonError::into_inner).clone();
        (status, log)
    }

    /// Stops the process with SIGTERM and waits for it to exit.
    pub fn stop(mut self) -> ExitStatus {
        self.terminate().expect("hearth does not stop")
    }

    fn terminate(&mut self) -> Option<ExitStatus> {
        self.signal("TERM");
        let since = Instant::now();
        while self.exit_status().is_none() && since.elapsed() < START_STOP_TIMEOUT {
            std::thread::sleep(Duration::from_millis(10));
        }
        self.exit_status()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // An instrumented binary writes its profile when it exits.
        if std::env::var_os("LLVM_PROFILE_FILE").is_some() && self.exit_status().is_none() {
            self.terminate();
        }
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// A process that may not serve yet. It is killed when dropped.
pub struct Launched {
    process: Option<Child>,
    data: PathBuf,
    log: Arc<Mutex<String>>,
    receiver: mpsc::Receiver<Result<String, String>>,
}

impl Launched {
    pub fn new(mut command: Command, data: &Path) -> Self {
        let mut process = command.spawn().expect("hearth starts");
        let lines = BufReader::new(process.stderr.take().expect("its log is piped"));
        let (sender, receiver) = mpsc::channel();
        let log = Arc::<Mutex<String>>::default();
        let log_buffer = Arc::clone(&log);
        std::thread::spawn(move || collect_log(lines, &sender, &log_buffer));
        Self {
            process: Some(process),
            data: data.to_owned(),
            log,
            receiver,
        }
    }

    /// Its log so far.
    pub fn log(&self) -> String {
        self.log
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    /// Waits until it serves.
    pub fn wait_until_serving(mut self) -> Node {
        match self.receiver.recv_timeout(START_STOP_TIMEOUT) {
            Ok(Ok(address)) => {
                let process = self.process.take().expect("it was started");
                Node {
                    process,
                    data: self.data.clone(),
                    address,
                    log: Arc::clone(&self.log),
                    _own_data: None,
                }
            }
            Ok(Err(log)) => panic!("hearth ended instead of serving:\n{log}"),
            Err(_) => panic!(
                "hearth does not serve after {START_STOP_TIMEOUT:?}:\n{}",
                self.log()
            ),
        }
    }
}

impl Drop for Launched {
    fn drop(&mut self) {
        if let Some(process) = &mut self.process {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

/// Sends a signal by its name, as kill(1) does.
pub fn signal(pid: u32, name: &str) {
    let sent = Command::new("kill")
        .arg(format!("-{name}"))
        .arg(pid.to_string())
        .status()
        .expect("kill(1)");
    assert!(sent.success(), "no process {pid} to send {name}");
}

/// The `stat` line of a thread of the process that has neither stopped nor exited.
fn running_thread(pid: u32) -> Option<String> {
    let threads = std::fs::read_dir(format!("/proc/{pid}/task")).ok()?;

    threads
        .flatten()
        .filter_map(|thread| std::fs::read_to_string(thread.path().join("stat")).ok())
        .find(|stat| {
            // The state follows the thread's name, which is in parentheses.
            stat.rsplit_once(") ")
                .is_some_and(|(_, state)| !state.starts_with(['T', 't', 'Z', 'X']))
        })
}

/// Runs a command that must fail. Returns its exit code and output.
pub fn run_expecting_failure(mut command: Command) -> (Option<i32>, String) {
    let mut process = command.spawn().expect("hearth starts");
    let mut stderr = process.stderr.take().expect("its log is piped");
    let (sender, receiver) = mpsc::channel();
    std::thread::spawn(move || {
        let mut output = String::new();
        let _ = stderr.read_to_string(&mut output);
        let _ = sender.send(output);
    });
    match receiver.recv_timeout(START_STOP_TIMEOUT) {
        Ok(output) => (process.wait().expect("it ends").code(), output),
        Err(_) => {
            let _ = process.kill();
            let output = receiver.recv().unwrap_or_default();
            panic!("hearth runs although it should refuse to:\n{output}");
        }
    }
}

/// How many bytes of a log are kept.
const MAX_LOG_BYTES: usize = 64 << 20;

/// Reads the log of a process, so that its pipe never fills up. Sends the address when the log
/// names it, or the whole log if that never happens.
fn collect_log(
    lines: impl BufRead,
    sender: &mpsc::Sender<Result<String, String>>,
    log_buffer: &Mutex<String>,
) {
    let mut serving = false;
    for line in lines.lines().map_while(Result::ok) {
        if std::env::var_os("HEARTH_TEST_LOG").is_some() {
            eprintln!("{line}");
        }
        let mut log = log_buffer.lock().unwrap_or_else(PoisonError::into_inner);
        if log.len() < MAX_LOG_BYTES {
            log.push_str(&line);
            log.push('\n');
        }
        drop(log);
        if let Some((_, rest)) = line.split_once("serving http://").filter(|_| !serving) {
            serving = true;
            let _ = sender.send(Ok(rest.split('/').next().unwrap_or_default().to_owned()));
        }
    }
    if !serving {
        let _ = sender.send(Err(log_buffer
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()));
    }
}
