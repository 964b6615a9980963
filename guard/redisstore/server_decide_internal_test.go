package redisstore

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard/redisstore/internal/lane"
)

func TestParseReportCountsReplicasByTheirState(t *testing.T) {
	r := parseReport("role:master\r\n"+
		"slave0:ip=10.0.0.1,port=6379,state=online,offset=42,lag=3\r\n"+
		"slave1:ip=10.0.0.2,port=6379,state=online,offset=42,lag=4\r\n"+
		"slave2:ip=10.0.0.3,port=6379,state=online,offset=0,lag=1,type=replica\r\n"+
		"slave3:ip=10.0.0.4,port=6379,state=wait_bgsave,offset=0,lag=0\r\n", time.Now())
	assert.Equal(t, []int{3, 2, 1}, []int{r.online, r.inTouch, r.loading})
}

func TestJudgeShortfall(t *testing.T) {
	now, two := time.Now(), roster{awaited: 2, demanded: 2}
	missingFor := func(d time.Duration) roster { return roster{awaited: 2, demanded: 2, missingSince: now.Add(-d)} }
	plain, wrapper := &engine{rdb: redis.NewClient(&redis.Options{Addr: "127.0.0.1:0"})}, &engine{}
	defer plain.rdb.Close()
	for name, tc := range map[string]struct {
		engine  *engine
		report  report
		roster  roster
		want    verdict
		awaited int
	}{
		"silent":                {plain, report{isPrimary: true, online: 2}, two, replicaMissing, 2},
		"silent for nearly 3 s": {plain, report{isPrimary: true, online: 2}, missingFor(demandFor - 1), replicaMissing, 2},
		"silent for 3 s":        {plain, report{isPrimary: true, online: 2}, missingFor(demandFor), accepted, 1},
		"closed":                {plain, report{isPrimary: true, online: 1}, two, accepted, 1},
		"closed, other client":  {wrapper, report{isPrimary: true, online: 1}, two, replicaMissing, 2},
		"loading":               {wrapper, report{isPrimary: true, online: 2, loading: 1}, two, accepted, 1},
		"given up before":       {wrapper, report{isPrimary: true, online: 2}, roster{awaited: 2, demanded: 1}, accepted, 1},
		"demoted":               {plain, report{}, two, primaryChanged, 2},
		"another server":        {plain, report{isPrimary: true, runID: "next"}, roster{}, primaryChanged, 0},
		"always another server": {plain, report{isPrimary: true, runID: "next"}, missingFor(demandFor), primaryChanged, 1},
		"another one is loading": {
			wrapper, report{isPrimary: true, online: 3, loading: 1}, roster{awaited: 2, demanded: 2, retryPause: time.Second}, replicaMissing, 2,
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := lane.Wait{Asked: 2, Got: 1, Limit: defaultReplicaTimeout}
			r, v := tc.engine.judgeShortfall(&facts{}, &facts{report: tc.report, replicas: tc.roster}, w, now)
			assert.Equal(t, tc.want, v)
			assert.Equal(t, tc.awaited, r.awaited)
		})
	}
}

func TestASurveyLowersTheReplicasOnlyOfANewServer(t *testing.T) {
	known := roster{awaited: 2, demanded: 2}
	assert.Equal(t, known, known.withReport(report{inTouch: 1}, false, time.Now()))
	assert.Equal(t, 1, known.withReport(report{inTouch: 1}, true, time.Now()).awaited)
}

func TestAReplicaThatNeverConfirmsIsTriedEverMoreSeldomAndNotDemanded(t *testing.T) {
	now, listed := time.Now(), report{inTouch: 1}
	r := roster{}.withReport(listed, false, now)
	for _, seconds := range []int{1, 2, 4, 8, 16, 32, 60, 60} {
		r = r.givenUp(0, now)
		now = now.Add(time.Duration(seconds) * time.Second)
		assert.Zero(t, r.withReport(listed, false, now.Add(-1)).awaited)
		assert.Zero(t, r.withReport(report{inTouch: 1, loading: 1}, false, now).awaited)
		r = r.withReport(listed, false, now)
		assert.Equal(t, []int{1, 0}, []int{r.awaited, r.demanded})
	}
}
