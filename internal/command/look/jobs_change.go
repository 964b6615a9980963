package look

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/command/cli"
)

const (
	forgetWithin = 5 * time.Second
	changeTTL    = 30 * time.Second // of the lock under which a job is changed, unless the store allows less
)

// jobFlags are the flags that only "holdfast jobs" has.
type jobFlags struct {
	check, forget, pause, resume bool
	label                        string
	wait                         time.Duration // -1 for no limit
}

func (j *jobFlags) define(f *flag.FlagSet) {
	f.BoolVar(&j.check, "check", false, "")
	f.BoolVar(&j.forget, "forget", false, "")
	f.BoolVar(&j.pause, "pause", false, "")
	f.BoolVar(&j.resume, "resume", false, "")
	f.StringVar(&j.label, "label", "", cli.Verbatim)
	cli.DurationVar(f, &j.wait, "wait", -1)
}

func (j *jobFlags) changes() bool { return j.forget || j.pause || j.resume }

// resolve checks the parsed flags and fills in the defaults.
func (j *jobFlags) resolve(given map[string]bool) error {
	var modes []string
	for i, set := range []bool{j.check, j.forget, j.pause, j.resume} {
		if set {
			modes = append(modes, []string{"check", "forget", "pause", "resume"}[i])
		}
	}
	switch {
	case len(modes) > 1:
		return fmt.Errorf("--%s and --%s exclude each other", modes[0], modes[1])
	case given["label"] && !j.pause:
		return errors.New("--label needs --pause")
	case given["wait"] && !j.changes():
		return errors.New("--wait needs --pause, --resume or --forget")
	case given["wait"] && j.wait < 0:
		return fmt.Errorf("--wait %v: want 0 or more", j.wait)
	case j.forget && !given["wait"]:
		j.wait = forgetWithin
	case j.pause && j.label == "":
		j.label = whoAmI()
	}
	return nil
}

// whoAmI returns user@host. The user of a container may have only a number.
func whoAmI() string {
	name := strconv.Itoa(os.Getuid())
	if u, err := user.Current(); err == nil {
		name = u.Username
	}
	host, _ := os.Hostname() // The user alone is still worth recording.
	return name + "@" + host
}

// changeJob pauses, resumes or forgets the job that info describes.
func (c *command) changeJob(ctx context.Context, info job.Info) (int, error) {
	parts, err := cli.NameParts(info.Name)
	if err != nil {
		return cli.Usage, err
	}
	defer func() { // Closing lets the Guard leave the queue before the process ends.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = c.locks.Close(ctx)
	}()
	name, change := c.locks.Name(parts...), job.Forget
	if c.pause {
		name, change = name.With(guard.Label(c.label)), job.Pause
	} else if c.resume {
		change = job.Resume
	}
	if c.wait >= 0 {
		name = name.Wait(c.wait)
	}
	if err := cli.RefuseNested(ctx, name); err != nil {
		return cli.Usage, err
	}
	if info.Last().State == job.Running {
		fmt.Fprintln(c.hints, "Waiting for the run in progress.")
	}
	if err = change(ctx, name); err == nil && !c.forget {
		info, err = job.Status(ctx, name)
	}
	switch {
	case errors.Is(err, guard.ErrHeld):
		return cli.Conflict, fmt.Errorf("nothing was changed: %w", err)
	case err != nil:
		return cli.OK, err
	case c.json:
		return cli.OK, writeLine(c.out, info)
	case c.forget:
		fmt.Fprintf(c.out, "Forgot %s. A replica that still has this job starts a new record.\n", plain(info.Name))
	case info.State == job.Paused:
		fmt.Fprintf(c.out, "%s is paused %s.\n", plain(info.Name), plain(pausedBy(info)))
	default:
		fmt.Fprintf(c.out, "%s is not paused, and goes on with its next due time.\n", plain(info.Name))
	}
	return cli.OK, nil
}
