name: lab
description: Installs Rust, makes room, and restores what `cargo lab` has built and installed.
runs:
  using: composite
  steps:
    - run: rustup toolchain install --no-self-update
      shell: bash
    # A runner is only promised 14 GB.
    - run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet
      shell: bash
    - uses: actions/cache@5a3ec84eff668545956fd18022155c47e93e2684 # v4.2.3
      with:
        # Images and logs are made again by each run.
        path: |
          ~/.cargo/registry
          ~/.cargo/quorate
          ~/.cache/quorate/*
          !~/.cache/quorate/images
          !~/.cache/quorate/logs
        key: lab-${{ runner.os }}-${{ hashFiles('Cargo.*', 'rust-toolchain.toml', '.cargo/*', 'tests/lab/src/binaries.rs') }}
