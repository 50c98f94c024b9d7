# Publishes a release: git tag v0.1.0 && git push origin v0.1.0
name: release
# Started by hand, it only compiles the plugin. Do that before the tag.
on: {push: {tags: ["v*"]}, workflow_dispatch: {}}
permissions: {contents: read}
jobs:
  plugin:
    strategy:
      matrix:
        include:
          # On Linux the plugin needs a C library that is at least as new as that of its container.
          - {platform: linux-amd64, runner: ubuntu-24.04, container: "rust:1.100.1-bookworm"}
          - {platform: linux-arm64, runner: ubuntu-24.04-arm, container: "rust:1.100.1-bookworm"}
          - {platform: darwin-arm64, runner: macos-15}
          - {platform: windows-amd64, runner: windows-2022}
    runs-on: ${{ matrix.runner }}
    container: ${{ matrix.container }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - run: rustup toolchain install --no-self-update
      - shell: bash
        env: {QUORATE_ISSUES: "${{ github.server_url }}/${{ github.repository }}/issues"}
        run: AWS_LC_SYS_PREBUILT_NASM=1 cargo build --release --locked --bin quorate
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: ${{ matrix.platform }}
          path: |
            target/release/quorate
            target/release/quorate.exe
  release:
    needs: plugin
    if: github.event_name == 'push'
    runs-on: ubuntu-24.04
    # It compiles the lab, its images, and the release twice.
    timeout-minutes: 180
    # id-token: cosign signs in the name of this workflow, so that there is no key to keep.
    permissions: {actions: read, contents: write, packages: write, id-token: write}
    env:
      IMAGE: ghcr.io/${{ github.repository }}
      TAG: ${{ github.ref_name }}
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: ./.github/actions/lab
      # Fails if they were not kept: CONTRIBUTING.md, "Publish a release".
      - run: diff deploy/examples tests/generated/released/examples
      - run: gh run download "$GITHUB_RUN_ID" --dir plugins
      # The cluster on which the release is tried needs root.
      - run: |
          sudo env "HOME=$HOME" "PATH=$PATH" cargo lab release "${TAG#v}" --image "${IMAGE,,}" \
            --url "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$TAG" \
            --plugin linux/amd64=plugins/linux-amd64/quorate \
            --plugin linux/arm64=plugins/linux-arm64/quorate \
            --plugin darwin/arm64=plugins/darwin-arm64/quorate \
            --plugin windows/amd64=plugins/windows-amd64/quorate.exe
          sudo chown --recursive "$USER" release "$HOME/go" "$HOME/.cache" "$HOME/.cargo"
      - name: publish and sign
        run: |
          version=${TAG#v} image=${IMAGE,,}
          echo "$GH_TOKEN" | skopeo login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          skopeo copy --preserve-digests "oci-archive:release/quorate-$version.oci.tar:$version" "docker://$image:$version"
          PATH="$PATH:$(go env GOPATH)/bin"
          # GitHub makes the package of a first release private.
          skopeo inspect --no-creds "docker://$image:$version" > /dev/null || { echo "make the package $image public, then run this again"; exit 1; }
          go install github.com/sigstore/cosign/v3/cmd/cosign@v3.1.6
          echo "$GH_TOKEN" | cosign login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          cosign sign --yes "$image@$(skopeo inspect --format '{{.Digest}}' "docker://$image:$version")"
          cosign sign-blob --yes --bundle release/SHA256SUMS.sigstore.json release/SHA256SUMS
          tar --create --gzip --directory release --file "examples-$version.tar.gz" examples
          gh release create "$TAG" --verify-tag --generate-notes release/*.* release/SHA256SUMS "examples-$version.tar.gz"
