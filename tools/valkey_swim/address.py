"""Addresses in the form HOST:PORT, as operators and servers write them."""
from __future__ import annotations


def split_address(address: str) -> tuple[str, int]:
    """Returns the host, which may be empty, and the port. The brackets around an IPv6 address are optional."""
    host, _, port = address.rpartition(":")
    if not port.isdecimal() or not 0 < int(port) < 65536:
        raise ValueError(f"{address!r} is not host:port")
    return host.strip("[]"), int(port)
