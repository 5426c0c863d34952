"""The modules that tests load through the loader, and what they should see."""
from expect import MODULE

SEARCH, UNUSUAL = MODULE.parent / "search_module.so", MODULE.parent / "unusual_module.so"
MYSELF, PRIMARY, REPLICA, PFAIL, FAIL, NO_FAILOVER = (1 << bit for bit in range(6))
FLAGS = {"myself": MYSELF, "master": PRIMARY, "slave": REPLICA, "fail?": PFAIL, "fail": FAIL, "nofailover": NO_FAILOVER}


def through_loader(path, *arguments):
    """What follows loadmodule."""
    return " ".join([str(MODULE), "load", f'"{path}"', *arguments])


def nodes_by_api(server):
    """The fields of each node by its id, as the search module gets them."""
    lines = [line.split() for line in server.call("FIND.CLUSTER")[3:]]
    return {node: dict(field.split("=") for field in fields) for node, *fields in lines}


def api_agrees_with_cluster_nodes(server):
    listed = {
        node.id: (str(node.port), node.primary or "", str(sum(FLAGS.get(flag, 0) for flag in node.flags)))
        for node in server.nodes().values()
    }
    return listed == {node: (told["port"], told["primary"], told["flags"]) for node, told in nodes_by_api(server).items()}
