"""Backups that the age tool has encrypted, and kinds of age keys that Hearth cannot use."""

import json
import subprocess

import pytest

from harness.cli import run_cli


@pytest.mark.needs("age")
def test_a_backup_in_ascii_armour_is_restored(node, tmp_path):
    plain, armoured, key = (tmp_path / name for name in ("plain", "armoured", "key"))
    done = run_cli(None, "backup", "--url", node.url, plain)
    assert done.returncode == 0, done.stderr
    subprocess.run(["age-keygen", "-o", key], check=True, capture_output=True)
    subprocess.run(["age", "--encrypt", "--armor", "--identity", key, "-o", armoured, plain], check=True)
    assert "--identity" in run_cli(None, "backup", "verify", armoured).stderr
    checksums = [json.loads(run_cli(None, "backup", "verify", file, "--json", "--identity", key).stdout)["checksum"] for file in (plain, armoured)]
    assert checksums[0] == checksums[1]
    done = run_cli(None, "restore", armoured, "--identity", key, "--data-dir", tmp_path / "data")
    assert done.returncode == 0, done.stderr

    # age ignores the stanza that names the cluster.
    recipient = subprocess.run(["age-keygen", "-y", key], check=True, capture_output=True, text=True).stdout.strip()
    run_cli(node, "backup", "--recipient", recipient, plain, check=True)
    assert subprocess.run(["age", "--decrypt", "--identity", key, plain], check=True, capture_output=True).stdout.startswith(b"HRTHBKUP")

    armoured.write_text(armoured.read_text()[:-200])
    done = run_cli(None, "backup", "verify", armoured, "--identity", key)
    assert done.returncode != 0 and "damaged or cut off" in done.stderr, done.stderr


@pytest.mark.parametrize(
    ("recipient", "error"),
    [
        ("age1pq1" + "q" * 1950, "post-quantum (age1pq1) recipients are not supported"),
        ("age1yubikey1qqqq", "plugin recipients are not supported"),
        ("ssh-ed25519 AAAA", "SSH recipients are not supported"),
        ("AGE-SECRET-KEY-1QQQQ", "got a secret key"),
        ("age1qqqq", "age1qqqq is not a valid age recipient"),
    ],
    ids=["post-quantum", "plugin", "SSH", "secret", "invalid"],
)
def test_an_unusable_recipient_is_refused_with_the_reason(node, tmp_path, recipient, error):
    done = run_cli(None, "backup", "--url", node.url, "--recipient", recipient, tmp_path / "backup")
    assert done.returncode != 0 and error in done.stderr, done.stderr
    assert "QQQQ" not in done.stderr and not any(tmp_path.iterdir())


def test_a_post_quantum_identity_is_refused_with_the_reason(tmp_path):
    (tmp_path / "backup").write_text("age-encryption.org/v1\n")
    (tmp_path / "key").write_text("# created today\nAGE-SECRET-KEY-PQ-1QQQQ\n")
    assert "post-quantum keys are not supported" in run_cli(None, "backup", "verify", tmp_path / "backup", "--identity", tmp_path / "key").stderr
