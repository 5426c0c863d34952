"""Builds runnable forms of a command from the server's own documentation: the shortest one, and one more for each option."""
import itertools

# The words K and D stand for a key that the test prepares and for a destination key.
VALUES_BY_TYPE = {"key": "K", "string": "1", "integer": "1", "double": "1", "pattern": "*", "unix-time": "99999999999"}
VALUES_BY_NAME = {
    "destination": "D", "destkey": "D", "newkey": "D", "dst": "D", "storekey": "D", "storedistkey": "D",
    "timeout": "0.001", "seconds": "900", "milliseconds": "900000", "unix-time-milliseconds": "99999999999000",
    "index": "0", "offset": "0", "start": "0", "min": "0", "max": "9", "encoding": "u8", "radius": "500", "width": "500",
    "height": "500", "id": "1-1", "last-id": "9-9", "group": "g", "consumer": "c", "min-idle-time": "0", "ttl": "0",
    "serialized-value": "DUMP_OF_A_KEY",
}  # fmt: skip


def mapping(flat):
    return dict(zip(flat[::2], flat[1::2]))


def is_optional(argument):
    return "optional" in argument.get("flags", ())


def argument_forms(argument, values):
    """Every way to write this argument, the plainest first."""
    inner = [mapping(each) for each in argument.get("arguments", ())]
    if argument["type"] == "pure-token":
        forms = [[]]
    elif argument["type"] == "oneof":
        forms = [form for choice in inner for form in argument_forms(choice, values)]
    elif argument["type"] == "block":
        forms = sequence_forms(inner, values)
    else:
        forms = [[values.get(argument["name"], VALUES_BY_TYPE[argument["type"]])]]
    return [[argument["token"], *form] if "token" in argument else form for form in forms]


def sequence_forms(arguments, values):
    choices = [[[]] * is_optional(argument) + argument_forms(argument, values) for argument in arguments]
    plainest = [forms[0] for forms in choices]
    varied = [plainest[:at] + [form] + plainest[at + 1:] for at, forms in enumerate(choices) for form in forms[1:]]
    return [list(itertools.chain(*parts)) for parts in [plainest, *varied]]


def forms_of(name, documentation, values=None):
    arguments = [mapping(each) for each in documentation.get("arguments", ())]
    return [[*name.upper().split("|"), *form] for form in sequence_forms(arguments, VALUES_BY_NAME | (values or {}))]


def write_commands(server):
    """{name: documentation} of every command and subcommand that the server flags as a write."""
    found = {}
    for command in server.call("COMMAND"):
        for name, _, flags, *_ in [command, *command[9]]:
            if "write" in flags:
                found[name] = mapping(server.call("COMMAND", "DOCS", name)[1])
    return found
