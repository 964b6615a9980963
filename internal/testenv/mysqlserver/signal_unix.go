//go:build unix

package mysqlserver

import "syscall"

const freeze, thaw = syscall.SIGSTOP, syscall.SIGCONT
