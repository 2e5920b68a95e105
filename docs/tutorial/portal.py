"""A web shop with chat: it logs its visitor in to Hearth and sends them notifications. See ../getting-started/tutorial.md."""

import argparse
import contextlib
import json
import pathlib
import secrets
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import hearth_api

# A real application takes the user from its own login session.
VISITOR = "mira"
BOT = "helpbot"
PAGE = pathlib.Path(__file__).with_name("index.html")
STROPHE_CDN = "https://cdn.jsdelivr.net/npm/strophe.js@5.0.0/dist/strophe.umd.min.js"
# The id of the confirmation of each order that has not shipped. A real application keeps it in its database.
confirmations: dict[str, str] = {}


def create_user(username: str) -> None:
    """Creates the account unless it exists. Nobody needs its password, so it is random."""
    account = {"username": username, "password": secrets.token_urlsafe()}
    try:
        hearth_api.post("/plugins/restapi/v1/users", account)
    except hearth_api.ApiError as error:
        if error.status != 409:
            raise


def chat_login(username: str) -> dict[str, str]:
    """What the page needs to connect."""
    token = hearth_api.post(f"/hearth/v1/users/{username}/logins", {"seconds": 600})
    return {
        "jid": token["jid"],
        "password": token["password"],
        "websocket": hearth_api.URL.replace("http", "ws", 1) + "/ws/",
        "bot": f"{BOT}@{token['jid'].partition('@')[2]}",
    }


def place_order(username: str) -> dict[str, str]:
    order = secrets.token_hex(4)
    receipt = hearth_api.upload(BOT, "receipt.txt", "text/plain", f"Order {order}: one tin of tea".encode())
    message = {"from": BOT, "to": username, "body": f"Thank you for order {order}!", "attachments": [{"url": receipt}]}
    confirmations[order] = hearth_api.post("/hearth/v1/messages", message, idempotency_key=f"order-{order}")["id"]
    return {"order": order}


def ship_orders() -> None:
    while confirmations:
        order, message_id = confirmations.popitem()
        hearth_api.patch(f"/hearth/v1/users/{BOT}/messages/{message_id}", {"body": f"Order {order} has shipped."})


def unread_count(username: str) -> int:
    return hearth_api.get(f"/hearth/v1/users/{username}/conversations?limit=1")["unread"]


def mark_read(username: str) -> None:
    hearth_api.put(f"/hearth/v1/users/{username}/conversations/{BOT}/read", {})


class Portal(BaseHTTPRequestHandler):
    strophe = STROPHE_CDN

    def do_GET(self) -> None:
        if self.path == "/":
            self.respond("text/html; charset=utf-8", PAGE.read_bytes())
        elif self.path == "/unread":
            self.respond_json(unread_count(VISITOR))
        elif self.path != "/strophe.js":
            self.send_error(404)
        elif "://" in self.strophe:
            self.send_response(302)
            self.send_header("Location", self.strophe)
            self.end_headers()
        else:
            self.respond("text/javascript", pathlib.Path(self.strophe).read_bytes())

    def do_POST(self) -> None:
        if self.path == "/chat-login":
            self.respond_json(chat_login(VISITOR))
        elif self.path == "/orders":
            self.respond_json(place_order(VISITOR))
        elif self.path == "/shipments":
            ship_orders()
            self.respond_json({})
        elif self.path == "/read":
            mark_read(VISITOR)
            self.respond_json({})
        else:
            self.send_error(404)

    def respond_json(self, value: Any) -> None:
        self.respond("application/json", json.dumps(value).encode())

    def respond(self, content_type: str, body: bytes) -> None:
        self.send_response(200)
        self.send_header("Content-Type", content_type)
        self.send_header("Cache-Control", "no-store")
        self.end_headers()
        self.wfile.write(body)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--port", type=int, default=8000)
    parser.add_argument("--strophe", default=STROPHE_CDN, help="URL or path of strophe.umd.min.js")
    options = parser.parse_args()
    Portal.strophe = options.strophe
    create_user(VISITOR)
    with ThreadingHTTPServer(("127.0.0.1", options.port), Portal) as server:
        print(f"Open http://127.0.0.1:{server.server_port}/", flush=True)
        server.serve_forever()


if __name__ == "__main__":
    with contextlib.suppress(KeyboardInterrupt):
        main()
