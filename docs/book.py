"""Builds the manual as a site with mdBook, and fails on a dead link or on a page that SUMMARY.md omits.

Usage: book.py REPOSITORY SITE

The pages link to files all over the repository, but mdBook publishes one directory. So it gets a copy of the pages, together
with the files that they link to. The site then needs no other address, and also works from a local disk.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

# Code is matched too, so that nothing in it is taken for a link.
CODE_OR_LINK = re.compile(r"```.*?```|`[^`]*`|\[(?P<label>(?:`[^`]*`|[^][`])*)\]\((?P<path>[^):#\s]+)(?P<anchor>#[^)\s]*)?\)", re.DOTALL)
IMAGES = {".png", ".svg"}


class Sources:
    """The pages that SUMMARY.md lists, which may be outside docs."""

    def __init__(self, repository: Path) -> None:
        self.repository = repository
        self.docs = repository / "docs"
        self.summary = self.docs / "SUMMARY.md"
        links = CODE_OR_LINK.finditer(self.summary.read_text("utf-8"))
        self.pages = {self.summary, *((self.docs / link["path"]).resolve() for link in links if link["path"])}

    def summary_faults(self) -> list[str]:
        omitted = [f"SUMMARY.md omits {page}" for page in self.docs.rglob("*.md") if page not in self.pages]
        return omitted + [f"SUMMARY.md lists {page}, which does not exist" for page in self.pages if not page.is_file()]

    def location(self, file: Path) -> Path:
        """Where a file of the repository goes in mdBook's source directory."""
        path = file.relative_to(self.docs) if file.is_relative_to(self.docs) else "repository" / file.relative_to(self.repository)
        if file in self.pages:
            # mdBook would rename a README itself, but not the links to it.
            return path.with_name("index.md") if path.name == "README.md" else path
        # Browsers show a .txt file instead of downloading or running it. mdBook takes any link with ".md" for one to a page.
        return path if file.suffix in IMAGES else path.with_name(path.name.removesuffix(".md") + ".txt")

    def copy_page(self, page: Path, destination: Path) -> None:
        """Copies a page and the files that it links to, and points its links at the copies."""

        def relink(link: re.Match[str]) -> str:
            if not link["path"]:
                return link[0]
            target, anchor = (page.parent / link["path"]).resolve(), link["anchor"] or ""
            if not (target.exists() and target.is_relative_to(self.repository)):
                return link[0]  # `dead_links` reports it.
            # The site lists no directories, and has the summary in its sidebar.
            if target.is_dir() or target == self.summary:
                return link["label"]
            if target not in self.pages:
                write(destination / self.location(target), target.read_bytes())
                anchor = ""
            return f"[{link['label']}]({os.path.relpath(self.location(target), self.location(page).parent)}{anchor})"

        write(destination / self.location(page), CODE_OR_LINK.sub(relink, page.read_text("utf-8")).encode())


class BuiltPage(HTMLParser):
    """The anchors and links of a page of the site."""

    def __init__(self, path: Path) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.links: set[str] = set()
        self.feed(path.read_text("utf-8"))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.anchors.update(value for name, value in attrs if value and name == "id")
        self.links.update(value for name, value in attrs if value and name in ("href", "src"))


def write(path: Path, content: bytes) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)


def dead_links(site: Path) -> Iterator[str]:
    """Checks the HTML, because mdBook's anchors can differ from GitHub's. Links to other sites are not followed."""
    pages = {path: BuiltPage(path) for path in site.rglob("*.html")}
    for path, page in pages.items():
        for url in map(urlsplit, page.links):
            if url.scheme:
                continue
            target = (path.parent / unquote(url.path)).resolve() if url.path else path
            if not (target.is_file() and target.is_relative_to(site)):
                yield f"{path.relative_to(site)}: no such file: {url.geturl()}"
            elif url.fragment and target in pages and unquote(url.fragment) not in pages[target].anchors:
                yield f"{path.relative_to(site)}: no such anchor: {url.geturl()}"


def build(repository: Path, site: Path) -> list[str]:
    """Builds the site, and returns its faults."""
    sources = Sources(repository)
    if faults := sources.summary_faults():
        return faults
    with tempfile.TemporaryDirectory() as book:
        shutil.copy(sources.docs / "book.toml", book)
        for page in sources.pages:
            sources.copy_page(page, Path(book, "src"))
        command = ["mdbook", "build", book, "--dest-dir", str(site)]
        mdbook = subprocess.run(command, env={**os.environ, "MDBOOK_LOG": "warn"}, stderr=subprocess.PIPE, text=True, check=False)
    if mdbook.returncode:
        return [f"mdbook failed:\n{mdbook.stderr}"]
    # Warnings count: a <placeholder> outside code, for example, would vanish from its page.
    return mdbook.stderr.splitlines() + sorted(dead_links(site))


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    if not shutil.which("mdbook"):
        sys.exit("mdbook is not on the PATH. Run .ci/install, or install mdBook 0.5 yourself.")
    sys.exit("\n".join(build(Path(sys.argv[1]).resolve(), Path(sys.argv[2]).resolve())) or 0)
