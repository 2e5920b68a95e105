"""Unpacks the records of a backup file, so that a test can search them. See `src/raft/backup/format.rs`."""

import io


def _number(data: io.BytesIO) -> int:
    return int.from_bytes(data.read(4))


def _lz4_length(data: io.BytesIO, length: int) -> int:
    has_more = length == 15
    while has_more:
        (byte,) = data.read(1)
        length, has_more = length + byte, byte == 255
    return length


def _lz4_block(block: bytes) -> bytes:
    data, out = io.BytesIO(block), bytearray()
    while token := data.read(1):
        out += data.read(_lz4_length(data, token[0] >> 4))
        if offset := int.from_bytes(data.read(2), "little"):
            for _ in range(_lz4_length(data, token[0] & 15) + 4):
                out.append(out[-offset])
    return bytes(out)


def records(backup: bytes) -> bytes:
    file = io.BytesIO(backup)
    file.seek(10)
    file.seek(_number(file) + 8, io.SEEK_CUR)

    snapshot = io.BytesIO()
    while length := _number(file):
        snapshot.write(file.read(length + 4)[4:])
    snapshot.seek(0)
    assert snapshot.read(10).startswith(b"HRTHSNAP")
    snapshot.seek(_number(snapshot) + 4, io.SEEK_CUR)

    chunks = []
    while snapshot.read(1) == b"\x01":
        length, compressed = _number(snapshot), _number(snapshot)
        chunks.append(_lz4_block(snapshot.read(compressed)))
        assert len(chunks[-1]) == length
    return b"".join(chunks)
