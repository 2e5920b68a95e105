//! Emulates a power cut.
//!
//! The data is on a loop-mounted file system. After the process is killed, the image is copied
//! without the page cache, and the copy is mounted instead. This needs root and loop devices.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

const IMAGE_BYTES: u64 = 96 << 20;

/// How often to try copying the image. The file system may still be writing to it.
const MAX_COPY_ATTEMPTS: u32 = 100;

/// A directory whose power can be cut. It is unmounted when dropped.
pub struct Disk {
    at: PathBuf,
    images: TempDir,
    mounted: usize,
}

impl Disk {
    /// Mounts an empty file system at a path.
    ///
    /// # Errors
    /// Why this machine cannot mount it.
    pub fn mount(at: &Path) -> Result<Self, String> {
        let images = tempfile::tempdir().map_err(|error| error.to_string())?;
        fs::create_dir_all(at).map_err(|error| error.to_string())?;
        let disk = Self {
            at: at.to_owned(),
            images,
            mounted: 0,
        };
        let image = disk.image(0);
        File::create(&image)
            .and_then(|file| file.set_len(IMAGE_BYTES))
            .map_err(|error| error.to_string())?;
        run_tool("mkfs.ext4", &["-q".as_ref(), "-F".as_ref(), image.as_ref()])?;
        disk.attach()?;
        fs::remove_dir(at.join("lost+found")).map_err(|error| error.to_string())?;
        Ok(disk)
    }

    /// Cuts the power: everything that is only in the page cache is lost. No process may use the
    /// directory.
    pub fn lose_power(&mut self) {
        let before = self.image(self.mounted);
        self.mounted += 1;
        // Copy first: unmounting would sync.
        assert!(
            (0..MAX_COPY_ATTEMPTS).any(|_| self.try_copy(&before)),
            "the device kept changing during every copy"
        );
        self.detach().expect("nobody uses the directory");
        fs::remove_file(before).expect("an image");
        self.attach().expect("a file system that had its power cut");
    }

    /// Copies the device and returns whether it stayed unchanged meanwhile. A power cut would not
    /// leave a mixture of old and new blocks.
    fn try_copy(&self, device: &Path) -> bool {
        let copy = self.image(self.mounted);
        run_tool(
            "cp",
            &["--sparse=always".as_ref(), device.as_ref(), copy.as_ref()],
        )
        .expect("a copy of the device");
        run_tool(
            "cmp",
            &["--silent".as_ref(), device.as_ref(), copy.as_ref()],
        )
        .is_ok()
    }

    fn image(&self, number: usize) -> PathBuf {
        self.images.path().join(number.to_string())
    }

    fn attach(&self) -> Result<(), String> {
        // The journal is committed late, so that unsynced writes are really lost.
        run_tool(
            "mount",
            &[
                "-o".as_ref(),
                "loop,commit=60".as_ref(),
                self.image(self.mounted).as_ref(),
                self.at.as_ref(),
            ],
        )
    }

    fn detach(&self) -> Result<(), String> {
        run_tool("umount", &[self.at.as_ref()])
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        if self.detach().is_err() {
            let _ = run_tool("umount", &["-l".as_ref(), self.at.as_ref()]);
        }
    }
}

/// Runs a tool and returns its error output.
fn run_tool(name: &str, arguments: &[&OsStr]) -> Result<(), String> {
    let output = Command::new(name)
        .args(arguments)
        .output()
        .map_err(|error| format!("{name}: {error}"))?;
    if output.status.success() {
        Ok(())
    } else {
        Err(format!(
            "{name}: {}",
            String::from_utf8_lossy(&output.stderr).trim()
        ))
    }
}

/// A request body that creates rooms of about 800 bytes each, all in one log entry.
pub fn many_rooms(prefix: &str, count: u32) -> String {
    let text = "a description ".repeat(50);
    let room = |n| {
        format!(
            r#"{{"roomName":"{prefix}{n}","naturalName":"Room {n}","description":"{n} {text}","persistent":true}}"#
        )
    };
    let rooms: Vec<_> = (0..count).map(room).collect();
    format!(r#"{{"chatRooms":[{}]}}"#, rooms.join(","))
}
