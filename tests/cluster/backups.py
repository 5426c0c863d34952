"""Runs `valkey-swim backup` and `restore`, and reads what they have produced."""
import subprocess
import tempfile

from expect import ROOT, check, equal, wait_until
from processes import new_folder
from resp import Client
from sets import DataSet

TOOL = ROOT / "tools/valkey-swim"
NO_DELAY = {"repl-diskless-sync-delay": 0}


def command_line(command, server, folder, *options):
    reader = ["--server", server.program()] if command == "restore" else []
    return list(map(str, [TOOL, command, f"{server.host}:{server.port}", folder, *reader, *options]))


def run(command, server, folder, *options, stopping=None):
    """The event `stopping` interrupts it."""
    words = command_line(command, server, folder, *options)
    with tempfile.TemporaryFile("w+") as out, tempfile.TemporaryFile("w+") as errors:
        tool = subprocess.Popen(words, stdout=out, stderr=errors)
        try:
            wait_until(lambda: tool.poll() is not None or (stopping and stopping.is_set()), f"{words} ends", 180)
        finally:
            tool.kill()
            tool.wait()
        out.seek(0)
        errors.seek(0)
        done = subprocess.CompletedProcess(words, tool.returncode, out.read(), errors.read())
    check("Traceback" not in done.stderr, done.stderr)
    return done


def back_up(server, *options):
    folder = new_folder() / "backup"
    done = run("backup", server, folder, *options)
    equal(done.returncode, 0, f"the exit code of backup, which said {done.stderr}")
    return folder


def restore(server, folder, *options):
    done = run("restore", server, folder, *options)
    equal(done.returncode, 0, f"the exit code of restore, which said {done.stderr}")


def single_server(config=None, version=None):
    """It forms a set with an arbiter, so it has every key that is restored."""
    return DataSet(1, 1, config, version=version).start().primary()


def digests(servers, database=0):
    """The value and the expiry time of each key of these primaries. Names are in hexadecimal, since they may be binary."""
    script = """#!lua flags=allow-cross-slot-keys
        local found = {}
        for _, key in ipairs(redis.call('KEYS', '*')) do
          local name = key:gsub('.', function(byte) return string.format('%02x', byte:byte()) end)
          local kind, value = redis.call('TYPE', key).ok, nil
          if kind == 'set' then value = redis.call('SORT', key, 'ALPHA')
          elseif kind == 'hash' then value = redis.call('HGETALL', key) table.sort(value)
          elseif kind == 'zset' then value = redis.call('ZRANGE', key, 0, -1, 'WITHSCORES')
          elseif kind == 'list' then value = redis.call('LRANGE', key, 0, -1)
          elseif kind == 'stream' then value = redis.call('XINFO', 'STREAM', key, 'FULL')
          elseif kind == 'string' then value = redis.call('GET', key) end
          found[#found + 1] = {name, kind, redis.sha1hex(cjson.encode(value)), redis.call('PEXPIRETIME', key)}
        end
        return found"""
    found = {}
    for server in servers:
        client = Client(server.host, server.port, timeout_s=60)
        client.call("SELECT", database)
        found |= {name: rest for name, *rest in client.call("EVAL", script, 0)}
        client.close()
    return found
