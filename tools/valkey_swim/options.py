"""What the command lines of all commands share, above all the options for authentication and TLS."""
from __future__ import annotations

import argparse
import contextlib
import dataclasses
import os
import sys
import threading
from typing import NoReturn

from .cli import CANNOT_RUN
from .connection import Access
from .tls import Tls, TlsOptions


class ArgumentParser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        """The usual exit code for wrong arguments, 2, has another meaning in these commands."""
        self.print_usage(sys.stderr)
        self.exit(CANNOT_RUN, f"{message}\n")


def seconds(text: str) -> float:
    with contextlib.suppress(ValueError):
        if 0 <= float(text) <= threading.TIMEOUT_MAX:
            return float(text)
    raise argparse.ArgumentTypeError(f"{text!r} is not a number of seconds")


def add_access_options(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument_group("authentication and TLS").add_argument
    add("--user", help="the ACL user, which needs a password")
    add("-a", "--pass", dest="password",
        help="the password; prefer VALKEYCLI_AUTH or REDISCLI_AUTH, since other users of this machine can read arguments")
    add("--tls", action="store_true", help="connect with TLS")
    add("--cacert", metavar="FILE", help="the CA certificate that servers are verified with")
    add("--cacertdir", metavar="FOLDER", help="a folder of trusted CA certificates")
    add("--cert", metavar="FILE", help="the client certificate")
    add("--key", metavar="FILE", help="the private key of the client certificate")
    add("--sni", metavar="NAME", help="send this server name, and refuse certificates that were issued for another name")
    add("--verify-name", action="store_true",
        help="refuse a certificate that was not issued for the server's host name or address; the default is a warning")
    add("--insecure", action="store_true", help="accept any certificate")


def password_of(options: argparse.Namespace) -> str | None:
    """Returns the first password that is not empty. An empty one counts only for a named user, who may have `nopass`."""
    given = (options.password, os.environ.get("VALKEYCLI_AUTH"), os.environ.get("REDISCLI_AUTH"))
    return next(filter(None, given), "" if options.user and "" in given else None)


def tls_options_of(options: argparse.Namespace) -> TlsOptions:
    return TlsOptions(**{field.name: getattr(options, field.name) for field in dataclasses.fields(TlsOptions)})


def access_of(parser: argparse.ArgumentParser, options: argparse.Namespace) -> Access:
    """Raises Failure if a certificate cannot be loaded."""
    if options.verify_name and (options.insecure or not options.tls):
        parser.error("--verify-name needs --tls, and cannot be combined with --insecure")
    return Access(options.user, password_of(options), Tls(tls_options_of(options)) if options.tls else None)
