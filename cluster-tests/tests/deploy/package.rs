//! The Debian package is installed, upgraded, removed and purged on a copy of this system.
//!
//! The copy is an overlay in its own mount namespace, which takes a second and leaves no trace.
//! Without the privileges to create one, the test is skipped.

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use cluster_tests::node::binary;
use cluster_tests::skip;

use super::{file, program};

/// Mounts the copy on /mnt/root, and keeps it until the end of the standard input.
const COPY: &str = "
mount -t tmpfs tmpfs /mnt
mkdir /mnt/changes /mnt/work /mnt/root
mount -t overlay overlay -o lowerdir=/,upperdir=/mnt/changes,workdir=/mnt/work /mnt/root
mount --rbind /proc /mnt/root/proc
mount --rbind /dev /mnt/root/dev
echo ready
exec cat";

/// A writable copy of this system. It is discarded when dropped.
struct System(Child);

impl System {
    fn copy() -> Option<Self> {
        let mut holder = Command::new("unshare")
            .args(["--mount", "--propagation", "private", "sh", "-ec", COPY])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .ok()?;
        let mut line = String::new();
        BufReader::new(holder.stdout.take()?)
            .read_line(&mut line)
            .ok()?;
        let system = Self(holder);
        (line == "ready\n").then_some(system)
    }

    /// Runs a command in the copy. Returns whether it succeeded, and its output.
    fn run(&self, command: &str) -> (bool, String) {
        let namespace = format!("--mount=/proc/{}/ns/mnt", self.0.id());
        let output = Command::new("nsenter")
            .args([&namespace, "chroot", "/mnt/root", "sh", "-c"])
            .arg(format!("exec 2>&1; {command}"))
            .env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin")
            .env("DEBIAN_FRONTEND", "noninteractive")
            .output()
            .unwrap();
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        (output.status.success(), text)
    }

    #[track_caller]
    fn succeeds(&self, command: &str) -> String {
        let (done, text) = self.run(command);
        assert!(done, "{command}: {text}");
        text
    }

    #[track_caller]
    fn fails(&self, command: &str) {
        let (done, text) = self.run(command);
        assert!(!done, "{command}: {text}");
    }
}

impl Drop for System {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Builds the package from the binary under test.
fn package(dir: &Path) -> PathBuf {
    let made = Command::new(file("deploy/deb.sh"))
        .arg(binary())
        .arg(dir)
        .env("DPKG_DEB_COMPRESSOR_TYPE", "none")
        .output()
        .unwrap();
    assert!(made.status.success(), "{made:?}");
    String::from_utf8(made.stdout).unwrap().trim_end().into()
}

#[test]
#[ignore = "needs root"]
fn the_package_starts_nothing_and_keeps_edited_configuration_and_data() {
    if program("dpkg-deb", "dpkg").is_none() {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let install = format!("dpkg --no-triggers -i {}", package(dir.path()).display());
    let Some(system) = System::copy() else {
        return skip("only root can make a copy of this system, and not in every container");
    };

    let text = system.succeeds(&install);
    // Without `--no-block` the command blocks while the first node of a cluster waits for the
    // others.
    assert!(
        text.contains("systemctl enable --now --no-block hearth"),
        "{text}"
    );
    system.fails("systemctl is-enabled hearth");
    assert_eq!(
        system.succeeds("stat -c '%U %a' /var/lib/hearth"),
        "hearth 700\n"
    );
    system.succeeds("runuser -u hearth -- hearth config check --config /etc/hearth/hearth.toml");

    system.succeeds(
        "systemctl enable hearth hearth-backup.timer; echo '# mine' >>/etc/hearth/hearth.toml",
    );
    let text = system.succeeds(&install);
    assert!(text.contains("systemctl restart hearth"), "{text}");
    system.succeeds("systemctl is-enabled hearth && grep mine /etc/hearth/hearth.toml");

    system
        .succeeds("runuser -u hearth -- touch /var/lib/hearth/data; dpkg --no-triggers -r hearth");
    system.fails("command -v hearth");
    system.fails("test -L /etc/systemd/system/multi-user.target.wants/hearth.service");
    system.fails("test -L /etc/systemd/system/timers.target.wants/hearth-backup.timer");
    system.succeeds("grep mine /etc/hearth/hearth.toml");

    system.succeeds("dpkg --no-triggers -P hearth && test -e /var/lib/hearth/data");
    system.fails("test -e /etc/hearth");
}
