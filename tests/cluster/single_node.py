"""A cluster of one server, for tests of the module's own commands."""
from expect import wait_until
from processes import new_folder
from resp3 import Client
from servers import Server


class SingleNode(Server):
    """As a context manager, it runs for the length of the block. `plain` makes a standalone server without the module."""

    def __init__(self, config=None, arguments=(), plain=False, port=None, folder=None):
        config = {"enable-protected-configs": "yes"} | ({"cluster-enabled": "no"} if plain else {}) | (config or {})
        super().__init__(folder or new_folder(), "single", port, config, arguments, native=plain)

    def __enter__(self):
        return self.start()

    def __exit__(self, *_):
        self.lose()

    def client(self):
        return Client(self.port)


def serve_all_slots(server):
    """Assigns all slots to the server, and returns a client once it serves them."""
    client = server.client()
    wait_until(lambda: client.ask("CLUSTER", "ADDSLOTSRANGE", 0, 16383) == "OK", "the slots are assigned", every_s=0.1)
    wait_until(lambda: "cluster_state:ok" in client("CLUSTER", "INFO"), "the node serves")
    return client
