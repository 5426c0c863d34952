"""The command lines of `backup` and `restore`."""
from __future__ import annotations

import argparse
import contextlib
import os
import pathlib
import shutil
import signal
import sys

from ..directory import Directory
from ..errors import Failure
from ..options import ArgumentParser, access_of, add_access_options, seconds
from ..progress import Progress, size_text
from ..topology import SLOTS
from .archive import open_verified, ranges_of
from .preflight import check_target, inspect
from .restoring import Restore
from .saving import Backup
from .scratch import Program, loaded
from .target import Target, encoding_settings

FAILED, PARTLY_RESTORED = 1, 2
BACKUP = """\
Saves the keys and functions of all shards as they were at one moment, while the cluster or set keeps serving. Each primary sends
its data over the network, as it does to a new replica. Writes pause for a few milliseconds.

exit code: 0  the backup is complete
           1  there is no backup
           3  the arguments are wrong"""
RESTORE = """\
Loads a backup into a running cluster or set, which may have any number of shards. It reads the backup with a private
valkey-server, so this machine needs that program, and enough memory for the largest shard of the backup.

exit code: 0  everything was restored
           1  the backup or the target was refused, and nothing was changed
           2  the target has only a part of the backup: run the command again with --replace
           3  the arguments are wrong"""


def make_parser(program: str, description: str, folder_help: str) -> ArgumentParser:
    parser = ArgumentParser(prog=program, description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("address", metavar="HOST:PORT", help="any server of the cluster or set")
    parser.add_argument("folder", metavar="FOLDER", type=pathlib.Path, help=folder_help)
    add_access_options(parser)
    return parser


def treat_signals_as_interrupts() -> None:
    for number in signal.SIGTERM, signal.SIGHUP:
        if signal.getsignal(number) != signal.SIG_IGN:  # nohup ignores SIGHUP.
            signal.signal(number, signal.default_int_handler)


def report(error: BaseException, outcome: str) -> None:
    reason = "it was interrupted" if isinstance(error, KeyboardInterrupt) else str(error)
    print(f"{outcome}: {reason}", file=sys.stderr)


def backup(program: str, arguments: list[str]) -> int:
    parser = make_parser(program, BACKUP, "a new or empty folder")
    parser.add_argument("--patience", type=seconds, default=60, metavar="SECONDS",
                        help="how long to wait for the cluster to settle, for example after a failover (default 60)")
    options = parser.parse_args(arguments)
    treat_signals_as_interrupts()
    os.umask(os.umask(0) | 0o007)  # Other users of this machine must not read the data.
    try:
        directory = Directory(options.address, access_of(parser, options))
        options.folder.mkdir(parents=True, exist_ok=True)
        if any(path.name != "lost+found" for path in options.folder.iterdir()):
            raise Failure(f"{options.folder} is not empty; each backup needs a folder of its own")
        manifest, pause_ms = Backup(directory, options.folder, options.patience, Progress()).make()
    except (Failure, OSError, KeyboardInterrupt) as error:
        report(error, "The backup has failed")
        return FAILED
    if missing := frozenset(range(SLOTS)).difference(*(shard.slots for shard in manifest.shards)):
        print("warning: no server owns slots {} to {}, so the backup has none of their keys".format(*ranges_of(missing)[0]),
              file=sys.stderr)
    size = size_text(sum((options.folder / name).stat().st_size for name in manifest.files()))
    print(f"Saved {size} as of {manifest.time} in {options.folder}. Writes were paused for {pause_ms} ms.")
    return 0


def restore(program: str, arguments: list[str]) -> int:
    parser = make_parser(program, RESTORE, "the folder of the backup")
    add = parser.add_argument
    add("--replace", action="store_true", help="delete all keys and functions of the target first")
    add("--server", default="valkey-server", metavar="PROGRAM", help="the server that reads the backup (default valkey-server)")
    add("--load-module", action="append", default=[], metavar="'PATH [ARGUMENTS]'",
        help="a module whose data types or commands are in the backup; it can be repeated")
    add("--rename-command", action="append", default=[], nargs=2, metavar=("OLD", "NEW"),
        help="a write command that was renamed on the servers of the backup; it can be repeated")
    options = parser.parse_args(arguments)
    treat_signals_as_interrupts()
    progress, has_written = Progress(), False
    try:
        if not (server := shutil.which(options.server)):
            raise Failure(f"{options.server} was not found; install Valkey on this machine, or name it with --server")
        directory = Directory(options.address, access_of(parser, options))
        settings = encoding_settings(options.address, directory.access)
        reader = Program(os.path.abspath(server), options.load_module, options.rename_command, settings)
        manifest = open_verified(options.folder, progress)
        contents = inspect(reader, options.folder, manifest, progress)
        with contextlib.ExitStack() as connections:
            target = Target(directory, connections)
            contents.give_way_to(target.primaries[0].managed_libraries(), progress)
            check_target(target, manifest, contents, options.replace)
            has_written = True
            for primary in target.primaries:
                primary.begin(options.replace, [library.code for library in contents.libraries])
            copier = Restore(target, contents.keys, progress)
            for shard in manifest.shards:
                with loaded(reader, options.folder, shard, progress) as scratch:
                    copier.copy(scratch, shard)
            for primary in target.primaries:
                if not primary.finish():
                    progress.say(f"warning: no replica of {primary.address} has the restored keys yet")
    except (Failure, OSError, KeyboardInterrupt) as error:
        partly = "The target has only a part of the backup. Remove the cause, and run this again with --replace"
        report(error, partly if has_written else "Nothing was restored")
        return PARTLY_RESTORED if has_written else FAILED
    print(f"Restored {copier.keys} keys from the backup of {manifest.time}.")
    return 0
