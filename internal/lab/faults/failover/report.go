package failover

import (
	"fmt"
	"strings"
	"time"
)

// Markdown returns the body of the results page.
func (rs Results) Markdown() string {
	byDefault := rs.where(func(r Result) bool { return r.isSafe() && r.Wait == Default })
	late := rs.where(func(r Result) bool { return r.Late })
	strict := rs.where(func(r Result) bool { return r.isSafe() && r.Wait != Default })
	return "\nIn a scenario, `wait` is the argument of `redisstore.Replicas`, and `default` means no option. \"Checked\" counts grants, runs and values.\n" +
		"\"Resumed\" is the longest time from the return of the last replica until every client had had a contended lock.\n" +
		"\n## Without options\n\nAll clients follow Sentinel or the Cluster.\n\n" + byDefault.table() +
		"\n## What the default does not cover\n\nOne client stays on the former primary, and a replica that is cut off is promoted after it was given up.\n\n" +
		late.table() +
		"\n## With the number of all replicas\n\nOne client stays on the former primary here too.\n\n" + strict.table() +
		"\n## Controls\n\nThese wait for too few replicas, so violations are expected.\n\n" + rs.where(Result.control).table()
}

func (rs Results) table() string {
	var b strings.Builder
	b.WriteString("| scenario | failovers completed | checked |")
	for _, v := range violations {
		fmt.Fprintf(&b, " %s |", v)
	}
	fmt.Fprintf(&b, " resumed |\n%s|\n", strings.Repeat("|---", len(violations)+4))
	for _, s := range Plan(1, "") {
		if same := rs.where(func(r Result) bool { return r.Scenario == s }); len(same) > 0 {
			same.row(&b, s.String())
		}
	}
	rs.row(&b, "**total**")
	return b.String()
}

func (rs Results) row(b *strings.Builder, title string) {
	checked, slowest := 0, time.Duration(0)
	for _, r := range rs {
		checked, slowest = checked+r.Checked, max(slowest, r.Resumed)
	}
	fmt.Fprintf(b, "| %s | %d of %d | %d |", title, len(rs.where(func(r Result) bool { return r.Err == nil })), len(rs), checked)
	for _, v := range violations {
		fmt.Fprintf(b, " %d |", rs.count(v))
	}
	fmt.Fprintf(b, " %.1f s |\n", slowest.Seconds())
}
