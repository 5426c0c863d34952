"""Serves the metrics over HTTP. This is the only module that uses prometheus-client."""
from __future__ import annotations

import http.server
import socket
import threading
import time
from typing import Callable, Iterable

from prometheus_client import CollectorRegistry, Metric, MetricsHandler

from .catalog import METRICS, PREFIX, Definition, Sample


def empty_family(metric: Definition) -> Metric:
    """The library names a family of counters without the suffix of its samples."""
    return Metric(PREFIX + metric.name.removesuffix("_total"), metric.description, metric.type)


class Collector:
    def __init__(self, gather: Callable[[], Iterable[Sample]]) -> None:
        self._gather = gather
        self._lock = threading.Lock()
        self._latest: list[Metric] = []
        self._latest_began = float("-inf")

    def describe(self) -> list[Metric]:
        return [empty_family(metric) for metric in METRICS]

    def collect(self) -> list[Metric]:
        """Returns values that were read after this call began. Requests that wait at the same time share one scrape."""
        called = time.monotonic()
        with self._lock:
            if self._latest_began < called:
                self._latest_began = time.monotonic()
                self._latest = self._scrape()
            return self._latest

    def _scrape(self) -> list[Metric]:
        families = {metric.name: empty_family(metric) for metric in METRICS}
        for name, labels, value in self._gather():
            families[name].add_sample(PREFIX + name, {label: text for label, text in labels.items() if text}, float(value))
        return [family for family in families.values() if family.samples]


class Handler(MetricsHandler):
    def do_GET(self) -> None:
        try:
            if self.path.partition("?")[0] == "/metrics":
                super().do_GET()
            else:
                self.send_error(404, explain="The metrics are at /metrics")
        except ConnectionError:  # The client did not wait for the answer.
            self.close_connection = True


def make_server(host: str, port: int, gather: Callable[[], Iterable[Sample]]) -> http.server.HTTPServer:
    """The library's own server would scrape the cluster for every path, even for a health probe."""

    class Server(http.server.ThreadingHTTPServer):
        address_family = socket.AF_INET6 if ":" in host else socket.AF_INET

    registry = CollectorRegistry()
    registry.register(Collector(gather))  # type: ignore[arg-type]  # Version 0.9 has no base class for collectors.
    return Server((host, port), Handler.factory(registry))
