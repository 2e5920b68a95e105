"""The cluster as one sequence sees it: the nodes take turns, and names are translated from and to those of the recording."""

import base64
import itertools
import re
from urllib.parse import quote

import requests

from harness.node import SECRET, Node, direct_session
from openfire import responses
from openfire.recording import PLACEHOLDER, RECORDED_SECRET, Json

# All have the same length, so that none is a part of another.
_numbers = itertools.count(710_000_001)


class Target:
    def __init__(self, nodes: list[Node]) -> None:
        self._turns = itertools.cycle(nodes)
        self._number = str(next(_numbers))
        self._session = direct_session()

    def close(self) -> None:
        self._session.close()

    def next_node(self) -> Node:
        return next(self._turns)

    def to_actual(self, text: str) -> str:
        return text.replace(PLACEHOLDER, self._number).replace(RECORDED_SECRET, SECRET)

    def to_recorded(self, text: str) -> str:
        """Also decodes the JID of a group, which has its name in base32hex as the localpart and a hash as the resource."""
        text = re.sub(r"\b([0-9a-vA-V]{16,})=*@", self._decode_group, text)
        text = re.sub(r"/[0-9a-f]{32}\b", "/hash", text)
        return text.replace(self._number, PLACEHOLDER)

    def _decode_group(self, localpart: re.Match[str]) -> str:
        padding = "=" * (-len(localpart[1]) % 8)
        try:
            name = base64.b32hexdecode(localpart[1] + padding, casefold=True).decode()
        except ValueError:
            return localpart[0]
        return f"group:{quote(name)}@" if self._number in name else localpart[0]

    def request(
        self, method: str, path: str, body: str | None = None, content_type: str | None = None, accept: str | None = "application/json"
    ) -> requests.Response:
        """Sends a request to the next node. A header that is None is omitted."""
        data = None if body is None else self.to_actual(body).encode()
        headers = {"Content-Type": content_type}
        response = self.next_node().api(method, self.to_actual(path), session=self._session, data=data, accept=accept, headers=headers)

        # This holds even for the steps whose status is known to differ.
        assert response.status_code < 500, f"{method} {path} got {response.status_code}: {response.text}"
        return response

    def summarize(self, response: requests.Response) -> Json:
        text = self.to_recorded(response.content.decode())

        # Openfire was a single node, so all its sessions were local.
        if "/v1/sessions" in response.url:
            text = text.replace("Remote", "Local")

        return responses.summarize(response.status_code, response.headers.get("Content-Type", ""), text)

    def read(self, path: str) -> Json:
        """The summary of a resource, which is empty if it does not exist."""
        response = self.request("GET", path)
        assert response.status_code in (200, 404), f"GET {path} got {response.status_code}: {response.text}"
        return self.summarize(response).get("body", {})


def segment(name: str) -> str:
    return quote(name, safe="@")


def room_path(name: str, service: str, resource: str = "") -> str:
    return f"/chatrooms/{segment(name)}{resource}?servicename={service}"
