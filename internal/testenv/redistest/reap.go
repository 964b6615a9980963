package redistest

import "os"

// Reap makes a process that a test has started end with the test binary, however
// that ends, even if it is frozen by then. Call done once it has ended.
func Reap(p *os.Process) (done func(), err error) {
	if _, err := reaperRoot(); err != nil {
		return nil, err
	}
	reap(p.Pid)
	return func() { unreap(p.Pid) }, nil
}

// Dir returns a folder that is removed when the test binary has ended, however that
// ends. Programs that do not run as root may enter it, too.
func Dir() (string, error) {
	root, err := reaperRoot()
	if err != nil {
		return "", err
	}
	return root, os.Chmod(root, 0o711) //nolint:gosec // who enters sees no names
}
