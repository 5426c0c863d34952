#!/usr/bin/python3
"""Keys are counted by slot as they come and go, whatever command does it: random ones, a scan after each."""
import random
import time

from clusters import Cluster
from harness import main, wait_until
from resp import slot_of

TAGS = ("{a}", "{b}", "{c}")  # three slots
KEYS = {tag: [f"{tag}{number}" for number in range(6)] for tag in TAGS}
COMMANDS = 500
SEED = 24

# k, l, m: keys of one slot; a payload of DUMP stands for P.
LINES = """
SET k 1|SET k 1 PX 1|SET k 1 NX|SET k 1 PXAT 1|SETNX k 1|GETSET k 2|GETDEL k|GETEX k PX 1|GETEX k PXAT 1|MSET k 1 l 1 m 1
MSETNX k 1 l 1|APPEND k x|INCR k|SETRANGE k 3 x|SETBIT k 7 1|BITOP AND k l m|BITFIELD k SET u8 0 1|PFADD k 1|PFMERGE k l
DEL k|DEL k l m|UNLINK k l|RENAME k l|RENAME k l|RENAMENX k l|COPY k l|COPY k l REPLACE|RESTORE k 0 P|RESTORE k 0 P REPLACE
RESTORE k 1 P REPLACE ABSTTL|PEXPIRE k 1|PEXPIRE k -1|PEXPIREAT k 1|PERSIST k|TOUCH k|SORT k ALPHA STORE l|FLUSHDB
RPUSH k 1|RPUSH k 1 2|LPOP k|RPOP k 5|LMOVE k l LEFT LEFT|RPOPLPUSH k l|LREM k 0 1|LTRIM k 1 0|LMPOP 2 k l LEFT COUNT 5
BLPOP k l 0.001|SADD k 1|SADD k 1 2|SREM k 1|SPOP k|SPOP k 5|SMOVE k l 1|SINTERSTORE k l m|SDIFFSTORE k l m|SUNIONSTORE k l m
ZADD k 1 1|ZREM k 1|ZPOPMIN k 5|ZREMRANGEBYRANK k 0 -1|ZUNIONSTORE k 2 l m|ZINTERSTORE k 2 l m|ZRANGESTORE k l 0 -1
GEOADD k 1 1 x|GEOSEARCHSTORE k l FROMLONLAT 1 1 BYRADIUS 1 km|HSET k 1 1|HINCRBY k 1 1|HDEL k 1|HSETNX k 1 1
HPEXPIRE k 1 FIELDS 1 1|HGETDEL k FIELDS 1 1|XADD k * f 1|XADD k NOMKSTREAM * f 1|XGROUP CREATE k g $ MKSTREAM|XTRIM k MAXLEN 0
"""
ALL = [line.split() for row in LINES.split("\n") for line in row.split("|") if line]


def command(chance, payload):
    words = dict(zip("klm", chance.sample(KEYS[chance.choice(TAGS)], 3)), P=payload)
    return [words.get(word, word) for word in chance.choice(ALL)]


def script(commands):
    calls = "".join(f"redis.pcall({', '.join(repr(word) for word in words)}) " for words in commands)
    return ["EVAL", f"#!lua flags=allow-cross-slot-keys\n{calls} return 1", "0"]


def step(chance, client, payload):
    """What was sent: a command, or several as a transaction (of this module or, behind WATCH, the server's) or a script."""
    if chance.random() < 0.1:
        client.ask("PEXPIRE", chance.choice(KEYS[chance.choice(TAGS)]), 1)
        time.sleep(0.002)  # the next command finds it expired, or another one does
    kind = chance.choice(("command",) * 6 + ("MULTI", "WATCH", "script"))
    if kind == "command":
        sent = [command(chance, payload)]
    elif kind == "script":
        sent = [script([words for words in (command(chance, "1") for _ in range(4)) if words[0] != "RESTORE"])]
    else:
        first = command(chance, payload)
        tag = next((word[:3] for word in first if str(word)[:3] in TAGS), TAGS[0])
        more = [["SET", KEYS[tag][0], 1], ["DEL", KEYS[tag][0], KEYS[tag][1]], ["RENAME", KEYS[tag][2], KEYS[tag][3]]]
        sent = [["WATCH", KEYS[tag][5]]] * (kind == "WATCH") + [["MULTI"], first, *more, ["EXEC"]]
    for words in sent:
        client.ask(*words)
    return sent


def counted(server):
    """By slot: how many, and which."""
    return {tag: (server.call("CLUSTER", "COUNTKEYSINSLOT", slot_of(tag)),
                  sorted(server.call("CLUSTER", "GETKEYSINSLOT", slot_of(tag), 100))) for tag in TAGS}


def scanned(server):
    found = {tag: sorted(server.call("KEYS", tag + "*")) for tag in TAGS}
    return {tag: (len(keys), keys) for tag, keys in found.items()}


def as_scanned(server):
    for keys in KEYS.values():
        server.call("EXISTS", *keys)  # removes what has expired
    return counted(server) == scanned(server)


def test_counts_and_lists_are_those_of_a_scan():
    with Cluster(2).start() as cluster:
        cluster.create_small([cluster[0]], [(cluster[1], cluster[0])])
        server, replica = cluster
        chance = random.Random(SEED)
        server.call("SET", "{a}0", "1")
        payload = server.call("DUMP", "{a}0")
        for number in range(COMMANDS):
            sent = step(chance, server, payload)
            wait_until(lambda: as_scanned(server), f"the counts are right behind {number}: {sent}", 5, every_s=0.002)
        wait_until(lambda: counted(replica) == scanned(server), "the replica has counted the same", 20)


if __name__ == "__main__":
    main()
