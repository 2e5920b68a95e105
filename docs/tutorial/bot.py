"""A bot that answers each message to helpbot once, even if it crashes in between. See ../getting-started/tutorial.md."""

import argparse
import contextlib
import pathlib
import sys
import urllib.parse
from typing import Any

import hearth_api

BOT = "helpbot"


def poll(after: str, wait: int) -> Any:
    """The bot's messages after a position. An empty position means from now on."""
    query = urllib.parse.urlencode({"to": BOT, "after": after, "wait": wait})
    return hearth_api.get(f"/hearth/v1/messages?{query}")


def answer(message: dict[str, Any]) -> None:
    # Two bots that answered each other would never stop.
    if message["sentBy"] or not message["body"]:
        return
    reply = {"to": message["from"], "body": f"You said: {message['body'][:200]}"}
    try:
        hearth_api.post("/hearth/v1/messages", reply, idempotency_key=f"reply-{message['id']}")
    except hearth_api.ApiError as error:
        # The user has been deleted, has left the room, or has blocked the bot. That must not hold up the others.
        if error.status not in (404, 409):
            raise
        print(f"Cannot answer {message['from']}: {error}", file=sys.stderr)


def save(cursor: pathlib.Path, position: str) -> None:
    """Replaces the file atomically, so that a crash cannot truncate it."""
    temporary = cursor.with_suffix(".tmp")
    temporary.write_text(position)
    temporary.replace(cursor)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--cursor", type=pathlib.Path, default="data/helpbot.cursor", help="the file for the feed position")
    cursor: pathlib.Path = parser.parse_args().cursor
    if not cursor.exists():
        cursor.parent.mkdir(parents=True, exist_ok=True)
        save(cursor, poll("", wait=0)["next"])
    print(f"Waiting for messages to {BOT}", flush=True)
    while True:
        batch = poll(cursor.read_text(), wait=25)
        for event in batch["events"]:
            answer(event["data"])
        save(cursor, batch["next"])


if __name__ == "__main__":
    with contextlib.suppress(KeyboardInterrupt):
        main()
