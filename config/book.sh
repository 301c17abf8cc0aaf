#!/usr/bin/env bash
# Builds the manual as a searchable HTML book in DIR (default: target/book), and replaces what DIR held before:
#
#   config/book.sh [DIR]
#
# DIR is absolute or relative to the root of the source tree. The script installs mdBook if it is missing.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
destination=$(realpath --canonicalize-missing "${1:-target/book}")
# mdBook empties its destination.
if [ -n "$(ls -A "$destination" 2>/dev/null)" ] && [ ! -e "$destination/toc.html" ]; then
    echo "book.sh: $destination is not empty, and holds no book. Choose another directory" >&2
    exit 1
fi

# shellcheck disable=SC1091
. tests/prerequisites.sh
need_mdbook

# The book keeps the layout of the repository, so that the links to config/ work in both.
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
pages=$(sed -n 's|.*](\(.*\))$|src/guide/\1|p' src/guide/SUMMARY.md | xargs realpath --relative-to=.)
# The examples that the pages link to.
examples=$(xargs grep -ohE '\.\./config/[a-z-]+\.[a-z]+' <<<"$pages" | cut -d/ -f2- | sort -u)
for file in $pages $examples LICENSE src/guide/page.png; do
    install -D --mode=644 "$file" "$stage/src/$file"
done
sed -e 's|](|](src/guide/|' -e 's|src/guide/\.\./\.\./||' src/guide/SUMMARY.md >"$stage/src/SUMMARY.md"
# The pages for contributors are not part of the book.
sed -i -e 's|](src/guide/SUMMARY.md)|](toc.html)|' -e '/src\/contributing/d' "$stage/src/README.md"
cp config/book.toml "$stage"
mdbook build "$stage" --dest-dir "$destination"
