#!/bin/sh
# A static program with the name service settings of the static ff ignores /etc/nsswitch.conf.
. "$(dirname "$0")/../lib.inc"

mkdir -p root/etc
echo '127.0.0.1 localhost' >root/etc/hosts
echo 'hosts: myhostname' >root/etc/nsswitch.conf
cat >lookup.c <<'EOF'
#include <netdb.h>
int main(void) { return getaddrinfo("localhost", "80", 0, &(struct addrinfo *){0}) != 0; }
EOF
cc -static -o root/plain lookup.c 2>err || fail 'cannot link a static program'
cc -static -o root/restricted lookup.c "$SOURCE_DIR/src/store/linked/name_services.c" 2>err || fail 'cannot link'
unshare -rn true || { echo 'skipped: this system does not allow user namespaces'; exit 77; }
unshare -rn --root root /plain && fail 'the control program ignores nsswitch.conf'
unshare -rn --root root /restricted || fail 'the lookup follows nsswitch.conf'
