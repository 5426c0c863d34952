"""Writes to a cluster or a set until standard input closes, and then prints how many acknowledged writes are missing.

For each line on standard input, it waits until every writer has written again, and prints the longest pause since the previous
line. Standard output is JSON. The password comes from REDISCLI_AUTH.
"""
import argparse
import datetime
import itertools
import json
import os
import socket
import sys
import threading
import time

import redis
from redis.crc import key_slot

WRITERS = 10  # Each has one list, and their slots are evenly spaced.
INTERVAL_S = 0.01
NOTABLE_PAUSE_S = 0.5  # Longer ones are logged with their errors, for comparison with the servers' logs.
BALLAST_BYTES = 60000


class Client:
    """Follows redirects, and tries the next server after any other error."""

    def __init__(self, options):
        self.options, self.connection, self.turn, self.errors = options, None, 0, set()

    def next_server(self):
        found = set()
        for host, _, port in (seed.rpartition(":") for seed in self.options.seeds):
            found |= {entry[4][:2] for entry in socket.getaddrinfo(host, port, socket.AF_INET)}
        self.turn += 1
        return sorted(found)[self.turn % len(found)]

    def connect(self, host, port):
        settings = dict(host=host, port=port, password=os.environ.get("REDISCLI_AUTH"), lib_name=None, lib_version=None,
                        socket_connect_timeout=0.1, socket_timeout=5)
        if folder := self.options.certificates:
            self.connection = redis.SSLConnection(
                ssl_ca_certs=f"{folder}/ca.crt", ssl_certfile=f"{folder}/tls.crt", ssl_keyfile=f"{folder}/tls.key",
                ssl_check_hostname=False, **settings)
        else:
            self.connection = redis.Connection(**settings)
        if not self.options.unconfirmed:
            self.send("CLIENT", "CAPA", "confirmed-writes")

    def send(self, *command):
        self.connection.send_command(*command)
        return self.connection.read_response()

    def call(self, *command):
        """Repeats the command until it succeeds."""
        redirect = None
        while True:
            try:
                if not self.connection:
                    self.connect(*(redirect or self.next_server()))
                return self.send(*command)
            except redis.exceptions.MovedError as moved:
                redirect = moved.host, moved.port
            except (redis.RedisError, OSError) as error:
                self.errors.add(str(error)[:80])
                redirect = None
                time.sleep(INTERVAL_S / 2)
            if self.connection:
                self.connection.disconnect()
            self.connection = None


class Writer(threading.Thread):
    def __init__(self, options, key):
        super().__init__(daemon=True)
        self.client, self.key = Client(options), key
        self.acknowledged, self.longest_pause, self.stopping = 0, 0.0, False

    def run(self):
        last = None
        while not self.stopping:
            self.client.call("RPUSH", self.key, self.acknowledged)
            now = time.monotonic()
            pause, last = now - (last or now), now
            self.longest_pause = max(self.longest_pause, pause)
            if pause > NOTABLE_PAUSE_S:
                slot, errors = key_slot(self.key.encode()), sorted(self.client.errors)
                print(f"{datetime.datetime.now():%T.%f} slot {slot} after {pause:.3f} s: {errors}", file=sys.stderr)
            self.client.errors.clear()
            self.acknowledged += 1
            time.sleep(INTERVAL_S)

    def lost(self):
        """The list is read from the primary: in a set, a replica would answer too, but it refuses the write."""
        self.client.call("RPUSH", self.key, -1)
        return len(set(range(self.acknowledged)) - set(map(int, self.client.call("LRANGE", self.key, 0, -1))))


def key_in_part(prefix, part):
    names = (f"{prefix}:{number}" for number in itertools.count())
    return next(name for name in names if key_slot(name.encode()) * WRITERS // 16384 == part)


def lap(writers):
    before = [writer.acknowledged for writer in writers]
    while any(writer.acknowledged < count + 2 for writer, count in zip(writers, before)):
        time.sleep(INTERVAL_S)
    longest = max(writer.longest_pause for writer in writers)
    for writer in writers:
        writer.longest_pause = 0.0
    return round(longest, 3)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("seeds", nargs="+", metavar="HOST:PORT")
    parser.add_argument("--certificates", metavar="FOLDER", help="connect with TLS, using ca.crt, tls.crt and tls.key")
    parser.add_argument("--ballast", type=int, default=100, help=f"first write this many keys of {BALLAST_BYTES} bytes")
    parser.add_argument("--unconfirmed", action="store_true", help="do not wait for replicas")
    options = parser.parse_args()
    prefix, client = os.urandom(4).hex(), Client(options)
    ballast = sorted((f"{prefix}:ballast:{number}" for number in range(options.ballast)), key=lambda key: key_slot(key.encode()))
    for key in ballast:
        client.call("SET", key, os.urandom(BALLAST_BYTES))
    writers = [Writer(options, key_in_part(prefix, part)) for part in range(WRITERS)]
    for writer in writers:
        writer.start()
    for _ in sys.stdin:
        print(lap(writers), flush=True)
    for writer in writers:
        writer.stopping = True
        writer.join()
    lost = sum(writer.lost() for writer in writers) + sum(client.call("STRLEN", key) != BALLAST_BYTES for key in ballast)
    print(json.dumps({"acknowledged": sum(writer.acknowledged for writer in writers) + len(ballast), "lost": lost}))


if __name__ == "__main__":
    main()
