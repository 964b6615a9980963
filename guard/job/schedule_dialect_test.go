package job_test

import (
	"bytes"
	"log"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard/job"
)

func TestALineThatLinuxReadsDifferentlyGetsAWarning(t *testing.T) {
	var out bytes.Buffer
	defer log.SetOutput(log.Writer())
	log.SetOutput(&out) // slog's default logger writes here.
	const or, and = `"day of month OR day of week, so due on `, `"day of month AND day of week, so not due on `
	for expr, want := range map[string]string{
		"0 3 1-7 * */7":       "here=" + or + `Sat 2000-01-01" linux=` + and + `Sat 2000-01-01"`,
		"0 3 */2 * 1":         "linux=" + and + "Sat 2000-01-01",
		"0 3 */2 * */2":       "linux=" + and + "Sun 2000-01-02",
		"0 3 */100,1-7 3 MON": "linux=" + and + "Wed 2000-03-01",
		"0 3 1,* * 1":         "here=" + and + `Sat 2000-01-01" linux=` + or,
		"0 3 1-31 * 0-6,*":    "",
		"0 3 */2 * *":         "",
		"0 3 * * */2":         "",
		"0 3 1-31/2 * 1":      "",
		"0 3 1,15 * mon":      "",
		"0 3 ? * mon":         "",
		"@weekly":             "",
	} {
		inFleet(t, func(t *testing.T, f *fleet) {
			out.Reset()
			s := cronIn(t, expr, "UTC")
			assert.Contains(t, out.String(), want, expr)
			assert.Equal(t, want == "", out.Len() == 0, expr)

			out.Reset()
			f.run(s, succeed).stop()
			f.at("2400h")
			f.run(job.Every(time.Hour), succeed)
			assert.NotContains(t, out.String(), "Linux", "reading a record warns again")
		})
	}
}
