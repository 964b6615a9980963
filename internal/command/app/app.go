// Package app chooses the subcommand.
package app

import (
	"flag"
	"fmt"
	"log"
	"os"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/holdfast-go/holdfast/internal/advice"
	"github.com/holdfast-go/holdfast/internal/command/admin"
	"github.com/holdfast-go/holdfast/internal/command/cli"
	"github.com/holdfast-go/holdfast/internal/command/demo"
	"github.com/holdfast-go/holdfast/internal/command/look"
	"github.com/holdfast-go/holdfast/internal/command/run"
)

const help = `holdfast runs commands under a distributed lock, and shows who holds one.
Locks are kept in Redis, Valkey, a Redlock, PostgreSQL, MySQL, etcd or Kubernetes.

  holdfast run [flags] NAME -- command [args...]   run a command under a lock
  holdfast once --every D NAME -- command...       run a command once per period in a fleet
  holdfast job --cron EXPR NAME -- command...      run a job at each due time in a fleet
  holdfast jobs [--check] [PATTERN]                list the jobs and how they went
  holdfast ls [PATTERN]                            list the locks that are taken
  holdfast show NAME                               who holds a lock, who waits for it
  holdfast watch NAME                              the same, whenever it changes
  holdfast unlock NAME --token N                   take a lock away from its holder
  holdfast check                                   say whether a store is fit for locks
  holdfast schema [--apply]                        print or apply the SQL for a database
  holdfast completion bash|zsh|fish                print a completion script
  holdfast demo [--store URL | --serve ADDR]       see what a lock is for, in 15 seconds
  holdfast version                                 print the version
  holdfast help [command]                          print this, or more about a command
`

type verb struct {
	name  string
	main  func(args []string) int
	flags *flag.FlagSet
}

func verbs() []verb {
	list := []verb{
		{"check", admin.Check, admin.CheckFlags()},
		{"schema", admin.Schema, admin.SchemaFlags()},
		{"completion", completion, new(flag.FlagSet)},
		{"run", run.Main, run.Flags("run")},
		{"once", run.Once, run.Flags("once")},
		{"job", run.Job, run.Flags("job")},
	}
	for _, name := range []string{"jobs", "ls", "show", "watch", "unlock"} {
		list = append(list, verb{name, func(args []string) int { return look.Main(name, args) }, look.Flags(name)})
	}
	return append(list, verb{"demo", demo.Main, demo.Flags()})
}

func findVerb(name string) (verb, bool) {
	for _, v := range verbs() {
		if v.name == name {
			return v, true
		}
	}
	return verb{}, false
}

func verbNames() (names []string) {
	for _, v := range verbs() {
		names = append(names, v.name)
	}
	return names
}

// Main runs the program with args, without its name, and returns its exit code.
func Main(args []string) int {
	if len(args) == 0 {
		fmt.Fprint(os.Stderr, help)
		return cli.Usage
	}
	cli.Hide(args...)
	advice.ForCommand()
	log.SetFlags(0) // The library's warnings, which go to slog.Default, should look like the command's own.
	log.SetPrefix("holdfast: ")
	if v, ok := findVerb(args[0]); ok {
		return v.main(args[1:])
	}
	switch rest := args[1:]; args[0] {
	case completeCommand:
		fmt.Println(strings.Join(candidates(rest), "\n"))
		return cli.OK
	case run.WatchdogCommand:
		return run.Watchdog(rest)
	case demo.ReplicaCommand:
		return demo.Replica()
	case "version", "--version", "-version":
		fmt.Println(version())
		return cli.OK
	case "help", "--help", "-help", "-h":
		return printHelp(rest)
	}
	if strings.HasPrefix(args[0], "-") {
		return cli.Fail(os.Stderr, cli.Usage, `flags come after the command, as in "holdfast ls --store URL"`)
	}
	return cli.Fail(os.Stderr, cli.Usage, "unknown command %q; there are %s, version and help", args[0], strings.Join(verbNames(), ", "))
}

func printHelp(about []string) int {
	if len(about) == 0 {
		fmt.Print(help)
		return cli.OK
	}
	if v, ok := findVerb(about[0]); ok {
		return v.main([]string{"--help"})
	}
	return cli.Fail(os.Stderr, cli.Usage, "there is help only about %s", strings.Join(verbNames(), ", "))
}

// version is what the build knows of itself.
func version() string {
	v, revision := "(devel)", ""
	if info, ok := debug.ReadBuildInfo(); ok {
		v = info.Main.Version
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				revision = " " + s.Value[:min(len(s.Value), 12)]
			}
		}
	}
	return fmt.Sprintf("holdfast %s%s %s %s/%s", v, revision, runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
