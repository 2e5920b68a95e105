#!/usr/bin/env python3
"""Prints the third-party notices for the hearth binary: the licence texts of the linked crates, Swagger UI and uPlot.

Usage: deploy/notices.py [TARGET]

TARGET is a Rust target triple and defaults to the host. CARGO names the cargo program.
"""

import json
import os
import re
import subprocess
import sys
import zipfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

Package = dict[str, Any]

ROOT = Path(__file__).resolve().parents[1]
LICENCE_FILE = re.compile(r"(un)?licen[cs]e|copying|copyright|notice", re.IGNORECASE)
SWAGGER_CRATE = "utoipa-swagger-ui-vendored"

HEADER = """Third-party notices for Hearth

The hearth binary contains the components listed below. Each licence text appears once, after the components that it covers.
The crates are unmodified, and their source code is available from crates.io under the listed name and version.
"""

MIT = """MIT License

Permission is hereby granted, free of charge, to any person obtaining a copy of this software and associated documentation
files (the "Software"), to deal in the Software without restriction, including without limitation the rights to use, copy,
modify, merge, publish, distribute, sublicense, and/or sell copies of the Software, and to permit persons to whom the
Software is furnished to do so, subject to the following conditions:

The above copyright notice and this permission notice shall be included in all copies or substantial portions of the
Software.

THE SOFTWARE IS PROVIDED "AS IS", WITHOUT WARRANTY OF ANY KIND, EXPRESS OR IMPLIED, INCLUDING BUT NOT LIMITED TO THE
WARRANTIES OF MERCHANTABILITY, FITNESS FOR A PARTICULAR PURPOSE AND NONINFRINGEMENT. IN NO EVENT SHALL THE AUTHORS OR
COPYRIGHT HOLDERS BE LIABLE FOR ANY CLAIM, DAMAGES OR OTHER LIABILITY, WHETHER IN AN ACTION OF CONTRACT, TORT OR OTHERWISE,
ARISING FROM, OUT OF OR IN CONNECTION WITH THE SOFTWARE OR THE USE OR OTHER DEALINGS IN THE SOFTWARE."""

# The BSD Zero Clause licence does not require a notice.
ZERO_CLAUSE_BSD = "These components are under the BSD Zero Clause License, which requires no notice."


def cargo(*arguments: str) -> str:
    command = [os.environ.get("CARGO", "cargo"), *arguments]
    result = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, encoding="utf-8", check=False)
    if result.returncode != 0:
        sys.exit(f"cannot generate the third-party notices: `{' '.join(command)}` failed")
    return result.stdout


def linked_crates(target: str) -> list[Package]:
    """The third-party crates that `hearth` depends on, without build dependencies, dev dependencies and procedural macros."""
    # `cargo metadata` also resolves the features that only tests enable, so `cargo tree` decides which crates are linked.
    tree = cargo("tree", "--locked", "--package", "hearth", "--edges", "normal,no-proc-macro", "--target", target, "--prefix", "none")
    linked = {tuple(line.split()[:2]) for line in tree.splitlines()}
    packages = json.loads(cargo("metadata", "--format-version", "1", "--locked", "--filter-platform", target))["packages"]
    crates = [package for package in packages if package["source"] and (package["name"], f"v{package['version']}") in linked]
    return sorted(crates, key=lambda crate: (crate["name"], crate["version"]))


def licence_files(crate: Package) -> list[Path]:
    """Searches the whole crate, because vendored code such as mimalloc has its licence in a subdirectory."""
    directory = Path(crate["manifest_path"]).parent
    files = {path for path in directory.rglob("*") if path.is_file() and path.suffix != ".rs" and LICENCE_FILE.match(path.name)}
    files.update(path for path in directory.glob("LICENSES/*") if path.is_file())
    if crate["license_file"]:
        files.add(directory / crate["license_file"])
    return sorted(files)


def standard_text(crate: Package) -> str:
    """The text for a crate that declares a licence but ships no licence file."""
    choices = re.split(r" OR |/", crate["license"] or "")
    if "Apache-2.0" in choices:
        return (ROOT / "LICENSE").read_text(encoding="utf-8")
    if "MIT" in choices:
        return MIT
    if "0BSD" in choices:
        return ZERO_CLAUSE_BSD
    sys.exit(f"{crate['name']} {crate['version']} ships no licence file; add the text of {crate['license']} to deploy/notices.py")


def swagger_ui_notices(crate: Package) -> Iterator[tuple[str, str]]:
    """Swagger UI is a zip archive inside its crate."""
    archives = list(Path(crate["manifest_path"]).parent.glob("res/*.zip"))
    if len(archives) != 1:
        sys.exit(f"expected one archive of Swagger UI in {SWAGGER_CRATE}/res, found {len(archives)}; update deploy/notices.py")
    with zipfile.ZipFile(archives[0]) as archive:
        for name in sorted(archive.namelist()):
            if name.endswith(("/LICENSE", "/NOTICE", ".LICENSE.txt")):
                yield f"Swagger UI {archives[0].stem.removeprefix('v')} (Apache-2.0)", archive.read(name).decode()


def notices(crates: list[Package], target: str) -> Iterator[tuple[str, str]]:
    """Pairs of a component and one of its licence texts."""
    yield "The Rust standard library (MIT OR Apache-2.0), copyright The Rust Project Contributors", MIT
    if "musl" in target:
        yield "musl libc (MIT), copyright Rich Felker, et al.", MIT
    yield "uPlot 1.6.32 (MIT)", (ROOT / "src/console/assets/uplot/LICENSE").read_text(encoding="utf-8")
    for crate in crates:
        component = f"{crate['name']} {crate['version']} ({crate['license'] or 'see the text'})"
        files = licence_files(crate)
        for path in files:
            yield component, path.read_text(encoding="utf-8", errors="replace")
        if not files:
            authors = ", ".join(author.split(" <")[0] for author in crate["authors"]) or "its authors"
            yield f"{component}, copyright {authors}", standard_text(crate)
        if crate["name"] == SWAGGER_CRATE:
            yield from swagger_ui_notices(crate)


def render(pairs: Iterator[tuple[str, str]]) -> str:
    """Groups the components whose texts differ only in white space."""
    groups: dict[str, tuple[str, set[str]]] = {}
    for component, text in pairs:
        _, components = groups.setdefault(" ".join(text.split()), (text.strip("\n"), set()))
        components.add(component)
    sections = ["\n".join(["=" * 80, *sorted(components), "-" * 80, text, ""]) for text, components in groups.values()]
    return "\n".join([HEADER, *sections])


def main() -> None:
    target = sys.argv[1] if len(sys.argv) > 1 else cargo("-vV").split("host: ")[1].split()[0]
    sys.stdout.buffer.write(render(notices(linked_crates(target), target)).encode())


if __name__ == "__main__":
    main()
