#!/bin/sh
# Which time zone data schedules follow, and what `ff doctor` reports about it. The versions used here are so old or so
# far ahead that the results do not depend on today's date.
. "$(dirname "$0")/../lib.inc"
unset TZDIR

# noon ZONE DAY: the UTC hour of local noon.
noon() {
  expect 0 schedule next '0 12 * * *' --zone "$1" --from "$2T00:00:00Z" -n 1
  cut -c12-13 out
}

# zones_check: the status and the detail of the check.
zones_check() {
  expect 0 doctor -o jsonl
  grep '"zones"' out >check || fail 'the doctor has no check of the zones'
}

# folder NAME VERSION: zone data in which London has the rules of Tokyo, so that its use is visible.
folder() {
  mkdir -p "$1/Europe"
  cp /usr/share/zoneinfo/Asia/Tokyo "$1/Europe/London"
  [ -z "$2" ] || echo "# version $2" >"$1/tzdata.zi"
}

expect 0 submit task

# British Columbia stopped changing its clocks in 2026. That holds even if the files of the system are older, and those
# files still provide the history: Mexico City had daylight saving time until 2022.
equal "$(noon America/Vancouver 2026-12-01)" 19
equal "$(noon America/Vancouver 2025-12-01)" 20
equal "$(noon America/Mexico_City 2022-07-01)" 17
equal "$(noon America/Mexico_City 2024-07-01)" 18

mkdir empty
export TZDIR="$work/empty"
equal "$(noon America/Vancouver 2026-12-01)" 19
equal "$(noon Japan 2026-12-01)" 03
zones_check
has check "time zone data $(sed -n 's/.*ZONES_VERSION "\(.*\)"/\1/p' "$SOURCE_DIR/src/base/time/zones_version.h") (built in)"

folder old 2001c
TZDIR=$work/old
equal "$(noon Europe/London 2026-12-01)" 03
zones_check
has check '"warn"'
has check "time zone data 2001c ($work/old) is more than a year old"

folder current 2999a
TZDIR=$work/current
zones_check
has check '"ok"'
has check "time zone data 2999a ($work/current)\""

folder unnamed ''
TZDIR=$work/unnamed
equal "$(noon Europe/London 2026-12-01)" 03
zones_check
has check '"ok"'
has check 'of an unknown version'
