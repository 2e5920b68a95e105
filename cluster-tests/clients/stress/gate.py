"""Lets one task pause an activity of many others."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Iterator


class Gate:
    def __init__(self) -> None:
        self._is_open = asyncio.Event()
        self._is_open.set()
        # One token for each activity that has passed the gate and has not finished.
        self.in_flight: set[object] = set()

    @contextlib.asynccontextmanager
    async def passing(self) -> AsyncIterator[None]:
        while not self._is_open.is_set():
            await self._is_open.wait()
        self.in_flight.add(token := object())
        try:
            yield
        finally:
            self.in_flight.remove(token)

    @contextlib.contextmanager
    def closed(self) -> Iterator[None]:
        self._is_open.clear()
        try:
            yield
        finally:
            self._is_open.set()
