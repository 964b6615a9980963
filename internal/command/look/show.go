package look

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/advice"
	"github.com/holdfast-go/holdfast/internal/command/cli"
)

// show tells all that is known of one lock, and what can be done.
func (c *command) show(ctx context.Context) (int, error) {
	l, err := c.look(ctx, c.arg)
	if err != nil {
		return cli.OK, err
	}
	if c.json {
		return cli.OK, l.writeJSON(c.out)
	}
	if len(l.holders) == 0 {
		fmt.Fprintln(c.out, plain(l.name), "is free")
	}
	if l.isUnknown() { // Stores forget a lock when it is released, so the name may well be right.
		cli.Fail(os.Stderr, cli.OK, "show: the store knows nothing of this name: it has no holder, waiter, job or saved value. "+
			`That is normal for an idle lock. If you expected more, check the spelling; "%s" lists the names that are taken.`, advice.OnStore("holdfast ls"))
	}
	for _, h := range l.holders {
		status := is(h)
		if l.run.dead() {
			status = "is reserved by a run that has stopped reporting"
		}
		fmt.Fprintln(c.out, plain(l.name), status)
		if at := since(h); !at.IsZero() {
			c.field("since", clock(at, storeTime(h))+", for "+long(held(h)))
		}
		switch {
		case h.RetryIn > 0 && state(h) == "held" && !l.run.dead():
			c.field("ends in", long(h.RetryIn)+", unless it is renewed")
		case h.RetryIn > 0:
			c.field("ends in", long(h.RetryIn))
		}
		if h.Token > 0 {
			c.field("token", strconv.FormatInt(int64(h.Token), 10))
		}
		c.field("trace", traceID(h.Trace))
	}
	if l.job == nil {
		c.showRun(l.run)
	}
	c.field("waiting", strings.Join(labels(l.line), ", "))
	if l.job != nil {
		if err := c.showJob(*l.job); err != nil {
			return cli.Failed, err
		}
	}
	fmt.Fprintln(c.hints, "Watch it:     ", c.offer("watch", l.name))
	for _, h := range l.holders {
		if h.Token > 0 {
			fmt.Fprintln(c.hints, "Take it away: ", c.offer("unlock", l.name, "--token", strconv.FormatInt(int64(h.Token), 10)))
		}
	}
	return cli.OK, nil
}

// is says who has a name, behind that name.
func is(h guard.State) string {
	switch state(h) {
	case "foreign":
		return "is taken by another program: what lies under the key is no lock of holdfast"
	case "rests":
		switch {
		case h.Value != "":
			return "has a cached result"
		case h.Holder != "":
			return "was used by " + plain(h.Holder) + " and is in its cool-down"
		}
		return "is in its cool-down"
	}
	if h.Kept {
		return "is held by " + who(h) + ", which may keep it without working until another process asks"
	}
	return "is held by " + who(h)
}

func (c *command) field(name, text string) {
	if text != "" {
		fmt.Fprintf(c.out, "  %-7s  %s\n", name, text)
	}
}

// clock is the local time of day, with the day unless it was less than half a day ago.
func clock(at, now time.Time) string {
	at = at.Local()
	if now.Sub(at) > 12*time.Hour {
		return at.Format("2006-01-02 15:04:05")
	}
	return at.Format("15:04:05")
}
