#!/bin/sh
# Bash syntax that /bin/sh would misread is rejected before anything runs, and works with --shell bash (CL-40).
# shellcheck disable=SC2016
# shellcheck source=../lib.inc
. "$(dirname "$0")/../lib.inc"
if ! /bin/sh -c 'false &>/dev/null'; then
  echo 'skipped: this test needs a /bin/sh without bash features, such as dash'
  exit 77
fi

# Each command writes "right" to ./got in bash. The table is checked against both real shells.
echo 'x=right' >env.sh
rows=0
while IFS='~' read -r column construct command; do
  rows=$((rows + 1))
  rm -f got
  /bin/sh -c "$command" >/dev/null 2>&1
  if grep -qsx right got; then continue; fi # this /bin/sh has the feature
  printf 'touch started\n%s\n' "$command" >"row$rows.txt"
  expect 2 run "row$rows.txt"
  has err "row$rows.txt:2:$column: \"$construct\" needs bash"
  has err 'use --shell bash'
  [ ! -e started ] || fail "a command ran before '$command' was rejected"
  expect 0 run "row$rows.txt" --shell bash
  hasnt err 'needs bash'
  equal "$(cat got)" right "the results of '$command'"
  rm started
done <<'EOT'
12~&>~echo right &> got
7~&>>~false &>> log || echo right >got
4~[[~if [[ a = a ]]; then echo right >got; fi
6~((n > 1))~n=2; ((n > 1)) && echo right >got
6~$'\x72'~echo $'\x72'ight >got
10~{1..2}~for i in {1..2}; do [ "$i" = 2 ] && echo right >got; done
22~{got,copy}~echo right | tee -a  {got,copy}
6~x+=~x=r; x+=ight; echo $x >got
5~==~[ a == a ] && echo right >got
15~${x/l/r}~x=light; echo ${x/l/r} | cat >got
1~source~source ./env.sh; echo $x >got
15~{l,r}~basename -a x/{l,r}ight | tail -n 1 >got
EOT
equal $rows 12 'the numbers of rows'

# JSON lines name the place of the construct, too.
echo '{"retries": 0, "command": "echo \"&>\" &> log"}' >json.txt
expect 2 run json.txt --check
has err 'json.txt:1:40: "&>" needs bash'

# Commands that are right for /bin/sh are accepted. The shell is not part of a line's identity.
cat >portable.txt <<'EOT'
echo '&>' "[[ {a,b}" >>seen # ((i++))
bash -c 'echo {1..2} &>> seen'
cat >>seen <<'END'
$'\t' &>
END
((echo nested; echo subshells) >>seen)
if [ -n "$BASH_VERSION" ]; then [[ a = a ]]; fi
EOT
expect 0 run portable.txt -j 1
hasnt err 'needs bash'
equal "$(lines seen)" 5
expect 0 run portable.txt --shell bash -o json
equal "$(json out '["already_completed"]')" 5

# Naming the shell turns the check off.
echo 'echo {a,b} >literal' >literal.txt
expect 0 run literal.txt --shell /bin/sh
equal "$(cat literal)" '{a,b}'

# Retries, very long commands and the suggested command all use the chosen shell.
{
  echo '[[ $FF_ATTEMPT = 1 ]]'
  printf '[[ a = a ]] # %0130000d\n' 0
  echo 'exit 64'
} >retry.txt
expect 1 run retry.txt --shell bash
has out '2 completed, 1 failed'
has out 'ff run retry.txt --retry-failed --shell bash'
expect 2 run retry.txt --shell no-such-shell
has err "--shell expects the name or path of an installed shell, got 'no-such-shell'"
