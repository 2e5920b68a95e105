"""Installs the clients that are written in JavaScript, outside of the repository."""

import pathlib
import shutil
import subprocess

import pytest


def install(name: str, folder: pathlib.Path) -> pathlib.Path:
    """Fills a folder with the files of a client and the packages of its lock file; skips the test without npm."""
    if not shutil.which("node") or not shutil.which("npm"):
        pytest.skip("Node.js or npm is missing: apt-get install nodejs npm")
    for file in (pathlib.Path(__file__).parent / name).iterdir():
        if file.is_file():
            shutil.copy(file, folder)
    subprocess.run(["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline"], cwd=folder, check=True, timeout=300)
    return folder
