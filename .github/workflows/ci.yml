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
    timeout-minutes: 120
    container:
      image: debian:12
      options: --init --privileged # the tests create namespaces and TAP devices
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git python3
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # a test looks up the commits that the docs cite
          persist-credentials: false
      - run: ./roamcast run topologies/park-30.toml
      - run: ./roamcast test
      - run: ./roamcast test --extended
