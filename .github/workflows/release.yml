name: Release

on:
  push:
    tags: ['v[0-9]*', '[0-9]*']
  workflow_dispatch:

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: debian:12
      # The tests mount filesystems and create namespaces. Their overlays need a volume.
      options: --privileged --init --volume /var/tmp
    steps:
      - name: Install Git
        run: |
          sed -i 's/^Types: deb$/& deb-src/' /etc/apt/sources.list.d/debian.sources
          apt-get update
          apt-get upgrade -y # The image gets this system's libraries, and Debian keeps the source of current versions only.
          apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
          generate-run-shell: false
      - name: Check that the tag is the version in meson.build
        if: github.ref_type == 'tag'
        run: |
          grep -Fx "  version: '${GITHUB_REF_NAME#v}'," meson.build
      - name: Build
        run: |
          scripts/package
          scripts/package --portable
          scripts/package --portable --arch arm64
          scripts/package --image
      - name: Test the archive
        run: |
          scripts/setup --portable
          tests/portable/prepare /var/tmp/roots
          tests/portable/run /var/tmp/roots installer debian-12 debian-13 glibc-2.34
      - name: Start the arm64 archive
        run: tests/portable/run /var/tmp/roots arm64-start
      - name: Collect the source code, which the LGPL requires
        run: |
          mkdir dist/source
          git -c safe.directory="$PWD" archive --prefix=quorumfs/ -o dist/source/quorumfs.tar.gz HEAD
          cd dist/source
          for archive in ../*.tar.gz; do tar -xOf "$archive" --wildcards '*/SOURCES'; done |
            grep -E '^(fuse3|gmp)=' | sort -u - ../*-image.tar.sources | xargs apt-get source --download-only
      - uses: actions/upload-artifact@v7
        with:
          name: quorumfs
          if-no-files-found: error
          path: |
            dist/*.deb
            dist/*.tar.gz*
            dist/*-image.tar
            dist/*.tgz
            dist/source

  # Only this job may write, and it runs no code of the repository.
  draft:
    if: github.ref_type == 'tag'
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: quorumfs
          path: dist
      # A repeated run replaces the files of its draft, but never those of a published release.
      - name: Attach the files to a draft release
        run: |
          tag=$GITHUB_REF_NAME
          if ! is_draft=$(gh release view "$tag" --json isDraft --jq .isDraft); then
            gh release create "$tag" --draft --verify-tag --title "quorumfs ${tag#v}" --notes "debian/changelog lists the changes."
          elif [ "$is_draft" != true ]; then
            echo "The release $tag is already published, so its files were left unchanged." >&2
            exit 1
          fi
          find dist -type f -exec gh release upload "$tag" --clobber {} +
