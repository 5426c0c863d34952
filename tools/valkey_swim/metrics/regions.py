"""Derives the metrics of regions from SWIM.STATUS JSON, which also knows the regions of servers that are down."""
from __future__ import annotations

import math
from typing import Any, Iterator

from .catalog import Sample


def region_samples(shards: list[dict[str, Any]]) -> Iterator[Sample]:
    """Every shard with slots should have a copy in every region, except in those with only arbiters and drained servers."""
    regions = {
        node["region"] for shard in shards for node in shard["nodes"]
        if "region" in node and not node["arbiter"] and (shard["slot_count"] or not node.get("draining"))
    }
    for shard in shards:
        if not shard["slot_count"] or "home" not in shard:
            continue
        yield Sample("shard_home", {"shard": shard["id"], "region": shard["home"]}, 1)
        for region in sorted(regions - {shard["home"]}):
            ages = [node["age_ms"] / 1000 for node in shard["nodes"] if node.get("region") == region and "age_ms" in node]
            yield Sample("region_copy_age_seconds", {"shard": shard["id"], "region": region}, min(ages, default=math.inf))
