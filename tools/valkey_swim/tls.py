"""TLS as valkey-cli uses it: the signature of the CA counts, and the name in the certificate counts only on request."""
from __future__ import annotations

import dataclasses
import ipaddress
import socket
import ssl
import sys
import threading
from typing import Any, Mapping

from .errors import Failure


@dataclasses.dataclass(frozen=True)
class TlsOptions:
    """The fields are named after the command-line options."""

    cacert: str | None = None
    cacertdir: str | None = None
    cert: str | None = None
    key: str | None = None
    sni: str | None = None
    verify_name: bool = False
    insecure: bool = False


class Tls:
    """Secures all connections of one run. Several threads may use it at once."""

    def __init__(self, options: TlsOptions) -> None:
        self._sni = options.sni
        self._context = make_context(options)
        self._warns = not options.insecure and not self._context.check_hostname
        self._warned_hosts: set[str] = set()
        self._lock = threading.Lock()

    def wrap(self, plain: socket.socket, host: str) -> ssl.SSLSocket:
        secured = self._context.wrap_socket(plain, server_hostname=self._sni or host)
        if self._warns and not is_issued_for(secured.getpeercert() or {}, host):
            self._warn_once(host)
        return secured

    def _warn_once(self, host: str) -> None:
        with self._lock:
            if host not in self._warned_hosts:
                self._warned_hosts.add(host)
                print(f"warning: the certificate of {host} is signed by a trusted CA, but was issued for another name. "
                      "Give that name with --sni, or refuse such certificates with --verify-name.", file=sys.stderr, flush=True)


def make_context(options: TlsOptions) -> ssl.SSLContext:
    try:
        context = ssl.create_default_context(cafile=options.cacert, capath=options.cacertdir)
    except OSError as error:
        raise Failure(f"cannot load the CA certificates from {options.cacert or options.cacertdir}: {error}") from error
    # Python 3.13 sets this flag. It refuses certificates that valkey-cli accepts, such as a CA without a key usage extension.
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    context.check_hostname = not options.insecure and bool(options.sni or options.verify_name)
    if options.insecure:
        context.verify_mode = ssl.CERT_NONE
    if certificate := options.cert or options.key:  # One file may hold both.
        try:
            context.load_cert_chain(certificate, options.key)
        except OSError as error:
            files = " and ".join(filter(None, (options.cert, options.key)))
            raise Failure(f"cannot load the client certificate and its key from {files}: {error}") from error
    return context


def is_issued_for(certificate: Mapping[str, Any], host: str) -> bool:
    """Tells whether --verify-name would accept the certificate. This decides only about the warning.

    Python offers OpenSSL's check of the name only as a part of the handshake, and a failed handshake would leave an error in the
    server's log at each run.
    """
    alternatives = certificate.get("subjectAltName", ())
    if address := as_ip_address(host):
        return any(kind == "IP Address" and as_ip_address(value) == address for kind, value in alternatives)
    common_names = [value for part in certificate.get("subject", ()) for key, value in part if key == "commonName"]
    names = [value for kind, value in alternatives if kind == "DNS"] or common_names
    domain = host.lower().partition(".")[2]
    accepted = {host.lower(), f"*.{domain}"} if "." in domain else {host.lower()}
    return any(name.lower() in accepted for name in names)


def as_ip_address(text: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    try:
        return ipaddress.ip_address(text.strip())
    except ValueError:
        return None
