#!/bin/sh
# What packaging/ makes and says: Debian packages that hold every installed file once, and settings and a health check that
# exist. (`./dev package` builds them of the release and asks lintian too.)
. "$(dirname "$0")/lib.inc"
command -v dpkg-shlibdeps >/dev/null || { echo 'skipped: no dpkg-dev'; exit 77; }
build=$(dirname "$FF")
packaging=$SOURCE_DIR/packaging

# ---- the packages ----
# The sanitizers' libraries belong to no package unless the compiler is Debian's.
mkdir bin
printf '#!/bin/sh\nexec %s --ignore-missing-info "$@"\n' "$(command -v dpkg-shlibdeps)" >bin/dpkg-shlibdeps
chmod +x bin/dpkg-shlibdeps
PATH=$work/bin:$PATH DPKG_DEB_COMPRESSOR_TYPE=none "$SOURCE_DIR/tool/package" "$build" made >out 2>err || fail 'no packages'
DESTDIR=$work/all cmake --install "$build" --prefix /usr >out 2>err || fail 'not installed'
(cd all && find . ! -type d) | sed -E 's|(/man1/.*)|\1.gz|; s|zsh/site-functions|zsh/vendor-completions|' | sort >installed
mkdir tree
for package in made/*.deb; do
  name=${package#made/}
  name=${name%%_*}
  dpkg-deb -c "$package" >contents
  ! grep -v ' root/root ' contents || fail "$name has files of somebody"
  dpkg-deb -x "$package" "tree/$name"
  dpkg-deb -f "$package" Depends >"$name.depends"
  for file in copyright changelog.gz changelog.Debian.gz; do
    [ -s "tree/$name/usr/share/doc/$name/$file" ] || fail "$name has no $file"
  done
  (cd "tree/$name" && find . ! -type d ! -path './usr/share/doc/*' ! -path './usr/share/lintian/*')
done | sort >packed
printf '%s\n' ./usr/share/flowfabric/flowfabric.default ./lib/systemd/system/flowfabric.service | sort - installed |
  diff - packed >differ ||
  fail "installed (<) and packed (>) differ: $(cat differ)"

[ "$(ls made | wc -l)" = 5 ] || fail "packages: $(ls made)"
[ -x tree/flowfabric/usr/bin/ff-server ] && [ -L tree/libflowfabric-dev/usr/lib/libflowfabric.so ] || fail 'files are in other packages'
has flowfabric-postgres.depends libpq5
has flowfabric-valkey.depends libhiredis
cat flowfabric.depends libflowfabric0.depends >depends # who uses SQLite needs no client library
has depends libsqlite3-0
hasnt depends libpq
hasnt depends libhiredis

# ---- installed below a folder, which needs no root, used, and purged: what was stored and nothing else stays ----
mkdir -p sys/var/lib/dpkg/info sys/var/lib/dpkg/updates
: >sys/var/lib/dpkg/status
dpkg_there() {
  PATH=$PATH:/usr/sbin:/sbin dpkg --root="$work/sys" --log=/dev/null --force-not-root --force-depends --force-script-chrootless "$@" \
    >out 2>err || fail "dpkg $1"
}
dpkg_there --install made/*.deb
equal "$(env -u FF_MODULE_DIR sys/usr/bin/ff version)" "$("$FF" version)"

# ---- the service gets a token, unless it has one; an upgrade keeps the settings ----
defaults=sys/etc/default/flowfabric
token=$(sed -n 's/^FF_API_TOKEN=//p' $defaults)
equal ${#token} 64 'lengths of the token'
equal "$(stat -c %a $defaults)" 640 'modes of the settings'
has out "the service's token is in /etc/default/flowfabric"
hasnt out "$token"
cp $defaults before
dpkg_there --install made/flowfabric_*.deb
cmp -s before $defaults || fail 'an upgrade changes the settings'
echo FF_LOG=warn >$defaults
drop_in=sys/etc/systemd/system/flowfabric.service.d/override.conf
mkdir -p "${drop_in%/*}"
printf '[Service]\nEnvironment="FF_API_TOKEN=own"\n' >$drop_in
dpkg_there --install made/flowfabric_*.deb
hasnt $defaults FF_API_TOKEN
rm $drop_in
dpkg_there --install made/flowfabric_*.deb
has $defaults FF_LOG=warn
has $defaults FF_API_TOKEN=
hasnt $defaults "$token"

wants=sys/etc/systemd/system/multi-user.target.wants # as `systemctl enable` leaves it
mkdir -p "$wants" sys/var/lib/flowfabric
ln -s /lib/systemd/system/flowfabric.service "$wants/flowfabric.service"
: >sys/var/lib/flowfabric/flowfabric.db
# shellcheck disable=SC2046
dpkg_there --purge $(for package in made/*.deb; do dpkg-deb -f "$package" Package; done)
equal "$(find sys ! -type d ! -path 'sys/var/lib/dpkg/*')" sys/var/lib/flowfabric/flowfabric.db 'what a purge leaves'

# ---- what is written there exists; the dashboard loads and asks for metrics that there are ----
cat "$packaging"/flowfabric.* "$packaging/Dockerfile" "$packaging/compose.yaml" | grep -oE 'FF_[A-Z_]+' | sort -u >settings
[ "$(lines settings)" -gt 3 ] || fail "no settings were found in $packaging"
while read -r name; do
  grep -q "$name" "$SOURCE_DIR/doc/man/ff-server.1" || fail "ff-server.1 does not know $name"
done <settings
sed -n 's/^#\(FF_[A-Z_]*=\)/\1/p' "$packaging/flowfabric.default" | grep -v -e HASH -e TLS -e ACCESS_FILE >env # these name the user's secrets
"$FFSERVER" --env-file env --check-config 2>err || fail 'the settings to uncomment are wrong'
! grep -hE '^FROM|image:' "$packaging/Dockerfile" "$packaging/compose.yaml" | grep / || fail 'an image of a fixed registry'

start_server --backend memory
python3 - "$port" "$packaging" <<'PY' || fail 'see above'
import json, pathlib, re, subprocess, sys
port, packaging = sys.argv[1], pathlib.Path(sys.argv[2])
dockerfile = (packaging / "Dockerfile").read_text().replace("\\\n", "")
check = json.loads(re.search(r"HEALTHCHECK .* CMD (\[.*\])", dockerfile)[1])
for at, healthy in ((port, True), ("1", False)):
    done = subprocess.run([a.replace("9090", at) for a in check], capture_output=True, timeout=60)
    assert (done.returncode == 0) == healthy, done
PY
echo 'packages: ok'
