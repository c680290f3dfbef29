#!/bin/sh
# Times of the calendar: no store is opened, and what is wrong gets a sentence.
. "$(dirname "$0")/../lib.inc"

expect 0 schedule next '30 2 * * *' --zone Europe/Berlin --from 2027-03-28T00:00:30Z -n 2
equal "$(cat out)" '2027-03-28T01:00:00Z  2027-03-28T03:00:00+02:00
2027-03-29T00:30:00Z  2027-03-29T02:30:00+02:00'
expect 0 schedule next '0 0 13 * 5' --from 2027-08-31T02:00:00+02:00 -o json
equal "$(json out '[4]["utc"]')" 2027-09-24T00:00:00Z
expect 0 schedule next '30 1 * * *' --zone America/New_York --from @1809900000000 -n 1 -o jsonl
is_jsonl out
expect 0 schedule next 'every 90s'
equal "$(wc -l <out)" 5

expect 0 schedule next 'CRON_TZ=Asia/Tokyo */60 */24 * * *' --from 2025-06-01T00:00:00Z -n 1
equal "$(cat out)" '2025-06-01T15:00:00Z  2025-06-02T00:00:00+09:00'
expect 0 schedule next '10/20 * * * *' --from 2025-06-01T00:31:00Z -n 2 -o json
equal "$(json out '[1]["utc"]')" 2025-06-01T01:10:00Z

expect 1 schedule next '30 24 * * *'
has err "invalid hour '24': expected a number from 0 to 23"
expect 1 schedule next '0 0 30 2 *'
has err 'matches no date in the next 8 years'
expect 1 schedule next @daily --zone CET
has err 'use an IANA name'
expect 1 schedule next @daily --zone Europe/Nowhere
has err "unknown time zone 'Europe/Nowhere'"
expect 2 schedule next @daily --from 2027-02-30T00:00:00Z
expect 2 schedule next @daily --from 2027-02-28T00:00:00
expect 2 schedule next @daily -n 0
expect 2 schedule next 30 2 28 2 7
has err 'quoted as one argument'

equal "$(find "$work" -type f | sort)" "$work/err
$work/out"
