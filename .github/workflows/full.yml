name: full

on:
  schedule:
    - cron: '17 3 * * 1'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  full:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container:
      image: node:24-bookworm
      # The long tests mount disks and enter namespaces. --init reaps the processes that they orphan.
      options: --privileged --init
      volumes:
        # Loop devices that are made after the container's start.
        - /dev:/dev
        # The runner's Compose, because that of Debian 12 is too old.
        - /usr/libexec/docker/cli-plugins:/usr/libexec/docker/cli-plugins:ro
    steps:
      - uses: actions/checkout@v5
      # The checkout belongs to the runner's user, and the tests run git as root.
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
