"""A connection to one server. This is the only module that uses redis-py."""
from __future__ import annotations

import contextlib
import dataclasses
import inspect
import socket
from typing import Any, Iterable, Iterator, Union

import redis  # type: ignore[import]  # Debian 12's version has no annotations.

from .address import split_address
from .errors import ErrorReply, Failure, NoReply
from .tls import Tls

# Newer versions of redis-py announce themselves with commands that a restricted user may not run, and can default to RESP3.
# The names are empty because version 7 treats None as a request for the default.
PLAIN_HANDSHAKE = {
    name: value for name, value in {"protocol": 2, "lib_name": "", "lib_version": ""}.items()
    if name in inspect.signature(redis.Redis).parameters
}
Word = Union[str, bytes]


@dataclasses.dataclass(frozen=True)
class Access:
    """What the tool needs, apart from an address, to be let in by a server."""

    user: str | None = None
    password: str | None = dataclasses.field(default=None, repr=False)
    tls: Tls | None = None


class VerbatimErrors(redis.connection.DefaultParser):  # type: ignore[misc]
    """Keeps codes such as NOAUTH in the text of an error reply. The library would turn them into exception classes."""

    EXCEPTION_CLASSES: dict[str, Any] = {}


class Link(redis.Connection):  # type: ignore[misc]
    """Adds TLS, because the library's SSLConnection cannot send or check any name other than that of the host."""

    def __init__(self, address: str, tls: Tls | None, connect_timeout_s: float, reply_timeout_s: float, binary: bool) -> None:
        host, port = (address, 0) if address.startswith("/") else split_address(address)
        super().__init__(host=host or "127.0.0.1", port=port, socket_connect_timeout=connect_timeout_s,
                         socket_timeout=reply_timeout_s, decode_responses=not binary, encoding_errors="replace",
                         parser_class=VerbatimErrors, **PLAIN_HANDSHAKE)
        self._tls = tls
        self.opened: socket.socket | None = None
        self._was_opened = False

    def _connect(self) -> socket.socket:
        # The library reconnects silently. The next command could then reach a restarted server, and would not be authenticated.
        if self._was_opened:
            raise ConnectionError("the connection was closed")
        self._was_opened = True
        self.opened = self._connect_by_tcp() if self.port else self._connect_to_file()
        return self.opened

    def _connect_to_file(self) -> socket.socket:
        with socket.socket(socket.AF_UNIX) as local:
            local.connect(self.host)
            connected = local.dup()
        connected.settimeout(self.socket_timeout)
        return connected

    def _connect_by_tcp(self) -> socket.socket:
        plain: socket.socket = super()._connect()
        if self._tls is None:
            return plain
        with plain:  # The secured socket takes over the descriptor.
            plain.settimeout(self.socket_connect_timeout)
            secured = self._tls.wrap(plain, self.host)
        secured.settimeout(self.socket_timeout)
        return secured


@contextlib.contextmanager
def translated_errors() -> Iterator[None]:
    try:
        yield
    except redis.ResponseError as error:
        raise ErrorReply(str(error)) from error
    except redis.InvalidResponse as error:
        raise NoReply(f"this is not a Valkey server: {str(error)[:60]}") from error
    except (redis.RedisError, OSError, ValueError) as error:
        cause = error.__context__ if isinstance(error.__context__, OSError) else error
        raise NoReply(getattr(cause, "strerror", None) or str(cause)) from error


class Connection:
    """Sends each command at most once, and returns replies as strings, integers and lists.

    The address is HOST:PORT, or the absolute path of a Unix socket. Connecting and authenticating may take `timeout_s` for each
    step. So may later replies, unless `reply_timeout_s` is given. With `binary`, replies contain bytes instead of strings.
    """

    def __init__(self, address: str, access: Access, timeout_s: float, reply_timeout_s: float | None = None,
                 binary: bool = False) -> None:
        self._reply_timeout_s = reply_timeout_s or timeout_s
        self._reply_is_overdue = False
        with translated_errors():
            self._link = Link(address, access.tls, timeout_s, self._reply_timeout_s, binary)
            self._link.connect()
        try:
            if access.password is not None:
                self.send(["AUTH", *([access.user] if access.user else []), access.password])
                self.receive(timeout_s)
        except Failure:
            self._link.disconnect()
            raise

    def __enter__(self) -> Connection:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self._link.disconnect()

    def ask(self, *words: Word) -> Any:
        self.send(words)
        return self.receive()

    def fields(self, *words: str) -> dict[str, str]:
        """Runs a command that replies with lines of the form name:value, such as INFO."""
        return parse_fields(self.ask(*words))

    def setting(self, name: str) -> str:
        """Returns an empty string if the server has no such setting."""
        reply = self.ask("CONFIG", "GET", name)
        return str(reply[1]) if reply else ""

    def receive(self, timeout_s: float | None = None) -> Any:
        """Returns the next reply, or the next message of a subscription.

        After a timeout no further reply is read, but commands are still sent. A server that has stalled will therefore find a
        CLIENT UNPAUSE behind the CLIENT PAUSE that it has not answered.
        """
        with translated_errors():
            if self._reply_is_overdue or not self._link.can_read(timeout_s or self._reply_timeout_s):
                self._reply_is_overdue = True
                raise NoReply("timed out")
            return self._link.read_response()

    def send(self, *commands: Iterable[Word]) -> None:
        """Sends the commands together, and does not wait for their replies."""
        encoded = [[word if isinstance(word, bytes) else word.encode("utf-8", "surrogateescape") for word in words]
                   for words in commands]
        self.send_encoded(b"".join(self._link.pack_commands(encoded)))

    def send_encoded(self, commands: bytes) -> None:
        with translated_errors():
            self._link.send_packed_command([commands])

    def raw_socket(self) -> socket.socket:
        """This is for data that does not consist of replies. All earlier replies must have been read."""
        assert self._link.opened is not None
        return self._link.opened


def parse_fields(text: str) -> dict[str, str]:
    return dict(line.split(":", 1) for line in text.splitlines() if ":" in line)


def pairs(reply: list[Any]) -> dict[str, Any]:
    """Converts a reply in which names and values alternate."""
    return dict(zip(reply[::2], reply[1::2]))
