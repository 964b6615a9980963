//go:build unix

package proc

import (
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"
)

// reaperScript outlives the test binary by a moment. When its input ends, because the binary is
// gone however it went, it ends the processes that are still listed and removes their folder. An
// entry is "signal:pid", and a negative pid stands for a process group.
const reaperScript = `
list=
while read -r op entry; do
	case $op in
	add) list="$list $entry" ;;
	del)
		rest=
		for e in $list; do [ "$e" = "$entry" ] || rest="$rest $e"; done
		list=$rest ;;
	esac
done
for e in $list; do kill "-${e%:*}" "${e#*:}" && kill -CONT "${e#*:}"; done
rm -rf -- "$1" || { sleep 1; rm -rf -- "$1"; } # A process may have written to it while it ended.
`

var reaperInput *os.File

// startReaper returns the folder that the reaper removes.
var startReaper = sync.OnceValues(func() (string, error) {
	root, err := os.MkdirTemp("", "proc-")
	if err != nil {
		return "", err
	}
	cmd := exec.Command("/bin/sh", "-c", reaperScript, "proc-reaper", root)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // It must outlive a Ctrl-C.
	read, write, err := os.Pipe()
	if err != nil {
		return "", err
	}
	defer read.Close()
	cmd.Stdin, reaperInput = read, write
	if err := cmd.Start(); err != nil {
		return "", err
	}
	return root, os.Chmod(root, 0o711) //nolint:gosec // Other users may enter, but see no names.
})

func tellReaper(op string, sig syscall.Signal, pid int) {
	_, _ = fmt.Fprintf(reaperInput, "%s %d:%d\n", op, sig, pid) // A reaper that somebody killed is no reason to fail a test.
}

// reapedCommand returns a command with a process group of its own, to which the reaper sends sig.
// The group also keeps a Ctrl-C away, on which a frozen server could not act. Call done after Wait.
//
// The new process lists itself, and keeps the reaper's input open until then. So it is not missed
// even if the test binary is killed while it starts.
func reapedCommand(sig syscall.Signal, path string, args []string) (cmd *exec.Cmd, done func()) {
	script := fmt.Sprintf(`(echo add %d:-$$ >&3); exec "$0" "$@" 3>&-`, sig) // A SIGPIPE ends only the subshell.
	cmd = exec.Command("/bin/sh", append([]string{"-c", script, path}, args...)...)
	cmd.ExtraFiles, cmd.SysProcAttr = []*os.File{reaperInput}, &syscall.SysProcAttr{Setpgid: true}
	return cmd, func() {
		killGroup(cmd.Process) // It may have left children.
		tellReaper("del", sig, -cmd.Process.Pid)
	}
}

func killGroup(p *os.Process) { _ = syscall.Kill(-p.Pid, syscall.SIGKILL) }
