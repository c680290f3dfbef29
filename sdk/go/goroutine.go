package flowfabric

import (
	"runtime"
	"strings"
)

// A context can't show which goroutine uses it, because closures capture contexts. The SDK therefore recognizes its own
// goroutines by the function at the bottom of their stacks.
type goroutineKind int

const (
	userGoroutine goroutineKind = iota
	branchGoroutine
	stepGoroutine
)

var (
	branchAddress = returnAddressIn(markBranch)
	stepAddress   = returnAddressIn(markStep)
)

//go:noinline
func markBranch(fn func()) {
	growStack()
	fn()
}

//go:noinline
func markStep(fn func()) {
	growStack()
	fn()
}

// growStack gives a new goroutine the 8 KiB of stack that encoding/json needs. Growing a stack takes time for each frame
// on it, so growing it inside the encoder would cost more than the rest of a short run.
//
//go:noinline
func growStack() {
	var frame [5 << 10]byte
	runtime.KeepAlive(&frame)
}

func returnAddressIn(mark func(func())) uintptr {
	var address [1]uintptr
	mark(func() { runtime.Callers(2, address[:]) })
	return address[0]
}

func currentGoroutine() goroutineKind {
	var addresses [64]uintptr
	for skip := 2; ; skip += len(addresses) {
		count := runtime.Callers(skip, addresses[:])
		for _, address := range addresses[:count] {
			switch address {
			case branchAddress:
				return branchGoroutine
			case stepAddress:
				return stepGoroutine
			}
		}
		if count < len(addresses) {
			return userGoroutine
		}
	}
}

// goroutineID reads the header of a stack trace, as in "goroutine 7 [running]:".
func goroutineID() string {
	var header [32]byte
	id, _, _ := strings.Cut(string(header[:runtime.Stack(header[:], false)]), "[")
	return id
}
