# Drains the servers whose pods an upgrade or a rollback is about to remove, and refuses one that could stop the only copy
# of a shard. Arguments are options for TLS.
# It asks the running servers which pods exist, because a rollback runs this hook as it was rendered for an earlier revision.
set -eu

if [ "$MODE" = set ]; then command=SWIM.CLUSTER; else command=CLUSTER; fi
addresses=$(getent ahosts "$SERVICE" | cut -d ' ' -f 1 | sort -u)
nodes=$(
  for address in $addresses; do
    timeout 10 valkey-cli -e -h "$address" "$@" $command NODES || true
  done | grep -F ".$SERVICE"
) || {
  echo "No server answers, so it is unknown whether pods with data would be removed."
  echo "If this upgrade does not reduce the number of pods, repeat it with --no-hooks."
  exit 1
}

valkey-swim check-rollout $(printf '%s:6379 ' $addresses) "$@" || {
  echo "Get all pods running first. If that takes this upgrade, make a backup, keep the number of pods and use --no-hooks."
  exit 1
}

# A failed server without slots has nothing to give away. If it is a replica, the tool still has to know that it is not to stay.
names_without() { echo "$nodes" | grep -v -E "$1[ ,].*connected *$" | cut -d ' ' -f 2 | cut -d , -f 2 | sort -u; }
surplus=
has_work=false
for name in $(names_without master,fail); do
  pod=${name%%.*}
  if [ "${pod##*-}" -ge "$PODS" ]; then
    surplus="$surplus $name"
    if names_without ,fail | grep -q -x -F "$name"; then has_work=true; fi
  elif [ "$MODE" = set ]; then
    # An upgrade that has failed may have drained it. In a cluster, the Job "grow" undoes that.
    timeout 10 valkey-cli -h "$name" "$@" CONFIG SET swim.drain no >/dev/null || true
  fi
done

if ! $has_work; then
  echo "No pod is removed."
elif [ "$MODE" = set ]; then
  exec valkey-swim scale "$SERVICE:6379" --patience "$PATIENCE" "$@" --drain $surplus
else
  exec valkey-swim scale "$SERVICE:6379" --patience "$PATIENCE" "$@" --shards "$SHARDS"
fi
