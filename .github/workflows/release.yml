# Builds archives for Linux and macOS, the Debian packages and the images of a tag such as v0.9.0,
# and attaches the files to a draft release.
name: release

on:
  push:
    tags: ["v*"]
  # A rehearsal, which publishes nothing.
  workflow_dispatch:

permissions:
  contents: read

env:
  IMAGE: ghcr.io/${{ github.repository }}

jobs:
  advisories:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
      - uses: EmbarkStudios/cargo-deny-action@v2
        with:
          command: check advisories sources

  build:
    needs: advisories
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15, macos-15-intel]
    runs-on: ${{ matrix.runner }}
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v4
      - name: Build on Debian 12, whose glibc is the oldest that the programs support
        if: runner.os == 'Linux'
        run: |
          docker run --rm --volume "$PWD:/source" --workdir /source rust:1.100-bookworm \
            cargo build --locked --profile dist -p strandline -p strandline-table-writer
      - name: Build
        if: runner.os == 'macOS'
        run: cargo build --locked --profile dist -p strandline -p strandline-table-writer
      - name: Check the version
        if: github.event_name == 'push'
        run: test "v$(target/dist/strandline --version | cut -d' ' -f2)" = "$GITHUB_REF_NAME"
      - name: Write and read a record
        run: |
          export PATH="$PWD/target/dist:$PATH"
          strandline dev --ephemeral --free-ports --exec sh -ec \
            'strandline topic create t; echo hello | strandline produce t; strandline tier offload t; strandline consume t | grep hello'
      - name: Make the archive
        run: packaging/archive target/dist files
      - name: Make the Debian package and the images
        if: runner.os == 'Linux'
        run: |
          sudo apt-get update && sudo apt-get install -y umoci skopeo
          sudo packaging/build --program target/dist/strandline packages
          cp packages/*.deb files
      - name: Push the images of this architecture
        if: runner.os == 'Linux' && github.event_name == 'push'
        env:
          TOKEN: ${{ github.token }}
        run: |
          echo "$TOKEN" | skopeo login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          version=${GITHUB_REF_NAME#v} architecture=$(dpkg --print-architecture)
          for variant in "" -testcontainers; do
            skopeo copy "oci-archive:packages/strandline${variant}_${version}_$architecture.oci.tar" \
              "docker://${IMAGE,,}$variant:$version-$architecture"
          done
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.runner }}
          path: files

  publish:
    if: github.event_name == 'push'
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          path: files
          merge-multiple: true
      - name: Join the images of both architectures
        run: |
          echo "$GH_TOKEN" | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          for variant in "" -testcontainers; do
            image=${IMAGE,,}$variant:${GITHUB_REF_NAME#v}
            docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
          done
      - name: Draft the release
        working-directory: files
        run: |
          sha256sum -- strandline* >SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --draft --generate-notes -- *
