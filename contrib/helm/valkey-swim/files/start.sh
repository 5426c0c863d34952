# Starts the server of a pod. It first adds the settings that only the pod knows: its name, its place and the passwords.
# Arguments are ACL users, each followed by its rules.
set -eu
secrets=/etc/swim
config=/run/valkey/valkey.conf

password_in() {
  [ -s "$secrets/$1" ] || { echo "The Secret has no key $1, or that key is empty." >&2; exit 1; }
  password=$(cat "$secrets/$1")
}

umask 077
{
  echo "include /etc/valkey/size.conf"
  echo "include /etc/valkey/valkey.conf"
  echo "cluster-announce-hostname $POD_NAME.$SERVICE"
  echo "cluster-announce-human-nodename $POD_NAME"
  echo "availability-zone ${ZONE:-$NODE_NAME}"
  if [ "${REDISCLI_AUTH+set}" ]; then
    password_in password
    # With every byte escaped, a password may contain quotes and spaces.
    escaped=$(printf %s "$password" | od -An -v -tx1 | tr -d '\n' | sed 's/ /\\x/g')
    printf 'requirepass "%s"\nprimaryauth "%s"\n' "$escaped" "$escaped"
  fi
  while [ $# -gt 0 ]; do
    password_in "password-$1"
    printf 'user %s on #%s %s\n' "$1" "$(printf %s "$password" | sha256sum | cut -d ' ' -f 1)" "$2"
    shift 2
  done
} >"$config"
umask 022
exec valkey-server "$config"
