# Builds the files of a tag, and attaches them to a draft release. See RELEASING.md.
name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: write
jobs:
  release:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    container:
      image: golang:1.27-bookworm # the tests check the manual's site with the MkDocs of Debian 12
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Let root use the runner's checkout
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - name: Install MkDocs and gh
        run: |
          scripts/deps packaging/site/needs
          apt-get install -y --no-install-recommends gh
      - name: Compare the tag with the version in the source
        run: test "$(packaging/version "$GITHUB_REF_NAME")" = "$(packaging/version)"
      - run: make vuln
      - run: make release
        env:
          MAINTAINER: ${{ vars.MAINTAINER }}
      - name: Create the draft
        run: |
          awk -v number="${GITHUB_REF_NAME#v}" '/^## / { inside = $2 == number; next } inside' CHANGELOG.md |
            sed "s|](docs/|]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/docs/|g" |
            gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes-file - dist/*
        env:
          GH_TOKEN: ${{ github.token }}
