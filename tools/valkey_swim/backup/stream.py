"""Receives a primary's data as a replica does: first a dump, and then the writes that follow it."""
from __future__ import annotations

import contextlib
import os
import pathlib
import socket
import threading
import time

from ..connection import Access, Connection
from ..directory import TIMEOUT_S, naming
from ..errors import ErrorReply, Failure, NoReply

SILENCE_LIMIT_S = 60
POLL_S = 0.1
# The primary sends no writes before it has an acknowledgement. It is of offset 0, so that WAIT never counts on this tool.
ACKNOWLEDGEMENT = b"*3\r\n$8\r\nREPLCONF\r\n$3\r\nACK\r\n$1\r\n0\r\n"
WITHHOLDS_DATA = ("it is not the primary any more, or it is empty while a replica that may still have the data is down. "
                  "Start that replica, or remove it with CLUSTER FORGET if it is lost")


class Stream(threading.Thread):
    def __init__(self, address: str, access: Access, stem: pathlib.Path) -> None:
        super().__init__(daemon=True)
        self.address = address
        self.dump, self.writes = stem.with_suffix(".rdb"), stem.with_suffix(".aof")
        self.history = ""  # This is the replication id.
        self.received_bytes = 0
        self.has_dump = False
        self.error: Failure | OSError | None = None  # An OSError comes from the local disk.
        self._first_offset = self._offset = 0
        self._is_stopping = False
        self._unread = b""
        self._next_acknowledgement = 0.0
        with naming(address), contextlib.ExitStack() as on_failure:
            self._connection = on_failure.enter_context(Connection(address, access, TIMEOUT_S))
            self.version = self._connection.fields("INFO", "server")["valkey_version"]
            self._connection.ask("REPLCONF", "capa", "eof")  # The primary need not write the dump to its disk.
            self._connection.ask("REPLCONF", "version", self.version)
            self._connection.send(["PSYNC", "?", "-1"])
            on_failure.pop_all()
        self._socket = self._connection.raw_socket()
        self._socket.settimeout(POLL_S)

    def has_reached(self, offset: int) -> bool:
        return self.has_dump and self._offset >= offset

    def stop(self) -> None:
        self._is_stopping = True
        self.join()

    def end_at(self, offset: int) -> None:
        self.stop()
        os.truncate(self.writes, offset - self._first_offset)

    def discard(self) -> None:
        self.stop()
        for path in self.dump, self.writes:
            path.unlink(missing_ok=True)

    def run(self) -> None:
        try:
            with naming(self.address), self._connection:
                self._receive_dump()
                self._receive_writes()
        except (Failure, OSError) as error:
            self.error = error

    def _receive_dump(self) -> None:
        reply = self._line()
        if reply.startswith("-NOMASTERLINK"):
            raise ErrorReply(WITHHOLDS_DATA)
        if not reply.startswith("+FULLRESYNC "):
            raise ErrorReply(reply.lstrip("-"))
        _, self.history, offset = reply.split()
        self._first_offset = self._offset = int(offset)
        header = self._line()
        with self.dump.open("wb") as file:
            if header.startswith("$EOF:"):  # The size is not known in advance, so these bytes mark the end.
                mark = header[len("$EOF:"):].encode()
                while mark not in self._unread:
                    file.write(self._take(max(len(self._unread) - len(mark), 0)))
                    self._read()
                file.write(self._take(self._unread.index(mark)))
                self._take(len(mark))
            elif header[1:].isdecimal():
                while left := int(header[1:]) - file.tell():
                    if not self._unread:
                        self._read()
                    file.write(self._take(left))
            else:
                raise ErrorReply(header.lstrip("-"))

    def _receive_writes(self) -> None:
        with self.writes.open("wb") as file:
            self.has_dump = True
            while True:
                written = file.write(self._take(len(self._unread)))
                file.flush()
                self._offset += written
                self._read()

    def _line(self) -> str:
        """The primary sends empty lines while it prepares the dump."""
        while b"\r\n" not in self._unread:
            self._read()
        return self._take(self._unread.index(b"\r\n") + 2).strip().decode(errors="replace")

    def _take(self, size: int) -> bytes:
        taken, self._unread = self._unread[:size], self._unread[size:]
        return taken

    def _read(self) -> None:
        began = time.monotonic()
        while not self._is_stopping:
            try:
                if self.has_dump and time.monotonic() >= self._next_acknowledgement:
                    self._next_acknowledgement = time.monotonic() + POLL_S
                    self._socket.sendall(ACKNOWLEDGEMENT)
                block = self._socket.recv(2**20)
            except socket.timeout:
                if not self.has_dump and time.monotonic() > began + SILENCE_LIMIT_S:
                    raise NoReply(f"it has sent nothing for {SILENCE_LIMIT_S} s") from None
                continue
            except OSError as error:
                raise NoReply(error.strerror or str(error)) from error
            if not block:
                raise NoReply("the server has closed the connection; its log may say why")
            self._unread += block
            self.received_bytes += len(block)
            return
        raise NoReply("the transfer was stopped")
