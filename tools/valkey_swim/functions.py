"""Reads the function libraries of a server."""
from __future__ import annotations

from typing import NamedTuple

from .connection import Connection


class Library(NamedTuple):
    name: str
    code: bytes
    functions: frozenset[str]

    def overlaps(self, other: Library) -> bool:
        """A server cannot have both."""
        return self.name == other.name or bool(self.functions & other.functions)


def read_libraries(connection: Connection) -> list[Library]:
    """The connection has to be binary."""
    libraries = []
    for entry in connection.ask("FUNCTION", "LIST", "WITHCODE"):
        fields = dict(zip(entry[::2], entry[1::2]))
        functions = frozenset(function[1].decode().lower() for function in fields[b"functions"])
        libraries.append(Library(fields[b"library_name"].decode(), fields[b"library_code"], functions))
    return libraries
