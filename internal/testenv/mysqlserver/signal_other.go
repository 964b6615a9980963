//go:build !unix

package mysqlserver

import "syscall"

// This system cannot suspend a process, so sending these signals returns an error.
const freeze, thaw = syscall.Signal(-1), syscall.Signal(-1)
