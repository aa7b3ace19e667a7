# Runs the gate. The tests need root, namespaces, loop devices and cgroups, so the container is privileged.
name: gate

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: gate-${{ github.ref }}
  cancel-in-progress: true

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container:
      image: gcc:16 # Debian, with GCC in /usr/local
      options: --privileged --init --cgroupns=host --volume /dev:/dev --volume /sys/fs/cgroup:/sys/fs/cgroup
    steps:
      - name: Install git, Python and CMake
        run: |
          apt-get update && apt-get install --yes --no-install-recommends ca-certificates git python3 python3-venv
          python3 -m venv /opt/cmake && /opt/cmake/bin/pip install 'cmake==4.4.*'
          ln -s /opt/cmake/bin/cmake /opt/cmake/bin/ctest /opt/cmake/bin/cpack /usr/local/bin
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: Run the gate
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE" && .ci/run
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: logs
          path: build/logs
