name: lab
description: Installs Rust, Python, Go and Node.js, makes room, and restores what `cargo lab` has built and installed.
runs:
  using: composite
  steps:
    - run: rustup toolchain install --no-self-update
      shell: bash
    - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
      with: {python-version-file: .python-version}
    - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
      with: {go-version-file: tests/lab/programs/go.mod, cache: false}
    - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
      with: {node-version-file: tests/azurite/package.json}
    # A runner is only promised 14 GB.
    - run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet
      shell: bash
    - uses: actions/cache@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
      with:
        # Images and logs are made again by each run.
        path: |
          ~/.cargo/registry
          ~/.cargo/quorate
          ~/.cache/quorate/*
          !~/.cache/quorate/images
          !~/.cache/quorate/logs
        key: lab-${{ runner.os }}-${{ hashFiles('Cargo.*', 'rust-toolchain.toml', '.cargo/*', 'tests/lab/src/binaries.rs') }}
