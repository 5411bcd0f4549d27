name: full

on:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  full:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container:
      image: node:26-bookworm
      # The long tests mount disks and enter namespaces. --init reaps the processes that they orphan.
      options: --privileged --init
      volumes:
        # Otherwise the container does not see the loop devices that the tests create.
        - /dev:/dev
        # .ci/run uses the runner's Compose, because Debian 12's is too old.
        - /usr/libexec/docker/cli-plugins:/usr/libexec/docker/cli-plugins:ro
    steps:
      - uses: actions/checkout@v5
      # .ci/run builds nats-server for the long tests.
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false
      # The checkout belongs to the runner's user, and the tests run git as root.
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
