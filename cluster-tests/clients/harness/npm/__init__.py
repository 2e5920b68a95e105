"""Installs the clients that are written in JavaScript, outside of the repository."""

import pathlib
import shutil
import subprocess

from harness.needs import require


def install(name: str | pathlib.Path, folder: pathlib.Path) -> pathlib.Path:
    """Fills a folder with the files of a client, or of another folder, and the packages of its lock file."""
    require("npm")
    for file in (pathlib.Path(__file__).parent / name).iterdir():
        if file.is_file():
            shutil.copy(file, folder)
    subprocess.run(["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline"], cwd=folder, check=True, timeout=300)
    return folder
