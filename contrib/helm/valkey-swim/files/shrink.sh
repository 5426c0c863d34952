# Drains the servers whose pods an upgrade or a rollback is about to remove. Arguments are options for TLS.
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
