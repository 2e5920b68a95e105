"""The image, the release archive and the Debian package ship the third-party notices. The last two also ship the systemd units."""

import gzip
import io
import os
import subprocess
import tarfile
from pathlib import Path

import pytest

from deploy.image import make_image
from harness.paths import ROOT

NOTICES = "usr/share/doc/hearth/THIRD-PARTY-NOTICES"
UNITS = ("hearth.service", "hearth-backup.service", "hearth-backup.timer", "hearth-backup-follow.service")


def output(*command: str | Path, **variables: str) -> bytes:
    return subprocess.run(command, env={**os.environ, **variables}, stdout=subprocess.PIPE, check=True).stdout


@pytest.mark.needs("cargo")
def test_the_notices_cover_linked_crates_and_swagger_ui() -> None:
    notices = output(ROOT / "deploy/notices.py").decode()
    # openraft ships no licence file, and fxhash is an indirect dependency.
    for component in ("sled", "openraft", "fxhash", "Swagger UI", "uPlot"):
        assert f"\n{component} " in notices
    for text in ("Apache License", "Mozilla Public License", "SmartBear", "Leon Sorokin"):
        assert text in notices
    for not_linked in ("proptest", "serde_derive", "cc", "hearth-state"):
        assert f"\n{not_linked} " not in notices


@pytest.mark.needs("cargo")
def test_the_image_and_the_archive_contain_the_notices(tmp_path: Path) -> None:
    made = make_image(tmp_path)
    assert made.returncode == 0, made.stderr
    image = tmp_path / "context"
    notices = (image / NOTICES).read_bytes()
    assert b"Swagger UI" in notices

    (image / "hearth").write_text("#!/bin/sh\necho 'hearth 1.2.3 (0123abc)'\n")
    path = output(ROOT / "deploy/archive.sh", image, tmp_path).decode().strip()
    name = f"hearth-1.2.3-{os.uname().machine}-linux"
    with tarfile.open(path) as archive:
        assert archive.extractfile(f"{name}/THIRD-PARTY-NOTICES").read() == notices
        assert {f"{name}/hearth", f"{name}/LICENSE"} <= set(archive.getnames())
        assert {f"{name}/systemd/{file}" for file in (*UNITS, "backup-follow.env")} <= set(archive.getnames())


@pytest.mark.needs("cargo", "dpkg")
def test_the_debian_package_contains_the_notices(tmp_path: Path) -> None:
    package = output(ROOT / "deploy/deb.sh", os.environ["HEARTH_BIN"], tmp_path, DPKG_DEB_COMPRESSOR_TYPE="none").decode().strip()
    with tarfile.open(fileobj=io.BytesIO(output("dpkg-deb", "--fsys-tarfile", package))) as files:
        assert b"Swagger UI" in gzip.decompress(files.extractfile(f"./{NOTICES}.gz").read())
        assert {"./usr/share/doc/hearth/examples/backup-follow.env", *(f"./usr/lib/systemd/system/{unit}" for unit in UNITS)} <= set(files.getnames())
