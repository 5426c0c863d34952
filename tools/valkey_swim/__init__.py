"""The operator's tool, valkey-swim. Each command is a subpackage, and the modules beside them are shared.

The tool runs on the system's Python and libraries, so it has to work with Python 3.9, redis-py 3.5 and prometheus-client 0.9, and
with later versions.
"""
