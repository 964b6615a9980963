package run

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// adopt makes us the parent of what the command leaves behind, whatever process group or
// session it is in. So we find it, can wait for it, and reap it: in many containers process
// 1 does not.
func adopt() { _ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }

// hasOwnProc reports whether /proc is mounted, and is that of our PID namespace.
func hasOwnProc() bool {
	self, err := os.Readlink("/proc/self")
	return err == nil && self == strconv.Itoa(os.Getpid())
}

// procEntries returns the names in /proc, which include the ids of all processes.
func procEntries() []os.DirEntry {
	if !hasOwnProc() {
		return nil
	}
	entries, _ := os.ReadDir("/proc")
	return entries
}

// descendants returns the processes below the roots, parents first. It leaves out those in except, and does not look
// below them unless they are roots.
func descendants(roots []int, except map[int]bool) (all []process) {
	children := map[int][]process{}
	for _, e := range procEntries() {
		if p, ok := readProcess(e.Name()); ok && !except[p.pid] {
			children[p.parent] = append(children[p.parent], p)
		}
	}
	for _, root := range roots {
		all = append(all, children[root]...)
	}
	for i := 0; i < len(all); i++ {
		all = append(all, children[all[i].pid]...)
	}
	return all
}

// childrenOf returns the children of a process, also the dead ones. Unlike descendants, it costs no more on a machine with
// many processes.
//
// Source: https://man7.org/linux/man-pages/man5/proc_tid_children.5.html
func childrenOf(pid int) (children []int) {
	if !hasOwnProc() {
		return nil
	}
	lists, _ := filepath.Glob("/proc/" + strconv.Itoa(pid) + "/task/*/children")
	for _, list := range lists {
		ids, _ := os.ReadFile(list) // The thread may have ended.
		for id := range strings.FieldsSeq(string(ids)) {
			if child, err := strconv.Atoi(id); err == nil {
				children = append(children, child)
			}
		}
	}
	return children
}

// childrenWith returns those children of the parents that were started with a variable, which is given as NAME=value.
func childrenWith(variable string, parents ...int) (found []int) {
	for _, e := range procEntries() {
		p, ok := readProcess(e.Name())
		if !ok || !slices.Contains(parents, p.parent) {
			continue
		}
		environ, _ := os.ReadFile("/proc/" + e.Name() + "/environ") // It may have ended, or be another user's.
		if slices.Contains(strings.Split(string(environ), "\x00"), variable) {
			found = append(found, p.pid)
		}
	}
	return found
}

// setName sets the name of this process, which top shows.
func setName(name string) { _ = os.WriteFile("/proc/self/comm", []byte(name), 0) }

// nameOf returns the name of a process, or "" if it has ended.
func nameOf(pid int) string {
	p, _ := readProcess(strconv.Itoa(pid))
	return p.name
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
