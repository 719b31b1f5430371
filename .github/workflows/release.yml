name: Release

# A tag v1.2.3 releases version 1.2.3; deno.json must have the same version.
on:
  push:
    tags: ["v*"]

permissions:
  contents: read

env:
  DENO_VERSION: 2.9.10
  NO_COLOR: "1"

jobs:
  ci:
    uses: ./.github/workflows/ci.yml
    with:
      all: true

  # The deployment files with the real executable and image. ci.yml has the smoke test for Docker.
  smoke:
    runs-on: ubuntu-latest
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: denoland/setup-deno@22d081ff2d3a40755e97629de92e3bcbfa7cf2ed # v2.0.5
        with:
          deno-version: ${{ env.DENO_VERSION }}
      - name: systemd
        run: |
          deno task compile
          sudo bash tests/smoke/systemd.sh dist/dynomite
      - name: Kubernetes
        run: |
          docker build --build-arg "DYNOMITE_COMMIT=$GITHUB_SHA" --tag dynomite:smoke .
          kind create cluster --wait 300s
          kind load docker-image dynomite:smoke
          bash tests/smoke/kubernetes.sh dynomite:smoke
          bash tests/smoke/regions.sh dynomite:smoke

  executables:
    needs: [ci, smoke]
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: denoland/setup-deno@22d081ff2d3a40755e97629de92e3bcbfa7cf2ed # v2.0.5
        with:
          deno-version: ${{ env.DENO_VERSION }}
      - name: Compare the tag with the version
        run: test "$GITHUB_REF_NAME" = "v$(jq --raw-output .version deno.json)"
      - name: Build executables, SBOM and checksums
        run: |
          deno task compile:all
          cd dist && sha256sum --check SHA256SUMS
      - name: Publish
        run: gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --title "$GITHUB_REF_NAME" --notes-file CHANGELOG.md
        env:
          GH_TOKEN: ${{ github.token }}

  container:
    needs: [ci, smoke]
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Build for both architectures and push
        run: |
          image="ghcr.io/$(echo "$GITHUB_REPOSITORY" | tr '[:upper:]' '[:lower:]')"
          echo "$GH_TOKEN" | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          docker buildx create --use
          docker buildx build --platform linux/amd64,linux/arm64 --build-arg "DYNOMITE_COMMIT=$GITHUB_SHA" \
            --provenance=mode=max --sbom=true --tag "$image:${GITHUB_REF_NAME#v}" --tag "$image:latest" --push .
        env:
          GH_TOKEN: ${{ github.token }}
