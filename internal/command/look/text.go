package look

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/command/cli"
)

func plain(s string) string { return cli.Plain(s) }

// encode writes s with %XX so that it is safe. Quotes would not do: shells differ in what they
// mean between them.
func encode(s string) string {
	var b strings.Builder
	for i := range len(s) {
		c := s[i : i+1]
		innerHyphen := c == "-" && i > 0 // A leading one would begin a flag.
		if innerHyphen || cli.IsWord(c) && c != "%" {
			b.WriteString(c)
		} else {
			fmt.Fprintf(&b, "%%%02X", s[i])
		}
	}
	return b.String()
}

// long is d in up to two units, short in one.
func long(d time.Duration) string  { return span(d, 2) }
func short(d time.Duration) string { return span(d, 1) }

func span(d time.Duration, units int) string {
	switch {
	case d < 0:
		return ""
	case d < time.Second:
		return fmt.Sprintf("%.1f s", d.Truncate(100*time.Millisecond).Seconds())
	}
	var words []string
	for _, u := range []struct {
		size time.Duration
		name string
	}{{24 * time.Hour, "d"}, {time.Hour, "h"}, {time.Minute, "min"}, {time.Second, "s"}} {
		if n := d / u.size; n > 0 && len(words) < units {
			words = append(words, fmt.Sprintf("%d %s", n, u.name))
		} else if len(words) > 0 {
			break
		}
		d %= u.size
	}
	return strings.Join(words, " ")
}

// who has a name, in words.
func who(h guard.State) string {
	switch {
	case h.Foreign:
		return "another program"
	case h.Value != "":
		return "nobody (cached result)"
	case h.Rests:
		return "nobody (cool-down)"
	case h.Holder == "":
		return "somebody"
	}
	return plain(h.Holder)
}

// since returns when the name was taken; zero if that is not known.
func since(h guard.State) time.Time {
	if age := held(h); age >= 0 {
		return storeTime(h).Add(-age)
	}
	return time.Time{}
}

// storeTime is the time of the answer, by the store's clock if it has one.
func storeTime(h guard.State) time.Time { return cmp.Or(h.Time, time.Now()) }

// held is for how long, -1 if that is not known.
func held(h guard.State) time.Duration {
	if age, known := h.HeldFor(); known && !h.Foreign {
		return age
	}
	return -1
}

// traceID is the part of a traceparent by which a trace is found.
func traceID(parent string) string {
	if parts := strings.Split(parent, "-"); len(parts) >= 4 {
		return plain(parts[1])
	}
	return plain(parent)
}

// labels of those who wait.
func labels(line []guard.State) []string {
	list := make([]string, len(line))
	for i, w := range line {
		list[i] = who(w)
	}
	return list
}
