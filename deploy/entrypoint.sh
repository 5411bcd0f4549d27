#!/bin/sh
# Entrypoint of a container that is one mesh: the foreground "cotal up" replaces this shell, so that it gets the container's
# SIGTERM and stops daemon and broker itself. Give the container at least 60 s to stop (docker stop --time 60), an init
# that reaps orphans (docker run --init), and a volume on $COTAL_ROOT. While another container has that volume, it waits.
#
# Arguments are options of "cotal up". If the first is no option, they are a command to run instead: cotal work …
#
#   COTAL_ROOT   workspace, default /data
#   COTAL_SPACE  space, default main
#   COTAL_HOST   address to listen on, default 0.0.0.0, which is why TLS is on unless COTAL_TLS=off
#   COTAL_HTTP   --http for a mesh that remembers none; the image sets it for its health check
set -eu
case ${1:--} in -*) ;; *) exec "$@" ;; esac
root=${COTAL_ROOT:-/data}
space=${COTAL_SPACE:-main}
key=$(printf %s "$space" | od -An -v -tx1 | tr -d ' \n')
case " $* " in *' --http '* | *' --http='*) COTAL_HTTP= ;; esac
[ -z "${COTAL_HTTP:-}" ] || grep -qs '"delivery"' "$root/.cotal/http.$key.json" || set -- --http "$COTAL_HTTP" "$@"
export COTAL_ENTRYPOINT=1 COTAL_HOME="${COTAL_HOME:-$root/.home}"
set -- --standby --root "$root" --space "$space" --host "${COTAL_HOST:-0.0.0.0}" "$@"
[ "${COTAL_TLS:-on}" = off ] || set -- --tls "$@"
exec "$(dirname "$(readlink -f "$0")")/../bin/cotal" up "$@"
