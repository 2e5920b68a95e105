"""A minimal client for Hearth's REST API. It reads HEARTH_URL and HEARTH_KEY from the environment."""

import json
import os
import time
import urllib.error
import urllib.parse
import urllib.request
import uuid
from typing import Any

URL = os.environ.get("HEARTH_URL", "http://127.0.0.1:9090")
ATTEMPTS = 10
# Longer than the longest poll of the message feed.
TIMEOUT_SECONDS = 35


class ApiError(Exception):
    """Hearth has rejected a request."""

    def __init__(self, status: int, text: str) -> None:
        super().__init__(f"Hearth responded with {status}: {text}")
        self.status = status


def get(path: str) -> Any:
    return _call(urllib.request.Request(URL + path))


def post(path: str, body: dict[str, Any], idempotency_key: str | None = None) -> Any:
    return _write("POST", path, json.dumps(body).encode(), idempotency_key=idempotency_key)


def put(path: str, body: dict[str, Any]) -> None:
    _write("PUT", path, json.dumps(body).encode())


def patch(path: str, body: dict[str, Any]) -> None:
    _write("PATCH", path, json.dumps(body).encode())


def upload(owner: str, name: str, content_type: str, content: bytes) -> str:
    """Stores a file and returns its URL."""
    query = urllib.parse.urlencode({"from": owner, "name": name})
    return _write("POST", f"/hearth/v1/files?{query}", content, content_type)["url"]


def _write(method: str, path: str, body: bytes, content_type: str = "application/json", idempotency_key: str | None = None) -> Any:
    """All attempts have the same Idempotency-Key, so the request is executed only once."""
    headers = {"Content-Type": content_type, "Idempotency-Key": idempotency_key or str(uuid.uuid4())}
    return _call(urllib.request.Request(URL + path, body, headers, method=method))


def _call(request: urllib.request.Request) -> Any:
    """Retries while the node is unreachable, the cluster has no leader, or the key is rate-limited."""
    request.add_header("Authorization", f"Bearer {os.environ['HEARTH_KEY']}")
    request.add_header("Accept", "application/json")
    for _ in range(ATTEMPTS):
        try:
            with urllib.request.urlopen(request, timeout=TIMEOUT_SECONDS) as response:
                return json.loads(response.read() or "null")
        except urllib.error.HTTPError as error:
            failure: Exception = ApiError(error.code, error.read().decode())
            if error.code not in (429, 503):
                break
        except OSError as error:
            failure = error
        time.sleep(1)
    raise failure
