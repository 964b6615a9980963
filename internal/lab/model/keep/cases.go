package keep

import (
	"fmt"

	"github.com/holdfast-go/holdfast/internal/lab/model/explore"
)

// Cases are the configurations worth exploring.
func Cases() []explore.Case {
	var cases []explore.Case
	add := func(breaks, name string, c Config) {
		c.Processes = max(c.Processes, 2)
		if c.Short == 0 {
			c.Short, c.Long, c.Spare = 3, 5, 2
		}
		c.Block, c.Add = 2, 3
		cases = append(cases, explore.Case{
			Model: "keep", Name: name, Breaks: breaks, Run: c.run,
			Bounds: fmt.Sprintf("%d processes, TTL %d or %d, used with %d left, block %d, raised by %d", c.Processes, c.Short, c.Long, c.Spare, c.Block, c.Add),
		})
	}
	const me, order, stuck = "ME", "ORDER", "STUCK"
	add("", "as designed", Config{})
	add("", "as designed", Config{Short: 6, Long: 9, Spare: 5})
	add("", "as designed", Config{Processes: 3})
	add("", "used until the term is over", Config{Short: 3, Long: 5, Spare: 1})
	add(me, "used although its release was sent", Config{UseReleased: true})
	add(me, "its term counts anew when it is used", Config{CountAnew: true})
	add(me, "a short renewal that comes late shortens the lease", Config{Shorten: true})
	add(order, "used more often than it has tokens", Config{NoLimit: true})
	add(order, "tokens of an unconfirmed renewal count", Config{Unconfirmed: true})
	add(order, "a renewal counts although the lease has ended", Config{AnswerAfterEnd: true})
	add(stuck, "not given up while it is in use", Config{OnlyIdle: true})
	add(stuck, "renewals do not say that others wait", Config{Silent: true})
	return cases
}
