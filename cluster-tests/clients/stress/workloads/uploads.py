"""A user uploads files, and others download them from any node."""

import asyncio
import contextlib
import hashlib

import urllib3

from harness import uploads
from stress.deployment import Member
from stress.workloads import Base


async def https(node: Member, method: str, url: str, **more) -> urllib3.BaseHTTPResponse | None:
    with contextlib.suppress(urllib3.exceptions.HTTPError):
        return await asyncio.to_thread(uploads.https, node, method, url, **more)
    return None


class Workload(Base):
    signs_of_progress = ("uploaded", "downloaded")

    async def prepare(self) -> None:
        self.client = await self.start_client("photographer")

    def loops(self):
        return [self.repeat(4, self.upload), self.repeat(2, self.download_any)]

    async def upload(self) -> None:
        data = self.rng.randbytes(self.rng.randrange(1, 300_000))
        request = f"<request xmlns='{uploads.UPLOAD}' filename='photo.jpg' size='{len(data)}' content-type='image/jpeg'/>"
        if (slot := await self.client.ask("get", request, uploads.SERVICE)) is None:
            return
        headers = {header.get("name"): header.text for header in slot.iterfind(".//{*}header")} | {"Content-Type": "image/jpeg"}
        since = self.history.now()
        response = await https(self.rng.choice(self.company.nodes), "PUT", slot.find(".//{*}put").get("url"), body=data, headers=headers)
        if response and response.status == 201:
            self.history.record("uploaded", url=slot.find(".//{*}get").get("url"), digest=hashlib.sha256(data).hexdigest())
        else:
            self.history.record("failed", since=since, text="an upload", reason=response and response.status)

    async def download_any(self) -> None:
        if files := self.history.of("uploaded"):
            await self.download(self.rng.choice(self.company.nodes), self.rng.choice(files).url, is_final=False)

    async def download(self, node: Member, url: str, is_final: bool) -> None:
        since, response = self.history.now(), await https(node, "GET", url)
        status, digest = (response.status, hashlib.sha256(response.data).hexdigest()) if response else (None, None)
        self.history.record("downloaded", url=url, node=node.index, status=status, digest=digest, is_final=is_final)
        if status != 200:
            self.history.record("failed", since=since, text=f"a download from node {node.index}", reason=status or "no response")

    async def inspect(self) -> None:
        for file in self.history.of("uploaded"):
            for node in self.company.nodes:
                await self.download(node, file.url, is_final=True)

    async def inspect_restored(self, node) -> None:
        for file in self.history.of("uploaded"):
            await self.download(node, file.url, is_final=True)
