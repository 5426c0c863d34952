# Drains the servers whose pods an upgrade or a rollback is about to remove, and refuses one that would lose data.
# Arguments are options for TLS.
# The running servers are asked which those are, because a rollback runs this hook as it was rendered for an earlier revision.
set -eu

if [ "$MODE" = set ]; then command=SWIM.CLUSTER; else command=CLUSTER; fi
nodes=$(
  for address in $(getent ahosts "$SERVICE" | cut -d ' ' -f 1 | sort -u); do
    timeout 10 valkey-cli -e -h "$address" "$@" $command NODES || true
  done | grep -F ".$SERVICE"
) || {
  echo "No server answers, so it is unknown whether pods with data would be removed."
  echo "If this upgrade does not reduce the number of pods, repeat it with --no-hooks."
  exit 1
}

# Kubernetes replaces the pod with the highest number first, even if one with a lower number is down.
if [ "$VOLUMES" = false ]; then
  valkey-swim status "$SERVICE:6379" --json "$@" | python3 -c '
import json, sys
pod = lambda node: node["hostname"].partition(".")[0]
number = lambda node: int(pod(node).rpartition("-")[2])
for shard in json.load(sys.stdin)["shards"]:
    copies = [node for node in shard["nodes"] if node.get("serves") or node.get("in_sync")]
    absent = [node for node in shard["nodes"] if len(copies) == 1 and number(node) < number(copies[0])]
    if shard["slot_count"] and absent:
        sys.exit(f"{pod(copies[0])} has the only copy of its shard, and could be replaced before {pod(absent[0])} has one. "
                 "Get that pod running first, or make a backup and use --no-hooks.")
'
fi

# A failed server without slots has nothing to give away.
names=$(echo "$nodes" | grep -v -E '[ ,]fail[ ,].*connected *$' | cut -d ' ' -f 2 | cut -d , -f 2 | sort -u)
surplus=
for name in $names; do
  pod=${name%%.*}
  if [ "${pod##*-}" -ge "$PODS" ]; then
    surplus="$surplus $name"
  elif [ "$MODE" = set ]; then
    # An upgrade that has failed may have drained it. In a cluster, the Job "grow" undoes that.
    timeout 10 valkey-cli -h "$name" "$@" CONFIG SET swim.drain no >/dev/null || true
  fi
done

if [ -z "$surplus" ]; then
  echo "No pod is removed."
elif [ "$MODE" = set ]; then
  exec valkey-swim scale "$SERVICE:6379" --patience "$PATIENCE" "$@" --drain $surplus
else
  exec valkey-swim scale "$SERVICE:6379" --patience "$PATIENCE" "$@" --shards "$SHARDS"
fi
