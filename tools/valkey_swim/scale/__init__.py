"""`valkey-swim scale` changes the number of shards, and drains servers before they are removed."""
