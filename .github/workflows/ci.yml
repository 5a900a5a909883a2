name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: debian:12
      options: --init --privileged # the tests create namespaces and TAP devices
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates gcc git libc6-dev pipx
      - run: pipx install uv # gets the Python of .python-version, and those for the tests of a device's code
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # for the commits that the docs cite
          persist-credentials: false
      - run: ./roamcast run topologies/park-30.toml
      - run: ./roamcast setup mininet
      - run: git config --global --add safe.directory "$PWD"
      - run: bash .ci/run
