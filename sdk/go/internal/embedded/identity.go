package embedded

import (
	"bytes"
	"os"
	"runtime"
	"strings"
)

// ProcessIdentity returns the fields with which a server on the same machine notices that this process has died. They
// are empty if that is impossible.
func ProcessIdentity(isEmbedded bool) (machine, processStart string) {
	if runtime.GOOS != "linux" {
		if isEmbedded {
			machine = "embedded"
		}
		return machine, ""
	}
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	namespace, _ := os.Readlink("/proc/self/ns/pid") // pid:[INODE]
	stat, _ := os.ReadFile("/proc/self/stat")
	afterName := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	if len(boot) == 0 || namespace == "" || len(afterName) < 20 {
		return "", ""
	}
	return strings.TrimSpace(string(boot)) + "/" + strings.Trim(namespace, "pid:[]"), afterName[19]
}
