package against

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// build makes a program of the holdfast of another commit and the bench as it is
// here: so both sides measure the same, in the same way. contest/holdfast.go, the one
// file that calls holdfast, is the other commit's too, since names change.
func build(ctx context.Context, commit, dir string) (string, error) {
	root, err := run(ctx, ".", "git", "rev-parse", "--show-toplevel")
	if err != nil {
		return "", err
	}
	archive, tree, calls := filepath.Join(dir, "tar"), filepath.Join(dir, "tree"), filepath.Join(dir, "holdfast.go")
	if _, err := run(ctx, root, "git", "archive", "--format=tar", "--output="+archive, commit); err != nil {
		return "", err
	}
	if err := os.Mkdir(tree, 0o755); err != nil {
		return "", err
	}
	if _, err := run(ctx, tree, "tar", "-xf", archive); err != nil {
		return "", err
	}
	bench := filepath.Join(tree, "internal", "bench")
	if err := os.Rename(filepath.Join(bench, "contest", "holdfast.go"), calls); err != nil {
		return "", fmt.Errorf("%s has no bench like this one: %w", commit, err)
	}
	for _, name := range []string{"bench", "etcdbin", "testenv"} { // Older commits lack the servers.
		to := filepath.Join(tree, "internal", name)
		if err := os.RemoveAll(to); err != nil {
			return "", err
		}
		if err := os.CopyFS(to, os.DirFS(filepath.Join(root, "internal", name))); err != nil {
			return "", err
		}
	}
	if err := os.Rename(calls, filepath.Join(bench, "contest", "holdfast.go")); err != nil {
		return "", err
	}
	program := filepath.Join(dir, "bench")
	// The other holdfast may need modules that this go.mod does not list.
	cmd := exec.CommandContext(ctx, "go", "build", "-mod=mod", "-o", program, ".")
	cmd.Dir = bench
	cmd.Env = append(os.Environ(), "GOTMPDIR="+dir) // an interrupted build leaves its files behind
	_, err = output(cmd)
	return program, err
}

func run(ctx context.Context, dir, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	return output(cmd)
}

// output is what cmd prints. If it fails, the error has that.
func output(cmd *exec.Cmd) (string, error) {
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", strings.Join(cmd.Args, " "), err, out)
	}
	return strings.TrimSpace(string(out)), nil
}
