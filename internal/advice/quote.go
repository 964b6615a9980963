package advice

import "strconv"

// maxQuoted is enough bytes to recognize an input, and keeps an error on one line of a log.
const maxQuoted = 100

// Quote returns an input of any length for an error. It is [strconv.Quote], except that it cuts a long input off.
func Quote(input string) string {
	for i := range input { // It cuts between characters.
		if i >= maxQuoted {
			return strconv.Quote(input[:i]) + "…"
		}
	}
	return strconv.Quote(input)
}
