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
	const or, and = `"day of month OR day of week, next on `, `"day of month AND day of week, next on `
	for expr, want := range map[string]string{
		"0 3 1-7 * */7":       "here=" + or + `Sat 2000-01-01, Sun 2000-01-02, Mon 2000-01-03" linux=` + and + `Sun 2000-01-02, Sun 2000-02-06, Sun 2000-03-05"`,
		"0 3 */2 * 1":         "linux=" + and + `Mon 2000-01-03, Mon 2000-01-17, Mon 2000-01-31"`,
		"0 3 */100,1-7 * MON": "linux=" + and + "Mon 2000-01-03, Mon 2000-02-07",
		"0 3 1,* * 1":         "linux=" + or + "Sat 2000-01-01, Sun 2000-01-02",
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
