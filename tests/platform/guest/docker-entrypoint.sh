#!/bin/sh
# The entry point of the stand-in image. As in the official one, options and configuration files imply the server, and the server
# does not run as root.
set -e
case "$1" in
  -* | *.conf) set -- valkey-server "$@" ;;
esac
if [ "$1" = valkey-server ] && [ "$(id -u)" = 0 ]; then
  chown -R valkey .
  exec setpriv --reuid valkey --regid valkey --clear-groups "$@"
fi
exec "$@"
