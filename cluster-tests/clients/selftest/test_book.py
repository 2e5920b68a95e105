"""`make book` publishes the files that the manual links to, and fails on whatever would be broken in the site."""

import shutil
import subprocess
import sys

import pytest

from harness.paths import ROOT

pytestmark = pytest.mark.needs("mdbook")

FILES = {
    "docs/SUMMARY.md": "[Front](README.md)\n\n- [Guide](guides/guide.md)\n- [Design](../DESIGN.md)\n",
    "docs/README.md": "# Front\n\n[contents](SUMMARY.md)\n",
    "docs/guides/guide.md": "# Guide\n",
    "DESIGN.md": "# Design\n\n## Layers\n\n[guide](docs/guides/guide.md#guide)\n",
    "deploy/proxy.cfg": "frontend api\n",
    "deploy/notes.md": "# Notes\n",
}


def build(repository, changes):
    for name, text in (FILES | changes).items():
        (repository / name).parent.mkdir(parents=True, exist_ok=True)
        (repository / name).write_text(text)
    shutil.copy(ROOT / "docs/book.toml", repository / "docs")
    return subprocess.run([sys.executable, ROOT / "docs/book.py", repository, repository / "site"], capture_output=True, text=True, check=False)


def test_links_that_leave_the_manual_work_in_the_site(tmp_path):
    guide = """# Guide\n\n[a](../README.md) [b](../../DESIGN.md#layers) [`[c]`](../../deploy/proxy.cfg) [d](../../deploy/notes.md#notes)
    [e](../../deploy) `[code](../README.md)`"""
    done = build(tmp_path, {"docs/guides/guide.md": guide})
    assert (done.returncode, done.stderr) == (0, "")
    page = (tmp_path / "site/guides/guide.html").read_text("utf-8")
    assert '<a href="../index.html">a</a> <a href="../repository/DESIGN.html#layers">b</a>' in page
    assert "<code>[code](../README.md)</code>" in page
    assert (tmp_path / "site/repository/deploy/proxy.cfg.txt").read_text() == FILES["deploy/proxy.cfg"]


@pytest.mark.parametrize(
    ("name", "text", "fault"),
    [
        ("docs/README.md", "[a](gone.md)", "no such file: gone.html"),
        ("docs/README.md", "![a](gone.png)", "no such file: gone.png"),
        ("docs/README.md", "[a](../deploy/gone.cfg)", "no such file: ../deploy/gone.cfg"),
        ("docs/README.md", "[a](../DESIGN.md#gone)", "no such anchor"),
        ("docs/README.md", "[a](#gone)", "no such anchor"),
        ("docs/README.md", "Give the <placeholder> here.", "placeholder"),
        ("docs/guides/new.md", "# New", "SUMMARY.md omits"),
        ("docs/SUMMARY.md", FILES["docs/SUMMARY.md"] + "- [Gone](gone.md)", "does not exist"),
    ],
)
def test_a_fault_fails_the_build(tmp_path, name, text, fault):
    done = build(tmp_path, {name: text})
    assert done.returncode == 1 and fault in done.stderr, done.stderr
