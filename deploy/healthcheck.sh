#!/bin/bash
# Health check of a container that is one mesh: exits with 0 while it delivers. It asks /readyz at the remembered address of
# --http, and starts no Node.js if that says yes. Otherwise "cotal status" decides: the mesh may have no daemon of its own.
space=${COTAL_SPACE:-main}
key=$(printf %s "$space" | od -An -v -tx1 | tr -d ' \n')

isReady() {
  local address='"delivery":\{"host":"([^"]+)","port":([0-9]+)\}' addresses status
  read -r addresses < "${COTAL_ROOT:-/data}/.cotal/http.$key.json" && [[ $addresses =~ $address ]] || return
  local host=${BASH_REMATCH[1]} port=${BASH_REMATCH[2]}
  {
    printf 'GET /readyz HTTP/1.0\r\nHost: localhost:%s\r\n\r\n' "$port" >&3
    read -r -t 10 _ status _ <&3
  } 3<> "/dev/tcp/$host/$port"
  [ "$status" = 200 ]
}

isReady 2> /dev/null || cotal status | grep -q '^✓ delivery '
