#!/bin/sh
# The site builds, is searchable and embeds nothing from other hosts. A broken link or anchor fails the build.
set -eu
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
fail() { echo "$1" >&2; exit 1; }

"$SOURCE_DIR/tool/build-site" --site-dir "$work/site"
grep -q 'guides/steps.html#idempotency' site/search/search_index.json || fail 'The search index lacks a guide.'
# The theme would download the renderer for a Mermaid diagram.
if grep -rEo --include='*.html' --include='*.css' \
  '(<(link|script|img|iframe) [^>]*(href|src)=|url\()"?(https?:)?//[^ >]*|class="mermaid"' site; then
  fail 'The site loads these files from other hosts.'
fi

mkdir doc
cat >mkdocs.yml <<END
INHERIT: $SOURCE_DIR/tool/site/mkdocs.yml
hooks: [$SOURCE_DIR/tool/site/hooks.py]
docs_dir: doc
site_dir: broken
END
for link in missing.md README.md#missing; do
  echo "[Broken]($link)" >doc/README.md
  if "$SOURCE_DIR/tool/build-site" --config-file mkdocs.yml >log 2>&1; then fail "The link $link was accepted."; fi
  grep -q "WARNING.*'$link'" log || fail "The build failed for another reason than $link: $(cat log)"
done
