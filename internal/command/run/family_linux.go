package run

import (
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// adopt makes us the parent of what the command leaves behind, whatever process group or
// session it is in. So we find it, can wait for it, and reap it: in many containers process
// 1 does not.
func adopt() { _ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }

// family is the command and all that it has started, parents first; none where there is no
// /proc, or that of another PID namespace.
func (c *command) family() []process {
	if self, err := os.Readlink("/proc/self"); err != nil || self != strconv.Itoa(os.Getpid()) {
		return nil
	}
	children := map[int][]process{}
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		if p, ok := readProcess(e.Name()); ok && !c.others[p.pid] {
			children[p.parent] = append(children[p.parent], p)
		}
	}
	all := children[os.Getpid()]
	for i := 0; i < len(all); i++ {
		all = append(all, children[all[i].pid]...)
	}
	return all
}

// readProcess reads "pid (name) state parent ...", in which the name may have blanks and
// brackets.
func readProcess(id string) (p process, ok bool) {
	if id[0] < '0' || id[0] > '9' {
		return p, false
	}
	stat, err := os.ReadFile("/proc/" + id + "/stat")
	if err != nil {
		return p, false // it has ended
	}
	start, end := strings.Index(string(stat), "("), strings.LastIndex(string(stat), ")")
	// Source: proc_pid_stat(5), fields 3, 4, 9, 14, 33 and 34
	const state, parent, flags, utime, sigignore, sigcatch = 0, 1, 6, 11, 30, 31
	const forkNoExec = 0x40 // Source: PF_FORKNOEXEC in include/linux/sched.h
	fields := strings.Fields(string(stat[end+1:]))
	if start < 0 || end < start || len(fields) <= sigcatch {
		return p, false
	}
	p.pid, _ = strconv.Atoi(id)
	p.ignored, _ = strconv.ParseUint(fields[sigignore], 10, 64)
	ticks, _ := strconv.Atoi(fields[utime]) // Ten are 100 ms. A worker that has run for longer has its own handlers.
	if f, _ := strconv.ParseUint(fields[flags], 10, 64); f&forkNoExec != 0 && ticks < 10 {
		p.inherited, _ = strconv.ParseUint(fields[sigcatch], 10, 64)
	}
	p.running = fields[state] == "R" || fields[state] == "D"
	p.stopped = fields[state] == "T" || fields[state] == "t"
	p.parent, err = strconv.Atoi(fields[parent])
	p.name, p.dead = string(stat[start+1:end]), fields[state] == "Z" || fields[state] == "X"
	return p, err == nil
}
