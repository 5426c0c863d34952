"""One data set (swim.slots no): servers with one configuration, and arbiters beside them."""
from expect import wait_until
from processes import new_folder, take_port
from servers import Server


class DataSet:
    """`sentinels`: each gets a Sentinel port, its `sentinel_port`. `of`: servers that are made already.
    Nothing runs before start()."""

    def __init__(self, servers=2, arbiters=1, config=None, sentinels=False, version=None, of=None):
        self.folder = new_folder()
        names = [f"s{i}" for i in range(servers)] + [f"a{i}" for i in range(arbiters)]
        self.all = list(of or (Server(self.folder, name, version=version, native=False) for name in names))
        self.servers, self.arbiters = self.all[:servers], self.all[servers:]
        for arbiter in self.arbiters:
            arbiter.config["swim.arbiter"] = "yes"
        self.config = {"swim.slots": "no", "swim.seeds": ",".join(f"{s.host}:{s.port}" for s in self.all)} | (config or {})
        for server in self.all:
            server.config |= self.config
            if sentinels:
                server.sentinel_port = server.config["swim.sentinel-port"] = take_port()

    def start(self):
        for server in self.all:
            if not server.alive():
                server.start()
        self.wait_whole()
        return self

    def running(self):
        return [s for s in self.servers if s.alive() and not s.stopped]

    def primary(self, other_than=None):
        def serves():
            return next((s for s in self.running() if s is not other_than and s.role() == "master"), None)

        return wait_until(serves, "a primary serves", 60)

    def replicas(self):
        primary = self.primary()
        return [s for s in self.running() if s is not primary]

    def wait_whole(self):
        """All that run have the data, and the set would survive the loss of its primary."""
        def whole():
            linked = all(s.replication().get("master_link_status") == "up" for s in self.replicas())
            survives = self.primary().fields("SWIM.CLUSTER", "INFO")["swim_automatic_failover"] == "yes"
            return linked and (survives or len(self.all) < 3)

        wait_until(whole, "the set is whole", 60)

    def wait_replicated(self):
        offset = int(self.primary().replication()["master_repl_offset"])
        wait_until(lambda: all(int(s.replication()["slave_repl_offset"]) >= offset for s in self.replicas()), "replicas have all")
