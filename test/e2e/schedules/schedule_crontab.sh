#!/bin/sh
# ff schedule apply reads a crontab, and its commands run as they would under cron (CL-41).
# shellcheck disable=SC2016
# shellcheck source=../lib.inc
. "$(dirname "$0")/../lib.inc"

cat >./crontab <<'EOT'
# m h dom mon dow command
MAILTO=ops@example.com
GREETING = "it's $late"
30	2 * * mon-fri   echo "$GREETING" 100\% 'a\q' "$PWD"; cat

CRON_TZ=Europe/Berlin
SHELL=/bin/bash
@daily echo {a,b}
@weekly echo {a,b}
EOT
expect 2 schedule apply crontab
has err 'crontab:1:1: this file is a crontab'
has err 'add --task cron'
expect 2 schedule apply crontab --task cron
has err "crontab:4:1: cron uses the machine's time zone; name it, as in --zone Europe/Berlin"

expect 0 schedule apply crontab --task cron --zone UTC
equal "$(grep -c ' created' out)" 3
has err 'crontab:2:1: MAILTO has no effect'
weekdays=$(sed -n '1s/ .*//p' out)
daily=$(sed -n '2s/ .*//p' out)
expect 0 schedule get "$daily"
has out Europe/Berlin

# output_of SCHEDULE: runs it now and prints the result.
output_of() { id=$("$FF" schedule run "$1") && "$FF" wait "$id" --timeout 60 >/dev/null && "$FF" result "$id"; }
mkdir elsewhere
(cd elsewhere && exec "$FF" work cron -- sh) 2>worker.log &
ids="$ids $!"
until_true 60 test -s worker.log || fail 'the worker did not start'
equal "$(output_of "$weekdays")" "it's \$late 100% a\\q $HOME"
equal "$(output_of "$daily")" 'a b'

# CRON_TZ is enough, and a final & is awaited.
printf 'CRON_TZ=UTC\n@yearly (sleep 0.1; exit 64) &\n' >background
expect 0 schedule apply background --task cron
background=$(sed 's/ .*//' out)
expect 6 wait "$("$FF" schedule run "$background")" --timeout 60
has out failed
expect 0 schedule delete "$background"

# New times update a schedule, and a removed line deletes it.
sed -i 's/^30/45/; /@weekly/d' crontab
expect 0 schedule apply crontab --task cron --zone Asia/Tokyo
hasnt out ' created'
equal "$(grep -c ' deleted' out)" 1
expect 0 schedule get "$weekdays"
has out 45
has out Asia/Tokyo

rows=0
while IFS='~' read -r line message; do
  rows=$((rows + 1))
  printf '@hourly true\n%s\n' "$line" >bad
  expect 2 schedule apply bad --task cron --zone UTC
  has err "bad:2:$message"
done <<'EOT'
0 0 * * * date +%F~17: cron ends the command at %
0 0 * * *~1: expected five time fields followed by a command
61 0 * * * true~1:
@reboot true~1:
EOT
equal $rows 4 'the numbers of rows'
has err '@reboot'
: >./crontab
expect 2 schedule apply crontab --task cron --zone UTC
has err 'the file is empty'
expect 0 schedule list -o jsonl
equal "$(lines out)" 2 'the numbers of schedules after rejected files'

# Schedule files accept the same names as the command line.
printf 'schedules:\n  sync: {times: every 90s, task: sync, queue: fast}\n' >plan.yaml
expect 0 schedule apply plan.yaml
expect 0 schedule get sync -o json
equal "$(json out '["schedule"]["execution_kind"]') $(json out '["schedule"]["lane_id"]')" 'sync fast'

# A copy of a system crontab gets a warning. `sync` is a user on many systems, but also a program.
printf '0 3 * * * root ./backup.sh\n0 4 * * * sync -f .\n' >system
expect 0 schedule apply system --task cron --zone UTC
has err 'system:1:11: "root" looks like a user name'
hasnt err 'system:2'

# A copy in another directory gets a warning, and a named copy takes the schedule over.
mkdir one two
printf '0 2 L * * ./invoices\n' | tee one/tab >two/tab
expect 0 schedule apply one/tab --task moved --zone UTC
first=$(sed 's/ .*//' out)
expect 0 schedule apply two/tab --task moved --zone UTC
has err "ff schedule delete $first"
expect 0 schedule delete "$(sed 's/ .*//' out)"
expect 0 schedule pause "$first"
expect 0 schedule apply two/tab --task moved --zone UTC --name shop
hasnt err warning
printf 'A=1\n0 3 L * * ./invoices\n' >one/tab
expect 0 schedule apply one/tab --task moved --zone UTC --name shop
hasnt out ' created'
expect 0 schedule get "$first"
has out paused
has out '0 3 L'
expect 0 schedule apply two/tab --task moved --zone UTC --name other
has out ' created'
echo '# nothing' >two/tab
expect 0 schedule apply two/tab --task moved --zone UTC --name shop
has out ' deleted'
expect 2 schedule apply two/tab --task moved --zone UTC --name task

# A schedule can have a start and an end.
expect 0 schedule put trial @daily remind --start-at 2999-06-15T00:00:00Z
has out 2999-06
printf 'schedules:\n  trial: {times: every 1h, task: remind, end_at: "2020-01-01T00:00:00Z"}\n' >plan.yaml
expect 0 schedule apply plan.yaml
expect 0 schedule list --task remind
has out ended
