package mutate

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Root returns the directory of the main module.
func Root(ctx context.Context) (string, error) {
	out, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", "github.com/holdfast-go/holdfast").Output()
	if err != nil {
		return "", fmt.Errorf("mutate: find the main module: %w", err)
	}
	return strings.TrimSpace(string(out)), nil
}

// Overlay writes the mutated files of the tree at root to dir, and returns the flag that makes the
// go command use them.
func (m Mutant) Overlay(root, dir string) (flag string, err error) {
	replaced := map[string]string{}
	for i, e := range m.edits {
		path := filepath.Join(root, e.file)
		text, err := os.ReadFile(cmp.Or(replaced[path], path)) // Two edits may change one file.
		if err != nil {
			return "", fmt.Errorf("mutate: %s: %w", m.Name, err)
		}
		search := strings.Join(e.search, "\n")
		if n := strings.Count(string(text), search); n != 1 {
			return "", fmt.Errorf("mutate: %s: %s has %q %d times, want once", m.Name, e.file, search, n)
		}
		replaced[path] = filepath.Join(dir, strconv.Itoa(i))
		mutated := strings.Replace(string(text), search, strings.Join(e.replace, "\n"), 1)
		if err := os.WriteFile(replaced[path], []byte(mutated), 0o600); err != nil {
			return "", err
		}
	}
	overlay, err := json.Marshal(struct{ Replace map[string]string }{replaced})
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "overlay.json")
	return "-overlay=" + path, os.WriteFile(path, overlay, 0o600)
}

// Build compiles the program of the fault suite with the named mutant, and returns its path in dir.
func Build(ctx context.Context, name, dir string) (program string, err error) {
	all, err := All()
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(all, func(m Mutant) bool { return m.Name == name })
	if i < 0 {
		return "", fmt.Errorf("mutate: no mutant is named %s", name)
	}
	root, err := Root(ctx)
	if err != nil {
		return "", err
	}
	overlay, err := all[i].Overlay(root, dir)
	if err != nil {
		return "", err
	}
	program = filepath.Join(dir, "client")
	out, err := exec.CommandContext(ctx, "go", "build", "-C", filepath.Join(root, "internal/lab/faults"), overlay, "-o", program).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("mutate: build %s: %w\n%s", name, err, out)
	}
	return program, nil
}
