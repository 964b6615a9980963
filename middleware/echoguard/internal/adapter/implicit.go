package adapter

import (
	"runtime"
	"slices"
	"strings"
)

// commitIsImplicit must be called from a Before hook of echo's Response. It reports whether echo is committing the
// response for a handler that has begun its body without a status. httpguard needs that fact to tell the rest of
// an interrupted export from the answer of a handler that has finished.
//
// Only the call stack has it. The Response's Write and Flush call WriteHeader just as a handler does. A marker in
// the field Status would tell them apart, but loggers would print it.
//
// In echo 4, c.JSON chooses its status in that field and goes on to Write. If its frame is not found, the commit
// counts as implicit. That is the safe side: at worst a finished request that met a fault gets "outcome unknown".
func commitIsImplicit() bool {
	const (
		skipped = 4 // These frames are runtime.Callers, this function, the hook and WriteHeader.
		near    = 4 // These reach c.JSON with echo's own serializer. Each frame costs time, so the others are read later.
		far     = 12
	)
	var callers [far]uintptr
	found := callers[:runtime.Callers(skipped, callers[:near])]
	if !isMethodOfResponse(found[0]) || slices.ContainsFunc(found, isJSONOfEcho4) {
		return false
	}
	found = callers[:runtime.Callers(skipped+near, callers[:])]
	return !slices.ContainsFunc(found, isJSONOfEcho4)
}

func isMethodOfResponse(caller uintptr) bool {
	name := functionOf(caller)
	return strings.HasSuffix(name, ".(*Response).Write") || strings.HasSuffix(name, ".(*Response).Flush")
}

func isJSONOfEcho4(caller uintptr) bool {
	return strings.HasSuffix(functionOf(caller), "/echo/v4.(*context).json")
}

// functionOf names the function of a return address, which lies just after the call.
func functionOf(caller uintptr) string { return runtime.FuncForPC(caller - 1).Name() }
