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
	const state, parent, sigignore = 0, 1, 30 // Source: proc_pid_stat(5), fields 3, 4 and 33
	fields := strings.Fields(string(stat[end+1:]))
	if start < 0 || end < start || len(fields) <= sigignore {
		return p, false
	}
	p.pid, _ = strconv.Atoi(id)
	p.ignored, _ = strconv.ParseUint(fields[sigignore], 10, 64)
	p.parent, err = strconv.Atoi(fields[parent])
	p.name, p.dead = string(stat[start+1:end]), fields[state] == "Z" || fields[state] == "X"
	return p, err == nil
}
