name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  platform:
    name: Test and install on ${{ matrix.os }}
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          # The compatibility tests take earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          # The oldest supported version. The global installs run on it; the tests use the version in package.json.
          node-version: 26
          cache: npm
      - run: npm install-test
      - run: npm run test:all -- test/install
        if: ${{ !cancelled() }}
      - run: npm run build:exe
      - uses: actions/upload-artifact@v4
        with:
          name: potluck-${{ runner.os }}-${{ runner.arch }}
          path: dist/exe/
          if-no-files-found: error

  full:
    name: Simulations, laboratories and Docker
    runs-on: ubuntu-latest
    # Above the sum of the limits that .ci/run gives its steps, so that a suite that hangs is reported by name.
    timeout-minutes: 220
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          # Too old for potluck, which must then bring its own.
          node-version: 20
          package-manager-cache: false
      - name: Run every check as root, which mounts and network namespaces need
        run: sudo env "PATH=$PATH" POTLUCK_CHROMIUM=/usr/bin/google-chrome bash .ci/run --all
