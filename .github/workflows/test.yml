# What has to pass before a merge, as on every other machine.
name: test
on: [push, pull_request]
permissions: {contents: read}
jobs:
  test:
    runs-on: ubuntu-24.04
    # For two cores, without a cache.
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: ./.github/actions/lab
      # The cluster needs network namespaces of its own, which root may make.
      - run: sudo env "HOME=$HOME" "PATH=$PATH" .ci/run
      # The cache is saved by this user.
      - run: sudo chown --recursive "$USER" ~/.cargo ~/.cache
