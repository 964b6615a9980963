package lockpage

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// brief writes a duration as people say it, cut off and not rounded: 85 ms, 5.5 s, 2 min 9 s,
// 14 min, 5 h 25 min.
func brief(d time.Duration) string {
	if d >= 10*time.Minute && d < time.Hour {
		d = d.Truncate(time.Minute)
	}
	return exact(d)
}

// exact is brief with the seconds of minutes. No line is broken inside.
func exact(d time.Duration) string {
	return strings.ReplaceAll(measure(max(d, 0)), " ", "\u00a0")
}

func measure(d time.Duration) string {
	switch {
	case d < time.Millisecond/10:
		return "<0.1 ms"
	case d < time.Millisecond:
		return fmt.Sprintf("0.%d ms", d*10/time.Millisecond)
	case d < time.Second:
		return fmt.Sprintf("%d ms", d/time.Millisecond)
	case d < 10*time.Second && d/(time.Second/10)%10 != 0:
		return fmt.Sprintf("%d.%d s", d/time.Second, d/(time.Second/10)%10)
	case d < time.Minute:
		return fmt.Sprintf("%d s", d/time.Second)
	case d < time.Hour:
		return pair(d, time.Minute, "min", time.Second, "s")
	case d < 48*time.Hour:
		return pair(d, time.Hour, "h", time.Minute, "min")
	}
	return pair(d, 24*time.Hour, "days", time.Hour, "h")
}

func pair(d, large time.Duration, one string, small time.Duration, other string) string {
	s := fmt.Sprintf("%d %s", d/large, one)
	if rest := d % large / small; rest > 0 {
		s += fmt.Sprintf(" %d %s", rest, other)
	}
	return s
}

// number writes 4218 as 4,218.
func number(n int) string {
	s := strconv.Itoa(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// count writes a number with its noun, which gets an s unless there is one.
func count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return number(n) + " " + noun
}

// plural returns one of two words.
func plural(n int, one, many string) string {
	if n == 1 {
		return one
	}
	return many
}

// firstOf lists the first three of some names, and counts the others.
func firstOf(all []string) string {
	const few = 3
	names := slices.Clone(all[:min(len(all), few)])
	if more := len(all) - few; more > 0 {
		names = append(names, number(more)+" more")
	}
	if n := len(names); n > 1 {
		return strings.Join(names[:n-1], ", ") + " and " + names[n-1]
	}
	return strings.Join(names, "")
}

// atLeast writes a lower bound for a table, or nothing if it is too short to say anything.
func atLeast(d time.Duration) string {
	if d < time.Second {
		return ""
	}
	return "≥\u00a0" + brief(d)
}

// percent writes a share, with a decimal below one percent.
func percent(part, all uint32) string {
	switch share := 100 * float64(part) / float64(max(all, 1)); {
	case share > 0 && share < 0.1:
		return "<0.1%"
	case share > 0 && share < 1:
		return fmt.Sprintf("%.1f%%", share)
	default:
		return fmt.Sprintf("%.0f%%", share)
	}
}

// word is a piece of a sentence.
type word struct {
	Text string
	Bold bool
}

// say makes a sentence. Each * of the text stands for one of the bold words.
func say(text string, bold ...string) (words []word) {
	for _, b := range bold {
		before, after, _ := strings.Cut(text, "*")
		words = append(words, word{before, false}, word{b, true})
		text = after
	}
	return append(words, word{text, false})
}

// visible writes out what cannot be seen or changes the direction of a text.
func visible(s string) string {
	if !strings.ContainsFunc(s, unseen) {
		return s
	}
	var b strings.Builder
	for _, r := range s {
		if unseen(r) {
			b.WriteString(escape(r))
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// visibleLines is visible for an error, whose line breaks the style sheet shows as such.
func visibleLines(s string) string {
	lines := strings.Split(strings.ReplaceAll(s, "\r\n", "\n"), "\n")
	for i, line := range lines {
		lines[i] = visible(line)
	}
	return strings.Join(lines, "\n")
}

func unseen(r rune) bool {
	return r != ' ' && !unicode.IsGraphic(r) || r != ' ' && unicode.IsSpace(r) || r == unicode.ReplacementChar
}

func escape(r rune) string {
	if r > 0xffff {
		return fmt.Sprintf(`\U%08x`, r)
	}
	return fmt.Sprintf(`\u%04x`, r)
}
