package lockpage_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

// stallJobScans makes each scan of the jobs take 20 s and then end with err.
func (f *fleet) stallJobScans(err error) {
	f.link.intercept(func(_ context.Context, operation, _ string) error {
		if operation != "ListSaved" {
			return nil
		}
		time.Sleep(20 * time.Second)
		return err
	})
}

func TestAFailedScanOfTheJobsIsRepeatedWithinSeconds(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		runHourly(t, f.store, "backup", nil)
		assert.Contains(t, read(t, f.page, ""), "Jobs 1 as of 00:00:10succeeded")
		f.stallJobScans(guard.ErrUnavailable)
		got := f.watch("", 52*time.Second) // Two scans have failed.
		assert.Contains(t, got, "Jobs 1 as of 00:00:10, 52 s ago")
		assert.Contains(t, got, "The jobs could not be read")

		f.link.mend()
		got = f.watch("", 5*time.Second)
		assert.Regexp(t, `Jobs 1 as of 00:01:0\d`, got)
		assert.NotContains(t, got, "could not be read")
	})
}

func TestOneSlowScanOfTheJobsDoesNotFreezeTheTable(t *testing.T) {
	for slowScans, want := range map[int]string{1: "Jobs 1 as of 00:00:41succeeded", 2: "Jobs 1 as of 00:00:41, 31 s ago"} {
		inFleet(t, func(t *testing.T, f *fleet) {
			runHourly(t, f.store, "backup", nil)
			f.stallJobScans(nil)
			for range slowScans {
				read(t, f.page, "")
				time.Sleep(30 * time.Second)
			}
			f.link.mend()
			assert.Contains(t, read(t, f.page, ""), want)
		})
	}
}

func TestAJobWhoseRecordCannotBeReadIsNoUnknownName(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		runHourly(t, f.store, "backup", assert.AnError)
		f.link.hang(func(operation, _ string) bool { return operation == "Load" })
		assert.Contains(t, read(t, f.page, "name=backup"), "Free. Whether it has runs of a job is not known: its record could not be read.")
	})
}

// runsAgain starts the next hourly run of a job, which lasts until the test ends.
func (f *fleet) runsAgain(name string) {
	time.Sleep(time.Hour)
	n := f.replica("pod-2").Name(name)
	f.calls.Go(func() {
		_, _ = job.RunDue(f.t.Context(), n, job.Every(time.Hour), func(ctx context.Context, _ time.Time) error { <-ctx.Done(); return nil })
	})
	synctest.Wait()
}

func TestAFailingJobShowsItsLastResultWhileItRuns(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		runHourly(t, f.store, "report", errors.New("disk full"))
		f.runsAgain("report")
		got := read(t, f.page, "")
		assert.Contains(t, got, "1 needs attention")
		assert.Contains(t, got, "running | just now on pod-2; last result: faileddisk full | ")
		for _, query := range []string{"", "name=report"} {
			got = read(t, f.page, query)
			assert.Contains(t, got, "report has failed\n")
			assert.Contains(t, got, "A new run is in progress on pod-2. The job’s last run failed on pod-1: disk full")
		}
	})
}

func TestARunningJobIsHealthyAfterASuccessOrADeploy(t *testing.T) {
	for _, last := range []error{nil, context.Canceled} {
		inFleet(t, func(t *testing.T, f *fleet) {
			runHourly(t, f.store, "report", nil)
			time.Sleep(time.Hour)
			runHourly(t, f.store, "report", last)
			f.runsAgain("report")
			got := read(t, f.page, "")
			assert.Contains(t, got, "Nobody waits\n")
			assert.NotContains(t, got, "last result")
			assert.NotContains(t, got, "running; ")
		})
	}
}

func TestOncePerShowsItsLastFailureWhileItRuns(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		local := lockpage.New()
		n := f.replica("pod-1", guard.Observe(local)).Name("export")
		runJob(t, n, errors.New("disk full"))
		time.Sleep(time.Hour)
		f.calls.Go(func() { runJob(t, n, nil) })
		time.Sleep(time.Second)
		for _, page := range []*lockpage.Page{f.page, local} {
			assert.Contains(t, read(t, page, ""), "export | running; failed 1 h ago on pod-1 | ")
			assert.Contains(t, read(t, page, "name=export"), "Last resultfailed 1 h ago on pod-1disk full\n")
		}
		time.Sleep(time.Minute)
		for _, page := range []*lockpage.Page{f.page, local} {
			assert.NotContains(t, read(t, page, "name=export"), "failed")
		}
	})
}
