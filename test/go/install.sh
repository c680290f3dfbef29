#!/bin/sh
# Modules outside the checkout install the Go SDK from a git URL and from a directory, and run its examples.
set -eu
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"

# Git maps the https URL to a local repository, so nothing uses the network.
mkdir -p repository/sdk shop
cp -R "$SOURCE_DIR/sdk/go" repository/sdk
export GIT_CONFIG_GLOBAL="$work/gitconfig" GIT_ALLOW_PROTOCOL=file:https GOPRIVATE=127.0.0.1 GOPROXY=off GOMODCACHE="$work/modules"
git config --global --add "url.file://$work/repository.insteadOf" https://127.0.0.1/flowfabric
git config --global --add "url.file://$work/repository.insteadOf" https://127.0.0.1/flowfabric.git
git -C repository init -q -b main
git -C repository add .
git -C repository -c user.name=Test -c user.email=test@example.com commit -q -m 'Add the SDK'

cd shop
cp "$SOURCE_DIR/sdk/go/examples/order/main.go" .
go mod init shop
go mod edit -replace flowfabric=127.0.0.1/flowfabric.git/sdk/go@main
go mod tidy
go build
./shop >first
printf '%s\n' 'charging 4200 cents to visa' 'shipping' 'receipt-1' | diff - first
# The second call finds the server in PATH, and the finished run by its key.
[ "$(FLOWFABRIC_SERVER='' PATH=${FFSERVER%/*} ./shop)" = receipt-1 ]
if FLOWFABRIC_SERVER='' PATH=$work ./shop 2>error; then exit 1; fi
grep -q 'cannot find ff-server.*dev build.*FLOWFABRIC_SERVER' error
printf '#!/bin/sh\necho "ff: not found" >&2\nexit 127\n' >broken-server
chmod +x broken-server
if FLOWFABRIC_SERVER=$PWD/broken-server ./shop 2>error; then exit 1; fi
grep -q 'broken-server did not join the store: ff: not found; unpack' error

"$FF" init go "$work/starter"
cd "$work/starter"
[ -z "$(gofmt -l .)" ]
go mod init starter
go mod edit -replace "flowfabric=$SOURCE_DIR/sdk/go"
go mod tidy
[ "$(go run .)" = 'paid 4200 with visa' ]
