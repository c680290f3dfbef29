# shellcheck shell=bash
# The first flow file of the page and the texts that it counts.
awk '/^```yaml/ { on = 1; next } /^```/ { exit } on' "$PAGE" >book.yaml
echo 'one two three' >'chapter 1.txt'
echo 'four' >'chapter 2.txt'
