"""The command `metrics`, which is the Prometheus exporter."""
