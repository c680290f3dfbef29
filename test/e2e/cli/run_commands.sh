#!/bin/sh
# Commands of a job file end where a shell would end them; the file may come from any editor, and from another one next time.
. "$(dirname "$0")/../lib.inc"

cat >jobs.txt <<'JOBS'
echo copy of \
  true >>log
cat <<'END' >>log
echo $x
END
for i in 1 2; do
  # it's a comment
  echo $i
done >>log
echo "é
e" >>log
JOBS
cat >wanted <<'LOG'
copy of true
echo $x
1
2
é
e
LOG
cp jobs.txt plain
expect 0 run jobs.txt -j 1 -o json
equal "$(json out '["lines"]')" 4
cmp log wanted || fail 'other commands ran'

# a command is known by its text and the number of its first line, however the file was saved
{ printf '\377\376'; { cat plain; echo 'echo last >>log'; } | sed 's/$/\r/' | iconv -f UTF-8 -t UTF-16LE; } >jobs.txt
echo last >>wanted
expect 0 run jobs.txt -j 1
cmp log wanted || fail 'commands ran again'

# bad FILE LINE:COLUMN TEXT: a file of that text (for printf) is refused there, and nothing runs.
bad() {
  # shellcheck disable=SC2059
  printf "$1" >bad.txt
  expect 2 run bad.txt
  has err "bad.txt:$2: invalid shell command: $3"
  [ ! -e ran ] || fail "a command ran: $(cat bad.txt)"
}
bad 'touch ran\n  && echo b\n' 2:3 'the line starts with an operator'
bad 'touch ran\necho "a\ntouch ran\n' 2:6 'missing closing quote (")'
bad 'touch ran\ncat <<END\ntouch ran\n' 2:7 'the here-document has no closing END line'
bad 'touch ran\nfor i in 1 2; do\ntouch ran\n' 2:1 '"for" has no matching "done"'
bad '{"command": "touch ran; echo (a"}' 1:13 '"(" has no matching ")"'
echo 'touch ran' | "$FF" run /dev/stdin 2>err
equal $? 2 'the exit code with a pipe'
has err '/dev/stdin is a pipe; save its contents to a regular file'
printf 'steps:\n  a: {run: touch ran}\n  b: {run: "if true; then false"}\n' >flow.yaml
expect 2 flow run flow.yaml
has err 'flow.yaml:3:12: invalid shell command: "if" has no matching "fi"'
