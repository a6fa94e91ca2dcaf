"""Reads what a program for macOS says about itself. The layouts are those of Apple's loader.h and cs_blobs.h."""

import hashlib
import struct
from collections.abc import Iterator
from pathlib import Path

_ARM64, _EXECUTABLE, _MACOS = 0x0100000C, 2, 1
_BUILD_VERSION, _CODE_SIGNATURE = 0x32, 0x1D
_LOADS_LIBRARY = {0xC, 0x20, 0x80000018, 0x8000001F, 0x80000023}
_CODE_DIRECTORY, _AD_HOC, _SHA256 = 0xFADE0C02, 2, 2


def is_macho(path: Path) -> bool:
    with path.open("rb") as file:
        return file.read(4) == b"\xcf\xfa\xed\xfe"


class Program:
    """Raises `ValueError` unless the file is a program for macOS on Apple silicon."""

    def __init__(self, path: Path) -> None:
        self._data = path.read_bytes()
        if not is_macho(path) or struct.unpack_from("<I4xI", self._data, 4) != (_ARM64, _EXECUTABLE):
            raise ValueError(f"{path} is not a program for Apple silicon")
        builds = [struct.unpack_from("<IBBH", it, 8) for it in self._commands({_BUILD_VERSION})]
        if [platform for platform, *_ in builds] != [_MACOS]:
            raise ValueError(f"{path} is not for macOS")
        [(_, _, minor, major)] = builds
        self.oldest_macos: tuple[int, int] = (major, minor)

    def libraries(self) -> list[str]:
        names = (it[struct.unpack_from("<I", it, 8)[0] :] for it in self._commands(_LOADS_LIBRARY))
        return [name.partition(b"\0")[0].decode() for name in names]

    def is_signed_ad_hoc(self) -> bool:
        """Whether the signature fits each page before it. Otherwise macOS kills the program at its start."""
        for command in self._commands({_CODE_SIGNATURE}):
            [end] = struct.unpack_from("<I", command, 8)
            directory = self._data[end + struct.unpack_from(">I", self._data, end + 16)[0] :]
            magic, flags, at, count, limit, kind, shift = struct.unpack_from(">I8xII8xIIxBxB", directory)
            code, page = memoryview(self._data)[:end], 1 << shift
            hashes = b"".join(hashlib.sha256(code[start : start + page]).digest() for start in range(0, end, page))
            is_ad_hoc = (magic, flags & _AD_HOC, kind) == (_CODE_DIRECTORY, _AD_HOC, _SHA256)
            return is_ad_hoc and limit == end and directory[at : at + 32 * count] == hashes
        return False

    def _commands(self, kinds: set[int]) -> Iterator[bytes]:
        at = 32
        for _ in range(struct.unpack_from("<I", self._data, 16)[0]):
            kind, size = struct.unpack_from("<II", self._data, at)
            if kind in kinds:
                yield self._data[at : at + size]
            at += size
